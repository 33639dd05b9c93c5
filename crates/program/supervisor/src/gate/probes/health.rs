//! Health checks of the work from outside: an HTTP request, a TCP connection or a command.

use std::fmt;
use std::io;
use std::net::Ipv6Addr;
use std::str::FromStr;
use std::time::Duration;

use hyper::header::HOST;
use hyper::{Request, StatusCode, Uri};
use quorate_host::clock;
use serde::{Deserialize, Serialize};
use tokio::net::TcpStream;

use crate::gate::helper::Helpers;

/// How the work is checked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Probe {
    /// A GET request; a status from 200 to 399 means healthy.
    Http(HealthTarget),
    /// A connection; healthy if it is accepted.
    Tcp(HealthPort),
    /// A line for `sh -c`; exit code 0 means healthy.
    Command(String),
}

/// A health check, and when its failures count.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Check {
    /// How the work is checked.
    pub probe: Probe,
    /// Time between health checks.
    pub interval: Duration,
    /// A check that takes longer has failed.
    pub timeout: Duration,
    /// Consecutive failed checks before handing over.
    pub failures: u32,
    /// Failures within this time after the start of the work do not count, unless a check has succeeded before.
    pub start_period: Duration,
}

/// An `http://` address to check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthTarget {
    /// Host and port, as written.
    authority: String,
    /// With the query.
    path: String,
    host: String,
    port: u16,
}

/// The text is not an `http://` address to check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("must be http://HOST[:PORT][/PATH]: the work is on this host, where TLS adds nothing")]
pub struct BadTarget;

impl FromStr for HealthTarget {
    type Err = BadTarget;

    fn from_str(text: &str) -> Result<Self, BadTarget> {
        let uri: Uri = text.parse().map_err(|_| BadTarget)?;
        let host = uri.host().filter(|host| !host.is_empty()).ok_or(BadTarget)?;
        if uri.scheme_str() != Some("http") || uri.authority().is_some_and(|all| all.as_str().contains('@')) {
            return Err(BadTarget);
        }
        let bare = host.trim_start_matches('[').trim_end_matches(']');
        if host.starts_with('[') && bare.parse::<Ipv6Addr>().is_err() {
            return Err(BadTarget);
        }
        let host = bare.to_owned();
        let port = uri.port_u16().unwrap_or(80);
        let authority = uri.authority().ok_or(BadTarget)?.to_string();
        let path =
            uri.query().map_or_else(|| uri.path().to_owned(), |query| format!("{}?{query}", uri.path()));
        Ok(Self { authority, path, host, port })
    }
}

/// A host and a port to connect to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthPort(HealthTarget);

/// The text is not a host and a port.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("must be HOST:PORT, such as localhost:5432")]
pub struct BadPort;

impl FromStr for HealthPort {
    type Err = BadPort;

    fn from_str(text: &str) -> Result<Self, BadPort> {
        let target: HealthTarget = format!("http://{text}/").parse().map_err(|_| BadPort)?;
        let is_whole = target.authority == text && text.ends_with(&format!(":{}", target.port));
        is_whole.then_some(Self(target)).ok_or(BadPort)
    }
}

impl fmt::Display for Probe {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Http(target) => write!(f, "http://{}{}", target.authority, target.path),
            Self::Tcp(HealthPort(target)) => write!(f, "tcp://{}", target.authority),
            Self::Command(line) => write!(f, "`{line}`"),
        }
    }
}

impl Check {
    /// The line for `sh -c`, if the check is a command.
    #[must_use]
    pub fn shell_line(&self) -> Option<&str> {
        match &self.probe {
            Probe::Command(line) => Some(line),
            Probe::Http(_) | Probe::Tcp(_) => None,
        }
    }

    /// Returns the reason once too many checks in a row have failed.
    pub(in crate::gate) async fn until_unhealthy(&self, election: &str, helpers: &Helpers) -> String {
        let mut is_starting = true;
        let mut failed = 0;
        let begun = clock::now().at;
        loop {
            tokio::time::sleep(self.interval).await;
            let response = self.once(helpers).await;
            let is_early = clock::now().at.observer_elapsed(begun) < self.start_period;
            is_starting = is_starting && is_early && response.is_err();
            let Err(why) = response else {
                tracing::debug!(election, failed_before = failed, "health check passed");
                failed = 0;
                continue;
            };
            failed += u32::from(!is_starting);
            tracing::info!(election, probe = %self.probe, why, failed, of = self.failures, "health check failed");
            if is_starting {
                tracing::debug!(
                    election,
                    "the failed health check does not count: the work is in its start period"
                );
            }
            if failed >= self.failures {
                return format!("{}: {why}", self.probe);
            }
        }
    }

    /// One check; the error says why it has failed.
    pub(super) async fn once(&self, helpers: &Helpers) -> Result<(), String> {
        let response = tokio::time::timeout(self.timeout, self.run_once(helpers)).await;
        response.unwrap_or_else(|_| Err(format!("no answer within {:?}", self.timeout)))
    }

    async fn run_once(&self, helpers: &Helpers) -> Result<(), String> {
        match &self.probe {
            Probe::Http(target) => match target.get().await {
                Ok(code) if code.is_success() || code.is_redirection() => Ok(()),
                Ok(code) => Err(format!("it answers {code}")),
                Err(error) => Err(error.to_string()),
            },
            Probe::Tcp(HealthPort(target)) => {
                target.connect().await.map(drop).map_err(|error| error.to_string())
            }
            Probe::Command(line) => helpers.run(&["sh", "-c", line]).await.map_err(|error| error.to_string()),
        }
    }
}

impl HealthTarget {
    pub(in crate::gate) fn fill_in(&mut self, placeholder: &str, value: &str) {
        self.path = super::http::fill_in(&self.path, placeholder, value);
    }

    async fn connect(&self) -> io::Result<TcpStream> {
        TcpStream::connect((self.host.as_str(), self.port)).await
    }

    async fn get(&self) -> io::Result<StatusCode> {
        let stream = self.connect().await?;
        Ok(quorate_http::client::send(stream, Request::get(&self.path).header(HOST, &self.authority))
            .await?
            .status())
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use super::*;

    #[test]
    fn only_what_can_be_asked_is_a_target() {
        let target: HealthTarget = "http://localhost:8080/healthz?deep=1".parse().unwrap();
        assert_eq!((target.host.as_str(), target.port), ("localhost", 8080));
        let target: HealthTarget = "http://[::1]/".parse().unwrap();
        assert_eq!((target.host.as_str(), target.port), ("::1", 80));
        for bad in [
            "https://localhost/",
            "localhost:80",
            "http://",
            "http:///x",
            "http://u:p@host/",
            "http://[::z]/",
            "",
        ] {
            assert_eq!(bad.parse::<HealthTarget>(), Err(BadTarget), "{bad}");
        }
    }

    #[test]
    fn a_port_needs_a_host_and_nothing_else() {
        for (text, host) in [("localhost:5432", "localhost"), ("[::1]:5432", "::1")] {
            let HealthPort(target) = text.parse().unwrap();
            assert_eq!((target.host.as_str(), target.port), (host, 5432));
        }
        for bad in [
            "5432",
            "localhost",
            ":5432",
            "localhost:",
            "localhost:99999",
            "db:1/x",
            "tcp://db:1",
            "u@db:1",
            "",
        ] {
            assert_eq!(bad.parse::<HealthPort>(), Err(BadPort), "{bad}");
        }
    }
}
