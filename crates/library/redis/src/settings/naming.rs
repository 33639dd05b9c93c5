//! Rules for the names of elections, key prefixes and voters, and which addresses are the same server. The
//! configuration and the library share these rules.

mod election;

use std::net::{IpAddr, Ipv6Addr};

use super::Address;

pub use self::election::{MAX_SLOTS, check_election, is_dns_label, object_name, slot_name, without_slot};
pub(crate) use self::election::{escape_for_key, unescape_from_key};

const MAX_KEY_PREFIX_LENGTH: usize = 64;
/// A voter's name is a label of metrics, and every voter stores it.
const MAX_VOTER_NAME_LENGTH: usize = 63;
/// The maximum length of a display name, which equals the maximum length of a DNS name.
const MAX_DISPLAY_NAME_LENGTH: usize = 253;

/// A name that breaks a rule.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{rule}: {remedy}")]
pub struct InvalidText {
    /// The broken rule, worded to follow the setting's name in an error message.
    pub rule: String,
    /// What the user should write or do instead.
    pub remedy: &'static str,
}

fn require(is_valid: bool, rule: impl FnOnce() -> String, remedy: &'static str) -> Result<(), InvalidText> {
    if is_valid { Ok(()) } else { Err(InvalidText { rule: rule(), remedy }) }
}

/// Checks the prefix of all keys on the voters. Braces would move the hash tag of the keys; blanks and glob
/// characters would break ACL rules.
///
/// # Errors
///
/// The prefix is empty, too long, or has characters other than ASCII letters, digits and `._-:/`.
pub fn check_key_prefix(prefix: &str) -> Result<(), InvalidText> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-' | ':' | '/');
    let is_valid = (1..=MAX_KEY_PREFIX_LENGTH).contains(&prefix.len()) && prefix.chars().all(is_allowed);
    let rule = || format!("must be 1 to {MAX_KEY_PREFIX_LENGTH} letters, digits, `.`, `_`, `-`, `:` or `/`");
    require(is_valid, rule, "choose a name such as quorate, without braces and blanks")
}

/// Checks the name of a voter.
///
/// # Errors
///
/// The name is empty, too long, or has characters other than ASCII letters, digits and `._-`.
pub fn check_voter(name: &str) -> Result<(), InvalidText> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-');
    let is_valid = (1..=MAX_VOTER_NAME_LENGTH).contains(&name.len()) && name.chars().all(is_allowed);
    let rule = || format!("must be 1 to {MAX_VOTER_NAME_LENGTH} letters, digits, `.`, `_` or `-`");
    require(is_valid, rule, "choose a short name such as a, b, c; a voter's name is permanent")
}

/// Validates a text that is only displayed to users.
///
/// # Errors
///
/// The text is too long or has control characters.
pub fn check_display_text(text: &str) -> Result<(), InvalidText> {
    let is_valid = text.len() <= MAX_DISPLAY_NAME_LENGTH && !text.chars().any(char::is_control);
    let rule = || format!("must be at most {MAX_DISPLAY_NAME_LENGTH} bytes without control characters");
    require(is_valid, rule, "choose a shorter name on one line")
}

impl Address {
    /// A canonical text that is equal for all URLs of one server: host and port without scheme and database,
    /// and one name for the loopback. Host names that resolve to one address are recognized as the same
    /// server only at run time, by the server's `run_id`.
    #[must_use]
    pub fn server(&self) -> String {
        match self {
            Self::Tcp { host, port } | Self::Tls { host, port, tls: _ } => {
                let host = host.to_ascii_lowercase();
                let host = host.trim_suffix('.');
                let host = match host.parse::<IpAddr>() {
                    Ok(ip) if ip == IpAddr::from(Ipv6Addr::LOCALHOST) => "127.0.0.1".to_owned(),
                    Ok(IpAddr::V6(ip)) if ip.to_ipv4_mapped().is_none() => format!("[{ip}]"),
                    Ok(ip) => ip.to_canonical().to_string(),
                    Err(_) if host == "localhost" => "127.0.0.1".to_owned(),
                    Err(_) => host.to_owned(),
                };
                format!("{host}:{port}")
            }
            Self::Unix { path } => std::fs::canonicalize(path)
                .unwrap_or_else(|_| path.components().collect())
                .display()
                .to_string(),
            Self::Group(group) => {
                let mut members: Vec<String> = group.members().map(|member| member.server()).collect();
                members.sort_unstable();
                let name = group.primary_name.as_ref().map_or_else(String::new, |name| format!("/{name}"));
                members.join(",") + &name
            }
        }
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use crate::settings::Endpoint;

    fn server(text: &str) -> String {
        Endpoint::parse(text).unwrap().0.address.server()
    }

    #[test]
    fn equivalent_urls_have_same_canonical_address() {
        for same in [
            ["redis://host", "redis://HOST.:6379/3"],
            ["redis://host:6380", "rediss://host:6380"],
            ["redis://localhost", "redis://127.0.0.1"],
            ["redis://localhost", "redis://[::1]:6379"],
            ["redis://[::ffff:10.0.0.1]", "redis://10.0.0.1"],
            ["redis://[2001:db8::1]", "redis://[2001:0db8:0::1]"],
            ["unix:///nowhere/a.sock", "unix:///nowhere/a.sock?db=2"],
        ] {
            assert_eq!(server(same[0]), server(same[1]));
        }
        assert_ne!(server("redis://host:6379"), server("redis://host:6380"));
        assert_ne!(server("redis://127.0.0.1"), server("redis://127.0.0.2"));
    }
}
