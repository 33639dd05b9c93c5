use std::process::{Command, Stdio};

use quorate_local_redis::ReservedPort;
use quorate_testkit::process::Process;

/// examples/roles/signer.py: `exec` kills a promotion that takes too long, and what that has sent may arrive
/// later.
#[test]
#[ignore = "tier 2"]
fn signer_example_refuses_promotion_arriving_after_demotion() {
    let reserved = ReservedPort::new().unwrap();
    let port = reserved.number();
    let signer = |role: &str| {
        let mut command = Command::new("python3");
        command.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/examples/roles/signer.py"));
        command.args([role, &port.to_string()]).stderr(Stdio::null());
        command
    };
    let is_done = |role: &str, term: &str| signer(role).env("QUORATE_TERM", term).status().unwrap().success();
    assert!(is_done("demote", "0"), "`exec` demotes before it starts the server");
    let _server = Process(signer("serve").spawn().unwrap());
    let signs = || ureq::post(format!("http://127.0.0.1:{port}/sign")).send("block").is_ok();
    assert!(is_done("promote", "5"), "it waits for a server that has only just been started");
    assert!(signs());
    assert!(is_done("demote", "5") && !signs());
    assert!(!is_done("promote", "5") && !signs());
    assert!(is_done("promote", "6") && signs());
}
