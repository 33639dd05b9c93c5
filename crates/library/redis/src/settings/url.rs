//! Parses a voter's URL: `redis://host:6379/0`, `rediss://host:6380`, `unix:///run/redis.sock?db=0`.
//!
//! A URL may contain a password, so no error quotes the URL. Messages show an [`Endpoint`] or an [`Address`],
//! which contain no password.

mod foreign_syntax;
mod group;
mod query;

use std::fmt;
use std::path::PathBuf;

use quorate_host::files::{self, FileError};
use url::{Host, ParseError, Url};

use self::query::{Options, merge_option};
use super::naming::InvalidText;
use super::secret::{MASK, Secret, has_password_option};
use super::{Address, Credentials, Endpoint, PasswordSource, TlsSettings};

const DEFAULT_PORT: u16 = 6379;
/// The largest database number. Redis stores the number in a C `int`.
const MAX_DATABASE: u32 = 2_147_483_647;
/// The maximum length of a socket's path: `sun_path` has 108 bytes with the closing zero.
const SOCKET_PATH_LIMIT_BYTES: usize = 107;
/// A placeholder host for `unix://` URLs with credentials. No real host has this name.
const SOCKET_HOST: &str = "~";

fn invalid_url<T>(rule: &str, remedy: &'static str) -> Result<T, InvalidText> {
    Err(InvalidText { rule: rule.to_owned(), remedy })
}

impl Endpoint {
    /// Parses `redis://[user[:password]@]host[:port][/DB]`, the same with `rediss://`, or
    /// `unix://[user[:password]@]/path`, each with the options of redis-py in its query. `valkey://` and
    /// `valkeys://` are other names for the first two. With `+sentinel` or `+cluster` after the scheme there
    /// may be several hosts, and Sentinels are followed by `/NAME`. User, password, path and options are
    /// percent-encoded. No file is read.
    ///
    /// # Errors
    ///
    /// The text is not a valid URL of a voter.
    pub fn parse(text: &str) -> Result<(Self, Credentials), InvalidText> {
        let text = foreign_syntax::strip_quotes(text);
        Self::parse_native(text).map_err(|error| foreign_syntax::advice(text).unwrap_or(error))
    }

    fn parse_native(text: &str) -> Result<(Self, Credentials), InvalidText> {
        // Drop a newline after the user or the password. Values from a Kubernetes Secret often end with a
        // newline.
        let text = &text.replace("\r\n", "\n").replacen("\n:", ":", 1).replacen("\n@", "@", 1);
        if text.chars().any(|c| c.is_control() || c.is_whitespace()) {
            return invalid_url(
                "must not contain blanks or control characters",
                "give only a URL, redis://host:port or for TLS rediss://host:port, and write a blank in it as %20",
            );
        }
        group::parse(text).unwrap_or_else(|| Self::parse_single_server(text))
    }

    fn parse_single_server(text: &str) -> Result<(Self, Credentials), InvalidText> {
        let url = match Url::parse(&with_socket_host(text)) {
            Ok(url) => url,
            Err(ParseError::InvalidPort) if group::lists_hosts(text) => {
                return invalid_url(
                    "names several hosts",
                    "write redis+sentinel://HOSTS/NAME for Sentinels, redis+cluster://HOSTS for a cluster, or a voter for each host",
                );
            }
            Err(ParseError::InvalidPort) => {
                return invalid_url(
                    "has an invalid port",
                    "give a number from 1 to 65535, and percent-encode `:`, `/`, `?`, `#` and `@` in a password",
                );
            }
            Err(_) => {
                return invalid_url(
                    "is not a URL",
                    "write redis://host:port, rediss://host:port or unix:///path, and percent-encode `/`, `?`, `#`, `@`, `:` and `,` in a password",
                );
            }
        };
        if url.fragment().is_some() {
            return invalid_url("must not have a fragment", "percent-encode a `#` as %23");
        }

        let is_tls = match url.scheme() {
            "redis" | "valkey" | "unix" => false,
            "rediss" | "valkeys" => true,
            _ => {
                return invalid_url(
                    "has a scheme that is not one of redis://, rediss:// and unix://",
                    "use redis:// for plain TCP, rediss:// for TLS, unix:// for a socket",
                );
            }
        };

        let options = Options::parse(url.query().unwrap_or_default(), is_tls)?;
        options.reject_sentinel_options()?;

        let (address, in_path) = if url.scheme() == "unix" {
            (socket(&url)?, None)
        } else {
            network(&url, is_tls.then(|| options.tls()).transpose()?.as_ref())?
        };
        let database =
            merge_option("db", in_path, options.get("db").map(database).transpose()?)?.unwrap_or(0);
        Ok((Self { address, database }, credentials(&url, &options)?))
    }

