//! How `status` and `check` show what reduces safety.

use quorate_admin::status::Report;
use quorate_config::{SINGLE_VOTER_WARNING, risk_of_trust};

use crate::cli::style::TextStyle;

/// Passes a line to `write_field` for each risk of the `trustServers` mode and of the voters.
pub(in crate::cli) fn line(report: &Report, write_field: &mut impl FnMut(&str, &str, TextStyle)) {
    let trust = report.trust_servers;
    let mut risks =
        Vec::from_iter(risk_of_trust(trust).map(|risk| format!("reduced (trustServers: {trust}): {risk}")));
    if report.voters == 1 {
        risks.push(format!("reduced: {SINGLE_VOTER_WARNING}"));
    }
    if !report.unwitnessed_primaries.is_empty() {
        risks.push(format!(
            "reduced: replicas and no witnesses at {}, so two may lead after a failover (docs/operate/redis.md#failovers)",
            report.unwitnessed_primaries.join(", ")
        ));
    }

    if risks.is_empty() {
        write_field("safety", &format!("safest mode (trustServers: {trust})"), TextStyle::None);
    }
    for risk in risks {
        write_field("safety", &risk, TextStyle::Warn);
    }
}
