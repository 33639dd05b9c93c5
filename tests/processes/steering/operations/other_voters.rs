//! Commands whose voters do not show what the candidates do.

use quorate_testkit::candidate::{Voters, eventually};

use super::{
    LONG_TTL, cli_command, cli_command_at, has_operator_requests, quorate, run_cli,
    start_leader_and_standbys, start_slow_stopping_leader,
};

#[test]
fn commands_reject_misnamed_voters_without_writing() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let _candidates = start_leader_and_standbys(&voters, LONG_TTL, ["a", "b"]);
    let misnamed =
        || ["x", "y", "z"].into_iter().zip(voters.urls()).map(|(name, (_, url))| (name, url)).collect();
    for (command, more) in [
        ("pause", &["--for=1h"][..]),
        ("pause", &["--for=1h", "--all"]),
        ("pause", &["--for=1h", "--dry-run"]),
        ("resume", &[]),
        ("resume", &["--all"]),
        ("switchover", &["--to=b"]),
        ("history", &[]),
    ] {
        let refused = run_cli(cli_command_at(command, misnamed(), more));
        assert_eq!((refused.code, refused.out.as_str()), (Some(69), ""), "{command} {more:?}: {refused:?}");
        assert!(refused.err.contains("a,b,c") && refused.err.contains("are not the voters"), "{refused:?}");
    }
    assert!(!voters.servers.iter().any(has_operator_requests));
}

#[test]
#[ignore = "tier 2"]
fn resume_and_pause_all_warn_about_unused_voters() {
    let voters = Voters::new(3);
    for (command, more) in [("resume", &[][..]), ("pause", &["--all", "--for", "1m", "--allow-unused"])] {
        let ended = quorate(command, &voters, more);
        assert!(ended.code == Some(0) && ended.err.contains("these voters store nothing"), "{ended:?}");
    }
}

#[test]
#[ignore = "tier 2"]
fn pause_losing_quorum_warns_work_may_still_run() {
    let mut voters = Voters::warmed_up(3, LONG_TTL);
    let (worker, _directory) = start_slow_stopping_leader("worker", &voters, LONG_TTL);
    let running = [&["--for=8s"][..], &["--for=8s", "--all"]].map(|more| {
        let pause = cli_command("pause", &voters, more);
        std::thread::spawn(|| run_cli(pause))
    });
    eventually("both pauses are stored", || {
        voters.servers.iter().all(|server| {
            let notes = server.command(&["GET", super::REQUESTS_KEY]).unwrap();
            notes.contains(r#""pause""#) && notes.contains(r#""pause orders""#)
        })
    });
    worker.wait_for_log("handing over");
    voters.servers[..2].iter_mut().for_each(quorate_local_redis::LocalServer::kill);
    for command in running {
        let paused = command.join().unwrap();
        assert!(paused.code == Some(69) && paused.err.contains("work may still run"), "{paused:?}");
    }
}
