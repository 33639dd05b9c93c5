//! Logs a warning for each setting that turns off a protection which is on by default.
//!
//! docs/reference/guarantees.md lists these settings. The configuration loader does not warn about them,
//! because `quorate check --strict` must accept what was chosen on purpose.

use quorate_config::{Config, SINGLE_VOTER_WARNING, Watchdog, risk_of_trust};
use quorate_redis::Listed;

use crate::exec::StartLog;

/// Logs the risky settings that `run`, `exec` and `agent` share.
pub(crate) fn log_for_voters(config: &Config, log: fn(&str, &str, &str)) {
    if let Some(risk) = risk_of_trust(config.trust_servers) {
        log("trustServers", config.trust_servers.word(), risk);
    }
    if config.voters.iter().filter(|voter| voter.listed != Listed::Former).count() == 1 {
        log("allowSingleVoter", "true", SINGLE_VOTER_WARNING);
    }
}

/// Logs the risky settings of [`log_for_voters`], and those specific to `exec`.
pub(crate) fn log_for_exec(config: &Config, start: StartLog) {
    let log = if start.logs_risks_as_info { log_risk_as_info } else { log_risk_as_warning };
    log_for_voters(config, log);
    if let Some(kind @ (Watchdog::None | Watchdog::Exit)) = config.watchdog {
        let risk = "if this process is suspended, the command runs on while another candidate leads";
        log("watchdog", kind.word(), risk);
    }
    if start.warns_of_second_start {
        log("--on-lost", "restandby", "a job that was cut off may begin a second time");
    }
}

fn log_risk_as_info(setting: &str, value: &str, risk: &str) {
    tracing::info!(setting, value, "reduced safety: {risk}");
}

pub(crate) fn log_risk_as_warning(setting: &str, value: &str, risk: &str) {
    tracing::warn!(setting, value, "reduced safety: {risk}");
}
