//! Random runs, by the program behind `cargo sim`.

use std::process::Command;

fn simulate(arguments: &[&str]) -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_quorate-sim")).args(arguments).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn seed_is_deterministic_after_earlier_run_in_process() {
    // The cheapest workload.
    let both = simulate(&["hashes", "1", "2", "election"]);
    let (second_seed, _) = both.lines().last().unwrap().split_once(' ').unwrap();
    assert!(both.ends_with(&simulate(&["hashes", second_seed, "1"])));
}

#[test]
#[ignore = "tier 3"]
fn seed_is_deterministic_for_each_workload() {
    for workload in ["election", "set", "lock", "cron", "agent", "rollouts"] {
        let hash = || simulate(&["hashes", "1", "1", workload]);
        assert_eq!(hash(), hash());
    }
}

#[test]
fn invalid_arguments_are_rejected_with_reason() {
    for (arguments, cause) in [
        (&["run", "1"][..], "COUNT is missing"),
        (&["run", "1", "0"], "at least 1"),
        (&["run", "1", "1", "locks"], "locks is not a workload"),
        (&["replay", "7", "election"], "unexpected argument"),
    ] {
        let output = Command::new(env!("CARGO_BIN_EXE_quorate-sim")).args(arguments).output().unwrap();
        assert_eq!(output.status.code(), Some(64));
        assert!(String::from_utf8_lossy(&output.stderr).contains(cause), "{output:?}");
    }
}

#[test]
fn random_run_passes_all_oracles() {
    simulate(&["run", "3", "1"]);
}

/// A rollout deletes a stopped leader's replacement between two reads of the new leader. No script has that timing.
#[test]
fn churn_may_lack_eviction_whose_replacement_nobody_has_seen() {
    simulate(&["run", "17994060090045", "1"]);
}

/// The successor is cut off at the release, and again as soon as it is elected.
#[test]
fn churn_may_have_clean_stop_until_successor_has_read_history() {
    simulate(&["run", "17994090040017", "1"]);
}

/// A standby is cut off between its grant and its work, and releases much later.
#[test]
fn late_release_of_failed_attempt_does_not_hide_crash_from_churn() {
    simulate(&["run", "17994100000316", "1"]);
}

/// A standby is shut down between its grant and its work.
#[test]
#[ignore = "tier 3"]
fn churn_may_lack_crash_after_which_idle_holder_has_released() {
    simulate(&["run", "17994090060037", "1"]);
}

#[test]
#[ignore = "tier 3"]
fn sidecar_that_is_killed_during_its_last_promise_need_not_release() {
    simulate(&["run", "17994090070046", "1"]);
}

#[test]
fn job_does_not_exit_once_superseded_voter_and_one_other_have_its_release() {
    simulate(&["run", "17994400002742", "1"]);
    simulate(&["run", "17994400002636", "1"]);
}

#[test]
#[ignore = "tier 3"]
fn waiters_may_race_after_kill_of_process_whose_grant_is_under_way() {
    simulate(&["run", "17994300000182", "1"]);
}

#[test]
#[ignore = "tier 3"]
fn rival_on_former_server_may_end_lease_on_fully_trusted_copy() {
    simulate(&["run", "17994300000391", "1"]);
}

#[test]
fn job_does_not_blame_reservation_of_run_that_has_ended() {
    simulate(&["run", "613", "1"]);
}

/// The first host is cut off before it has written its entry in the history.
#[test]
#[ignore = "tier 3"]
fn job_may_repeat_run_whose_only_record_restart_has_discarded() {
    simulate(&["run", "101855", "1"]);
}

#[test]
fn job_hears_all_voters_before_it_blames_a_reservation() {
    simulate(&["run", "17994500005421", "1"]);
}

#[test]
#[ignore = "tier 3"]
fn new_members_of_set_do_not_keep_name_of_crashed_leader_free() {
    simulate(&["run", "17994500005743", "1"]);
}

/// A job has exited before its release to that voter was written.
#[test]
#[ignore = "tier 3"]
fn host_on_superseded_server_may_wait_for_stranded_grant_at_other_voter() {
    simulate(&["run", "17994500005646", "1"]);
}

#[test]
#[ignore = "tier 3"]
fn switchover_may_miss_target_that_starts_after_crash_of_leader() {
    simulate(&["run", "17994500005829", "1"]);
}

#[test]
#[ignore = "tier 3"]
fn rollout_gets_time_to_settle_after_kills_during_very_late_move() {
    simulate(&["run", "17994500006445", "1"]);
}

#[test]
#[ignore = "tier 3"]
fn clock_steps_at_minority_of_voters_keep_new_lease() {
    simulate(&["run", "17994600000237", "1"]);
}

#[test]
#[ignore = "tier 3"]
fn unmoved_standby_waits_for_reservation_after_undone_move() {
    simulate(&["run", "17994700000578", "1"]);
}

#[test]
#[ignore = "tier 3"]
fn renewal_counts_if_its_own_command_begins_new_memory() {
    simulate(&["run", "17994900000012", "1"]);
}

#[test]
#[ignore = "tier 3"]
fn crash_counts_as_churn_despite_delayed_renewal() {
    simulate(&["run", "17994900000614", "1"]);
}

#[test]
#[ignore = "tier 3"]
fn lock_reports_new_server_that_its_process_already_knows() {
    simulate(&["run", "17994986040308", "1"]);
}

#[test]
#[ignore = "tier 3"]
fn switchover_during_shutdown_may_count_as_churn() {
    simulate(&["run", "17995007450222", "1"]);
}

#[test]
#[ignore = "tier 3"]
fn holder_that_is_killed_before_its_check_reserves_nothing() {
    simulate(&["run", "17995007450283", "1"]);
}

#[test]
#[ignore = "tier 3"]
fn rival_on_trusted_copy_may_evict_unmoved_holder() {
    simulate(&["run", "17995007450538", "1"]);
}

#[test]
#[ignore = "tier 3"]
fn standby_checks_address_after_release_of_failed_attempt() {
    simulate(&["run", "17995083550499", "1"]);
}

#[test]
#[ignore = "tier 3"]
fn standby_checks_address_after_partition() {
    simulate(&["run", "17995082640750", "1"]);
}

#[test]
#[ignore = "tier 3"]
fn rollout_gets_ten_minutes_to_settle_after_undone_move() {
    simulate(&["run", "17995082640906", "1"]);
}

#[test]
#[ignore = "tier 3"]
fn resume_may_wait_in_vain_for_longer_than_short_ttl() {
    simulate(&["run", "17995082640978", "1"]);
}

#[test]
#[ignore = "tier 3"]
fn new_leader_adopts_voter_that_two_rivals_have_tried() {
    simulate(&["run", "17995093650717", "1"]);
}

#[test]
#[ignore = "tier 3"]
fn distant_waiter_gets_its_turn_after_first_polls_have_timed_out() {
    simulate(&["run", "7109", "1"]);
}

#[test]
#[ignore = "tier 3"]
fn waiter_queues_if_one_voter_shows_a_holder_and_another_fails() {
    simulate(&["run", "17995500000112", "1"]);
}

#[test]
#[ignore = "tier 3"]
fn end_that_a_resignation_writes_is_counted_without_a_further_event() {
    simulate(&["run", "17995920000104", "1"]);
}

#[test]
#[ignore = "tier 3"]
fn more_random_runs_pass_all_oracles() {
    simulate(&["run", "4", "8"]);
}

#[test]
#[ignore = "tier 3"]
fn random_rollouts_pass_all_oracles() {
    simulate(&["run", "0", "2", "rollouts"]);
}
