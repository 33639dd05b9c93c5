//! Known failures of other leader elections, and that Quorate does not have them.
//!
//! | behaviour that others showed | test here, or where else |
//! |---|---|
//! | a cached "I am leader" outlives the lease | `loss::leader_suspended_past_ttl_denies_leadership_on_resume`, `restarts::restarted_candidate_with_same_identity_does_not_inherit_lease` |
//! | the lease is released before the work has stopped | `tests/exec/stopping/stops.rs`: `lease_is_renewed_during_drain_then_released`, `leftover_processes_are_killed_before_release`; `core` tests `expired_lease_is_released_only_after_work_stops`, `resigning_leader_renews_until_work_stops`; for renewals `loss::failed_renewal_never_releases_lease_early` |
//! | the leader learns too late of its loss: two leaders if only the leader is cut off | `loss::partitioned_leader_steps_down_before_successor_leads` |
//! | the clock is checked once a second | `loss::quorum_loss_ends_leadership_and_notifies_watchers_in_time` (its watchers) |
//! | one frozen voter costs the lease | `crates/testing/sim`: `five_voters::frozen_voter_does_not_delay_renewals` |
//! | five voters restarted empty one after another | `crates/testing/sim`: `restarts::rolling_voter_restart_keeps_leader_and_term` |
//! | work starts on a lock that has expired already | a round trip that long is beyond the voter timeout: `core` test `lease_validity_starts_when_verification_is_sent` |
//! | the drain is unbounded | `tests/exec/stopping/stops.rs`: `drain_timeout_kills_work_and_releases`; `election` tests; `elections/run.rs`: `shutdown_is_prompt_when_voters_hang` |
//! | one-shot elector | `loss::lost_lease_resets_metrics_and_restarts_campaign` |
//! | a renewal error kills a healthy leader | `crates/testing/sim`: `five_voters::brief_majority_stall_keeps_leader_and_lease` |
//! | an expired lock cannot be renewed, the process still believes that it leads | `loss::lost_lease_resets_metrics_and_restarts_campaign`, `loss::leader_suspended_past_ttl_denies_leadership_on_resume` |
//! | the child outlives the lock; two pods keep the label; leader-only readiness | children: `tests/exec/stopping/stops.rs`, `tests/exec/protection/fence.rs`; Kubernetes: `tests/cluster`, `tests/kubernetes` |
//! | SIGTERM leaves the lease behind | `elections/run.rs`: `leader_reports_on_all_endpoints_and_releases_on_sigterm` |
//! | an unconditional write lets two win | `crates/testing/sim`: `five_voters::simultaneous_candidates_elect_exactly_one_leader` |
//! | one hung voter slows every operation | `crates/testing/sim`: `five_voters::hung_voter_does_not_delay_elections` |
//! | an outage of 600 ms deletes the leader's own lease | `loss::failed_renewal_never_releases_lease_early`; `crates/testing/sim`: `five_voters::brief_majority_stall_keeps_leader_and_lease` |
//! | an expired lock is returned as valid | `loss::quorum_loss_ends_leadership_and_notifies_watchers_in_time` |
//! | loss is noticed late or never | `loss::quorum_loss_ends_leadership_and_notifies_watchers_in_time` |
//! | a split vote waits out the ttl | `crates/testing/sim`: `five_voters::contended_handovers_never_wait_for_ttl` |
//! | one voter down makes acquisition fail and orphans keys | `elections::election_with_one_voter_down_leaves_no_orphan_keys` |
//! | renewal busy-loops | `crates/testing/sim`: `five_voters::renewal_and_poll_rates_match_configuration` |
//! | lost keys are never restored | `restarts::leader_survives_rolling_voter_restarts`, `failover::…` |
//! | restored keys are counted as renewals | order of messages: `core` tests `wiped_voter_is_readmitted_only_after_majority_reconfirms_lease`, `renewal_validity_starts_at_send_time`, and those of the ledger |
//! | a watchdog extends without comparing the owner; different values per server; a blind or unguarded release | `tests/voter/scripts` and `tests/voter/model.rs`, operation by operation |
//! | a replica that lost the last writes | `failover::…` |
//! | the same server twice; other voters; another ttl | `misconfiguration::…` |
//! | every error is "not acquired" | `voter_errors::…`; each kind on each server version: `tests/voter/connection` |
//! | standbys export no metrics; stale series after a loss | `series::…`, `loss::lost_lease_resets_metrics_and_restarts_campaign` |
//! | automatic failback | `crates/testing/sim`: `restarts::restarted_leader_does_not_reclaim_leadership` |

mod elections;
mod failover;
mod loss;
mod misconfiguration;
mod restarts;
mod series;
mod voter_errors;

use std::fmt::Display;
use std::time::Duration;

use quorate_testkit::candidate::{Agent, Launch};

/// Long enough for a busy machine to renew in, short enough to wait for a lease to expire.
const TTL: Duration = Duration::from_secs(3);
/// For tests that wait for no ttl.
const LONG_TTL: Duration = Duration::from_secs(10);

fn candidate<U: Display>(identity: &str, urls: &[(&'static str, U)]) -> Agent {
    Launch::new(identity, urls.iter().map(|(name, url)| (name, url)), TTL).start()
}
