//! The flags for health checks, which `run` and `exec` share.

use std::net::Ipv4Addr;
use std::time::Duration;

use clap::Args;
use quorate_supervisor::command::health::{
    EarlyCheckMode, HealthCheck, HealthPort, HealthRequest, HealthTarget, Probe,
};

use super::flags::{parse_duration, parse_positive_duration};

/// Unhealthy work makes its leader hand over.
#[derive(Debug, Args)]
#[command(next_help_heading = "Health checks of the work (too many failures in a row: hand over)")]
pub(super) struct HealthFlags {
    /// Check this URL; a status from 200 to 399 is healthy. Under `exec` with several elections, {election}
    /// in its path or query is replaced by the election's name
    #[arg(long = "health-http", group = "probe", value_name = "URL", value_parser = |url: &str| without_ipv4_brackets(url).parse::<HealthTarget>())]
    #[arg(env = "QUORATE_HEALTH_HTTP")]
    http: Option<HealthTarget>,
    /// Check that this port accepts connections
    #[arg(long = "health-tcp", group = "probe", value_name = "HOST:PORT", value_parser = |address: &str| without_ipv4_brackets(address).parse::<HealthPort>())]
    #[arg(env = "QUORATE_HEALTH_TCP")]
    tcp: Option<HealthPort>,
    /// Run this with sh -c; code 0 is healthy. Under `exec` it runs in the environment of the command, but
    /// outside of its PID namespace
    #[arg(long = "health-cmd", env = "QUORATE_HEALTH_CMD", group = "probe", value_name = "LINE")]
    cmd: Option<String>,
    /// Send the httpGet or grpc of a probe in a pod's manifest, such as {"grpc":{"port":9000}}: for HTTPS,
    /// headers or gRPC
    #[arg(long = "health-probe", group = "probe", value_name = "JSON", value_parser = str::parse::<HealthRequest>)]
    #[arg(env = "QUORATE_HEALTH_PROBE")]
    request: Option<HealthRequest>,
    /// Time between health checks
    #[arg(long = "health-interval", requires = "probe", allow_hyphen_values = true, value_name = "DURATION", default_value = "5s", value_parser = parse_positive_duration)]
    #[arg(env = "QUORATE_HEALTH_INTERVAL")]
    interval: Duration,
    /// The timeout of each health check
    #[arg(long = "health-timeout", requires = "probe", allow_hyphen_values = true, value_name = "DURATION", default_value = "2s", value_parser = parse_positive_duration)]
    #[arg(env = "QUORATE_HEALTH_TIMEOUT")]
    timeout: Duration,
    /// Consecutive failed checks before handing over
    #[arg(long = "health-failures", requires = "probe", value_name = "NUMBER", default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..))]
    #[arg(env = "QUORATE_HEALTH_FAILURES")]
    failures: u32,
    /// Time after the start in which failed checks do not count, unless one has succeeded. `run` waits for
    /// the first success without a limit
    #[arg(long = "health-start-period", requires = "probe", allow_hyphen_values = true, value_name = "DURATION", default_value = "10s", value_parser = parse_duration)]
    #[arg(env = "QUORATE_HEALTH_START_PERIOD")]
    start_period: Duration,
    /// Time without campaigning after a handover because of failed checks; doubles each time in a row, up to
    /// sixteen times this
    #[arg(long = "health-backoff", requires = "probe", allow_hyphen_values = true, value_name = "DURATION", default_value = "30s", value_parser = parse_positive_duration)]
    #[arg(env = "QUORATE_HEALTH_BACKOFF")]
    pub(super) backoff: Duration,
}

impl HealthFlags {
    pub(super) fn check(&self) -> Option<HealthCheck> {
        let http = self.http.clone().map(Probe::Http);
        let tcp = self.tcp.clone().map(Probe::Tcp);
        let request = self.request.clone().map(Probe::Request);
        let probe = http.or(tcp).or(request).or_else(|| self.cmd.clone().map(Probe::Command))?;
        Some(HealthCheck {
            probe,
            interval: self.interval,
            timeout: self.timeout,
            failures: self.failures,
            start_period: self.start_period,
            early_checks: EarlyCheckMode::Independent,
        })
    }
}

/// Removes brackets around an IPv4 host. A manifest writes `[$(POD_IP)]`, because it cannot know whether the
/// address will be IPv6.
fn without_ipv4_brackets(text: &str) -> String {
    let scheme = if text.starts_with("http://") { "http://" } else { "" };
    match text[scheme.len()..].strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        Some((host, rest)) if host.parse::<Ipv4Addr>().is_ok() => format!("{scheme}{host}{rest}"),
        _ => text.to_owned(),
    }
}
