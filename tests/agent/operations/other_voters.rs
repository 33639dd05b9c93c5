//! Commands whose voters do not show what the candidates do.

use quorate_testkit::candidate::{Voters, eventually};

use super::{LONG_TTL, done, has_wishes, led_by, line, line_at, quorate, slow_to_stop};

#[test]
fn voters_under_other_names_are_refused_and_nothing_is_written() {
    let voters = Voters::experienced(3, LONG_TTL);
    let _candidates = led_by(&voters, LONG_TTL, ["a", "b"]);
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
        let refused = done(line_at(command, misnamed(), more));
        assert_eq!((refused.code, refused.out.as_str()), (Some(69), ""), "{command} {more:?}: {refused:?}");
        assert!(refused.err.contains("a,b,c") && refused.err.contains("are not the voters"), "{refused:?}");
    }
    assert!(!voters.servers.iter().any(has_wishes));
}

#[test]
#[ignore = "slow"]
fn resume_and_a_pause_of_all_say_that_no_candidate_has_used_their_voters() {
    let voters = Voters::new(3);
    for (command, more) in [("resume", &[][..]), ("pause", &["--all", "--for", "1m"])] {
        let ended = quorate(command, &voters, more);
        assert!(ended.code == Some(0) && ended.err.contains("these voters store nothing"), "{ended:?}");
    }
}

#[test]
#[ignore = "slow"]
fn a_pause_whose_voters_fail_meanwhile_invents_no_leaders() {
    let mut voters = Voters::experienced(3, LONG_TTL);
    let (worker, _directory) = slow_to_stop("worker", &voters, LONG_TTL);
    let running = [&["--for=8s"][..], &["--for=8s", "--all"]].map(|more| {
        let pause = line("pause", &voters, more);
        std::thread::spawn(|| done(pause))
    });
    eventually("both pauses are stored", || {
        voters.servers.iter().all(|server| {
            let notes = server.command(&["GET", super::NOTES]).unwrap();
            notes.contains(r#""pause""#) && notes.contains(r#""pause orders""#)
        })
    });
    worker.logged("handing over");
    voters.servers[..2].iter_mut().for_each(quorate_local_redis::LocalServer::kill);
    for command in running {
        let paused = command.join().unwrap();
        assert!(paused.code == Some(69) && paused.err.contains("work may still run"), "{paused:?}");
    }
}
