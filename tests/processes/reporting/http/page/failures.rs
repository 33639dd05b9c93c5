//! The page says that work fails or is paused, where, and why.

use quorate_testkit::candidate::{Launch, Voters, eventually};
use quorate_testkit::process::{quorate, stdout_of};
use serde_json::json;

use super::{LONG_VOTER_TIMEOUT, assert_fits_all_viewports, open};
use crate::reporting::http::TTL;
use crate::reporting::http::browser::Browser;

/// Waits until the element with this ID has the text.
fn wait_for_text_in(page: &mut Browser, id: &str, text: &str) {
    let script = format!("document.getElementById('{id}')?.innerText.includes({})", json!(text));
    eventually(&format!("{id}: {text}"), || page.evaluate(&script) == true);
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn set_page_names_the_shard_that_crashes_and_the_reason() {
    let voters = Voters::warmed_up(3, TTL);
    let work = ["sh", "-c", r#"[ "$QUORATE_ELECTION" = shard-2 ] && exit 3; exec sleep 600"#];
    let members = ["one", "two"]
        .map(|name| Launch::exec(name, voters.urls(), TTL, &[], &work).election("shard-{0..2}").start());
    let page = &mut open(&members[0]);
    page.wait_for_text("shard-2: The command failed (exit code 3).");
    wait_for_text_in(page, "leader", "Work fails: 1 of 3");
    wait_for_text_in(page, "elections", "times in five minutes, last at ");
    wait_for_text_in(page, "elections", "waits to restart");
    eventually("both candidates are marked", || {
        page.text().matches("its work failed recently in shard-2").count() == 2
    });
    assert_eq!(page.evaluate("document.querySelectorAll('#candidates .good').length"), 0);
    assert_eq!(page.evaluate("document.querySelector('#elections tbody a').search"), "?election=shard-2");
    assert_fits_all_viewports(page, "set-failing");
    assert!(page.page_errors.is_empty(), "{:?}", page.page_errors);
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn set_page_says_who_paused_a_shard_and_why() {
    let voters = Voters::warmed_up(3, TTL);
    let member = Launch::new("one", voters.urls(), TTL).election("shard-{0..2}").start();
    let page = &mut open(&member);
    page.wait_for_text("Every election has a leader");
    let words = ["pause", "--election=shard-1", "--for=1h", "--reason=<img src=x> migration"];
    stdout_of(quorate(&words, voters.urls()).envs([("USER", "ada"), LONG_VOTER_TIMEOUT]));

    wait_for_text_in(page, "leader", "Paused: 1 of 3");
    wait_for_text_in(page, "pause", "shard-1: Paused by ada@");
    for id in ["pause", "elections"] {
        wait_for_text_in(page, id, ": <img src=x> migration");
    }
    assert_eq!(page.evaluate("document.images.length"), 0);
    assert_fits_all_viewports(page, "set-paused");
}

/// Asserts that the legend, the history and the warning all give the reason.
fn assert_reason(page: &mut Browser, reason: &str, picture: &str) {
    for id in ["reasons", "history", "failures"] {
        wait_for_text_in(page, id, reason);
    }
    assert_fits_all_viewports(page, picture);
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn page_names_a_failed_health_check() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("healthy");
    let check = format!("test -e '{}'", file.display());
    let options = ["--health-cmd", &check, "--health-interval", "200ms"];
    for is_sidecar in [false, true] {
        let voters = Voters::warmed_up(3, TTL);
        std::fs::write(&file, "").unwrap();
        let launch = if is_sidecar {
            Launch::new("one", voters.urls(), TTL).flag(options[0], options[1]).flag(options[2], options[3])
        } else {
            Launch::exec("one", voters.urls(), TTL, &options, &["sleep", "600"])
        };
        let leader = launch.start();
        eventually("its work is ready", || leader.code("/readyz?role=leader&forMs=0") == 200);
        std::fs::remove_file(&file).unwrap();
        assert_reason(&mut open(&leader), "the health check failed", "unhealthy");
    }
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn page_names_the_signal_that_killed_the_command() {
    let voters = Voters::warmed_up(3, TTL);
    let leader = Launch::exec("one", voters.urls(), TTL, &[], &["sh", "-c", "kill -KILL $$"]).start();
    assert_reason(&mut open(&leader), "the command failed (exit code 137, as after SIGKILL)", "signal");
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn page_names_a_loop_of_clean_exits() {
    let reason = "the command exited without an error (exit code 0)";
    let voters = Voters::warmed_up(3, TTL);
    let leader = Launch::exec("one", voters.urls(), TTL, &[], &["true"]).start();
    let page = &mut open(&leader);
    page.wait_for_text(&format!("restart loop: {reason}"));
    page.wait_for_text("The work exited at least ");
    assert_reason(page, reason, "clean-exits");
}
