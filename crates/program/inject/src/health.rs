//! Turns a probe of the work into options for Quorate's health checks: for a sidecar, and with `--promote` or
//! a `--health-*` flag.
//!
//! The liveness probe is preferred, because it defines when the work has failed. A startup probe is not meant
//! to be repeated, so it only sets how long the work may take to start.

use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use serde_json::{Value, json};

use crate::handlers::supported::SupportedHandler;
use crate::handlers::{self, Options, UnknownPort};
use crate::views::{Container, Handler, HandlerKind, Request};
use crate::{Mode, Report, Settings};

/// The probes that can become a health check, in order of preference.
const PROBES: [HandlerKind; 2] = [HandlerKind::LivenessProbe, HandlerKind::ReadinessProbe];
/// The flag for probe requests that `--health-http` cannot send.
pub(crate) const PROBE_FLAG: &str = "--health-probe";

/// The start period for work that has only a readiness probe, for which Kubernetes has no limit. Equals a
/// Deployment's default progress deadline.
const DEFAULT_START_PERIOD_SECONDS: u64 = 600;

/// The characters to percent-encode in a probe's path. Braces would be mistaken for the placeholder
/// `{election}`.
const PATH_ENCODE_SET: &AsciiSet =
    &CONTROLS.add(b' ').add(b'"').add(b'#').add(b'<').add(b'>').add(b'`').add(b'{').add(b'}');

