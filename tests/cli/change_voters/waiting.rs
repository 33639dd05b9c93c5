//! What the command waits for before it begins, and what it does until the user has agreed.

use std::io::{BufRead, BufReader, Write};

use portable_pty::{CommandBuilder, PtySize, native_pty_system};
use quorate_testkit::candidate::{eventually, throughout};
use quorate_testkit::{ACL_RULES, MINIMAL_ACL_RULES};

use super::harness::{Servers, TTL, VoterListsFixture, assert_contains_all};

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn change_waits_for_holder_with_old_list() {
    let servers = Servers::new("abc", "def", 3 * TTL);
    let lists = servers.lists("abc", "def");
    let old = servers.lists("", "abc").candidate("old").election("billing").start();
    let new = lists.candidate("new").start();
    eventually("both lead", || old.leads() && new.leads());
    let term = new.term();

    let mut command = lists.start(&[]);
    command.wait_for_line("to get both lists: it holds billing");
    throughout(3 * TTL, || assert_eq!(servers.stored_lists("a"), ["1 a,b,c"]));
    old.crash();
    command.wait_for_line("the one holder has both lists");
    assert_eq!((command.code(), new.term()), (Some(0), term));
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn dry_run_reports_blockers_and_writes_nothing() {
    let mut servers = Servers::new("abc", "def", 60 * TTL);
    let lists = servers.lists("abc", "def");
    for name in ["a", "b", "c", "d", "e", "f"] {
        for (user, rights) in [("usual", ACL_RULES), ("modest", MINIMAL_ACL_RULES)] {
            let words =
                ["ACL", "SETUSER", user, "on", ">secret"].into_iter().chain(rights.split_whitespace());
            servers.get(name).command(&words.collect::<Vec<_>>()).unwrap();
        }
    }
    let of = |user: &str| lists.clone().with_urls(|_, url| url.replace("://", &format!("://{user}:secret@")));

    let old = servers.lists("", "abc").candidate("old").start();
    eventually("it holds all voters", || old.holds(3));
    // Its lease stays, and nobody else writes.
    old.crash();
    let settled = || {
        let clients = |name| servers.get(name).command(&["PUBSUB", "CHANNELS"]).unwrap();
        ["a", "b", "c"].into_iter().all(|name| !clients(name).contains("orders"))
    };
    eventually("its connections are closed", settled);
    let before = servers.writes();

    let printed = of("usual").succeeds(&["change-voters", "--dry-run"]);
    assert_contains_all(
        &printed,
        &["would wait for d, e and f to join", "would wait for old (", "(needs +scan): records of format 1"],
    );
    assert_contains_all(&printed, &["dry run: nothing was written", "access to a, b and c"]);
    assert!(!printed.contains("+hscan") && !printed.contains("secret"), "{printed}");

    let printed = of("modest").succeeds(&["change-voters", "--dry-run", "--election=orders"]);
    assert_contains_all(&printed, &["not checked at a, b and c (needs +hscan)", "would wait for old ("]);
    assert_contains_all(&printed, &["unable to lead once the change begins: old"]);
    assert_eq!(servers.writes(), before);

    servers.kill_servers("c");
    let (code, printed) = lists.run(&["--dry-run"]);
    assert_contains_all(&printed, &["the voter c: nothing listens", "give --gone c"]);
    assert_eq!(code, Some(1));
    servers.kill_servers("b");
    assert_eq!(lists.run(&["--yes", "--timeout=100ms"]).0, Some(69));
}

/// Runs the command at a terminal, and returns its exit code. `answer` is called when it asks.
fn run_in_terminal(lists: &VoterListsFixture, answer: impl FnOnce() -> &'static str) -> u32 {
    let line = lists.command(&["change-voters", "--timeout=1m"]);
    let mut command = CommandBuilder::new(line.get_program());
    command.args(line.get_args());
    command.env_clear();
    let pair = native_pty_system().openpty(PtySize::default()).unwrap();
    let mut child = pair.slave.spawn_command(command).unwrap();
    drop(pair.slave);
    let mut printed = Vec::new();
    let mut reader = BufReader::new(pair.master.try_clone_reader().unwrap());
    while !printed.ends_with(b"[y/N]") {
        assert!(
            reader.read_until(b']', &mut printed).is_ok_and(|count| count > 0),
            "{}",
            printed.escape_ascii()
        );
    }
    let mut writer = pair.master.take_writer().unwrap();
    writeln!(writer, "{}", answer()).unwrap();
    child.wait().unwrap().exit_code()
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn change_writes_nothing_before_confirmation() {
    let servers = Servers::new("a", "bc", TTL);
    let lists = servers.lists("a", "abc");
    let before = servers.writes();
    let (code, printed) = lists.run(&[]);
    assert_contains_all(&printed, &["there is no terminal; give --yes"]);
    assert_eq!((code, run_in_terminal(&lists, || "")), (Some(2), 1));
    let agree = || {
        assert_eq!(servers.writes(), before);
        "y"
    };
    assert_eq!(run_in_terminal(&lists, agree), 0);
    assert_eq!(servers.stored_lists("abc"), ["3 a,b,c"; 3]);
}
