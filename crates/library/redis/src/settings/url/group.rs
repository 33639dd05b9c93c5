//! URLs with several hosts: `redis+sentinel://s1:26379,s2:26379,s3:26379/NAME/0`, `redis+cluster://n1,n2,n3`.

use std::collections::BTreeSet;
use std::fmt::Write;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use url::Url;

use super::query::{Options, is_on, merge_option};
use super::{
    DEFAULT_PORT, bracket_if_ipv6, credentials, database, invalid_url, literal_password, network, path,
    percent_decode_non_empty,
};
use crate::settings::naming::InvalidText;
use crate::settings::{Address, Credentials, Endpoint, Group};

const SENTINEL_PORT: u16 = 26379;
/// The maximum number of hosts in a URL. Each host is queried at every renewal.
const MAX_MEMBERS: usize = 15;
const PERCENT_ENCODED_IN_PRIMARY_NAME: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');
const SYNTAX_ADVICE: &str = "write redis+sentinel://s1:26379,s2:26379,s3:26379/NAME or redis+cluster://n1:6379,n2:6379,n3:6379, \
                   and percent-encode `/`, `?`, `#` and `@` in a password";

/// Parses a `+sentinel` or `+cluster` URL. Returns `None` for any other scheme.
pub(super) fn parse(text: &str) -> Option<Result<(Endpoint, Credentials), InvalidText>> {
    let (scheme, rest) = text.split_once("://")?;
    let scheme = scheme.to_ascii_lowercase();
    let (product, kind) = scheme.split_once('+')?;
    let is_tls = match product {
        "redis" | "valkey" => false,
        "rediss" | "valkeys" => true,
        _ => return None,
    };
    matches!(kind, "sentinel" | "cluster").then(|| read(rest, kind == "sentinel", is_tls))
}

/// Whether a URL has a comma among its hosts.
pub(super) fn lists_hosts(text: &str) -> bool {
    text.split_once("://").is_some_and(|(_, rest)| split_login_hosts_and_rest(rest).1.contains(','))
}

/// Splits the text after the scheme into three parts: user and password with the `@`, the hosts, and the
/// rest.
fn split_login_hosts_and_rest(text: &str) -> (&str, &str, &str) {
    let (authority, rest) = text.split_at(text.find(['/', '?', '#']).unwrap_or(text.len()));
    let (login, hosts) = authority.split_at(authority.rfind('@').map_or(0, |at| at + 1));
    (login, hosts, rest)
}

fn read(text: &str, are_sentinels: bool, is_tls: bool) -> Result<(Endpoint, Credentials), InvalidText> {
    let (login, hosts, rest) = split_login_hosts_and_rest(text);
    let members = members(hosts, if are_sentinels { SENTINEL_PORT } else { DEFAULT_PORT })?;
    let url = Url::parse(&format!("redis://{login}host{rest}")).ok();
    // An `@` in the path means that a password has an unencoded `/`, so the apparent hosts are part of the
    // credentials.
    let Some(url) = url.filter(|url| url.fragment().is_none() && !url.path().contains('@')) else {
        return invalid_url("is not a URL", SYNTAX_ADVICE);
    };

    let query = url.query().unwrap_or_default();
    let options = Options::parse(query, is_tls)
        .or_else(|error| Options::parse(query, true).ok().filter(sentinels_use_tls).ok_or(error))?;

    let path = path(&url)?.trim_matches('/');
    let (primary_name, in_path) = if are_sentinels {
        let (name, number) = path.split_once('/').unwrap_or((path, ""));
        let Some(name) = percent_decode_non_empty(name)?.filter(|name| !name.contains(char::is_control))
        else {
            return invalid_url(
                "does not say which primary the Sentinels watch",
                "add its name, as in `sentinel monitor NAME`: redis+sentinel://s1:26379,s2:26379,s3:26379/NAME",
            );
        };

        if !number.bytes().all(|byte| byte.is_ascii_digit()) {
            return invalid_url(
                "must have /NAME or /NAME/DB after its hosts",
                "write the primary's name first, then the number",
            );
        }
        (Some(name), number)
    } else {
        options.reject_sentinel_options()?;
        (None, path)
    };

    let in_path = (!in_path.is_empty()).then(|| database(in_path)).transpose()?;
    let database = merge_option("db", in_path, options.get("db").map(database).transpose()?)?.unwrap_or(0);

    let members_use_tls = options.get("sentinel_tls").map_or(is_tls, is_on);
    let group =
        Group { primary_name, members, members_use_tls, servers_use_tls: is_tls, tls: options.tls()? };
    let credentials = Credentials {
        sentinel_username: options.get("sentinel_username").map(str::to_owned),
        sentinel_password: literal_password(options.get("sentinel_password").map(str::to_owned))?,
        ..credentials(&url, &options)?
    };
    Ok((Endpoint { address: Address::Group(Box::new(group)), database }, credentials))
}

fn sentinels_use_tls(options: &Options) -> bool {
    options.get("sentinel_tls").is_some_and(is_on)
}