    /// Merges separately configured TLS settings into an endpoint that uses TLS. Reads the files that the URL
    /// names, so that a missing file is reported now.
    ///
    /// # Errors
    ///
    /// A file in the URL is unusable, or the URL and the settings name different files for the same purpose.
    pub fn add_tls(&mut self, given: &TlsSettings) -> Result<(), InvalidText> {
        let uses_tls = self.address.tls().is_some();
        let tls = match &mut self.address {
            Address::Tls { tls, .. } => tls,
            Address::Group(group) if uses_tls => &mut group.tls,
            _ => return Ok(()),
        };

        let unusable = |option: &str, error: FileError| InvalidText {
            rule: format!("has a file in {option} that {error}"),
            remedy: "give a PEM file that this process may read",
        };
        if let Some(file) = &tls.ca_file {
            files::read_certificates(file).map_err(|error| unusable("ssl_ca_certs", error))?;
        }
        if let Some(identity) = &tls.identity {
            files::read_certificates(&identity.cert_file).map_err(|error| unusable("ssl_certfile", error))?;
            files::read_private_key(&identity.key_file).map_err(|error| unusable("ssl_keyfile", error))?;
        }

        let differs = |option: &str| InvalidText {
            rule: format!("has {option}, and the settings for TLS name another file"),
            remedy: "remove one of the two",
        };
        let TlsSettings { ca_file, identity, server_name } = given.clone();
        *tls = TlsSettings {
            ca_file: merge_option("", tls.ca_file.clone(), ca_file).map_err(|_| differs("ssl_ca_certs"))?,
            identity: merge_option("", tls.identity.clone(), identity)
                .map_err(|_| differs("ssl_certfile"))?,
            server_name,
        };
        Ok(())
    }

    /// Formats the endpoint as a URL. `password` is the mask to show in place of a password, if any.
    #[must_use]
    pub fn url(&self, password: Option<&str>) -> String {
        let Self { address, database } = self;
        let user = password.map_or_else(String::new, |password| format!(":{password}@"));
        match (address, database) {
            (Address::Group(group), _) => group.url(&user, *database),
            (Address::Unix { .. }, 0) => address.text(&user),
            (Address::Unix { .. }, number) => format!("{}?db={number}", address.text(&user)),
            (_, 0) => address.text(&user),
            (_, number) => format!("{}/{number}", address.text(&user)),
        }
    }
}

impl Address {
    fn text(&self, user: &str) -> String {
        match self {
            Self::Group(group) => group.url(user, 0),
            Self::Tcp { host, port } => format!("redis://{user}{}:{port}", bracket_if_ipv6(host)),
            Self::Tls { host, port, tls: _ } => format!("rediss://{user}{}:{port}", bracket_if_ipv6(host)),
            Self::Unix { path } => format!("unix://{user}{}", path.display()),
        }
    }
}

fn bracket_if_ipv6(host: &str) -> String {
    if host.contains(':') { format!("[{host}]") } else { host.to_owned() }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text(""))
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.url(None))
    }
}

/// The `url` crate refuses credentials without a host, so a socket's URL with credentials gets
/// [`SOCKET_HOST`].
fn with_socket_host(text: &str) -> String {
    match text.strip_prefix("unix://").and_then(|rest| rest.split_once('/')) {
        Some((user, path)) if user.ends_with('@') => format!("unix://{user}{SOCKET_HOST}/{path}"),
        _ => text.to_owned(),
    }
}

/// The address, and the database if the path names one.
fn network(url: &Url, tls: Option<&TlsSettings>) -> Result<(Address, Option<u32>), InvalidText> {
    let host = match url.host() {
        Some(Host::Domain(name)) if !name.is_empty() => plain_host(name)?,
        Some(Host::Ipv4(ip)) => ip.to_string(),
        Some(Host::Ipv6(ip)) => ip.to_string(),
        Some(Host::Domain(_)) | None => return invalid_url("names no host", "write redis://host:port"),
    };
    let port = url.port().unwrap_or(DEFAULT_PORT);
    if port == 0 {
        return invalid_url("has port 0", "give the port of the server, 1 to 65535");
    }
    let database = match url.path().trim_start_matches('/') {
        "" => None,
        number => Some(database(number)?),
    };
    Ok((Address::network(&host, port, tls), database))
}

fn credentials(url: &Url, options: &Options) -> Result<Credentials, InvalidText> {
    let one = |name, before| {
        merge_option(name, percent_decode_non_empty(before)?, options.get(name).map(str::to_owned))
    };
    let username = one("username", url.username())?;
    let password = literal_password(one("password", url.password().unwrap_or_default())?)?;
    Ok(Credentials { username, password, ..Credentials::default() })
}

fn literal_password(password: Option<String>) -> Result<Option<PasswordSource>, InvalidText> {
    if password.as_deref() == Some(MASK) {
        return invalid_url(
            "has `***` in place of its password, as a configuration that was printed does",
            "write the password, or better name a file that has it in auth.passwordFile",
        );
    }
    Ok(password.map(|text| PasswordSource::Literal(Secret::new(text))))
}

fn plain_host(name: &str) -> Result<String, InvalidText> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_');
    if name.chars().all(is_plain) {
        Ok(name.to_owned())
    } else {
        invalid_url(
            "names a host with other characters than letters, digits, `.`, `-` and `_`",
            "write redis://host:port",
        )
    }
}

