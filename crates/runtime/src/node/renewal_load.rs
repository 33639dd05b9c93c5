//! How many leases a process can keep. Renewals wait for no permit, so only a longer ttl makes them fewer.

use crate::ElectionSettings;

/// Requests a second for renewals that leave a process time for handovers. They take about a third of a core.
const MAX_REQUESTS_PER_SECOND: u128 = 6000;

/// Warns if a set has grown from `before` to more elections than one process can be trusted to renew.
pub(super) fn warn_if_too_high(settings: &ElectionSettings, before: usize, elections: usize) {
    if let (None, Some(ttl)) = (needed_ttl_seconds(settings, before), needed_ttl_seconds(settings, elections))
    {
        tracing::warn!(
            elections,
            "a process that leads all these elections may renew too late, and lose them: raise the ttl to {ttl}s"
        );
    }
}

/// The shortest ttl for so many elections; `None` if the configured one is enough.
fn needed_ttl_seconds(settings: &ElectionSettings, elections: usize) -> Option<u128> {
    let requests = (elections * settings.candidate_info.voters.names().len()) as u128;
    let needed_interval_ms = requests * 1000 / MAX_REQUESTS_PER_SECOND;
    let interval_ms = settings.timing.renew_interval.as_millis().max(1);
    let needed_ttl_ms = settings.timing.ttl.as_millis() * needed_interval_ms / interval_ms;
    (needed_interval_ms > interval_ms).then(|| needed_ttl_ms.div_ceil(1000))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use quorate_redis::VoterLists;

    use super::*;
    use crate::CandidateInfo;

    fn needed(elections: usize, voters: &[&str], ttl_seconds: u64) -> Option<u128> {
        let example = CandidateInfo::example("orders", Duration::from_secs(ttl_seconds));
        let info = CandidateInfo { voters: VoterLists::for_names(voters.iter().copied()), ..example };
        needed_ttl_seconds(&ElectionSettings::example(info), elections)
    }

    #[test]
    fn the_limits_are_those_of_the_manual_and_the_advised_ttl_is_enough() {
        let three = ["a", "b", "c"];
        let five = ["a", "b", "c", "d", "e"];
        assert_eq!(needed(4000, &three, 10), None);
        assert_eq!(needed(2400, &five, 10), None);
        assert_eq!(needed(2500, &five, 10), Some(11));
        assert_eq!(needed(10_000, &three, 10), Some(25));
        assert_eq!(needed(10_000, &three, 25), None);
    }
}
