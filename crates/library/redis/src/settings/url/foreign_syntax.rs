//! Recognises addresses as other clients spell them, and says which URL to write instead.
//!
//! The advice repeats only hosts, ports, a Sentinel's name for the primary, a socket's path and a database.
//! If a part might belong to a password, the advice shows a placeholder in capitals instead.

use crate::settings::naming::InvalidText;
use crate::settings::secret::{has_password_option, has_pool_size};

/// The longest invalid address for which a corrected URL is suggested. Enough for nine host names of maximum
/// length.
const MAX_BYTES_FOR_URL_SUGGESTION: usize = 8 * 1024;

/// Strips the surrounding whitespace and quotes that an environment file may leave on a value.
pub(super) fn strip_quotes(text: &str) -> &str {
    let text = text.trim();
    let inside = |quote: char| text.strip_prefix(quote)?.strip_suffix(quote);
    inside('"').or_else(|| inside('\'')).map_or(text, str::trim)
}

/// Suggests the URL to write, if an invalid text matches the address syntax of another Redis client.
pub(super) fn advice(text: &str) -> Option<InvalidText> {
    // A text with blanks may be a command line, whose options such as `--tls` a guess would drop.
    if text.is_empty()
        || text.len() > MAX_BYTES_FOR_URL_SUGGESTION
        || text.contains(char::is_whitespace)
        || has_pool_size(text)
    {
        return None;
    }

    let is_scheme = |word: &str| word.bytes().all(|b| b.is_ascii_alphanumeric() || b"+-".contains(&b));
    let guess = match text.split_once("://").filter(|(scheme, _)| is_scheme(scheme)) {
        // A connection string to which somebody has added a scheme.
        Some((_, rest)) if rest.split(',').next().is_some_and(is_host) && rest.contains(",password=") => {
            let guess = LikelyAddress::from_bare(rest);
            LikelyAddress { is_tls: guess.is_tls || text.starts_with("rediss"), ..guess }
        }
        Some((scheme, rest)) => {
            let scheme = scheme.to_ascii_lowercase();
            if !scheme.contains("unix") && has_raw_password(rest) {
                return Some(InvalidText {
                    rule: "has `/`, `?` or `#` in its user or password".to_owned(),
                    remedy: "percent-encode them, as %2F, %3F and %23; or name a file that has the password",
                });
            }
            LikelyAddress::from_url(&scheme, rest)?
        }
        None => Some(LikelyAddress::from_bare(text)).filter(|guess| !guess.addresses.is_empty())?,
    };

    let guess = LikelyAddress { has_password: guess.has_password || has_password_option(text), ..guess };

    Some(InvalidText {
        rule: format!("has an unsupported format; the equivalent URL is {}", guess.url()),
        remedy: if guess.has_password {
            "write that, with the password percent-encoded; or leave the password out, and name a file that has it"
        } else {
            "write that"
        },
    })
}

/// Whether the credentials contain an unencoded `/`, `?` or `#`: the last `@` follows such a character, and
/// is not in an option's value.
fn has_raw_password(rest: &str) -> bool {
    rest.rsplit_once('@').is_some_and(|(before, _)| {
        let is_in_option = before.split_once('?').is_some_and(|(_, query)| query.contains('='));
        before.contains(['/', '?', '#']) && !is_in_option && !before.contains("://")
    })
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Kind {
    #[default]
    Server,
    Socket,
    Sentinel,
    Cluster,
}

/// The most likely meaning of an address in another client's syntax.
#[derive(Debug, Default)]
struct LikelyAddress<'a> {
    kind: Kind,
    is_tls: bool,
    has_user: bool,
    has_password: bool,
    /// The hosts with their ports, or the path of a socket.
    addresses: Vec<&'a str>,
    /// The Sentinels' name for the primary.
    name: Option<&'a str>,
    database: Option<&'a str>,
}

impl<'a> LikelyAddress<'a> {
    /// Interprets a URL with another client's scheme. Returns `None` if the scheme is unknown, or if it is
    /// Quorate's own and the mistake is elsewhere.
    fn from_url(scheme: &str, rest: &'a str) -> Option<Self> {
        let mut guess = Self::default();
        for word in scheme.split(['+', '-']) {
            match word {
                "redis" | "valkey" | "tcp" => {}
                "rediss" | "valkeys" | "tls" | "ssl" => guess.is_tls = true,
                "unix" | "socket" => guess.kind = Kind::Socket,
                "sentinel" => guess.kind = Kind::Sentinel,
                "cluster" => guess.kind = Kind::Cluster,
                _ => return None,
            }
        }

        // Celery joins whole URLs with semicolons.
        let urls: Vec<&str> =
            if guess.kind == Kind::Sentinel { rest.split(";sentinel://").collect() } else { vec![rest] };
        for url in urls {
            guess.read(url);
        }

        let own = match scheme.split_once('+') {
            Some((first, "sentinel" | "cluster")) => first,
            _ => scheme,
        };
        let is_own = ["redis", "rediss", "valkey", "valkeys"].contains(&own) || scheme == "unix";
        (!is_own).then_some(guess)
    }

