//! The file of the Unix socket.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use nix::sys::signal::Signal;
use quorate_testkit::candidate::UNREACHABLE_VOTERS;

use super::*;

fn launch() -> Launch {
    Launch::agent("a", UNREACHABLE_VOTERS, TTL)
}

#[test]
fn socket_mode_ignores_umask() {
    for (umask, launch, mode) in
        [("0", launch(), 0o600), ("077", launch().flag("--socket-mode", "0660"), 0o660)]
    {
        let a = Host::of(launch.wrapped_in("sh", &["-c", &format!("umask {umask} && exec \"$0\" \"$@\"")]));
        assert_eq!(fs::metadata(socket_in(&a.directory)).unwrap().permissions().mode() & 0o777, mode);
    }
}

#[test]
fn agent_never_replaces_live_socket_or_regular_file() {
    let a = Host::of(launch());
    let socket = socket_in(&a.directory);
    let file = a.directory.path().join("notes");
    a.agent.signal(Signal::SIGSTOP);
    assert!(on_socket(launch(), &socket).assert_refused(1).contains("another process listens"));
    a.agent.signal(Signal::SIGCONT);
    assert_eq!(a.send_request("GET", "/healthz", &[], b"").code, 200);
    fs::write(&file, "kept").unwrap();
    assert!(on_socket(launch(), &file).assert_refused(1).contains("is not a socket"));
    assert_eq!(fs::read_to_string(&file).unwrap(), "kept");
    assert!(on_socket(launch(), &file.join("agent.sock")).assert_refused(1).contains("cannot be bound"));
    assert!(
        on_socket(launch(), &file.join("x".repeat(100))).assert_refused(64).contains("at most 100 bytes")
    );
}

#[test]
fn exiting_agent_keeps_socket_of_successor() {
    let Host { agent, directory, .. } = Host::of(launch());
    fs::remove_file(socket_in(&directory)).unwrap();
    let next = Host::at(launch(), directory);
    assert_eq!(agent.terminate().0, Some(0));
    assert_eq!(next.send_request("GET", "/healthz", &[], b"").code, 200);
}
