//! Known failures of other leader elections, and that Quorate does not have them.
//!
//! | behaviour that others showed | test here, or where else |
//! |---|---|
//! | a cached "I am leader" outlives the lease | `loss::a_leader_that_was_stopped_…`, `restarts::a_candidate_restarted_after_a_crash_…` |
//! | the lease is released before the work has stopped | `tests/exec/stops.rs`: `the_lease_is_held_beyond_its_ttl_…`, `what_a_command_leaves_behind_…`; `core` tests `a_lapsed_lease_is_released_only_after_…`, `a_resigning_leader_renews_until_…`; for renewals `loss::a_failing_renewal_…` |
//! | the leader learns too late of its loss: two leaders if only the leader is cut off | `loss::when_only_the_leader_is_cut_off_…` |
//! | the clock is checked once a second | `loss::when_the_voters_stop_…` (its watchers) |
//! | one frozen voter costs the lease | `crates/testing/sim`: `five_voters::one_frozen_voter_…` |
//! | five voters restarted empty one after another | `crates/testing/sim`: `restarts::five_voters_restarted_empty_…` |
//! | work starts on a lock that has expired already | a round trip that long is beyond the voter timeout: `core` test `validity_counts_from_before_the_verifying_confirm_was_sent` |
//! | the drain is unbounded | `tests/exec/stops.rs`: `a_drain_that_takes_too_long_…`; `election` tests; `run.rs`: `a_standby_leaves_at_once_and_a_leader_without_voters_within_…` |
//! | one-shot elector | `loss::after_a_loss_…` |
//! | a renewal error kills a healthy leader | `crates/testing/sim`: `five_voters::a_blip_of_a_majority_…` |
//! | an expired lock cannot be renewed, the process still believes that it leads | `loss::after_a_loss_…`, `loss::a_leader_that_was_stopped_…` |
//! | the child outlives the lock; two pods keep the label; leader-only readiness | children: `tests/exec/stops.rs`, `tests/exec/fence.rs`; Kubernetes: `tests/cluster`, `tests/kubernetes` |
//! | SIGTERM leaves the lease behind | `run.rs`: `a_candidate_is_elected_reports_so_everywhere_and_releases_at_sigterm` |
//! | an unconditional write lets two win | `crates/testing/sim`: `five_voters::of_candidates_that_start_at_once_…` |
//! | one hung voter slows every operation | `crates/testing/sim`: `five_voters::elections_with_a_hung_voter_…` |
//! | an outage of 600 ms deletes the leader's own lease | `loss::a_failing_renewal_…`; `crates/testing/sim`: `five_voters::a_blip_of_a_majority_…` |
//! | an expired lock is returned as valid | `loss::when_the_voters_stop_…` |
//! | loss is noticed late or never | `loss::when_the_voters_stop_…` |
//! | a split vote waits out the ttl | `crates/testing/sim`: `five_voters::of_ten_handovers_…` |
//! | one voter down makes acquisition fail and orphans keys | `elections::with_one_voter_down_from_the_start_…` |
//! | renewal busy-loops | `crates/testing/sim`: `five_voters::renewals_and_polls_…` |
//! | lost keys are never restored | `restarts::spaced_restarts_…`, `failover::a_fail_over_…` |
//! | restored keys are counted as renewals | order of messages: `core` tests `nothing_is_adopted_without_fresh_confirms_of_a_quorum`, `a_renewal_counts_from_when_it_was_sent`, and those of the ledger |
//! | a watchdog extends without comparing the owner; different values per server; a blind or unguarded release | `tests/voter/scripts` and `tests/voter/model.rs`, operation by operation |
//! | a replica that lost the last writes | `failover::…` |
//! | the same server twice; other voters; another ttl | `misconfiguration::…` |
//! | every error is "not acquired" | `voter_errors::…`; each kind on each server version: `tests/voter/connection` |
//! | standbys export no metrics; stale series after a loss | `series::…`, `loss::after_a_loss_…` |
//! | automatic failback | `crates/testing/sim`: `restarts::a_leader_that_returns_…` |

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

/// Long enough for a busy machine to renew in, short enough to wait for a lapse.
const TTL: Duration = Duration::from_secs(3);
/// For tests that wait for no ttl.
const LONG_TTL: Duration = Duration::from_secs(10);

fn candidate<U: Display>(identity: &str, urls: &[(&'static str, U)]) -> Agent {
    Launch::new(identity, urls.iter().map(|(name, url)| (name, url)), TTL).start()
}
