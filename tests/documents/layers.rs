//! The layers of the crates. The compiler keeps a crate to what its manifest names; these tests keep the
//! manifests to the design, including what comes in through other crates.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use crate::repo_root;

/// The packages that are built into this one, with all its features, directly or not.
fn dependencies(name: &str) -> BTreeSet<String> {
    let output = Command::new(env!("CARGO"))
        .args(["tree", "--locked", "--all-features", "--edges=normal,build", "--prefix=none"])
        .args(["--package", name])
        .current_dir(repo_root())
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let tree = String::from_utf8(output.stdout).unwrap();
    tree.lines().skip(1).filter_map(|line| line.split(' ').next()).map(str::to_owned).collect()
}

/// The packages in a folder of `crates`.
fn packages(folder: &str) -> BTreeSet<String> {
    let entries = fs::read_dir(repo_root().join("crates").join(folder)).unwrap();
    let manifests =
        entries.filter_map(|entry| fs::read_to_string(entry.unwrap().path().join("Cargo.toml")).ok());
    let name = |manifest: String| {
        manifest.lines().find_map(|line| line.strip_prefix("name = ")).unwrap().replace('"', "")
    };
    let names: BTreeSet<_> = manifests.map(name).collect();
    assert!(!names.is_empty(), "{folder}");
    names
}

fn assert_independent(folder: &str, forbidden: &BTreeSet<String>) {
    for name in packages(folder) {
        let found = &dependencies(&name) & forbidden;
        assert!(found.is_empty(), "{name} depends on {found:?}");
    }
}

#[test]
#[ignore = "tier 2"]
fn library_is_independent_of_program_and_test_crates() {
    assert_independent("library", &(&packages("program") | &packages("testing")));
}

#[test]
#[ignore = "tier 2"]
fn program_is_independent_of_test_crates() {
    assert_independent("program", &packages("testing"));
}

/// Neither the admin commands nor the injector run any work.
#[test]
#[ignore = "tier 2"]
fn admin_and_injector_are_independent_of_agent_and_supervisor() {
    for name in ["quorate-admin", "quorate-injector"] {
        let found = dependencies(name);
        for forbidden in ["quorate-agent", "quorate-supervisor"] {
            assert!(!found.contains(forbidden), "{name} depends on {forbidden}");
        }
    }
}

/// The supervisor needs only a deadline and a request to stop, from whatever source.
#[test]
fn supervisor_is_independent_of_redis_and_runtime() {
    let mut found = dependencies("quorate-supervisor");
    found.retain(|name| name.starts_with("quorate") || name == "redis");
    assert_eq!(
        Vec::from_iter(found),
        ["quorate-host", "quorate-http", "quorate-lifeline", "quorate-proto", "quorate-work-contract"]
    );
}

/// `src/cli` parses flags, and calls the admin crate.
#[test]
fn admin_crate_is_independent_of_clap() {
    let found = dependencies("quorate-admin");
    assert!(found.contains("quorate-runtime") && !found.contains("clap"), "{found:?}");
}
