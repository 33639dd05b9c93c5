//! `scripts/tools.sh` on a system that is not Debian, which a short `PATH` imitates.

use quorate_testkit::process::outcome;

use crate::Checkout;

fn non_debian_checkout() -> Checkout {
    let checkout = Checkout::with(&["scripts/tools.sh", "rust-toolchain.toml"]);
    checkout.run("mkdir bin; ln -s $(type -P bash dirname flock grep id ln mkdir sed) bin");
    checkout
}

fn install(checkout: &Checkout, tool: &str) -> Result<String, String> {
    outcome(checkout.shell(&format!("PATH=$PWD/bin scripts/tools.sh {tool}")).output().unwrap())
}

#[test]
fn missing_tool_is_reported_with_remedy() {
    let checkout = non_debian_checkout();
    checkout.run("ln -s /bin/false bin/dnf; ln -s /bin/false bin/python3");
    for (tool, remedy) in [
        ("rust", "get rustup"),
        ("redis", "sudo dnf install valkey-compat-redis"),
        ("helm", "into PATH as helm-3 and helm-4"),
        ("nextest", "cargo install --locked cargo-nextest"),
        ("notices", "export LIBC_NOTICES="),
        ("namespaces", "apparmor_restrict_unprivileged_userns=0"),
    ] {
        let message = install(&checkout, tool).unwrap_err();
        assert!(message.contains(remedy), "{message}");
    }
}

#[test]
fn tool_in_path_is_used() {
    let checkout = non_debian_checkout();
    checkout.run("echo 'echo v3.1.0' >bin/helm; echo 'echo v4.1.0' >bin/helm-4; chmod +x bin/helm*");
    install(&checkout, "helm").unwrap();
    assert_eq!(checkout.run(".tools/chart/bin/helm-3; .tools/chart/bin/helm-4"), "v3.1.0\nv4.1.0\n");
}

#[test]
fn missing_basic_tools_are_reported_together() {
    let checkout = non_debian_checkout();
    let message = install(&checkout, "basics").unwrap_err();
    assert!(message.contains("missing: gcc libc6-dev redis-server redis-tools python3 git"), "{message}");
}

#[test]
fn demo_without_sudo_also_names_packages_of_tests() {
    let checkout = non_debian_checkout();
    checkout.run("for one in apt-get cargo rustup; do ln -s /bin/true bin/$one; done");
    checkout.run("rm bin/id; echo 'echo 1000' >bin/id; chmod +x bin/id");
    let message = install(&checkout, "rust server").unwrap_err();
    assert!(message.contains("missing: gcc libc6-dev."), "{message}");
    assert!(
        message.contains("'apt-get install gcc libc6-dev redis-server redis-tools python3 git'"),
        "{message}"
    );
}

#[test]
fn macos_check_reports_skip_without_target() {
    let checkout = Checkout::with(&["scripts/tools.sh", "scripts/check-macos.sh"]);
    checkout.run(
        "mkdir bin; ln -s $(type -P bash dirname flock grep mkdir tee) bin; ln -s /bin/false bin/rustup",
    );
    checkout.run("echo 'echo /no/such/folder' >bin/rustc; chmod +x bin/rustc");
    checkout.run("PATH=$PWD/bin; scripts/tools.sh macos && scripts/check-macos.sh");
    assert!(checkout.run("cat target/not-tested").starts_with("macOS: "));
}
