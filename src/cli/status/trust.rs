//! How `status` and `check` show the settings that reduce safety.

use quorate_config::{RISK_OF_ONE_VOTER, risk_of_trust};
use quorate_proto::TrustServers;

use crate::cli::style::Mark;

/// Passes a line to `fact` for each risk of the `trustServers` mode and the number of voters, in the words of the log.
pub(in crate::cli) fn line(trust: TrustServers, voters: usize, fact: &mut impl FnMut(&str, &str, Mark)) {
    match risk_of_trust(trust) {
        Some(risk) => fact("safety", &format!("reduced (trustServers: {trust}): {risk}"), Mark::Warn),
        None if voters == 1 => {}
        None => fact("safety", &format!("safest mode (trustServers: {trust})"), Mark::None),
    }
    if voters == 1 {
        fact("safety", &format!("reduced: {RISK_OF_ONE_VOTER}"), Mark::Warn);
    }
}