    /// Parses the part of a URL after the scheme.
    fn read(&mut self, url: &'a str) {
        let rest = match url.rsplit_once('@') {
            // The `@` may be inside a password in an option. Stop parsing, because the rest could be part of
            // that password.
            Some((before, _)) if before.contains('?') || has_password_option(before) => {
                self.has_password = true;
                return;
            }
            Some((credentials, rest)) => {
                // For redis-cli and Lettuce a single word is the password.
                self.has_user |= credentials.split_once(':').is_some_and(|(user, _)| !user.is_empty());
                self.has_password = true;
                rest
            }
            None => url,
        };

        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (rest, fragment) = rest.split_once('#').unwrap_or((rest, ""));
        self.name = self.name.or(Some(fragment).filter(|name| is_name(name)));
        query.split('&').for_each(|option| self.option(option));

        if self.kind == Kind::Socket {
            self.addresses.extend(Some(rest).filter(|path| path.starts_with('/') && is_path(path)));
            return;
        }

        let (hosts, path) = rest.split_once('/').unwrap_or((rest, ""));
        if hosts.split(',').all(is_host) {
            self.addresses.extend(hosts.split(','));
        }
        for part in path.split('/') {
            if is_number(part) {
                self.database = Some(part);
            } else if is_name(part) {
                self.name = Some(part);
            }
        }
    }

    /// Interprets an address without a scheme: `host:port`, a socket's path, or a connection string of
    /// StackExchange.Redis.
    fn from_bare(text: &'a str) -> Self {
        let mut guess = Self::default();
        let path = text.trim_prefix("unix:");
        if path.starts_with('/') {
            guess.kind = Kind::Socket;
            guess.read(path);
        } else if text.contains('=') && !text.contains('?') {
            let parts = || text.split(',').map(str::trim);
            guess.addresses.extend(parts().take_while(|part| is_host(part)));
            parts().for_each(|option| guess.option(option));
        } else if text.contains(':') {
            // Require a colon, because a single word could be anything, including a password.
            guess.read(text);
        }
        guess
    }

    fn option(&mut self, option: &'a str) {
        let Some((name, value)) = option.split_once('=') else { return };
        match name.to_ascii_lowercase().as_str() {
            "password" => self.has_password = true,
            "user" | "username" => self.has_user = true,
            "ssl" | "tls" => self.is_tls |= value.eq_ignore_ascii_case("true"),
            "db" | "database" | "defaultdatabase" | "virtual_host" if is_number(value) => {
                self.database = Some(value);
            }
            "servicename" | "sentinelmasterid" | "master_name" if is_name(value) => {
                (self.kind, self.name) = (Kind::Sentinel, Some(value));
            }
            _ => {}
        }
    }

