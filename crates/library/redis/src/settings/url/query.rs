//! The options in the query of a voter's URL, with the names and the meaning that redis-py gives them.
//!
//! An option is used, ignored because it only tunes another client, or refused. No error shows a value. An
//! error shows the name of an unknown option only if the name cannot be a piece of a password.

use std::collections::BTreeMap;
use std::path::PathBuf;

use super::{invalid_url, percent_decode_non_empty};
use crate::settings::naming::InvalidText;
use crate::settings::{TlsIdentity, TlsSettings};

/// Options for the timeouts, retries, pools, caches and data types of another client. Quorate ignores these
/// options.
const IGNORED_OPTIONS: [&str; 27] = [
    "cache_enabled",
    "cache_max_size",
    "cache_policy",
    "cache_ttl",
    "charset",
    "client_name",
    "decode_responses",
    "encoding",
    "encoding_errors",
    "errors",
    "health_check_interval",
    "legacy_responses",
    "lib_name",
    "lib_version",
    "max_connections",
    "protocol",
    "retry",
    "retry_on_error",
    "retry_on_timeout",
    "single_connection_client",
    "socket_connect_timeout",
    "socket_keepalive",
    "socket_keepalive_options",
    "socket_read_size",
    "socket_timeout",
    "socket_type",
    "timeout",
];
/// TLS 1.2 as Python's `ssl.TLSVersion` numbers it: the oldest version that Quorate speaks.
const TLS_1_2: i32 = 0x0303;
/// `ssl.TLSVersion.MINIMUM_SUPPORTED`.
const MINIMUM_SUPPORTED_TLS_VERSION: i32 = -2;
/// The longest name of an unknown option that an error quotes. Every real option has a shorter name.
const NAME_LIMIT_BYTES: usize = 40;