fn members(hosts: &str, default_port: u16) -> Result<Vec<(String, u16)>, InvalidText> {
    let mut members = Vec::new();
    let mut servers = BTreeSet::new();
    for text in hosts.split(',') {
        if members.len() == MAX_MEMBERS {
            return invalid_url(
                &format!("names more than {MAX_MEMBERS} hosts"),
                "name three or five of them",
            );
        }
        let url = Url::parse(&format!("redis://{text}")).ok();
        let address = url.as_ref().and_then(|url| network(url, None).ok());
        let (Some(url), Some((Address::Tcp { host, .. }, _))) = (url, address) else {
            return invalid_url("has an entry among its hosts that is not HOST or HOST:PORT", SYNTAX_ADVICE);
        };
        let port = url.port().unwrap_or(default_port);
        if !servers.insert(Address::network(&host, port, None).server()) {
            return invalid_url("names a host twice", "name each once");
        }
        members.push((host, port));
    }
    Ok(members)
}

impl Group {
    /// Formats the group as a URL. `login` is empty, or ends with `@`.
    pub(super) fn url(&self, login: &str, database: u32) -> String {
        let product = if self.servers_use_tls { "rediss" } else { "redis" };
        let kind = if self.primary_name.is_some() { "sentinel" } else { "cluster" };
        let hosts: Vec<_> =
            self.members.iter().map(|(host, port)| format!("{}:{port}", bracket_if_ipv6(host))).collect();
        let mut url = format!("{product}+{kind}://{login}{}", hosts.join(","));
        // Writing to a string does not fail.
        if let Some(name) = &self.primary_name {
            let _ = write!(url, "/{}", utf8_percent_encode(name, PERCENT_ENCODED_IN_PRIMARY_NAME));
        }
        if database != 0 {
            let _ = write!(url, "/{database}");
        }
        if self.members_use_tls != self.servers_use_tls {
            let _ = write!(url, "?sentinel_tls={}", self.members_use_tls);
        }
        url
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use crate::{Endpoint, PasswordSource, Secret};

    #[test]
    fn sentinel_and_cluster_urls_get_default_ports() {
        for (text, shown) in [
            ("redis+sentinel://a,b:1,[::1]/main", "redis+sentinel://a:26379,b:1,[::1]:26379/main"),
            ("VALKEYS+Sentinel://u:p@a/my%20main/3/", "rediss+sentinel://a:26379/my%20main/3"),
            (
                "rediss+sentinel://a/7?db=2&sentinel_tls=False",
                "rediss+sentinel://a:26379/7/2?sentinel_tls=false",
            ),
            (
                "redis+sentinel://a/m?ssl_ca_certs=/ca.pem&sentinel_tls=1",
                "redis+sentinel://a:26379/m?sentinel_tls=true",
            ),
            ("redis+cluster://:p,w@a,b,c:7000/", "redis+cluster://a:6379,b:6379,c:7000"),
        ] {
            assert_eq!(Endpoint::parse(text).unwrap().0.to_string(), shown);
        }
    }

    #[test]
    fn sentinel_credentials_are_parsed_separately() {
        let text = "redis+sentinel://u:p@a/main?sentinel_username=s&sentinel_password=q%2C";
        let credentials = Endpoint::parse(text).unwrap().1;
        let literal_password = |text| Some(PasswordSource::Literal(Secret::new(text)));
        assert_eq!(
            (credentials.username.as_deref(), credentials.password.clone()),
            (Some("u"), literal_password("p"))
        );
        let theirs = credentials.for_sentinels();
        assert_eq!((theirs.username.as_deref(), theirs.password), (Some("s"), literal_password("q,")));
    }

    #[test]
    fn invalid_sentinel_or_cluster_url_is_rejected_with_remedy() {
        let many: Vec<_> = (0..16).map(|number| format!("n{number}")).collect();
        for (text, expected) in [
            ("redis+sentinel://a,b,c", "which primary"),
            ("redis+sentinel://a,,c/main", "not HOST or HOST:PORT"),
            ("redis+sentinel://a,A:26379/main", "names a host twice"),
            ("redis+sentinel://a/main&sentinel_password=p", "write a `?`"),
            ("redis+sentinel://a/0/main", "/NAME/DB"),
            ("redis+sentinel://a/main?ssl_ca_certs=/ca.pem", "does not begin with rediss://"),
            ("redis+sentinel://a/main?sentinel_password=***", "in place of its password"),
            ("redis+cluster://a?sentinel_password=p", "names no Sentinels"),
            ("redis://a?sentinel_password=p", "names no Sentinels"),
            ("redis://a:6379,b:6379", "redis+cluster://HOSTS"),
            (&format!("redis+cluster://{}", many.join(",")), "more than 15"),
        ] {
            let message = Endpoint::parse(text).unwrap_err().to_string();
            assert!(message.contains(expected), "{text}: {message}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn sentinel_and_cluster_urls_round_trip(rest in "[ab](:[0-9]{1,5})?(,[cd]|,\\[::1\\]|[/?#@:%,]|m|%41|1){0,7}") {
            for scheme in ["redis+sentinel", "rediss+cluster"] {
                if let Ok((endpoint, _)) = Endpoint::parse(&format!("{scheme}://{rest}")) {
                    prop_assert_eq!(&Endpoint::parse(&endpoint.to_string()).unwrap().0, &endpoint);
                }
            }
        }

        #[test]
        fn url_errors_never_leak_unencoded_password(password in "(1|zq|zq=|[?&/:@%+,]){1,8}") {
            for url in [
                format!("redis+sentinel://a/m?sentinel_password={password}"),
                format!("redis+sentinel://u:{password}@a,b/m"),
            ] {
                let message = Endpoint::parse(&url).err().map(|error| error.to_string());
                prop_assert!(!message.unwrap_or_default().contains("zq"), "{url}");
            }
        }
    }
}
