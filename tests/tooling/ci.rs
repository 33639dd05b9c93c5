//! `.ci/run`, with stages that only note their names: the real ones take half an hour, and one of them runs
//! this test.

use std::fs;

use crate::Checkout;

const MAKEFILE: &str = "\
TESTS ?=
FULL ?=
LANDING_STAGES = lint deny test test-chart test-go
FULL_STAGES = test-release
$(LANDING_STAGES) $(FULL_STAGES):
\t@printf '$@$(TESTS)$(FULL:yes=+) ' >>../ran; [ ! -e ../$@.sh ] || sh ../$@.sh
";
const ALL_STAGES: &str = "lint deny test test-chart test-go";

fn repository() -> Checkout {
    let checkout = Checkout::with(&[".ci/run", ".gitignore"]);
    fs::write(checkout.path("Makefile"), MAKEFILE).unwrap();
    checkout.run(
        "mkdir go scripts; for name in tools cluster bounded; do ln -s /bin/true scripts/$name.sh; done
         git init; git add --all; git -c user.name=test -c user.email=test@example.invalid commit -m start",
    );
    checkout
}

/// Runs a line that ends with CI, and returns what it printed.
#[track_caller]
fn assert_ci_run(checkout: &Checkout, line: &str, passes: bool, stages: &str) -> String {
    let output = checkout.shell(line).output().unwrap();
    let ran = checkout.run("cat ../ran; rm ../ran");
    assert_eq!((output.status.success(), ran.trim()), (passes, stages), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
#[ignore = "tier 2"]
fn passed_stage_is_skipped_only_with_unchanged_inputs() {
    let checkout = repository();
    assert_ci_run(&checkout, ".ci/run", true, ALL_STAGES);
    let summary = assert_ci_run(&checkout, ".ci/run", true, "lint test");
    assert!(summary.contains("skipped test-chart: passed on this machine"), "{summary}");
    assert_ci_run(&checkout, "echo line >>CHANGELOG.md; .ci/run", true, "lint test");
    assert_ci_run(&checkout, "touch unknown; .ci/run", true, ALL_STAGES);
    assert_ci_run(&checkout, "HOME=$HOME/other .ci/run", true, ALL_STAGES);
}

#[test]
#[ignore = "tier 2"]
fn changes_are_detected_despite_nested_repository_or_stale_lock() {
    let checkout = repository();
    assert_ci_run(&checkout, ".ci/run", true, ALL_STAGES);
    assert_ci_run(&checkout, "git init scratch; touch go/one.go; .ci/run", true, ALL_STAGES);
    assert_ci_run(&checkout, "touch target/ci/index.lock go/two.go; .ci/run", true, ALL_STAGES);
}

#[test]
#[ignore = "tier 2"]
fn ci_aborts_if_files_cannot_be_listed() {
    let checkout = repository();
    assert_ci_run(&checkout, ".ci/run", true, ALL_STAGES);
    assert_ci_run(&checkout, "touch ../ran; echo damaged >.git/index; .ci/run", false, "");
}

#[test]
#[ignore = "tier 2"]
fn ci_adds_no_files_to_git_directory() {
    let checkout = repository();
    let before = checkout.run("find .git -type f");
    assert_ci_run(&checkout, "echo new >go/new.go; .ci/run", true, ALL_STAGES);
    assert_eq!(checkout.run("find .git -type f"), before);
}

#[test]
#[ignore = "tier 2"]
fn failed_run_resumes_at_failed_stage() {
    let checkout = repository();
    assert_ci_run(&checkout, "echo 'exit 1' >../test-go.sh; .ci/run", false, ALL_STAGES);
    assert_ci_run(&checkout, "rm ../test-go.sh; .ci/run", true, "lint test test-go");
}

#[test]
#[ignore = "tier 2"]
fn stage_fails_on_skipped_case_or_changed_file() {
    let checkout = repository();
    assert_ci_run(
        &checkout,
        "echo 'echo a case >target/not-tested' >../test-go.sh; .ci/run",
        false,
        ALL_STAGES,
    );
    assert_ci_run(&checkout, "echo 'touch new' >../test-go.sh; .ci/run", false, "lint test test-go");
    assert_ci_run(&checkout, "rm new ../test-go.sh; .ci/run", true, "lint test test-go");
}

#[test]
#[ignore = "tier 2"]
fn hosted_workflow_fails_if_test_could_not_try_its_case() {
    let workflow: serde_json::Value =
        serde_yaml::from_str(include_str!("../../.github/workflows/test.yaml")).unwrap();
    let steps = workflow["jobs"]["suite"]["steps"].as_array().unwrap();
    let step =
        steps.iter().filter_map(|step| step["run"].as_str()).find(|line| line.contains("$TARGET")).unwrap();
    let step = step.replace("sudo --preserve-env ", "");

    let checkout = repository();
    assert_ci_run(&checkout, &format!("export TARGET=test-release FULL=yes\n{step}"), true, "test-release+");
    checkout.run("echo 'mkdir -p target; echo a case >target/not-tested' >../test-go.sh");
    assert_ci_run(&checkout, &format!("export TARGET=test-go FULL=\n{step}"), false, "test-go");
}

#[test]
#[ignore = "tier 2"]
fn background_proof_stage_runs_once_and_can_fail() {
    let checkout = repository();
    let makefile = MAKEFILE.replace("test-go", "test-proof spin");
    fs::write(checkout.path("Makefile"), makefile).unwrap();
    checkout.run("rm scripts/bounded.sh; echo 'echo two lead; exit 1' >../spin.sh");
    let bounded = concat!(env!("CARGO_MANIFEST_DIR"), "/scripts/bounded.sh");
    std::os::unix::fs::symlink(bounded, checkout.path("scripts/bounded.sh")).unwrap();
    let output = checkout.run("! .ci/run");
    assert!(output.contains("two lead") && output.contains("FAILED  spin"), "{output}");
    assert_eq!(checkout.run("cat ../ran; rm ../ran").matches("spin").count(), 1);
    assert_ci_run(&checkout, "rm ../spin.sh; .ci/run", true, "lint test spin");
}

#[test]
#[ignore = "tier 2"]
fn full_run_resumes_independently_of_default_run() {
    let checkout = repository();
    assert_ci_run(&checkout, ".ci/run", true, ALL_STAGES);
    assert_ci_run(&checkout, ".ci/run --all deny test-go", true, "deny+ test-go+");
    let failing = "echo 'exit 1' >../test-release.sh; .ci/run --all";
    assert_ci_run(&checkout, failing, false, "lint+ test+ test-chart+ test-release+");
    assert_ci_run(&checkout, "rm ../test-release.sh; .ci/run --all", true, "lint+ test+ test-release+");
    assert_ci_run(&checkout, "touch ../ran; .ci/run misspelt", false, "");
}

#[test]
#[ignore = "tier 2"]
fn environment_variables_do_not_change_test_selection() {
    assert_ci_run(&repository(), "TESTS=none FULL=yes MAKEFLAGS=-n .ci/run", true, ALL_STAGES);
}

#[test]
#[ignore = "tier 2"]
fn summary_shows_cpu_time_per_stage() {
    let busy = "echo '(ulimit -t 2; while :; do :; done) || :' >../test-go.sh; .ci/run";
    let summary = assert_ci_run(&repository(), busy, true, ALL_STAGES);
    let row = summary.lines().find(|line| line.ends_with("passed  test-go")).unwrap();
    assert!(row.split_whitespace().nth(2).unwrap().parse::<u32>().unwrap() >= 1, "{summary}");
    assert!(summary.ends_with(" s of CPU time\n"), "{summary}");
}

#[test]
#[ignore = "tier 2"]
fn failed_stage_log_survives_checkout_removal() {
    let checkout = repository();
    let summary = assert_ci_run(
        &checkout,
        "echo 'echo two lead >&2; exit 1' >../test-go.sh; .ci/run",
        false,
        ALL_STAGES,
    );
    fs::remove_dir_all(checkout.path("")).unwrap();
    let folder = summary.trim_end().rsplit(": ").next().unwrap();
    assert!(fs::read_to_string(format!("{folder}/test-go.log")).unwrap().contains("two lead"));
}

#[test]
#[ignore = "tier 2"]
fn leaked_process_does_not_block_ci() {
    let checkout = repository();
    checkout.run("echo 'sleep 60 & echo $! >../pid; exit 1' >../test-go.sh");
    assert_ci_run(&checkout, ".ci/run", false, ALL_STAGES);
    checkout.run("pid=$(cat ../pid); grep -q sleep /proc/$pid/cmdline && kill $pid");
}
