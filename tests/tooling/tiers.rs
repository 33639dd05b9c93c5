//! Which tests the targets select, with the real Makefile on a small workspace.

use std::fs;
use std::path::Path;

use quorate_testkit::process::outcome;

use crate::Checkout;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

const TESTS: &str = r#"
fn note() { std::fs::write(format!("ran/{}", std::thread::current().name().unwrap()), "").unwrap(); }
#[test] fn first() { note(); assert!(std::env::var("BROKEN").is_err(), "two lead"); }
#[test] #[ignore = "tier 2"] fn slow() { note() }
#[test] #[ignore = "tier 3: needs more"] fn slow_and_long() { note() }
mod campaigns {
    #[test] fn first() { super::note() }
    #[test] #[ignore = "any words"] #[should_panic] fn slow() { super::note(); panic!() }
    #[test] #[ignore = "tier 3"] fn long() { super::note() }
}
"#;

fn workspace() -> Checkout {
    let checkout = Checkout::with(&["Makefile", "scripts/bounded.sh", "scripts/tier-2.sh"]);
    checkout.run(
        r#"mkdir -p bin src tests; touch src/lib.rs
        for name in tools dependencies released; do ln -s /bin/true scripts/$name.sh; done
        echo 'package = { name = "quorate", edition = "2024" }' >Cargo.toml"#,
    );
    fs::write(checkout.path("tests/agent.rs"), TESTS).unwrap();
    run(&checkout, "cargo generate-lockfile").unwrap();
    checkout
}

fn run(checkout: &Checkout, line: &str) -> Result<String, String> {
    let toolchain = Path::new(env!("CARGO")).parent().unwrap().display();
    let path = format!("{toolchain}:{}:{ROOT}/.tools/nextest/bin", std::env::var("PATH").unwrap());
    let mut shell = checkout.shell(&format!("rm -rf ran; mkdir ran; {line} 2>&1"));
    outcome(shell.env("PATH", path).output().unwrap())
}

#[test]
#[ignore = "tier 2"]
fn make_targets_select_expected_test_tiers() {
    let checkout = workspace();
    for (target, names) in [
        ("test", "campaigns::first first"),
        ("test-slow", "campaigns::slow slow"),
        ("test-slow TESTS=campaigns", "campaigns::slow"),
        ("test-slow FULL=yes SIM_TESTS=", "campaigns::long campaigns::slow slow slow_and_long"),
    ] {
        run(&checkout, &format!("make {target}")).unwrap();
        assert_eq!(checkout.run("ls ran | xargs").trim(), names, "{target}");
    }
    assert!(run(&checkout, "make test-slow TESTS=misspelt").unwrap_err().contains("no tests to run"));
}

#[test]
#[ignore = "tier 2"]
fn make_test_lists_only_failed_tests() {
    let checkout = workspace();
    checkout.run("ln -s /bin/false bin/cargo-nextest");
    for make in ["make test", "PATH=$PWD/bin:$PATH make test"] {
        let text = run(&checkout, make).unwrap();
        assert!(text.contains("2 passed") && !text.contains("campaigns::"), "{text}");
        let (_, last_line) = text.split_once("have passed.\n").unwrap_or_default();
        assert!(last_line.contains(".ci/run --all") && last_line.lines().count() == 1, "{text}");
        let text = run(&checkout, &format!("BROKEN=yes {make}")).unwrap_err();
        assert!(text.contains("two lead") && !text.contains("have passed"), "{text}");
    }
}