/// Why a probe has no equivalent health check. The messages are worded to follow "the livenessProbe".
#[derive(Clone, Copy, Debug, thiserror::Error)]
enum Obstacle {
    #[error("checks nothing")]
    NoAction,
    #[error("runs a command, which a sidecar cannot do")]
    Command,
    #[error("has an unknown scheme, protocol or mode")]
    UnknownValue,
    #[error("has an invalid request")]
    InvalidRequest,
    #[error(transparent)]
    Port(#[from] UnknownPort),
}

/// The flag and value that name the target of a health check.
type Check = (&'static str, String);

/// Derives the `--health-*` options from the work's probes. `host` is the default for a probe without a host.
pub(crate) fn options(work: Container, settings: &Settings, host: &str, report: &mut Report) -> Options {
    if settings.options.has_health_check() || !settings.converts_probes {
        return Vec::new();
    }

    let mut exact = None;
    // The fallback is a TCP check of the probe's port, which at least notices work that has crashed.
    let mut fallback = None;
    let mut obstacles = Vec::new();
    for kind in PROBES {
        let Some(probe) = work.handler(kind) else { continue };
        match equivalent_health_check(probe, work, host, settings) {
            Ok(check) => exact = exact.or(Some((kind, probe, check))),
            Err(obstacle) => obstacles.push(format!("the {kind} {obstacle}")),
        }
        fallback = fallback.or(tcp_check(probe, work, host).ok().map(|check| (kind, probe, check)));
    }

    let is_exact = exact.is_some();
    let obstacles = obstacles.join(" and ");
    let flags = if settings.mode == Mode::Exec {
        "--health-http URL or --health-cmd LINE"
    } else {
        "--health-http URL"
    };
    let Some((kind, probe, check)) = exact.or(fallback) else {
        if !obstacles.is_empty() {
            report.warn(format!(
                "no health check, because {obstacles}: work that hangs keeps leading. Give {flags}"
            ));
        } else if settings.mode == Mode::Sidecar {
            report.warn(format!(
                "no health check, because there is no probe: the sidecar leads even if its worker has crashed. Give \
                 {flags}"
            ));
        }
        return Vec::new();
    };

    report_check(kind, probe, &check, report);
    if !is_exact {
        report.warn(format!(
            "the health check only opens the port, because {obstacles}: work that hangs may keep leading. Give {flags}"
        ));
    }
    if settings.mode == Mode::Sidecar {
        warn_of_readiness(work, kind, report);
    }

    let mut options = vec![
        check,
        ("--health-interval", format!("{}s", period_seconds(probe))),
        ("--health-timeout", format!("{}s", number_or(probe.timeout_seconds(), 1))),
        ("--health-failures", failure_threshold(probe).to_string()),
    ];
    if settings.mode == Mode::Exec {
        options.push(("--health-start-period", format!("{}s", start_period(work, kind, probe))));
    }
    options
}

/// Reports which check the probe becomes, and warns of the probe's unknown fields.
fn report_check(kind: HandlerKind, probe: Handler, check: &Check, report: &mut Report) {
    for warning in SupportedHandler::of(probe, true).into_iter().flat_map(|known| known.warnings) {
        report.warn(format!("as a health check, the {kind} {warning}"));
    }
    report.change(match check {
        ("--health-cmd", _) => {
            format!("its {kind} becomes a health check, which needs `sh` in the image; else give --no-health")
        }
        (PROBE_FLAG, _) => format!("its {kind} becomes a health check with the same request"),
        (_, target) => {
            format!("its {kind} becomes a health check of {}", target.split('?').next().unwrap_or(target))
        }
    });
}

/// Warns of how the worker's readiness probe relates to leadership. The kubelet still runs all probes, but
/// only the `checked` probe makes the sidecar hand over.
fn warn_of_readiness(work: Container, checked: HandlerKind, report: &mut Report) {
    if checked == HandlerKind::ReadinessProbe {
        report.warn(
            "a failed readinessProbe now also makes the sidecar hand over, and a worker that is ready only while it \
             leads is never elected: give it a livenessProbe, or give --health-http URL",
        );
    } else if work.handler(HandlerKind::ReadinessProbe).is_some() {
        report.warn(
            "a leader that fails its readinessProbe gets no traffic and keeps leading: to hand over then, give that \
             probe's URL as --health-http",
        );
    }
}

/// A health check that is equivalent to the probe.
fn equivalent_health_check(
    probe: Handler,
    work: Container,
    host: &str,
    settings: &Settings,
) -> Result<Check, Obstacle> {
    if let Some(http) = probe.http_get().filter(|http| is_plain_http(*http)) {
        Ok(("--health-http", url(probe, http, work, host)?))
    } else if probe.http_get().is_some() || probe.grpc().is_some() {
        let json = request_json(probe, work)?;
        (settings.validate_handler)(PROBE_FLAG, &json).or(Err(Obstacle::InvalidRequest))?;
        Ok((PROBE_FLAG, json))
    } else if probe.command().is_empty() {
        tcp_check(probe, work, host)
    } else if settings.mode == Mode::Sidecar {
        Err(Obstacle::Command)
    } else {
        Ok(("--health-cmd", probe.command().iter().map(shell_quote).collect::<Vec<_>>().join(" ")))
    }
}

fn tcp_check(probe: Handler, work: Container, host: &str) -> Result<Check, Obstacle> {
    Ok(("--health-tcp", address(probe, work, host)?))
}

/// The `httpGet` or `grpc` of a probe as JSON. Defaults are omitted, so the result is the same after the API
/// server has filled them in.
fn request_json(probe: Handler, work: Container) -> Result<String, Obstacle> {
    const DEFAULTS: [(&str, &str); 4] = [("path", "/"), ("path", ""), ("scheme", "HTTP"), ("service", "")];
    let known = SupportedHandler::of(probe, true).or(Err(Obstacle::UnknownValue))?.handler;
    let action = if probe.http_get().is_some() { "httpGet" } else { "grpc" };
    let request = Request(&known[action]);

    let mut fields = request.raw().as_object().cloned().unwrap_or_default();
    fields.retain(|name, value| !value.as_str().is_some_and(|text| DEFAULTS.contains(&(name, text))));
    fields.insert("port".into(), handlers::port_number(request.port(), work)?.into());
    Ok(json!({action: fields}).to_string().replace('$', "$$"))
}

/// The host and the port to which a probe connects.
fn address(probe: Handler, work: Container, default_host: &str) -> Result<String, Obstacle> {
    let request = probe.request().ok_or(Obstacle::NoAction)?;
    SupportedHandler::of(probe, true).or(Err(Obstacle::UnknownValue))?;
    let port = handlers::port_number(request.port(), work)?;
    Ok(match request.host() {
        "" => format!("{default_host}:{port}"),
        host if host.contains(':') => format!("[{host}]:{port}"),
        host => format!("{host}:{port}"),
    })
}

/// Whether `--health-http` can send this request.
fn is_plain_http(http: Request) -> bool {
    http.scheme() != "HTTPS" && http.protocol() != "HTTP2" && http.headers().is_empty()
}

/// The URL of `http`, the probe's `httpGet`.
fn url(probe: Handler, http: Request, work: Container, host: &str) -> Result<String, Obstacle> {
    let path = http.path();
    let path = utf8_percent_encode(path.trim_prefix('/'), PATH_ENCODE_SET).to_string();
    // Escape `$`: the path moves from a probe, where Kubernetes does not expand $(NAME), into a command,
    // where it does.
    Ok(format!("http://{}/{}", address(probe, work, host)?, path.replace('$', "$$")))
}

/// Quotes one argument for `sh`. A `$(NAME)` stays intact, so that Kubernetes expands it as in the original
/// probe.
fn shell_quote(word: &Value) -> String {
    let word = word.as_str().map_or_else(|| word.to_string(), str::to_owned);
    if !word.is_empty() && word.chars().all(|one| one.is_ascii_alphanumeric() || "-_./:".contains(one)) {
        word
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

/// The seconds that the kubelet's probes would have allowed the work for its start.
fn start_period(work: Container, kind: HandlerKind, checked: Handler) -> u64 {
    let delay = |probe: Handler| number_or(probe.initial_delay_seconds(), 0);
    let of_startup = match work.handler(HandlerKind::StartupProbe) {
        Some(startup) => delay(startup) + period_seconds(startup) * failure_threshold(startup),
        None if kind == HandlerKind::ReadinessProbe => DEFAULT_START_PERIOD_SECONDS,
        None => 0,
    };
    of_startup + delay(checked)
}

fn period_seconds(probe: Handler) -> u64 {
    number_or(probe.period_seconds(), 10)
}

fn failure_threshold(probe: Handler) -> u64 {
    number_or(probe.failure_threshold(), 3)
}

/// The value of a numeric field of a probe. As in Kubernetes, it has 31 bits, and 0 selects the default.
fn number_or(field: Option<u64>, default: u64) -> u64 {
    field.filter(|number| (1..1 << 31).contains(number)).unwrap_or(default)
}
