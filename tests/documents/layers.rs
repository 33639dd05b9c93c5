//! The layers of the crates. The compiler keeps a crate to what its manifest names; these tests keep the manifests to
//! the design, including what comes in through other crates.

use std::collections::BTreeSet;
use std::process::Command;

use crate::package;

/// The packages that are built into this one, with all its features, directly or not.
fn dependencies(name: &str) -> BTreeSet<String> {
    let output = Command::new(env!("CARGO"))
        .args(["tree", "--locked", "--offline", "--all-features", "--edges=normal,build", "--prefix=none"])
        .args(["--package", name])
        .current_dir(package())
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let tree = String::from_utf8(output.stdout).unwrap();
    tree.lines().skip(1).filter_map(|line| line.split(' ').next()).map(str::to_owned).collect()
}

/// It needs a deadline and a request to stop, from whatever source.
#[test]
fn the_supervisor_depends_on_neither_redis_nor_the_runtime() {
    let mut found = dependencies("quorate-supervisor");
    found.retain(|name| name.starts_with("quorate") || name == "redis");
    assert_eq!(
        Vec::from_iter(found),
        ["quorate-host", "quorate-http", "quorate-proto", "quorate-work-contract"]
    );
}

/// `src/cli` parses flags, and calls it.
#[test]
fn the_admin_crate_knows_no_command_line() {
    let found = dependencies("quorate-admin");
    assert!(found.contains("quorate-runtime") && !found.contains("clap"), "{found:?}");
}
