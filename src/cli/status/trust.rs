//! How `status` and `check` name the mode of `trustServers`.

use quorate_config::risk_of_trust;
use quorate_proto::TrustServers;

use crate::cli::style::Mark;

/// Passes a line to `fact` that names the `trustServers` mode and its risk.
pub(in crate::cli) fn line(trust: TrustServers, fact: &mut impl FnMut(&str, &str, Mark)) {
    match risk_of_trust(trust) {
        None => fact("safety", &format!("safest mode (trustServers: {trust})"), Mark::None),
        Some(risk) => fact("safety", &format!("reduced (trustServers: {trust}): {risk}"), Mark::Warn),
    }
}
