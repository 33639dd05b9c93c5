//! Parses a probe or hook from JSON in the format of a pod's manifest.
//!
//! Kubernetes extends this format, so unknown fields and values are not errors. See [`super::unknown`].

use std::num::NonZeroU16;
use std::str::FromStr;
use std::time::Duration;

use hyper::header::{HeaderName, HeaderValue};
use serde::{Deserialize, Serialize};

use super::expansion::expand;
use super::health_target::HealthTarget;
use super::unknown;
use crate::masking::mask_after_first_word;

/// A startup, liveness or readiness probe.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContainerProbe {
    pub(super) action: Action,
    pub(super) initial_delay: Duration,
    pub(super) period: Duration,
    pub(super) timeout: Duration,
    pub(super) success_threshold: u32,
    pub(super) failure_threshold: u32,
    /// How long the work may take to stop after it has failed the probe (`terminationGracePeriodSeconds`).
    pub(super) grace_period: Option<Duration>,
    pub(super) unknown_fields: Vec<String>,
}

/// A `postStart` or `preStop` hook.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hook {
    pub(super) action: Action,
    pub(super) unknown_fields: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Action {
    Exec(Vec<String>),
    HttpGet(HttpGet),
    /// The request of `--health-http`, which has no header but `Host`, and follows no redirect.
    PlainGet(HealthTarget),
    TcpSocket {
        host: Option<String>,
        port: u16,
    },
    Grpc(Grpc),
    Sleep(Duration),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct HttpGet {
    pub(super) scheme: Option<Scheme>,
    pub(super) host: Option<String>,
    pub(super) port: NonZeroU16,
    #[serde(default)]
    pub(super) path: String,
    pub(super) http_headers: Option<Vec<Header>>,
    pub(super) protocol: Option<Protocol>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub(super) enum Scheme {
    #[serde(alias = "")]
    Http,
    Https,
    #[serde(other)]
    Unknown,
}

/// The HTTP version that a probe uses on a connection without TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub(super) enum Protocol {
    Http1,
    Http2,
    #[serde(other)]
    Unknown,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Header {
    pub(super) name: String,
    #[serde(default)]
    pub(super) value: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct TcpSocket {
    pub(super) host: Option<String>,
    pub(super) port: NonZeroU16,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Grpc {
    pub(super) port: NonZeroU16,
    pub(super) service: Option<String>,
    pub(super) mode: Option<GrpcMode>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum GrpcMode {
    Plaintext,
    #[serde(rename = "TLS")]
    Tls,
    #[serde(other)]
    Unknown,
}

#[derive(Deserialize)]
struct Exec {
    command: Vec<String>,
}

#[derive(Deserialize)]
struct Sleep {
    seconds: u32,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", expecting = "an object")]
struct ProbeFields {
    exec: Option<Exec>,
    http_get: Option<HttpGet>,
    tcp_socket: Option<TcpSocket>,
    grpc: Option<Grpc>,
    initial_delay_seconds: Option<u32>,
    period_seconds: Option<u32>,
    timeout_seconds: Option<u32>,
    success_threshold: Option<u32>,
    failure_threshold: Option<u32>,
    termination_grace_period_seconds: Option<u32>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", expecting = "an object")]
struct HookFields {
    exec: Option<Exec>,
    http_get: Option<HttpGet>,
    tcp_socket: Option<serde::de::IgnoredAny>,
    sleep: Option<Sleep>,
}

/// The text is not a probe or hook.
#[derive(Debug, thiserror::Error)]
pub enum ManifestError {
    /// The text is not JSON, or a field is missing or has the wrong type.
    #[error(r#"{0}. Write the fields of a pod's manifest as JSON, with a number for the port, such as {{"exec":{{"command":["sleep","3"]}}}} or {{"httpGet":{{"port":8080}}}}"#)]
    Json(String),
    /// The probe or hook has no action, or more than one.
    #[error("must have exactly one of {0}")]
    Actions(&'static str),
    /// `exec.command` is empty.
    #[error("exec.command is empty: give the program and its arguments")]
    NoCommand,
    /// A header cannot be sent.
    #[error("the header {0:?} has a character that HTTP does not allow in its name or value")]
    Header(String),
}

impl From<serde_json::Error> for ManifestError {
    /// Drops the text that the parser quotes, which may be a command line or a header in place of a list.
    fn from(error: serde_json::Error) -> Self {
        let message = error.to_string();
        Self::Json(match message.split_once(" \"").zip(message.rsplit_once('"')) {
            Some(((before, _), (_, after))) => format!("{before}{after}"),
            None => message,
        })
    }
}

impl Action {
    /// Replaces a placeholder in the path of a request.
    pub(super) fn replace_placeholder(&mut self, placeholder: &str, value: &str) {
        if let Self::HttpGet(HttpGet { path, .. }) = self {
            *path = super::http::replace_placeholder(path, placeholder, value);
        }
    }
}

impl ContainerProbe {
    /// The longest time from the start of the work until the probe has made `attempts` attempts.
    pub(super) fn time_for_attempts(&self, attempts: u32) -> Duration {
        const MAX_DURATION: Duration = Duration::from_hours(24 * 365);
        self.initial_delay + self.period.max(self.timeout).saturating_mul(attempts).min(MAX_DURATION)
    }
}

impl FromStr for ContainerProbe {
    type Err = ManifestError;

    /// Parses a probe, and expands each `$(NAME)` in its command from the environment of this process.
    fn from_str(text: &str) -> Result<Self, ManifestError> {
        let fields: ProbeFields = serde_json::from_str(text)?;
        let expanded = |word: &String| expand(word, |name| std::env::var(name).ok());
        let actions = [
            fields.exec.map(|exec| Action::Exec(exec.command.iter().map(expanded).collect())),
            fields.http_get.map(Action::HttpGet),
            fields.tcp_socket.map(|TcpSocket { host, port }| Action::TcpSocket { host, port: port.get() }),
            fields.grpc.map(Action::Grpc),
        ];
        // As in Kubernetes, 0 selects the default.
        let given = |number: Option<u32>| number.filter(|number| *number > 0);
        Ok(Self {
            action: single_action(actions, "exec, httpGet, tcpSocket and grpc")?,
            initial_delay: seconds(fields.initial_delay_seconds.unwrap_or(0)),
            period: seconds(given(fields.period_seconds).unwrap_or(10)),
            timeout: seconds(given(fields.timeout_seconds).unwrap_or(1)),
            success_threshold: given(fields.success_threshold).unwrap_or(1),
            failure_threshold: given(fields.failure_threshold).unwrap_or(3),
            grace_period: given(fields.termination_grace_period_seconds).map(seconds),
            unknown_fields: unknown::fields(&serde_json::from_str(text)?, unknown::PROBE_FIELDS),
        })
    }
}

impl FromStr for Hook {
    type Err = ManifestError;

    fn from_str(text: &str) -> Result<Self, ManifestError> {
        let fields: HookFields = serde_json::from_str(text)?;
        // Accept `tcpSocket` in a hook, and let it fail when the hook runs, as Kubernetes does.
        let unusable = Action::TcpSocket { host: None, port: 0 };
        let actions = [
            fields.exec.map(|exec| Action::Exec(exec.command)),
            // Ignore `protocol` in a hook, because the kubelet reads it only in probes.
            fields.http_get.map(|request| Action::HttpGet(HttpGet { protocol: None, ..request })),
            fields.sleep.map(|sleep| Action::Sleep(seconds(sleep.seconds))),
            fields.tcp_socket.map(|_| unusable),
        ];
        Ok(Self {
            action: single_action(actions, "exec, httpGet and sleep")?,
            unknown_fields: unknown::fields(&serde_json::from_str(text)?, unknown::HOOK_FIELDS),
        })
    }
}

fn seconds(number: u32) -> Duration {
    Duration::from_secs(number.into())
}

/// Checks that exactly one action is given and that it is valid, and returns it.
fn single_action(actions: [Option<Action>; 4], kinds: &'static str) -> Result<Action, ManifestError> {
    let mut given = actions.into_iter().flatten();
    let (Some(action), None) = (given.next(), given.next()) else {
        return Err(ManifestError::Actions(kinds));
    };
    match &action {
        Action::Exec(command) if command.is_empty() => return Err(ManifestError::NoCommand),
        Action::HttpGet(request) => {
            for Header { name, value } in request.http_headers.iter().flatten() {
                if HeaderName::from_str(name).is_err() || HeaderValue::from_str(value).is_err() {
                    return Err(ManifestError::Header(mask_after_first_word(name)));
                }
            }
        }
        _ => {}
    }
    Ok(action)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use super::*;

    #[test]
    fn missing_or_zero_probe_fields_use_kubernetes_defaults() {
        for text in [
            r#"{"tcpSocket": {"port": 80}}"#,
            r#"{"tcpSocket": {"port": 80}, "exec": null, "periodSeconds": 0, "failureThreshold": 0, "timeoutSeconds": 0}"#,
        ] {
            let probe: ContainerProbe = text.parse().unwrap();
            assert_eq!(
                (probe.initial_delay, probe.period, probe.timeout),
                (seconds(0), seconds(10), seconds(1))
            );
            assert_eq!((probe.success_threshold, probe.failure_threshold), (1, 3));
        }
    }

    #[test]
    fn invalid_probe_is_rejected_with_reason() {
        for (text, named) in [
            (r#"{"httpGet": {"port": "web"}}"#, "a number for the port"),
            (r#"{"httpGet": {"port": 80, "httpHeaders": [{"name": "A", "value": "\n"}]}}"#, "header \"A\""),
            (r#"{"httpGet": {"port": 80}, "grpc": {"port": 81}}"#, "exactly one"),
            (r#"{"periodSeconds": 1}"#, "exactly one"),
            (r#"{"sleep": {"seconds": 1}}"#, "tcpSocket"),
            (r#"{"exec": {"command": []}}"#, "exec.command"),
            ("httpGet: {port: 80}", "as JSON"),
        ] {
            let error = text.parse::<ContainerProbe>().unwrap_err().to_string();
            assert!(error.contains(named), "{text}: {error}");
        }
    }

    #[test]
    fn variables_expand_in_probes_but_not_hooks() {
        let text = r#"{"exec": {"command": ["$(CARGO_PKG_NAME)$$"]}}"#;
        let name = std::env::var("CARGO_PKG_NAME").unwrap_or_else(|_| "$(CARGO_PKG_NAME)".to_owned());
        assert_eq!(text.parse::<ContainerProbe>().unwrap().action, Action::Exec(vec![name + "$"]));
        assert_eq!(
            text.parse::<Hook>().unwrap().action,
            Action::Exec(vec!["$(CARGO_PKG_NAME)$$".to_owned()])
        );
    }
}
