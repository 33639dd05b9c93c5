//! Carries out the action of a health check, probe or hook once.

use std::io;
use std::time::Duration;

use hyper::StatusCode;
use quorate_work_contract::FailureDetail;
use tokio::net::TcpStream;

use super::manifest::{Action, Hook, HttpGet};
use super::{grpc, http, unknown};
use crate::command::helper::{HelperError, HelperRunner};

/// How many times a `postStart` request is retried while its connection is refused. The kubelet sends the
/// request late enough for a fast server to be listening, and the retries have the same effect.
const MAX_CONNECT_ATTEMPTS: u32 = 20;
const CONNECT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// The rules that decide whether a probe or health check has passed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ProbeRules {
    /// The kubelet's rules: the response body must arrive, and the verdict may be unknown.
    Kubelet,
    /// The rules of `--health-*`: the HTTP status decides, and a program that cannot start counts as a
    /// failure. Errors omit the address, which the caller adds.
    HealthCheck,
}

pub(super) enum ProbeResult {
    Passed,
    Failed {
        why: String,
        /// The part of `why` that may be stored in the history.
        detail: Option<FailureDetail>,
    },
    /// The probe's program cannot be run, or the body of its response breaks off. The kubelet counts this as
    /// neither a success nor a failure.
    Unknown(String),
}

/// A response whose status is neither a success nor a redirection.
#[derive(Debug, thiserror::Error)]
#[error("it answers {0}")]
struct BadStatus(StatusCode);

impl ProbeResult {
    /// The verdict's name in logs.
    pub(super) fn as_str(&self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::Failed { .. } => "failed",
            Self::Unknown(_) => "unknown",
        }
    }
}

/// Runs probes and hooks for the work of one term, or for the worker of a sidecar.
pub(in crate::command) struct ProbeRunner {
    pub(in crate::command) election: String,
    /// The default host, for actions that do not specify a host.
    pub(in crate::command) host: String,
    pub(in crate::command) helpers: HelperRunner,
}

impl ProbeRunner {
    pub(super) async fn probe(&self, action: &Action, rules: ProbeRules, timeout: Duration) -> ProbeResult {
        let mut has_head = false;
        let verdict =
            tokio::time::timeout(timeout, Box::pin(self.run_once(action, rules, &mut has_head))).await;
        match verdict {
            Ok(verdict) => verdict,
            Err(_) if has_head => {
                ProbeResult::Unknown(format!("the response does not end within {timeout:?}"))
            }
            Err(_) => ProbeResult::Failed {
                why: format!("no answer within {timeout:?}"),
                detail: Some(FailureDetail::Timeout),
            },
        }
    }

    /// Runs a hook without a timeout. For an HTTP hook, any response counts as success.
    pub(in crate::command) async fn hook(&self, Hook { action, .. }: &Hook) -> Result<(), String> {
        match action {
            _ if unknown::value(action).is_some() => Ok(()),
            Action::Exec(command) => self.helpers.run(command).await.map_err(|error| error.to_string()),
            Action::HttpGet(request) => self.request_hook(request).await.map_err(|error| error.to_string()),
            Action::Sleep(time) => {
                tokio::time::sleep(*time).await;
                Ok(())
            }
            Action::PlainGet(_) | Action::TcpSocket { .. } | Action::Grpc(_) => {
                Err("tcpSocket does not work in a hook, also not in Kubernetes: use exec, httpGet or sleep"
                    .to_owned())
            }
        }
    }

    /// Runs a hook like [`Self::hook`], but retries refused connections, because the work has only just
    /// started.
    pub(super) async fn post_start_hook(&self, hook: &Hook) -> Result<(), String> {
        if let Action::HttpGet(request) = &hook.action
            && unknown::value(&hook.action).is_none()
        {
            for _ in 0..MAX_CONNECT_ATTEMPTS {
                match self.request_hook(request).await {
                    Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => {
                        tokio::time::sleep(CONNECT_RETRY_DELAY).await;
                    }
                    response => return response.map_err(|error| error.to_string()),
                }
            }
        }
        self.hook(hook).await
    }

    async fn request_hook(&self, request: &HttpGet) -> io::Result<()> {
        let response = Box::pin(http::hook(request, self.host(request.host.as_deref()))).await?;
        // The hook has run, even if its response breaks off.
        let _ = http::read(response).await;
        Ok(())
    }

    /// Runs the action, and returns its verdict. Sets `has_head` once an HTTP response has begun.
    async fn run_once(&self, action: &Action, rules: ProbeRules, has_head: &mut bool) -> ProbeResult {
        let (host, port, response) = match action {
            _ if unknown::value(action).is_some() => return ProbeResult::Passed,
            Action::Exec(command) => {
                return match self.helpers.run(command).await {
                    Ok(()) => ProbeResult::Passed,
                    Err(HelperError::NotRun(why)) if rules == ProbeRules::Kubelet => {
                        ProbeResult::Unknown(why)
                    }
                    Err(HelperError::NotRun(why)) => ProbeResult::Failed { why, detail: None },
                    Err(HelperError::Failed { code, why }) => {
                        ProbeResult::Failed { why, detail: Some(FailureDetail::Exit { code }) }
                    }
                };
            }
            Action::Sleep(_) => return ProbeResult::Unknown("sleep is not a probe".to_owned()),
            Action::HttpGet(request) => {
                let host = self.host(request.host.as_deref());
                let response = match http::probe(request, host).await {
                    Ok(response) if rules == ProbeRules::HealthCheck => check_status(response.status()),
                    Ok(response) => {
                        *has_head = true;
                        let status = response.status();
                        if let Err(error) = http::read(response).await {
                            return ProbeResult::Unknown(format!("the response breaks off: {error}"));
                        }
                        check_status(status)
                    }
                    Err(error) => Err(error),
                };
                (host, request.port.get(), response)
            }
            Action::PlainGet(target) => {
                (target.host.as_str(), target.port, http::plain_get(target).await.and_then(check_status))
            }
            Action::TcpSocket { host, port } => {
                let host = self.host(host.as_deref());
                (host, *port, TcpStream::connect((host, *port)).await.map(drop))
            }
            Action::Grpc(call) => {
                let service = call.service.as_deref().unwrap_or_default();
                (
                    self.host.as_str(),
                    call.port.get(),
                    grpc::check(&self.host, call.port.get(), service, call.mode).await,
                )
            }
        };

        match response {
            Ok(()) => ProbeResult::Passed,
            Err(error) => ProbeResult::Failed {
                why: match rules {
                    ProbeRules::HealthCheck => error.to_string(),
                    ProbeRules::Kubelet => format!("{}: {error}", http::authority(host, port)),
                },
                detail: detail_of(&error),
            },
        }
    }

    fn host<'a>(&'a self, own: Option<&'a str>) -> &'a str {
        own.filter(|host| !host.is_empty()).unwrap_or(&self.host)
    }
}

fn check_status(status: StatusCode) -> io::Result<()> {
    let is_good = status.is_success() || status.is_redirection();
    is_good.then_some(()).ok_or_else(|| io::Error::other(BadStatus(status)))
}

fn detail_of(error: &io::Error) -> Option<FailureDetail> {
    if error.kind() == io::ErrorKind::ConnectionRefused {
        return Some(FailureDetail::Refused);
    }
    let BadStatus(status) = error.get_ref()?.downcast_ref::<BadStatus>()?;
    Some(FailureDetail::HttpStatus { code: status.as_u16() })
}
