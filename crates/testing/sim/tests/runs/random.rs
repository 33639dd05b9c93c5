//! Random runs, by the program that `make simulate-runtime` uses.

use std::process::Command;

fn simulate(arguments: &[&str]) -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_quorate-sim")).args(arguments).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn a_seed_determines_all_traffic_also_after_another_run_in_the_same_process() {
    // The cheapest workload.
    let both = simulate(&["hashes", "1", "2", "election"]);
    let (second_seed, _) = both.lines().last().unwrap().split_once(' ').unwrap();
    assert!(both.ends_with(&simulate(&["hashes", second_seed, "1"])));
}

#[test]
#[ignore = "takes long"]
fn a_seed_determines_all_traffic_of_each_workload() {
    for workload in ["election", "set", "lock", "cron", "agent", "rollouts"] {
        let hash = || simulate(&["hashes", "1", "1", workload]);
        assert_eq!(hash(), hash());
    }
}

#[test]
fn wrong_arguments_are_refused_with_their_cause() {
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
fn a_random_run_keeps_all_rules() {
    simulate(&["run", "3", "1"]);
}

#[test]
#[ignore = "takes long"]
fn more_random_runs_keep_all_rules() {
    simulate(&["run", "4", "8"]);
}

#[test]
#[ignore = "takes long"]
fn random_rollouts_keep_all_rules() {
    simulate(&["run", "0", "2", "rollouts"]);
}
