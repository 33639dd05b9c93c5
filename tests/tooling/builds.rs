//! What `cargo test` covers, and what it reuses of the demo's build.

use std::collections::BTreeSet;
use std::process::Command;

use quorate_testkit::process::stdout_of;

/// The lines of `cargo tree`: each package with its features.
fn packages(options: &[&str]) -> BTreeSet<String> {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["tree", "--locked", "--prefix=none", "--format={p} {f}"]).args(options);
    let tree = stdout_of(cargo.current_dir(env!("CARGO_MANIFEST_DIR")));
    let lines = tree.lines().filter(|line| !line.is_empty());
    lines.map(|line| line.trim_end_matches("(*)").trim_end().to_owned()).collect()
}

fn names(packages: &BTreeSet<String>) -> BTreeSet<&str> {
    packages.iter().filter_map(|line| line.split(' ').next()).collect()
}

#[test]
fn test_build_reuses_demo_dependencies() {
    let mut makefile = include_str!("../../Makefile").lines();
    let features = makefile.find_map(|line| line.strip_prefix("DEV_FEATURES = --features ")).unwrap();
    let changed = &packages(&["--edges=no-dev", "--features", features]) - &packages(&[]);
    // The first has that feature. The other two get planted bugs, which the demo's program must not have.
    assert_eq!(
        Vec::from_iter(names(&changed)),
        ["quorate", "quorate-agent", "quorate-supervisor"],
        "add the tests' features of any other package to `test-features` in Cargo.toml"
    );
}

#[test]
fn plain_cargo_test_covers_all_product_crates() {
    let mut product = packages(&["--edges=no-dev"]);
    product.retain(|line| line.starts_with("quorate"));
    let default_members = packages(&["--depth=0"]);
    let missing = &names(&product) - &names(&default_members);
    assert!(missing.is_empty(), "add {missing:?} to `default-members` in Cargo.toml");
}

/// The demo's program shares the core with the tests, so its rules have switches. Nothing may be able to set one.
#[test]
#[cfg(debug_assertions)]
fn program_cannot_plant_a_bug_in_the_core() {
    let has_method = |mangled: &str| {
        let mut grep = Command::new("grep");
        grep.args(["--quiet", "--fixed-strings", mangled, env!("CARGO_BIN_EXE_quorate")]);
        grep.status().unwrap().success()
    };
    assert_eq!(
        ["8Mutation3has", "8Mutation3bug", "8Mutation12or_bug_named"].map(has_method),
        [true, false, false]
    );
}
