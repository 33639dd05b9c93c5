//! Errors of the API server do not affect leadership. They are counted, logged once, and retried.

use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{Launch, Voters, boot_time, count, eventually, log_lines, logged_us};
use serde_json::{Value, json};

use crate::reporting::publishers::mock_api_server::{
    MockApiServer, OVERLOADED, RETRY_AFTER_SECONDS, Request, kubeconfig, pod_handler, refusal,
};

const LABEL: [(&str, &str); 1] = [("QUORATE_GATES_POD_LABEL_ENABLED", "true")];
/// As long as two requests take to time out.
const TTL: Duration = Duration::from_secs(4);
const FAILING_SERIES: &str = r#"quorate_gate_failing{gate="pod_label"}"#;

fn failures(kind: &str) -> String {
    format!(r#"quorate_gate_failures_total{{gate="pod_label",kind="{kind}"}}"#)
}

fn has_set_leader_label(api_server: &MockApiServer) -> bool {
    api_server.writes().iter().any(|write| write.body["metadata"]["labels"]["quorate.dev/role"] == "leader")
}

fn removes_label(write: &Request) -> bool {
    write.body["metadata"]["labels"].get("quorate.dev/role").is_some_and(Value::is_null)
}

#[test]
#[ignore = "tier 2"]
fn hung_api_server_delays_neither_election_nor_release() {
    let voters = Voters::warmed_up(3, TTL);
    let api_server = MockApiServer::new(|_| None);
    let candidate = api_server.candidate(&voters, TTL, &LABEL);
    eventually("it leads", || candidate.leads());
    let term = candidate.term();
    eventually("that is counted", || candidate.metric(&failures("timeout")) >= 2.0);
    assert!(candidate.leads() && candidate.term() == term, "longer than a ttl");
    assert_eq!(candidate.metric(FAILING_SERIES), 1.0);
    let (code, log) = candidate.terminate();
    assert_eq!(code, Some(0), "{log}");
    assert_eq!(
        (count(&log, "released"), count(&log, "cannot update the Kubernetes object")),
        (1, 1),
        "{log}"
    );
    let [asked, released] =
        ["shutting down", "released"].map(|message| logged_us(&log_lines(&log, message)[0]));
    // A tenth of the ttl is allowed; a request is given up after two seconds.
    assert!(released - asked < 1_500_000, "the release took {} µs", released - asked);
}

/// Reading the token can hang on an unreachable network file system.
#[test]
#[ignore = "tier 2"]
fn hung_token_read_blocks_neither_election_nor_exit() {
    let voters = Voters::warmed_up(3, TTL);
    let api_server = MockApiServer::new(pod_handler());
    api_server.hang_token();
    let urls = || voters.urls();

    for (launch, expected) in [
        (Launch::new("a", urls(), TTL), 0),
        (Launch::exec("a", urls(), TTL, &[], &["sleep", "600"]), 128 + Signal::SIGTERM as i32),
    ] {
        let candidate = api_server.launch(launch, &LABEL).start();
        eventually("it leads", || candidate.leads());
        let term = candidate.term();

        eventually("that is counted", || candidate.metric(&failures("credentials")) >= 2.0);
        assert_eq!((candidate.leads(), candidate.term()), (true, term), "longer than a ttl");

        let (code, log) = candidate.terminate();
        assert_eq!((code, count(&log, "released")), (Some(expected), 1), "{log}");
        let reported = log_lines(&log, "cannot update the Kubernetes object");
        assert_eq!(reported.len(), 1, "{log}");
        assert!(reported[0]["error"].as_str().unwrap().contains("token"), "{reported:?}");
        let [asked, ended] =
            ["shutting down", "ended"].map(|message| logged_us(&log_lines(&log, message)[0]));
        assert!(ended - asked < 5_000_000, "the end took {} µs", ended - asked);
    }

    assert!(api_server.requests().is_empty(), "nobody asks without a token");
}

#[test]
fn api_server_recovery_sets_label_and_is_logged() {
    let voters = Voters::warmed_up(3, TTL);
    let api_server = MockApiServer::new(|_| refusal(503, &Value::Null));
    let candidate = api_server.candidate(&voters, TTL, &LABEL);
    eventually("it leads", || candidate.leads());
    eventually("that is counted", || candidate.metric(&failures("server")) >= 3.0);
    api_server.set_handler(pod_handler());
    eventually("the label is there", || has_set_leader_label(&api_server));
    eventually("all is well", || candidate.metric(FAILING_SERIES) == 0.0);
    let (_, log) = candidate.terminate();
    let reported = log_lines(&log, "cannot update the Kubernetes object");
    assert_eq!((reported.len(), count(&log, "the Kubernetes object is up to date again")), (1, 1), "{log}");
    assert_eq!((&reported[0]["gate"], &reported[0]["kind"]), (&json!("pod_label"), &json!("server")));
}

#[test]
fn throttled_request_waits_for_retry_after_seconds() {
    let voters = Voters::warmed_up(3, TTL);
    let api_server = MockApiServer::new(|_| refusal(429, &json!({"retryAfterSeconds": 1})));
    let candidate = api_server.candidate(&voters, TTL, &LABEL);
    eventually("it was asked again", || candidate.metric(&failures("throttled")) >= 3.0);
    let pauses: Vec<_> =
        api_server.requests().windows(2).map(|pair| pair[1].at.saturating_sub(pair[0].at)).collect();
    // The election changes what is wanted, and the first request for that does not wait.
    assert!(pauses.iter().filter(|pause| **pause < Duration::from_secs(1)).count() <= 1, "{pauses:?}");
    assert_eq!(candidate.terminate().0, Some(0));
}

/// A real API server cannot be made to refuse one client for a chosen time.
#[test]
fn retry_after_header_is_obeyed() {
    let voters = Voters::warmed_up(3, TTL);
    let api_server = MockApiServer::new(|_| Some((429, OVERLOADED.to_owned())));
    let candidate = api_server.candidate(&voters, TTL, &LABEL);
    eventually("it leads", || candidate.leads());
    // The next request may be the first one for the leader's label, which does not wait.
    let before = api_server.requests().len();
    eventually("it has asked three times since", || api_server.requests().len() >= before + 3);
    let asked = api_server.requests();
    let pause = asked[before + 2].at.saturating_sub(asked[before + 1].at);
    assert!(pause >= Duration::from_secs(RETRY_AFTER_SECONDS), "asked again after {pause:?}");
}

#[test]
fn malformed_api_response_logs_one_short_line() {
    let voters = Voters::warmed_up(3, TTL);
    let endless = "x".repeat(100_000);
    let api_server = MockApiServer::new(move |_| Some((200, endless.clone())));
    let candidate = api_server.candidate(&voters, TTL, &LABEL);
    eventually("it leads", || candidate.leads());
    eventually("that is counted", || candidate.metric(&failures("garbage")) >= 3.0);
    let (code, log) = candidate.terminate();
    assert_eq!((code, count(&log, "cannot update the Kubernetes object")), (Some(0), 1), "{log}");
    assert!(log.lines().all(|line| line.len() < 1_000), "{log}");
}

#[test]
fn rotated_token_is_reloaded_after_one_401() {
    let voters = Voters::warmed_up(3, TTL);
    let mut pod = pod_handler();
    let mut is_revoked = false;
    let api_server = MockApiServer::new(move |request| {
        // Not earlier: the handover may cancel a request, and its refusal is then never read.
        is_revoked |= removes_label(request);
        if is_revoked && request.token == "first" { refusal(401, &Value::Null) } else { pod(request) }
    });
    let candidate = api_server.candidate(&voters, TTL, &LABEL);
    eventually("the label is there", || has_set_leader_label(&api_server));
    api_server.write_token("second");
    // To take the label off it needs the new token. It goes on trying, which a process that ends does not for
    // long.
    candidate.resign(&["--for=1m"]);
    let is_accepted = |write: &Request| write.token == "second" && removes_label(write);
    eventually("the label is gone", || api_server.writes().iter().any(is_accepted));
    let since = api_server.requests().into_iter().skip_while(|request| !removes_label(request));
    let tokens: Vec<_> = since.map(|request| request.token).collect();
    assert_eq!((tokens[0].as_str(), tokens[1..].contains(&tokens[0])), ("first", false), "{tokens:?}");
}

#[test]
fn label_removal_is_requested_at_soft_deadline() {
    // Between soft and hard is nearly a third of it, for a busy machine.
    const TTL: Duration = Duration::from_secs(5);
    let voters = Voters::warmed_up(3, TTL);
    let api_server = MockApiServer::new(pod_handler());
    let candidate = api_server.candidate(&voters, TTL, &LABEL);
    eventually("the label is there", || has_set_leader_label(&api_server));
    voters.stop(0..3);
    let mut held = boot_time();
    eventually("it lapses", || {
        let now = boot_time();
        let is_leader = candidate.status()["role"] == "leader";
        held = if is_leader { now } else { held };
        !is_leader
    });
    voters.resume(0..3);
    let gone = api_server.writes().into_iter().find(removes_label).unwrap().at;
    // `until` is stopGrace + fenceMargin = 0.35·L after soft, and fenceMargin = 0.05·L after hard.
    let before = held.saturating_sub(gone);
    assert!(before > TTL / 10, "asked away {before:?} before the end of validity");
    // A process that is stopped asks nothing; it must not hang on it afterwards either.
    candidate.signal(Signal::SIGTERM);
    assert_eq!(candidate.wait_for_exit().0, Some(0));
}

#[test]
fn loopback_api_server_bypasses_proxy() {
    let voters = Voters::warmed_up(3, TTL);
    let api_server = MockApiServer::new(pod_handler());
    let proxy = ("HTTPS_PROXY", "http://user:s3cret@127.0.0.1:1");
    let candidate = api_server.candidate(&voters, TTL, &[LABEL[0], proxy]);
    eventually("the label is there", || has_set_leader_label(&api_server));
    let (_, log) = candidate.terminate();
    assert!(!log.contains("s3cret"), "{log}");
}

#[test]
fn proxied_api_server_error_suggests_no_proxy() {
    let voters = Voters::warmed_up(3, TTL);
    let api_server = MockApiServer::new(pod_handler());
    let launch = api_server.launch(Launch::new("a", voters.urls(), TTL), &LABEL);
    let folder = tempfile::tempdir().unwrap();
    let [file, token] = ["kubeconfig", "token"].map(|name| folder.path().join(name));
    std::fs::write(&token, "x").unwrap();
    std::fs::write(&file, kubeconfig("https://api.invalid:6443", &token)).unwrap();
    let launch = launch.environment("KUBECONFIG", file.to_str().unwrap());
    let candidate = launch.environment("HTTPS_PROXY", "http://user:s3cret@127.0.0.1:1").start();
    eventually("it is told", || count(&candidate.log(), "cannot update the Kubernetes object") == 1);
    let (_, log) = candidate.terminate();
    assert!(log.contains("add api.invalid to NO_PROXY"), "{log}");
    assert!(!log.contains("token") && !log.contains("s3cret"), "{log}");
}

#[test]
fn failed_command_emits_kubernetes_event() {
    let voters = Voters::warmed_up(3, TTL);
    let api_server = MockApiServer::new(|request| Some((201, request.body.to_string())));
    let launch = Launch::exec("a", voters.urls(), TTL, &[], &["sh", "-c", "exit 3"]);
    let _candidate = api_server.launch(launch, &[("QUORATE_GATES_EVENTS_ENABLED", "true")]).start();
    eventually("it is told", || {
        api_server.writes().iter().any(|write| write.body["reason"] == "WorkerFailed")
    });
    let events = api_server.writes();
    let event = &events.iter().find(|write| write.body["reason"] == "WorkerFailed").unwrap().body;
    assert_eq!((&event["type"], &event["regarding"]["name"]), (&json!("Warning"), &json!("a")));
    assert_eq!(event["note"], "The command under orders failed with code 3");
}

/// The pod outlives the process, and no other candidate may be there to remove the label.
#[test]
#[ignore = "tier 2"]
fn exit_waits_for_slow_label_removal_after_lease_release() {
    let voters = Voters::warmed_up(3, TTL);
    let mut pod = pod_handler();
    let mut has_conflicted = false;
    let api_server = MockApiServer::new(move |request| {
        if removes_label(request) && !std::mem::replace(&mut has_conflicted, true) {
            // The release waits for a tenth of the TTL.
            std::thread::sleep(TTL / 10 + Duration::from_millis(150));
            return refusal(409, &Value::Null);
        }
        pod(request)
    });
    let candidate = api_server.candidate(&voters, TTL, &LABEL);
    eventually("the pod has the label", || has_set_leader_label(&api_server));
    let (code, log) = candidate.terminate();
    assert_eq!(code, Some(0), "{log}");
    assert_eq!(api_server.writes().iter().filter(|write| removes_label(write)).count(), 2, "{log}");
}

#[test]
fn failing_credential_plugin_logs_its_reason_and_no_secret() {
    const SECRET: &str = "s3cr3t-of-the-plugin";
    let voters = Voters::warmed_up(3, TTL);
    let api_server = MockApiServer::new(pod_handler());
    let server = format!("http://127.0.0.1:{}", api_server.port);

    for (script, reason) in [
        ("echo $CLIENT_SECRET; echo login expired >&2; exit 1", "failed (exit status: 1): login expired"),
        ("echo \"{token: [$CLIENT_SECRET\"", "printed no ExecCredential"),
    ] {
        let mut config: Value = serde_json::from_str(&kubeconfig(&server, "unused".as_ref())).unwrap();
        config["users"][0]["user"] = json!({"exec": {
            "apiVersion": "client.authentication.k8s.io/v1", "interactiveMode": "Never",
            "command": "sh", "args": ["-c", script, SECRET], "env": [{"name": "CLIENT_SECRET", "value": SECRET}],
        }});
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, config.to_string()).unwrap();

        let launch = api_server.launch(Launch::new("a", voters.urls(), TTL), &LABEL);
        let candidate = launch.environment("KUBECONFIG", file.path().to_str().unwrap()).start();
        let errors = candidate.wait_for_log("cannot update the Kubernetes object");
        assert!(!candidate.log().contains(SECRET), "{errors:?}");
        assert!(errors[0].to_string().contains(reason), "{errors:?}");
    }
}

#[test]
fn invalid_kubeconfig_logs_its_line_and_no_secret() {
    let voters = Voters::warmed_up(3, TTL);
    let api_server = MockApiServer::new(pod_handler());

    for third_line in ["  user: {token: s3cret", "  user: s3cret"] {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, format!("users:\n- name: a\n{third_line}")).unwrap();

        let launch = api_server.launch(Launch::new("a", voters.urls(), TTL), &LABEL);
        let candidate = launch.environment("KUBECONFIG", file.path().to_str().unwrap()).start();
        let errors = candidate.wait_for_log("cannot update the Kubernetes object");
        assert!(!candidate.log().contains("s3cret"), "{errors:?}");
        assert!(errors[0].to_string().contains("the kubeconfig is invalid at line 3, column"), "{errors:?}");
    }
}