/// The values of the options that are used, decoded.
pub(super) struct Options(BTreeMap<&'static str, String>);

enum OptionHandling {
    /// The option is used, under this canonical name.
    Used(&'static str),
    Ignored,
    /// The option is refused. The fields say what Quorate does instead, and what the user should do.
    Refused(&'static str, &'static str),
    Unknown,
}

impl Options {
    /// Reads `name=value&…`. As in redis-py, `+` is a blank, and an empty value counts as absent.
    pub(super) fn parse(query: &str, is_tls: bool) -> Result<Self, InvalidText> {
        let mut used = BTreeMap::new();
        // Track whether an apparent option may be part of a password, which errors must not quote. That
        // happens if a password has an unencoded `?` before the `@`, or an unencoded `&` in the query.
        let mut may_be_password = query.contains('@');

        for (pair, number) in query.split('&').filter(|pair| !pair.is_empty()).zip(1_usize..) {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            let value = percent_decode_non_empty(&value.replace('+', " "))?;
            match (classify_option(name, value.as_deref().unwrap_or_default(), is_tls), value) {
                (OptionHandling::Unknown, _) => {
                    return unknown_option_error(name, number, may_be_password || !pair.contains('='));
                }
                (OptionHandling::Ignored, _) | (_, None) => {}
                _ if name.starts_with("ssl_") && !is_tls => {
                    return invalid_url(
                        &format!("has the option {name}, but does not begin with rediss://"),
                        "write rediss:// for TLS, or remove the option",
                    );
                }
                (OptionHandling::Refused(instead, remedy), _) => {
                    return invalid_url(&format!("has the option {name}, but {instead}"), remedy);
                }
                (OptionHandling::Used(name), Some(value)) => {
                    if *used.entry(name).or_insert_with(|| value.clone()) != value {
                        return conflicting_values_error(name);
                    }
                }
            }
            may_be_password |= name.contains("pass");
        }

        Ok(Self(used))
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    pub(super) fn reject_sentinel_options(&self) -> Result<(), InvalidText> {
        self.0.keys().find(|name| name.starts_with("sentinel_")).map_or(Ok(()), |name| {
            invalid_url(
                &format!("has the option {name}, but names no Sentinels"),
                "write redis+sentinel://HOSTS/NAME, or remove the option",
            )
        })
    }

    /// The files for TLS. Without `ssl_keyfile` the key is in the file of the certificate, as in Python.
    pub(super) fn tls(&self) -> Result<TlsSettings, InvalidText> {
        let file = |name| self.get(name).map(PathBuf::from);
        let identity = match (file("ssl_certfile"), file("ssl_keyfile")) {
            (None, None) => None,
            (None, Some(_)) => {
                return invalid_url("has ssl_keyfile without ssl_certfile", "give both, or neither");
            }
            (Some(cert_file), key) => {
                Some(TlsIdentity { key_file: key.unwrap_or_else(|| cert_file.clone()), cert_file })
            }
        };
        Ok(TlsSettings { ca_file: file("ssl_ca_certs"), identity, server_name: None })
    }
}

/// Merges a setting that a URL can give both before and in its query. Fails if the two values differ.
pub(super) fn merge_option<T: PartialEq>(
    name: &str,
    before: Option<T>,
    in_query: Option<T>,
) -> Result<Option<T>, InvalidText> {
    match (before, in_query) {
        (Some(one), Some(other)) if one != other => conflicting_values_error(name),
        (before, in_query) => Ok(before.or(in_query)),
    }
}

fn conflicting_values_error<T>(name: &str) -> Result<T, InvalidText> {
    invalid_url(&format!("has two different values for {name}"), "remove one of the two")
}

fn unknown_option_error<T>(name: &str, number: usize, may_be_password: bool) -> Result<T, InvalidText> {
    let is_plain = (1..=NAME_LIMIT_BYTES).contains(&name.len())
        && name.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_');
    let which =
        if is_plain && !may_be_password { name.to_owned() } else { format!("number {number} in its query") };
    invalid_url(
        &format!("has an unknown option, {which}"),
        "correct or remove it, and percent-encode `?` and `&` in a password",
    )
}

/// Parses a boolean option as redis-py does.
pub(super) fn is_on(value: &str) -> bool {
    !matches!(value.to_ascii_lowercase().as_str(), "0" | "f" | "false" | "n" | "no")
}

fn classify_option(name: &str, value: &str, is_tls: bool) -> OptionHandling {
    use OptionHandling::{Ignored, Refused, Unknown, Used};

    let value = value.to_ascii_lowercase();
    let is_on = is_on(&value);

    match name {
        "db" => Used("db"),
        // `user` and `pass` are the names that the `redis` crate uses.
        "username" | "user" => Used("username"),
        "password" | "pass" => Used("password"),
        "sentinel_username" => Used("sentinel_username"),
        "sentinel_password" => Used("sentinel_password"),
        "sentinel_tls" => Used("sentinel_tls"),
        "ssl_ca_certs" => Used("ssl_ca_certs"),
        "ssl_certfile" => Used("ssl_certfile"),
        "ssl_keyfile" => Used("ssl_keyfile"),
        "ssl" if is_on == is_tls => Ignored,
        "ssl" => Refused("its scheme says the opposite", "write rediss:// for TLS, and remove the option"),
        // For a client, `optional` is the same as `required`. Celery writes the values with the prefix
        // `CERT_`.
        "ssl_cert_reqs"
            if matches!(value.trim_start_matches("cert_"), "required" | "optional" | "2" | "1") =>
        {
            Ignored
        }
        "ssl_cert_reqs" => Refused(
            "Quorate always checks the server's certificate",
            "remove the option, and name a file with that certificate or its authority in ssl_ca_certs",
        ),
        "ssl_check_hostname" if is_on => Ignored,
        "ssl_check_hostname" => Refused(
            "Quorate always checks the name in the server's certificate",
            "remove the option; if that name is not the host, give it as server_name (tls.serverName)",
        ),
        "ssl_min_version" if matches!(value.parse(), Ok(MINIMUM_SUPPORTED_TLS_VERSION | 0..=TLS_1_2)) => {
            Ignored
        }
        "ssl_min_version" | "ssl_ciphers" => Refused(
            "Quorate offers TLS 1.2 and 1.3 with a fixed list of ciphers",
            "remove the option, and set tls-protocols or tls-ciphers on the server",
        ),
        "ssl_ca_path" | "ssl_ca_data" => Refused(
            "Quorate reads authorities from one file",
            "put them into a PEM file, and name it in ssl_ca_certs",
        ),
        "ssl_password" => Refused(
            "Quorate cannot read an encrypted key",
            "decrypt it with `openssl pkey`, and remove the option",
        ),
        "ssl_validate_ocsp" | "ssl_validate_ocsp_stapled" if !is_on => Ignored,
        "ssl_validate_ocsp"
        | "ssl_validate_ocsp_stapled"
        | "ssl_ocsp_context"
        | "ssl_ocsp_expected_cert"
        | "ssl_include_verify_flags"
        | "ssl_exclude_verify_flags" => Refused(
            "Quorate checks only the authority, the dates and the name of a certificate",
            "remove the option, if these checks are enough",
        ),
        "credential_provider" | "redis_connect_func" | "valkey_connect_func" => Refused(
            "Quorate does not support callbacks for logging in",
            "give a URL without it, and password_file (auth.passwordFile), which may change at any time",
        ),
        _ if IGNORED_OPTIONS.contains(&name) => Ignored,
        _ => Unknown,
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use crate::{Endpoint, PasswordSource, Secret};

    #[test]
    fn url_options_match_redis_py_semantics() {
        for (with_options, plain) in [
            ("redis://host?db=3&username=u&password=a+b%2B%26", "redis://u:a%20b+&@host/3"),
            ("redis://u:p@host/3?db=03&password=p&&username=", "redis://u:p@host/3"),
            ("redis://host?", "redis://host"),
            ("valkey://host?socket_timeout=0.5&decode_responses=True&protocol=3", "redis://host"),
            ("valkeys://host?health_check_interval=30&ssl=true&ssl_min_version=771", "rediss://host"),
            (
                "rediss://host?ssl_cert_reqs=CERT_REQUIRED&ssl_check_hostname=1&ssl_validate_ocsp=no",
                "rediss://host",
            ),
            ("unix://u@/r.sock?db=1&password=p", "unix://u:p@/r.sock?db=1"),
            ("unix:///r@.sock?user=u&pass=p", "unix://u:p@/r%40.sock"),
        ] {
            assert_eq!(
                Endpoint::parse(with_options).unwrap(),
                Endpoint::parse(plain).unwrap(),
                "{with_options}"
            );
        }
    }

    #[test]
    fn unsupported_or_conflicting_url_options_are_rejected() {
        for (text, expected) in [
            ("redis://host/1?db=2", "two different values for db"),
            ("redis://:a@host?password=b", "two different values for password"),
            ("redis://host?user=a&username=b", "two different values for username"),
            ("redis://host?db=x", "number from 0"),
            ("redis://host?password=***", "in place of its password"),
            ("redis://host?port=6380", "unknown option, port"),
            ("redis://host?password=a&b=c", "unknown option, number 2 in its query"),
            ("redis://host?ssl=true", "write rediss://"),
            ("redis://host?ssl_ca_certs=/ca.pem", "does not begin with rediss://"),
            ("rediss://host?ssl_cert_reqs=none", "always checks the server's certificate"),
            ("rediss://host?ssl_check_hostname=False", "always checks the name"),
            ("rediss://host?ssl_min_version=772", "tls-protocols"),
            ("rediss://host?ssl_ca_path=/certs", "name it in ssl_ca_certs"),
            ("rediss://host?ssl_keyfile=/key.pem", "without ssl_certfile"),
            ("rediss://host?ssl_password=x", "encrypted key"),
            ("rediss://host?ssl_validate_ocsp=true", "checks only"),
        ] {
            let message = Endpoint::parse(text).unwrap_err().to_string();
            assert!(message.contains(expected), "{text}: {message}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn percent_encoded_password_round_trips(password in "\\PC{4,20}") {
            let encoded = utf8_percent_encode(&password, NON_ALPHANUMERIC);
            for url in [format!("redis://host?password={encoded}&db=1"), format!("unix://:{encoded}@/r.sock")] {
                let read = Endpoint::parse(&url).unwrap().1.password;
                prop_assert_eq!(read, Some(PasswordSource::Literal(Secret::new(&password))));
            }
        }

        #[test]
        fn url_errors_never_leak_unencoded_password(password in "(1|zq|zq=|[?&/:@%+]){1,8}") {
            for url in [format!("redis://host?password={password}"), format!("redis://u:{password}@host")] {
                let message = Endpoint::parse(&url).err().map(|error| error.to_string());
                prop_assert!(!message.unwrap_or_default().contains("zq"), "{url}");
            }
        }
    }
}
