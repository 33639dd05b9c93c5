//! Masks possible passwords in the values that messages quote.

use std::borrow::Cow;

use quorate_redis::{MASK, has_password_option, has_pool_size};

/// Masks credentials in the value of any key, because the value may be a misplaced URL. An `@` in an absolute
/// path is not taken for credentials.
#[must_use]
pub fn masked(text: &str) -> Cow<'_, str> {
    let may_be_url = text.contains("://") || (text.contains('@') && !text.starts_with('/'));
    if may_be_url || has_password_option(text) || has_pool_size(text) || has_password_flag(text) {
        masked_url(text).into()
    } else {
        text.into()
    }
}

/// Masks a URL, or a text that was given as a URL: everything before the last `@`, and after a `?`. A URL
/// parser does not help, because a raw `/`, `?` or `#` in a password makes the parser stop early.
#[must_use]
pub fn masked_url(text: &str) -> String {
    if is_connection_string(text) || has_pool_size(text) || has_blanks(text) {
        return MASK.to_owned();
    }

    let (scheme, rest) = match text.split_once("://") {
        Some((scheme, rest)) if !scheme.contains('@') => (Some(scheme), rest),
        _ => (None, text),
    };
    let (had_credentials, rest) = match rest.rsplit_once('@') {
        // The `@` may be inside a password in the query, so mask the text after the `@`, too.
        Some((before, _)) if before.contains('?') => (true, MASK),
        Some((_, rest)) => (true, rest),
        None => (false, rest),
    };

    let mut masked = scheme.map_or_else(String::new, |scheme| format!("{scheme}://"));
    if !had_credentials && !starts_with_address(rest) {
        // The text may be credentials whose end was cut off, as by a comma in a list.
        masked.push_str(MASK);
        return masked;
    }
    if had_credentials {
        masked.push_str(MASK);
        masked.push('@');
    }

    // After a server, only the number of a database is certainly no secret.
    let has_named_path = scheme.is_some_and(|scheme| scheme.contains("unix") || scheme.contains("sentinel"));
    if let Some((address, path)) = rest.split(['?', '&']).next().and_then(|start| start.split_once('/'))
        && !has_named_path
        && !is_digits(path)
    {
        masked.extend([address, "/", MASK]);
        return masked;
    }

    // An `&` in place of the `?` is a common slip.
    match rest.split_once(['?', '&']) {
        // A query with only a database number holds no secret, and is worth showing.
        Some((_, query)) if query.strip_prefix("db=").is_some_and(is_digits) => masked.push_str(rest),
        Some((path, _)) => masked.extend([path, "?", MASK]),
        None => masked.push_str(rest),
    }

    masked
}

/// Whether `text` has a password outside of a query, as in `host:6380,password=…,ssl=True`.
pub(super) fn is_connection_string(text: &str) -> bool {
    has_password_option(text.split('?').next().unwrap_or_default())
}

/// Whether `text` has several words. Any of them may be a password, as in `redis-cli -h HOST -a PASSWORD`.
pub(super) fn has_blanks(text: &str) -> bool {
    text.trim().contains(char::is_whitespace)
}

/// Whether `text` has several words, and one is an option by which `redis-cli` takes a password.
fn has_password_flag(text: &str) -> bool {
    has_blanks(text) && text.split_whitespace().any(|word| ["-a", "--pass"].contains(&word))
}

/// Whether the text before the first `/`, `?` or `#` is a host, with a port or without.
fn starts_with_address(rest: &str) -> bool {
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    let is_host = |host: &str| {
        host.starts_with('[')
            || host.split_once(':').is_none_or(|(name, port)| !name.is_empty() && is_digits(port))
    };
    authority.split(',').all(is_host)
}

fn is_digits(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn password_is_masked_in_malformed_urls() {
        for url in [
            "redis://user:hunter2@host:6379/1",
            "redis://:hun/ter2@host",
            "redis://:hunter2#x@host",
            "redis://:hunter2?x@host",
            "redis://:hunter2@x@host",
            "user:hunter2@host",
            "redis://user:hunter2",
            "redis://:hunter2",
            "redis://hunter2:x",
            "a@b://:hunter2@host",
            "redis://host?password=hunter2",
            "redis+sentinel://a:1,b:2/main&sentinel_password=hunter2",
            "host,Password=hun@ter2,ssl=True",
            "redis://host?password=hun@ter2",
            "unix:///run/r.sock?db=1&pass=hunter2",
        ] {
            let masked = masked_url(url);
            assert!(!masked.contains("hunter2") && !masked.contains("ter2"), "{masked}");
        }

        assert_eq!(masked_url("redis://:1234"), "redis://***");
        assert_eq!(masked_url("redis://u:p@host:1/2"), "redis://***@host:1/2");
        assert_eq!(masked_url("redis://host:6379/1"), "redis://host:6379/1");
        assert_eq!(masked_url("redis://[::1]:6379"), "redis://[::1]:6379");
        assert_eq!(masked_url("unix:///run/r.sock?db=1"), "unix:///run/r.sock?db=1");
    }
}
