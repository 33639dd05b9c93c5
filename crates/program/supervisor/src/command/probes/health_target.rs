//! Reads the values of `--health-http`, `--health-tcp` and `--health-probe`.

use std::net::Ipv6Addr;
use std::str::FromStr;

use hyper::Uri;
use serde::{Deserialize, Serialize};

use super::manifest::{Action, ContainerProbe, ManifestError};
use super::unknown;

/// An `http://` address to check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthTarget {
    /// Host and port, as written.
    pub(super) authority: String,
    /// The URL's path, including the query.
    pub(super) path: String,
    pub(super) host: String,
    pub(super) port: u16,
}

/// The text is not an `http://` address to check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidHealthUrl {
    /// The URL has another form.
    #[error(r#"must be http://HOST[:PORT][/PATH], without a login or blanks: for HTTPS, give --health-probe '{{"httpGet":{{"scheme":"HTTPS","port":8443}}}}'"#)]
    Form,
    /// The URL has a colon after its host, and no valid port.
    #[error("must have a port from 1 to 65535 after the colon")]
    Port,
}

impl FromStr for HealthTarget {
    type Err = InvalidHealthUrl;

    fn from_str(text: &str) -> Result<Self, InvalidHealthUrl> {
        let uri: Uri = text.parse().map_err(|_| InvalidHealthUrl::Form)?;
        let host = uri.host().filter(|host| !host.is_empty()).ok_or(InvalidHealthUrl::Form)?;
        if uri.scheme_str() != Some("http") || uri.authority().is_some_and(|all| all.as_str().contains('@')) {
            return Err(InvalidHealthUrl::Form);
        }
        let bare = host.trim_start_matches('[').trim_end_matches(']');
        if host.starts_with('[') && bare.parse::<Ipv6Addr>().is_err() {
            return Err(InvalidHealthUrl::Form);
        }
        let authority = uri.authority().ok_or(InvalidHealthUrl::Form)?.to_string();
        let port = if authority == host { Some(80) } else { uri.port_u16().filter(|&port| port != 0) };
        let port = port.ok_or(InvalidHealthUrl::Port)?;
        let host = bare.to_owned();
        let path =
            uri.query().map_or_else(|| uri.path().to_owned(), |query| format!("{}?{query}", uri.path()));
        Ok(Self { authority, path, host, port })
    }
}

/// A host and a port to connect to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthPort(pub(super) HealthTarget);

/// The text is not a host and a port.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("must be HOST:PORT, such as localhost:5432")]
pub struct InvalidHealthPort;

impl FromStr for HealthPort {
    type Err = InvalidHealthPort;

    fn from_str(text: &str) -> Result<Self, InvalidHealthPort> {
        let target: HealthTarget = format!("http://{text}/").parse().map_err(|_| InvalidHealthPort)?;
        let is_whole = target.authority == text && text.ends_with(&format!(":{}", target.port));
        is_whole.then_some(Self(target)).ok_or(InvalidHealthPort)
    }
}

/// The `httpGet` or `grpc` of a probe in a pod's manifest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthRequest(pub(super) Action);

/// The text is not the request of a probe.
#[derive(Debug, thiserror::Error)]
pub enum InvalidHealthRequest {
    /// The text is not a valid probe.
    #[error(transparent)]
    Manifest(ManifestError),
    /// The text is not JSON, or does not have exactly one request.
    #[error(r#"{0}. Write it as JSON, with a number for the port, such as {{"httpGet":{{"port":8080}}}}"#)]
    Form(String),
    /// The request has a field that this version does not know.
    #[error("{0} is an unknown field")]
    UnknownField(String),
    /// The probe has a field that would have no effect.
    #[error(
        "must have only httpGet or grpc, and not {0}: the other --health-* flags set times, commands and ports"
    )]
    Field(String),
    /// A field has a value that names no known protocol.
    #[error("{0} has an unknown value: write it as in a pod's manifest, such as HTTPS for a scheme")]
    Value(&'static str),
}

impl From<ManifestError> for InvalidHealthRequest {
    /// Converts the error, but drops its advice about probe types, such as `exec`, that `--health-probe` does
    /// not accept.
    fn from(error: ManifestError) -> Self {
        match error {
            ManifestError::Json(message) => Self::Form(message),
            ManifestError::Actions(_) => Self::Form("must have either httpGet or grpc".to_owned()),
            other => Self::Manifest(other),
        }
    }
}

impl FromStr for HealthRequest {
    type Err = InvalidHealthRequest;

    fn from_str(text: &str) -> Result<Self, InvalidHealthRequest> {
        let json = serde_json::from_str(text).map_err(ManifestError::from)?;
        if let Some(field) = unknown::fields(&json, &["httpGet", "grpc"]).pop() {
            return Err(if field.contains('.') {
                InvalidHealthRequest::UnknownField(field)
            } else {
                InvalidHealthRequest::Field(field)
            });
        }
        let ContainerProbe { action, .. } = text.parse()?;
        unknown::value(&action).map_or(Ok(Self(action)), |field| Err(InvalidHealthRequest::Value(field)))
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use super::*;

    #[test]
    fn health_target_accepts_only_plain_http_urls() {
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
            assert_eq!(bad.parse::<HealthTarget>(), Err(InvalidHealthUrl::Form), "{bad}");
        }
        for bad in
            ["http://localhost:80800/", "http://localhost:0", "http://localhost:/", "http://[::1]:http/"]
        {
            assert_eq!(bad.parse::<HealthTarget>(), Err(InvalidHealthUrl::Port), "{bad}");
        }
    }

    #[test]
    fn health_port_accepts_only_host_and_port() {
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
            assert_eq!(bad.parse::<HealthPort>(), Err(InvalidHealthPort), "{bad}");
        }
    }
}
