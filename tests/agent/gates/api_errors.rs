//! Errors of the API server do not affect leadership. They are counted, logged once, and retried.

use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{Launch, Voters, boot, count, eventually, lines, logged_us};
use serde_json::{Value, json};

use crate::gates::stand_in::{
    OVERLOADED, RETRY_AFTER_SECONDS, Request, StandIn, kubeconfig, obedient, refusal,
};

const LABEL: [(&str, &str); 1] = [("QUORATE_GATES_POD_LABEL_ENABLED", "true")];
/// As long as two requests take to time out.
const TTL: Duration = Duration::from_secs(4);
const FAILING: &str = r#"quorate_gate_failing{gate="pod_label"}"#;

fn failures(kind: &str) -> String {
    format!(r#"quorate_gate_failures_total{{gate="pod_label",kind="{kind}"}}"#)
}

fn is_shown(stand_in: &StandIn) -> bool {
    stand_in.writes().iter().any(|write| write.body["metadata"]["labels"]["quorate.dev/role"] == "leader")
}

/// It is to take the label off.
fn takes_away(write: &Request) -> bool {
    write.body["metadata"]["labels"].get("quorate.dev/role").is_some_and(Value::is_null)
}

#[test]
#[ignore = "slow"]
fn an_api_server_that_hangs_delays_neither_leading_nor_releasing() {
    let voters = Voters::experienced(3, TTL);
    let stand_in = StandIn::new(|_| None);
    let candidate = stand_in.candidate(&voters, TTL, &LABEL);
    eventually("it leads", || candidate.leads());
    let term = candidate.term();
    eventually("that is counted", || candidate.metric(&failures("timeout")) >= 2.0);
    assert!(candidate.leads() && candidate.term() == term, "longer than a ttl");
    assert_eq!(candidate.metric(FAILING), 1.0);
    let (code, log) = candidate.end();
    assert_eq!(code, Some(0), "{log}");
    assert_eq!(
        (count(&log, "released"), count(&log, "cannot update the Kubernetes object")),
        (1, 1),
        "{log}"
    );
    let [asked, released] = ["shutting down", "released"].map(|message| logged_us(&lines(&log, message)[0]));
    // A tenth of the ttl is allowed; a request is given up after two seconds.
    assert!(released - asked < 1_500_000, "the release took {} µs", released - asked);
}

/// As on a network file system that is gone.
#[test]
#[ignore = "slow"]
fn a_token_that_takes_for_ever_to_read_keeps_nobody_from_leading_or_ending() {
    let voters = Voters::experienced(3, TTL);
    let stand_in = StandIn::new(obedient());
    stand_in.hang_token();
    let urls = || voters.urls();
    for (launch, expected) in [
        (Launch::new("a", urls(), TTL), 0),
        (Launch::exec("a", urls(), TTL, &[], &["sleep", "600"]), 128 + Signal::SIGTERM as i32),
    ] {
        let candidate = stand_in.launch(launch, &LABEL).start();
        eventually("it leads", || candidate.leads());
        let term = candidate.term();
        eventually("that is counted", || candidate.metric(&failures("credentials")) >= 2.0);
        assert_eq!((candidate.leads(), candidate.term()), (true, term), "longer than a ttl");
        let (code, log) = candidate.end();
        assert_eq!((code, count(&log, "released")), (Some(expected), 1), "{log}");
        let reported = lines(&log, "cannot update the Kubernetes object");
        assert_eq!(reported.len(), 1, "{log}");
        assert!(reported[0]["error"].as_str().unwrap().contains("token"), "{reported:?}");
        let [asked, ended] = ["shutting down", "ended"].map(|message| logged_us(&lines(&log, message)[0]));
        assert!(ended - asked < 5_000_000, "the end took {} µs", ended - asked);
    }
    assert!(stand_in.asked().is_empty(), "nobody asks without a token");
}

#[test]
fn one_that_comes_back_is_told_and_so_are_people() {
    let voters = Voters::experienced(3, TTL);
    let stand_in = StandIn::new(|_| refusal(503, &Value::Null));
    let candidate = stand_in.candidate(&voters, TTL, &LABEL);
    eventually("it leads", || candidate.leads());
    eventually("that is counted", || candidate.metric(&failures("server")) >= 3.0);
    stand_in.behave(obedient());
    eventually("the label is there", || is_shown(&stand_in));
    eventually("all is well", || candidate.metric(FAILING) == 0.0);
    let (_, log) = candidate.end();
    let reported = lines(&log, "cannot update the Kubernetes object");
    assert_eq!((reported.len(), count(&log, "the Kubernetes object is up to date again")), (1, 1), "{log}");
    assert_eq!((&reported[0]["gate"], &reported[0]["kind"]), (&json!("pod_label"), &json!("server")));
}

#[test]
fn one_that_is_asked_too_much_is_left_alone_for_as_long_as_it_says() {
    let voters = Voters::experienced(3, TTL);
    let stand_in = StandIn::new(|_| refusal(429, &json!({"retryAfterSeconds": 1})));
    let candidate = stand_in.candidate(&voters, TTL, &LABEL);
    eventually("it was asked again", || candidate.metric(&failures("throttled")) >= 3.0);
    let pauses: Vec<_> =
        stand_in.asked().windows(2).map(|pair| pair[1].at.saturating_sub(pair[0].at)).collect();
    // The election changes what is wanted, and the first request for that does not wait.
    assert!(pauses.iter().filter(|pause| **pause < Duration::from_secs(1)).count() <= 1, "{pauses:?}");
    assert_eq!(candidate.end().0, Some(0));
}

/// A real API server cannot be made to refuse one client for a chosen time.
#[test]
fn the_header_retry_after_is_obeyed() {
    let voters = Voters::experienced(3, TTL);
    let stand_in = StandIn::new(|_| Some((429, OVERLOADED.to_owned())));
    let candidate = stand_in.candidate(&voters, TTL, &LABEL);
    eventually("it leads", || candidate.leads());
    // The next request may be the first one for the leader's label, which does not wait.
    let before = stand_in.asked().len();
    eventually("it has asked three times since", || stand_in.asked().len() >= before + 3);
    let asked = stand_in.asked();
    let pause = asked[before + 2].at.saturating_sub(asked[before + 1].at);
    assert!(pause >= Duration::from_secs(RETRY_AFTER_SECONDS), "asked again after {pause:?}");
}

#[test]
fn nonsense_is_reported_in_one_short_line() {
    let voters = Voters::experienced(3, TTL);
    let endless = "x".repeat(100_000);
    let stand_in = StandIn::new(move |_| Some((200, endless.clone())));
    let candidate = stand_in.candidate(&voters, TTL, &LABEL);
    eventually("it leads", || candidate.leads());
    eventually("that is counted", || candidate.metric(&failures("garbage")) >= 3.0);
    let (code, log) = candidate.end();
    assert_eq!((code, count(&log, "cannot update the Kubernetes object")), (Some(0), 1), "{log}");
    assert!(log.lines().all(|line| line.len() < 1_000), "{log}");
}

#[test]
fn a_token_that_was_replaced_is_read_again_after_one_refusal() {
    let voters = Voters::experienced(3, TTL);
    let mut pod = obedient();
    let mut is_revoked = false;
    let stand_in = StandIn::new(move |request| {
        // Not earlier: the handover may cancel a request, and its refusal is then never read.
        is_revoked |= takes_away(request);
        if is_revoked && request.token == "first" { refusal(401, &Value::Null) } else { pod(request) }
    });
    let candidate = stand_in.candidate(&voters, TTL, &LABEL);
    eventually("the label is there", || is_shown(&stand_in));
    stand_in.write_token("second");
    // To take the label off it needs the new token. It goes on trying, which a process that ends does not for long.
    candidate.resign(&["--for=1m"]);
    let is_accepted = |write: &Request| write.token == "second" && takes_away(write);
    eventually("the label is gone", || stand_in.writes().iter().any(is_accepted));
    let since = stand_in.asked().into_iter().skip_while(|request| !takes_away(request));
    let tokens: Vec<_> = since.map(|request| request.token).collect();
    assert_eq!((tokens[0].as_str(), tokens[1..].contains(&tokens[0])), ("first", false), "{tokens:?}");
}

#[test]
fn the_label_is_asked_away_at_soft_while_nobody_else_can_lead_yet() {
    // Between soft and hard is nearly a third of it, for a busy machine.
    const TTL: Duration = Duration::from_secs(5);
    let voters = Voters::experienced(3, TTL);
    let stand_in = StandIn::new(obedient());
    let candidate = stand_in.candidate(&voters, TTL, &LABEL);
    eventually("the label is there", || is_shown(&stand_in));
    voters.stop(0..3);
    let mut held = boot();
    eventually("it lapses", || {
        let now = boot();
        let is_leader = candidate.status()["role"] == "leader";
        held = if is_leader { now } else { held };
        !is_leader
    });
    voters.resume(0..3);
    let gone = stand_in.writes().into_iter().find(takes_away).unwrap().at;
    // `until` is stopGrace + fenceMargin = 0.35·L after soft, and fenceMargin = 0.05·L after hard.
    let before = held.saturating_sub(gone);
    assert!(before > TTL / 10, "asked away {before:?} before the end of validity");
    // A process that is stopped asks nothing; it must not hang on it afterwards either.
    candidate.signal(Signal::SIGTERM);
    assert_eq!(candidate.ended().0, Some(0));
}

#[test]
fn an_api_server_on_this_host_is_asked_although_the_environment_names_a_proxy() {
    let voters = Voters::experienced(3, TTL);
    let stand_in = StandIn::new(obedient());
    let proxy = ("HTTPS_PROXY", "http://user:s3cret@127.0.0.1:1");
    let candidate = stand_in.candidate(&voters, TTL, &[LABEL[0], proxy]);
    eventually("the label is there", || is_shown(&stand_in));
    let (_, log) = candidate.end();
    assert!(!log.contains("s3cret"), "{log}");
}

#[test]
fn one_behind_a_proxy_is_reported_as_such_and_not_as_a_matter_of_tokens() {
    let voters = Voters::experienced(3, TTL);
    let stand_in = StandIn::new(obedient());
    let launch = stand_in.launch(Launch::new("a", voters.urls(), TTL), &LABEL);
    let folder = tempfile::tempdir().unwrap();
    let [file, token] = ["kubeconfig", "token"].map(|name| folder.path().join(name));
    std::fs::write(&token, "x").unwrap();
    std::fs::write(&file, kubeconfig("https://api.invalid:6443", &token)).unwrap();
    let launch = launch.environment("KUBECONFIG", file.to_str().unwrap());
    let candidate = launch.environment("HTTPS_PROXY", "http://user:s3cret@127.0.0.1:1").start();
    eventually("it is told", || count(&candidate.log(), "cannot update the Kubernetes object") == 1);
    let (_, log) = candidate.end();
    assert!(log.contains("add api.invalid to NO_PROXY"), "{log}");
    assert!(!log.contains("token") && !log.contains("s3cret"), "{log}");
}

#[test]
fn a_command_that_fails_is_an_event() {
    let voters = Voters::experienced(3, TTL);
    let stand_in = StandIn::new(|request| Some((201, request.body.to_string())));
    let launch = Launch::exec("a", voters.urls(), TTL, &[], &["sh", "-c", "exit 3"]);
    let _candidate = stand_in.launch(launch, &[("QUORATE_GATES_EVENTS_ENABLED", "true")]).start();
    eventually("it is told", || stand_in.writes().iter().any(|write| write.body["reason"] == "WorkerFailed"));
    let events = stand_in.writes();
    let event = &events.iter().find(|write| write.body["reason"] == "WorkerFailed").unwrap().body;
    assert_eq!((&event["type"], &event["regarding"]["name"]), (&json!("Warning"), &json!("a")));
    assert_eq!(event["note"], "The command under orders failed with code 3");
}

/// The pod outlives the process, and no other candidate may be there to remove the label.
#[test]
#[ignore = "slow"]
fn withdrawal_that_outlasts_the_release_finishes_before_exit() {
    let voters = Voters::experienced(3, TTL);
    let mut pod = obedient();
    let mut has_conflicted = false;
    let stand_in = StandIn::new(move |request| {
        if takes_away(request) && !std::mem::replace(&mut has_conflicted, true) {
            // The release waits for a tenth of the TTL.
            std::thread::sleep(TTL / 10 + Duration::from_millis(150));
            return refusal(409, &Value::Null);
        }
        pod(request)
    });
    let candidate = stand_in.candidate(&voters, TTL, &LABEL);
    eventually("the pod has the label", || is_shown(&stand_in));
    let (code, log) = candidate.end();
    assert_eq!(code, Some(0), "{log}");
    assert_eq!(stand_in.writes().iter().filter(|write| takes_away(write)).count(), 2, "{log}");
}
