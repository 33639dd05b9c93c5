//! Which tests the scripts select, and what they report of a budget.

use std::fs;
use std::path::Path;

use crate::Checkout;

const TESTS: &str = r#"
#[test] fn first() {}
#[test] #[ignore = "tier 2: slow"] fn first_but_slow() {}
#[test] #[ignore = "tier 2: slow"] #[should_panic] fn panics() { panic!() }
#[test] #[ignore = "needs a browser"] fn first_but_slow_page() {}
"#;

/// A package with the tests above, and with a test program that does not compile.
fn package() -> Checkout {
    let checkout = Checkout::with(&["Makefile", "scripts/test.sh", "scripts/test-named.sh"]);
    checkout.run("mkdir -p tests/good tests/broken; echo '#[test] fn other(' >tests/broken/main.rs");
    fs::write(checkout.path("Cargo.toml"), "[package]\nname = 'tiers'\nedition = '2024'\n").unwrap();
    fs::write(checkout.path("tests/good/main.rs"), TESTS).unwrap();
    passed(&checkout, "cargo generate-lockfile").unwrap();
    checkout
}

/// The tests that a line has run, unless it has failed.
fn passed(checkout: &Checkout, line: &str) -> Option<String> {
    let toolchain = Path::new(env!("CARGO")).parent().unwrap().display();
    let output = checkout.shell(line).env("PATH", format!("{toolchain}:/usr/bin:/bin")).output().unwrap();
    eprintln!("{line}: {output:?}");
    let text = String::from_utf8(output.stdout).unwrap();
    let results = text.lines().filter(|line| line.ends_with("... ok"));
    let mut names: Vec<&str> = results.filter_map(|line| line.split(' ').nth(1)).collect();
    names.sort_unstable();
    output.status.success().then(|| names.join(" "))
}

#[test]
#[ignore = "tier 2: slow"]
fn each_test_is_in_exactly_one_tier() {
    let checkout = package();
    for (tier, names) in [(1, "first"), (2, "first_but_slow panics"), (3, "first_but_slow_page")] {
        assert_eq!(passed(&checkout, &format!("scripts/test.sh {tier} --test good --")).unwrap(), names);
    }
    assert_eq!(passed(&checkout, "scripts/test.sh 1 --test good -- page"), None);
    assert_eq!(passed(&checkout, "scripts/test.sh 1 --test good -- first renamed"), None);
}

#[test]
#[ignore = "tier 2: slow"]
fn a_name_or_a_folder_compiles_only_its_test_program_and_fails_if_nothing_has_run() {
    let checkout = package();
    let named = |wanted| passed(&checkout, &format!("scripts/test-named.sh {wanted}"));
    assert_eq!(named("first").unwrap(), "first first_but_slow");
    assert_eq!(named("./tests/good/").unwrap(), "first first_but_slow panics");
    for wanted in ["misspelt", "page", "other", "tests/goo", "first misspelt"] {
        assert_eq!(named(wanted), None, "{wanted}");
    }
}

#[test]
#[ignore = "tier 2: slow"]
fn only_a_cold_build_sets_the_unit_of_a_budget_and_only_the_command_can_fail_a_run() {
    let checkout = Checkout::with(&["scripts/budget.sh"]);
    let report = || checkout.run("scripts/budget.sh report 6 30");
    checkout.run("! scripts/budget.sh calibrate false && ! scripts/budget.sh run 6 false");
    assert!(report().contains("has not measured"));
    let build = "mkdir -p target/debug; (ulimit -t 2; while :; do :; done) || :";
    checkout.run(&format!("scripts/budget.sh calibrate bash -c '{build}'"));
    checkout.run("scripts/budget.sh calibrate true");
    let report = report();
    // The build has taken about 2 s, which are rounded down.
    assert!(report.contains("15.0 cold builds") || report.contains("30.0 cold builds"), "{report}");
}
