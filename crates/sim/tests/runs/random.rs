//! Random runs, by the program that `make simulate` uses.

use std::process::Command;

fn simulate(arguments: [&str; 3]) -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_quorate-sim")).args(arguments).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn a_seed_determines_all_traffic_also_after_another_run_in_the_same_process() {
    assert!(simulate(["hashes", "1", "2"]).ends_with(&simulate(["hashes", "2", "1"])));
}

#[test]
fn a_random_run_keeps_all_rules() {
    simulate(["run", "3", "1"]);
}

#[test]
#[ignore = "takes long"]
fn more_random_runs_keep_all_rules() {
    simulate(["run", "4", "12"]);
}
