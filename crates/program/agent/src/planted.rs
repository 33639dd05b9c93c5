//! Deliberate bugs that the chaos test has to notice. Without the feature `planted-bugs`, no variable turns
//! them on.

use std::time::Duration;

use quorate_host::clock;
use quorate_proto::Cooldown;
use quorate_runtime::ElectionHandle;
use quorate_steering::JoinedElection;

/// Whether a test has turned on the bug that this environment variable names.
pub(crate) fn is_bug_injected(variable: &str) -> bool {
    cfg!(feature = "planted-bugs") && std::env::var_os(variable).is_some()
}

/// Deliberate bug for tests: the time that `/leaderz` wrongly adds to the lease's validity. Zero unless the
/// bug is enabled.
pub(crate) fn injected_extra_validity(handle: &ElectionHandle) -> Duration {
    if is_bug_injected("PLANTED_VALIDITY_TOO_LONG") { handle.candidate_info().ttl } else { Duration::ZERO }
}

/// Deliberate bug for tests: whether `/readyz` should wrongly fail now. If enabled, true for a fifth of each
/// second.
pub(crate) fn should_inject_readiness_failure() -> bool {
    is_bug_injected("PLANTED_READINESS_FLAPS")
        && Duration::from_nanos(clock::now().at.boot_ns()).subsec_millis() < 200
}

/// Deliberate bug for tests: if enabled, a candidate wrongly stops campaigning once it has seen another
/// leader.
pub(crate) fn let_standby_give_up(joined: &JoinedElection) {
    if !is_bug_injected("PLANTED_STANDBY_GIVES_UP") {
        return;
    }
    let handle = joined.task.handle.clone();
    let resigner = joined.task.resigner.clone();
    tokio::spawn(async move {
        let info = handle.candidate_info();
        loop {
            let leader = handle.view().leader(clock::now().at).and_then(|leader| leader.identity);
            if leader.is_some_and(|identity| identity != info.identity) {
                resigner.resign(Cooldown::Indefinite, quorate_runtime::Cause::Resigned);
            }
            tokio::time::sleep(info.ttl / 4).await;
        }
    });
}
