//! How `status` and `check` name the mode of `trustServers`.

use quorate_proto::TrustServers;

use crate::cli::style::Mark;

/// Passes the line about the mode to `fact`, with the risk that it adds.
pub(in crate::cli) fn line(trust: TrustServers, fact: &mut impl FnMut(&str, &str, Mark)) {
    let risk = match trust {
        TrustServers::None => return fact("trust", trust.word(), Mark::None),
        TrustServers::Data => "goes back to older data",
        TrustServers::All => "loses data or its clock steps",
    };
    fact("trust", &format!("{trust} (trustServers): two may lead if a server {risk}"), Mark::Warn);
}
