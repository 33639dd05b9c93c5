//! The first steps on one Redis that exists already.

use std::process::Command;

use quorate_testkit::candidate::{Agent, Launch, Voters, eventually};
use quorate_testkit::process::{quorate, stdout_of};

use crate::LONG_TTL;
use crate::harness::quorate_with_long_timeout;

const NO_VOTERS: [(&str, &str); 0] = [];

fn worker(voter: &str, election: &str) -> Agent {
    Launch::exec("one", NO_VOTERS, LONG_TTL, &["--voter", voter], &["sleep", "600"])
        .election(election)
        .start()
}

fn command(words: &[&str], voter: &str) -> Command {
    let mut command = quorate(words, NO_VOTERS);
    command.args(["--voter", voter]).env("QUORATE_TIMING_VOTER_TIMEOUT", "2s");
    command
}

/// The exit code, and both outputs.
fn combined_output(words: &[&str], voter: &str) -> (Option<i32>, String) {
    let output = command(words, voter).output().unwrap();
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

#[test]
fn single_url_elects_leader_and_status_suggests_name() {
    let voters = Voters::warmed_up(1, LONG_TTL);
    let url = voters.servers[0].url();
    let leader = worker(&url, "billing");
    leader.wait_for_log("command started");
    assert!(leader.log().contains("reduced safety: there is one voter"));
    eventually("the election is listed", || {
        stdout_of(&mut command(&["status"], &url)).contains("billing   one")
    });
    eventually("its name is suggested", || {
        combined_output(&["status", "biling"], &url).1.contains("did you mean billing?")
    });
    assert_eq!(combined_output(&["status", ""], &url).0, Some(64), "as from a variable that is not set");
    let (code, unlike) = combined_output(&["status", "orders"], &url);
    assert!(code == Some(0) && !unlike.contains("did you mean"), "{unlike}");
}

#[test]
fn misnamed_voter_error_suggests_correct_name() {
    let voters = Voters::warmed_up(1, LONG_TTL);
    let url = voters.servers[0].url();
    let misnamed = format!("redis={url}");
    let inert = worker(&misnamed, "reports").wait_for_log("inert")[0].to_string();
    for text in [
        inert,
        combined_output(&["status", "reports"], &misnamed).1,
        combined_output(&["check"], &misnamed).1,
    ] {
        assert!(text.contains(&format!("write the voter as a={url}")), "{text}");
        assert!(!text.contains("reset") && !text.contains("formerVoters"), "{text}");
    }
}

#[test]
fn one_of_three_voters_used_alone_elects_no_leader() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let alone = worker(&voters.servers[0].url(), "billing");
    let inert = alone.wait_for_log("inert")[0].to_string();
    assert!(inert.contains("one of the voters a,b,c, and must never be used alone"), "{inert}");
    assert!(!alone.leads());
}

#[test]
fn status_reports_voter_previously_used_alone() {
    let mut voters = Voters::new(2);
    voters.servers.extend(Voters::warmed_up(1, LONG_TTL).servers);
    let text = stdout_of(&mut quorate_with_long_timeout(&["status", "billing"], &voters));
    assert!(text.contains("a client has used this server alone") && !text.contains("a=redis:"), "{text}");
}

#[test]
fn check_explains_growing_from_one_voter_to_three() {
    let mut voters = Voters::new(2);
    voters.servers.extend(Voters::warmed_up(1, LONG_TTL).servers);
    let check = |more: &[&str]| {
        let output = quorate_with_long_timeout(&["check"], &voters).args(more).output().unwrap();
        String::from_utf8(output.stdout).unwrap()
    };
    let text = check(&[]);
    assert!(text.contains("keep the name a for this server, and give it as formerVoters"), "{text}");
    assert!(text.contains("If the client is a mistake, stop it and delete Quorate's data"), "{text}");
    let text = check(&[&format!("--former-voter=c={}", voters.servers[2].url())]);
    assert!(text.contains("call this server a, so give it that name in formerVoters"), "{text}");
}

#[test]
fn wait_reports_wrong_password_once() {
    let voters = Voters::new(1);
    let url = voters.servers[0].url().replace("://", "://me:hunter2@");
    let (code, text) = combined_output(&["wait", "billing", "--timeout=1s"], &url);
    assert_eq!((code, text.matches("a: wrong user or password").count()), (Some(69), 1), "{text}");
    assert!(!text.contains("hunter2"), "{text}");
}