    fn url(&self) -> String {
        let scheme = if self.is_tls { "rediss" } else { "redis" };
        let credentials = match (self.has_user, self.has_password) {
            (true, _) => "USER:PASSWORD@",
            (false, true) => ":PASSWORD@",
            (false, false) => "",
        };

        let addresses =
            |or: &str| if self.addresses.is_empty() { or.to_owned() } else { self.addresses.join(",") };
        let database = |mark: &str| match self.database {
            None | Some("0") => String::new(),
            Some(number) => format!("{mark}{number}"),
        };

        match self.kind {
            Kind::Server if self.addresses.len() < 2 => {
                format!("{scheme}://{credentials}{}{}", addresses("HOST:PORT"), database("/"))
            }
            Kind::Socket => format!("unix://{credentials}{}{}", addresses("/PATH"), database("?db=")),
            Kind::Server | Kind::Cluster => {
                format!("{scheme}+cluster://{credentials}{}", addresses("HOST:PORT"))
            }
            Kind::Sentinel => {
                let name = self.name.unwrap_or("NAME");
                format!("{scheme}+sentinel://{credentials}{}/{name}{}", addresses("HOST:PORT"), database("/"))
            }
        }
    }
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

fn is_name(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_".contains(&byte))
}

fn is_path(text: &str) -> bool {
    text.split('/').all(|part| part.is_empty() || is_name(part))
}

/// Whether `text` is a host, with or without a port.
fn is_host(text: &str) -> bool {
    let host = text.rsplit_once(':').filter(|(_, port)| is_number(port)).map_or(text, |(host, _)| host);
    let inside = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
    is_name(host) || inside.is_some_and(|address| address.parse::<std::net::Ipv6Addr>().is_ok())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use proptest::prelude::*;
    use proptest::test_runner::{Config, RngSeed};

    use crate::Endpoint;

    /// With `{}` for the password.
    const SPELLINGS: [(&str, &str); 19] = [
        ("cache:6379?auth={}", "redis://:PASSWORD@cache:6379"),
        ("cache:6379", "redis://cache:6379"),
        ("[::1]:6379/2", "redis://[::1]:6379/2"),
        ("app:{}@cache:6379", "redis://USER:PASSWORD@cache:6379"),
        ("tcp://cache:6379?database=3&password={}", "redis://:PASSWORD@cache:6379/3"),
        ("redis+tls://:{}@cache:6380/1", "rediss://:PASSWORD@cache:6380/1"),
        ("TLS://{}@cache", "rediss://:PASSWORD@cache"),
        ("/run/redis.sock", "unix:///run/redis.sock"),
        ("redis+unix:///run/redis.sock?db=2", "unix:///run/redis.sock?db=2"),
        ("redis+socket://:{}@/run/redis.sock?virtual_host=2", "unix://:PASSWORD@/run/redis.sock?db=2"),
        ("cache:6380,password={},ssl=True,abortConnect=False", "rediss://:PASSWORD@cache:6380"),
        ("rediss://cache:6380,password={}", "rediss://:PASSWORD@cache:6380"),
        ("cache,user=app,Password={},defaultDatabase=4", "redis://USER:PASSWORD@cache/4"),
        (
            "s1:26379,s2:26379,serviceName=main,password={}",
            "redis+sentinel://:PASSWORD@s1:26379,s2:26379/main",
        ),
        (
            "redis-sentinel://{}@s1:26379,s2:26379/1#main",
            "redis+sentinel://:PASSWORD@s1:26379,s2:26379/main/1",
        ),
        ("rediss-sentinel://s1:26379?sentinelMasterId=main", "rediss+sentinel://s1:26379/main"),
        (
            "sentinel://:{}@s1:26379/0;sentinel://:{}@s2:26379/0",
            "redis+sentinel://:PASSWORD@s1:26379,s2:26379/NAME",
        ),
        ("redis-cluster://n1:7000,n2:7000,n3:7000", "redis+cluster://n1:7000,n2:7000,n3:7000"),
        (":{}@n1:7000,n2:7000,n3:7000", "redis+cluster://:PASSWORD@n1:7000,n2:7000,n3:7000"),
    ];

    #[test]
    fn other_client_syntax_error_suggests_valid_url() {
        for (text, url) in SPELLINGS {
            let message = Endpoint::parse(&text.replace("{}", "hunter2")).unwrap_err().to_string();
            assert!(
                message.contains(&format!("the equivalent URL is {url}: write that")),
                "{text}: {message}"
            );
            assert!(Endpoint::parse(url).is_ok(), "{url}");
        }
    }

    #[test]
    fn url_tolerates_uppercase_whitespace_quotes_and_at_sign() {
        let plain = Endpoint::parse("rediss://:a%40b@cache:6380/1").unwrap();
        for text in [
            "REDISS://:a@b@cache:6380/1",
            " \"valkeys://:a@b@cache:6380/1\"\r\n",
            "'rediss://:a%40b@cache:6380/1 '",
        ] {
            assert_eq!(Endpoint::parse(text).unwrap(), plain, "{text}");
        }
    }

    #[test]
    fn unencoded_password_error_suggests_percent_encoding() {
        for password in ["ab/cd", "12/cd", "ab#cd", "12?cd", "a@b/cd", "/ab=="] {
            let message = Endpoint::parse(&format!("redis://app:{password}@cache")).unwrap_err().to_string();
            assert!(message.contains("%2F, %3F and %23"), "{password}: {message}");
        }
    }

    proptest! {
        #![proptest_config(Config { rng_seed: RngSeed::Fixed(39), failure_persistence: None, ..Config::default() })]

        #[test]
        fn suggested_url_never_leaks_password(password in "(zq|[@/#?:=&,; 1]){1,8}") {
            for (text, _) in SPELLINGS {
                let message = Endpoint::parse(&text.replace("{}", &password)).err().map(|error| error.to_string());
                prop_assert!(!message.as_deref().unwrap_or_default().contains("zq"), "{text}: {message:?}");
            }
        }

        #[test]
        fn url_parser_never_panics(text in "(redis|sentinel|unix|tcp|://|\\PC|[@/#?:=&,;+'\\[\\]]){0,12}") {
            let _ = Endpoint::parse(&text);
        }
    }
}