fn socket(url: &Url) -> Result<Address, InvalidText> {
    let remedy = "write unix:///run/redis.sock, with ?db=N for a database";
    if url.host_str().is_some_and(|host| host != SOCKET_HOST) {
        return invalid_url("must have no host after unix://", remedy);
    }
    match percent_decode_non_empty(path(url)?)? {
        Some(path) if path.len() <= SOCKET_PATH_LIMIT_BYTES && path.len() > 1 => {
            Ok(Address::Unix { path: PathBuf::from(path) })
        }
        _ => invalid_url(&format!("must have a path of 2 to {SOCKET_PATH_LIMIT_BYTES} bytes"), remedy),
    }
}

/// The path of a socket or the name of a primary, which messages show.
fn path(url: &Url) -> Result<&str, InvalidText> {
    if has_password_option(url.path()) {
        return invalid_url("has a password in its path", "write a `?` before the first option");
    }
    Ok(url.path())
}

fn database(text: &str) -> Result<u32, InvalidText> {
    match text.parse::<u32>() {
        Ok(number) if number <= MAX_DATABASE && text.bytes().all(|b| b.is_ascii_digit()) => Ok(number),
        _ => invalid_url(
            &format!("must name the database by a number from 0 to {MAX_DATABASE}"),
            "write it after the port as /0, or leave it out",
        ),
    }
}

/// Percent-decodes a text; `None` if it is empty.
fn percent_decode_non_empty(text: &str) -> Result<Option<String>, InvalidText> {
    // Reject an incomplete escape, which the `percent_encoding` crate would leave unchanged.
    let is_escape = |rest: &str| rest.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2;
    if !text.split('%').skip(1).all(is_escape) {
        return invalid_url("has a `%` that is not followed by two hexadecimal digits", "write a `%` as %25");
    }
    match percent_encoding::percent_decode_str(text).decode_utf8() {
        Ok(text) => Ok(Some(text.into_owned()).filter(|text| !text.is_empty())),
        Err(_) => invalid_url("must be UTF-8 when decoded", "percent-encode the bytes of UTF-8"),
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use super::*;

    #[test]
    fn parses_redis_rediss_and_unix_urls() {
        let (endpoint, credentials) = Endpoint::parse("redis://redis-a").unwrap();
        assert_eq!(endpoint.address, Address::Tcp { host: "redis-a".to_owned(), port: 6379 });
        assert_eq!((endpoint.database, credentials), (0, Credentials::default()));

        let (endpoint, credentials) = Endpoint::parse("rediss://us%65r:p%2F%40%25ss@[::1]:6380/3").unwrap();
        let tls = TlsSettings::default();
        assert_eq!(endpoint.address, Address::Tls { host: "::1".to_owned(), port: 6380, tls });
        assert_eq!(endpoint.address.to_string(), "rediss://[::1]:6380");
        assert_eq!(endpoint.database, 3);
        assert_eq!(credentials.username.as_deref(), Some("user"));
        assert_eq!(credentials.password, Some(PasswordSource::Literal(Secret::new("p/@%ss"))));
        assert!(!format!("{credentials:?}").contains("%ss"));

        let (endpoint, _) = Endpoint::parse("unix:///run/redis%20a.sock?db=2").unwrap();
        assert_eq!(endpoint.address, Address::Unix { path: PathBuf::from("/run/redis a.sock") });
        assert_eq!(endpoint.database, 2);

        let (_, credentials) = Endpoint::parse("redis://:secret@host").unwrap();
        assert_eq!(credentials.username, None);

        let of_secrets = Endpoint::parse("redis://user\r\n:secret\n@host").unwrap();
        assert_eq!(of_secrets, Endpoint::parse("redis://user:secret@host").unwrap());
    }

    #[test]
    fn invalid_voter_url_is_rejected_with_remedy() {
        for (text, expected) in [
            ("http://host", "use redis:// for plain TCP"),
            ("host:6379", "the equivalent URL is redis://host:6379"),
            ("", "redis://host:port"),
            ("redis://", "names no host"),
            ("redis:///3", "names no host"),
            ("redis://host:99999", "from 1 to 65535"),
            ("redis://host/three", "number from 0"),
            ("redis://host/-1", "number from 0"),
            ("redis://host#x", "must not have a fragment"),
            ("unix://relative/path", "unix:///run/redis.sock"),
            ("unix:///", "must have a path"),
            ("redis://a%zz@host", "write a `%` as %25"),
        ] {
            let message = Endpoint::parse(text).unwrap_err().to_string();
            assert!(message.contains(expected), "{text}: {message}");
        }
    }

    #[test]
    fn url_round_trips_through_display() {
        for text in
            ["redis://host:6379", "rediss://[::1]:1/4", "unix:///run/r.sock", "unix:///run/r.sock?db=3"]
        {
            assert_eq!(Endpoint::parse(text).unwrap().0.to_string(), text);
        }
        let (endpoint, _) = Endpoint::parse("rediss://u:p@host:1/7").unwrap();
        assert_eq!(endpoint.url(Some("***")), "rediss://:***@host:1/7");
        let (endpoint, _) = Endpoint::parse("unix:///r.sock?password=p&db=1").unwrap();
        assert_eq!(endpoint.url(Some("***")), "unix://:***@/r.sock?db=1");
    }
}
