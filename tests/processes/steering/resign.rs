//! `quorate resign` and `POST /resign`: a planned handover between real processes.

use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpStream};
use std::process::Command;
use std::time::Duration;

use quorate_local_redis::ReservedPort;
use quorate_testkit::TEST_TIMEOUT;
use quorate_testkit::candidate::{
    Agent, Launch, Voters, assert_no_repeated_header, boot_time, count, eventually, leader_and_standby,
    response, since, throughout,
};
use quorate_testkit::leader_sampler::LeaderSampler;

/// No lease lapses, however busy the machine is, and waiting for one would be seen.
const TTL: Duration = Duration::from_secs(10);

fn candidate(identity: &str, voters: &Voters) -> Agent {
    Launch::new(identity, voters.urls(), TTL).start()
}

/// Runs `quorate resign`, and returns its exit code, stdout and stderr.
fn resign(arguments: &[&str]) -> (Option<i32>, String, String) {
    let output = Command::new(env!("CARGO_BIN_EXE_quorate"))
        .env_clear()
        .arg("resign")
        .args(arguments)
        .output()
        .unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (output.status.code(), text(output.stdout), text(output.stderr))
}

/// Whether the command had no reason to complain. After two seconds without an answer it says that it waits.
fn is_quiet(err: &str, requested_at: Duration) -> bool {
    let only_waits = err.lines().all(|line| line.contains("no answer yet"));
    err.is_empty() || only_waits && since(requested_at) >= Duration::from_secs(2)
}

/// Returns the status code and the whole response.
fn send_request(address: SocketAddr, request: &str, headers: &[&str]) -> (u16, String) {
    send_request_over(TcpStream::connect(address).unwrap(), request, headers)
}

fn send_request_over(mut stream: TcpStream, request: &str, headers: &[&str]) -> (u16, String) {
    stream.set_read_timeout(Some(TEST_TIMEOUT * 2)).unwrap();
    let headers: String = headers.iter().flat_map(|header| [*header, "\r\n"]).collect();
    write!(stream, "{request} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n{headers}\r\n").unwrap();
    let (code, response) = response(stream).unwrap();
    assert_no_repeated_header(&response);
    (code, response)
}

fn runtime() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap()
}

#[test]
#[ignore = "tier 2"]
fn resign_hands_over_and_suspends_campaign_for_given_time() {
    const RESIGN_DURATION: Duration = Duration::from_secs(5);
    let voters = Voters::warmed_up(5, TTL);
    let candidate = |identity| candidate(identity, &voters);
    let first = candidate("first");
    eventually("all five held", || first.holds(5));
    let others = ["second", "third"].map(candidate);
    for other in &others {
        eventually("the standby sees the leader", || other.sees_leader("first"));
        eventually("the standby is ready", || other.code("/readyz?role=standby") == 200);
    }
    let term = first.term().unwrap();
    let sampler = LeaderSampler::watch(&[&first, &others[0], &others[1]]);

    let requested_at = boot_time();
    let (code, out, err) = resign(&["--address", &first.address.to_string(), "--for", "5s"]);
    assert!(code == Some(0) && is_quiet(&err, requested_at), "{out}{err}");
    eventually("the next leader", || others.iter().any(Agent::leads));
    assert!(since(requested_at) < TTL / 2, "{:?}", since(requested_at));

    let next_term = others.iter().find(|other| other.leads()).unwrap().term().unwrap();
    let released =
        format!("election orders: term {term} is released; this candidate does not campaign for 5 s\n");
    let (seen, rest) = out.strip_prefix(&released).unwrap().split_once(" leads term ").unwrap();
    let (seen_term, took) = rest.split_once(", seen after ").unwrap();
    // It may have seen an attempt with a quorum of grants, whose term was raised afterwards or which then
    // failed.
    let is_between = (term + 1..=next_term).contains(&seen_term.parse().unwrap());
    assert!(matches!(seen, "second" | "third") && is_between && took.ends_with(" ms\n"), "{out}");

    let status = first.status();
    assert_eq!((&status["role"], &status["phase"]), (&"standby".into(), &"resigned".into()));
    assert_eq!(first.code("/readyz?role=any"), 200, "it is able to take part, and will");

    // Nobody else is left, and yet it keeps its word.
    for other in others {
        assert_eq!(other.terminate().0, Some(0));
    }
    eventually("it leads again", || first.leads());
    assert!(since(requested_at) >= RESIGN_DURATION, "{:?}", since(requested_at));
    assert!(first.term().unwrap() > next_term);

    sampler.finish();
    let (code, log) = first.terminate();
    assert_eq!((code, count(&log, "asked to resign"), count(&log, "lost")), (Some(0), 1, 0), "{log}");
}

#[test]
fn resign_stops_work_before_handover_and_reports_progress() {
    const TTL: Duration = Duration::from_secs(4);
    let voters = Voters::warmed_up(3, TTL);
    let directory = tempfile::tempdir().unwrap();

    let exec = |identity: &str, line: &str| {
        let line = format!("cd {} || exit 99; {line}", directory.path().display());
        Launch::exec(identity, voters.urls(), TTL, &[], &["sh", "-c", &line]).start()
    };
    let has = |name: &str| directory.path().join(name).exists();

    // It takes longer to stop than the lease lasts.
    let work = "trap 'sleep 5; touch stopped; exit 0' TERM; touch ready; while :; do sleep 0.02; done";
    let first = exec("first", work);
    eventually("the first one works", || has("ready"));
    let second = exec("second", "test -e stopped && touch well; touch works; sleep 60");
    eventually("the standby sees the leader", || second.sees_leader("first"));

    let (code, out, err) = resign(&["--address", &first.address.to_string()]);
    assert!(
        code == Some(0) && out.contains("is released") && out.contains("second leads term"),
        "{out}{err}"
    );
    assert!(err.contains("waiting until the work has stopped"), "{err}");
    eventually("the second one works", || has("works"));
    assert!(has("well"), "it began before the first one had stopped");

    assert_eq!(second.terminate().0, Some(143));
    assert_eq!(first.terminate().0, Some(0));
}

#[test]
fn resign_json_reports_successor_or_none() {
    let voters = Voters::warmed_up(3, TTL);
    let leader = candidate("leader", &voters);
    eventually("a leader", || leader.leads());
    let term = leader.term().unwrap();
    let address = leader.address.to_string();
    let (code, out, err) = resign(&["--address", &address, "--for", "1m", "-o", "json"]);
    assert!(code == Some(0) && err.contains("no candidate has taken over orders"), "{out}{err}");
    assert!(err.ends_with(&format!(": quorate resign --for 0 --address {address}\n")), "{err}");
    let report: serde_json::Value = serde_json::from_str(&out).unwrap();
    let expected = serde_json::json!({
        "agent": address, "election": "orders", "released": term, "standBackMs": 60_000, "leader": null, "tookMs": null
    });
    assert_eq!(report, expected);

    let other = candidate("other", &voters);
    eventually("another leads", || other.leads());
    eventually("the first one sees it", || leader.sees_leader("other"));
    let (_, out, _) = resign(&["--address", &address, "-o", "json"]);
    let report: serde_json::Value = serde_json::from_str(&out).unwrap();
    assert!(report["released"].is_null(), "{out}");
    assert_eq!((&report["leader"]["identity"], &report["tookMs"]), (&"other".into(), &None::<u8>.into()));
    assert!(report["leader"]["term"].as_u64() > Some(term), "{out}");
}

#[test]
fn resign_on_standby_names_leader_and_suspends_campaign() {
    let voters = Voters::warmed_up(3, TTL);
    let [leader, standby] = leader_and_standby(|name| Launch::new(name, voters.urls(), TTL));
    let (code, out, _) = resign(&["--address", &standby.address.to_string()]);
    assert_eq!(
        out,
        "election orders: this candidate does not lead, leader does; it does not campaign for 30 s\n"
    );
    assert_eq!(code, Some(0));
    eventually("it stands back", || standby.status()["phase"] == "resigned");
    // Anyone who asks for less takes nothing from anyone who asked for more.
    let (code, out, _) = resign(&["--address", &standby.address.to_string(), "--for=1s"]);
    assert_eq!(code, Some(0), "{out}");
    assert_eq!(leader.terminate().0, Some(0));
    throughout(Duration::from_secs(2), || {
        assert!(!standby.leads());
        assert_eq!(standby.status()["phase"], "resigned");
    });
    assert_eq!(standby.terminate().0, Some(0));
}

/// The configured port may belong to another agent of this host.
#[test]
fn resign_rejects_mismatched_election_or_identity() {
    let voters = Voters::warmed_up(3, TTL);
    let leader = candidate("leader", &voters);
    eventually("a leader", || leader.leads());
    let term = leader.term();
    let address = leader.address.to_string();

    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("quorate.yaml");
    let config =
        |text: &str| std::fs::write(&file, format!("http: {{listen: \"{address}\"}}\n{text}")).unwrap();
    let path = file.to_str().unwrap();
    let refused = |arguments: &[&str], words: &str| {
        let (code, out, err) = resign(arguments);
        let names = format!("at {address} has the election orders and the identity leader, not the {words},");
        assert!(code == Some(1) && err.contains(&names), "{out}{err}");
    };

    config("election: reports\n");
    refused(&["--config", path], "election reports");
    config("election: orders\nidentity: other\n");
    refused(&["--config", path], "election orders and the identity other");
    refused(&["--address", &address, "--election", "reports"], "election reports");
    assert_eq!((leader.leads(), leader.term()), (true, term));

    config("election: orders\nidentity: leader\n");
    let (code, out, err) = resign(&["--config", path]);
    assert!(code == Some(0) && out.starts_with("election orders: term "), "{out}{err}");
}

#[test]
fn unauthorized_resign_and_switchover_are_forbidden() {
    let voters = Voters::warmed_up(3, TTL);
    let [leader, _standby] = leader_and_standby(|name| Launch::new(name, voters.urls(), TTL));
    let term = leader.term();

    for request in ["POST /resign", "POST /switchover?to=standby", "POST /switchover?to=standby&dryRun=true"]
    {
        for (header, words) in [
            ("Origin: http://evil.example", "browsers"),
            ("Origin: null", "browsers"),
            ("Via: 1.1 mesh", "proxy"),
            ("X-Forwarded-For: 10.0.0.1", "proxy"),
            ("X-Real-IP: 10.0.0.1", "proxy"),
            ("Authorization: Bearer guess", "not configured"),
        ] {
            let (code, response) = send_request(leader.address, request, &[header]);
            assert!(code == 403 && response.contains(words), "{request} {header}: {response}");
        }

        // As a service mesh passes on what others ask.
        let stream = runtime().block_on(async {
            let socket = tokio::net::TcpSocket::new_v4().unwrap();
            socket.bind("127.0.0.6:0".parse().unwrap()).unwrap();
            socket.connect(leader.address).await.unwrap().into_std().unwrap()
        });
        stream.set_nonblocking(false).unwrap();
        let (code, response) = send_request_over(stream, request, &[]);
        assert!(code == 403 && response.contains("only this host"), "{request}: {response}");
    }

    assert_eq!((leader.leads(), leader.term()), (true, term));
    let refusals = || count(&leader.log(), "asked to resign, and refused");
    eventually("the log tells", || refusals() > 0);
    assert_eq!(refusals(), 1, "more would fill the log");

    // On a busy machine the quorum may come and go.
    let status = leader.status();
    let last =
        status["lastTransitions"].as_array().unwrap().iter().rfind(|change| change["reason"] != "voters");
    assert_eq!(last.unwrap()["event"], "elected");
}

#[test]
fn malformed_resign_requests_are_rejected() {
    let voters = Voters::warmed_up(3, TTL);
    let leader = candidate("leader", &voters);
    eventually("a leader", || leader.leads());
    let term = leader.term();
    for (request, expected, words) in [
        ("GET /resign", 405, "use POST"),
        ("POST /resign?for=5s", 400, "forMs"),
        ("POST /resign?forMs=1000&forMs=2000", 400, "once"),
        ("POST /resign?forMs=soon", 400, "forMs=\"soon\""),
        ("POST /resign?forMs=-1", 400, "from 1000 to 3600000"),
        ("POST /resign?forMs=999", 400, "from 1000 to 3600000"),
        ("POST /resign?forMs=99999999999999999999", 400, "from 1000 to 3600000"),
    ] {
        let (code, response) = send_request(leader.address, request, &[]);
        assert!(code == expected && response.contains(words), "{request}: {response}");
    }
    assert_eq!((leader.leads(), leader.term()), (true, term));
}

#[test]
fn token_ignores_trailing_whitespace() {
    let voters = Voters::warmed_up(3, TTL);
    let file = tempfile::NamedTempFile::new().unwrap();
    let path = file.path().to_str().unwrap();
    std::fs::write(path, " \n").unwrap();
    let leader =
        Launch::new("leader", voters.urls(), TTL).environment("QUORATE_HTTP_RESIGN_TOKEN_FILE", path).start();
    eventually("a leader", || leader.leads());

    for (stored, sent, is_allowed) in [
        (" \n", "", false),
        (" \n", " ", false),
        (" open sesame\n", " open sesame", true),
        ("sesame\u{a0}", "sesame\u{a0}", true),
        ("open sesame", "open", false),
        ("sesame \n", "sesame", true),
        ("sesame \n", "sesame ", true),
        ("sesame\t \r\n\n", "sesame", true),
    ] {
        std::fs::write(path, stored).unwrap();
        let header = format!("Authorization: Bearer {sent}");
        let (code, response) = send_request(leader.address, "POST /switchover?to=leader", &[&header]);
        assert_eq!(code != 403, is_allowed, "{stored:?}, {sent:?}: {response}");
    }

    let (code, out, err) =
        resign(&["--address", &leader.address.to_string(), "--for=1s", "--token-file", path]);
    assert_eq!(code, Some(0), "{out}{err}");
}

#[test]
fn token_authorizes_proxied_requests_and_can_be_rotated() {
    let voters = Voters::warmed_up(3, TTL);
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("token");
    std::fs::write(&file, "first-token\n").unwrap();
    let leader = Launch::new("leader", voters.urls(), TTL)
        .environment("QUORATE_HTTP_RESIGN_TOKEN_FILE", file.to_str().unwrap())
        .start();
    eventually("a leader", || leader.leads());

    let bearer = |token: &str| format!("Authorization: bearer {token}");
    let proxied = "X-Forwarded-For: 10.0.0.1";
    for wrong in ["", "first", "first-token-and-more", "Basic first-token"] {
        let (code, response) = send_request(leader.address, "POST /resign", &[&bearer(wrong), proxied]);
        assert!(code == 403 && !response.contains("first-token"), "{wrong:?}: {response}");
    }
    assert!(leader.leads());

    let switchover =
        |token: &str| send_request(leader.address, "POST /switchover?to=leader", &[&bearer(token), proxied]);
    assert_eq!((switchover("first").0, switchover("first-token").0), (403, 200), "it leads already");

    let (code, response) =
        send_request(leader.address, "POST /resign?forMs=1000", &[&bearer("first-token"), proxied]);
    assert_eq!(code, 200, "{response}");
    assert!(response.contains("is released; this candidate does not campaign for 1 s"), "{response}");
    eventually("it leads again", || leader.leads());

    std::fs::write(&file, "second-token\n").unwrap();
    assert_eq!(send_request(leader.address, "POST /resign", &[&bearer("first-token")]).0, 403);
    let address = leader.address.to_string();
    let (code, _, err) = resign(&["--address", &address, "--token-file", "/nowhere"]);
    assert!(code == Some(64) && err.contains("the token file /nowhere cannot be read"), "{err}");
    let (code, out, err) =
        resign(&["--address", &address, "--for=1s", "--token-file", file.to_str().unwrap()]);
    assert_eq!(code, Some(0), "{out}{err}");
    assert!(out.contains("nobody leads yet") || out.contains("leader leads term"), "{out}");

    std::fs::write(&file, "wrong\n").unwrap();
    eventually("it leads once more", || leader.leads());
    let stale = directory.path().join("stale");
    std::fs::write(&stale, "first-token").unwrap();
    let (code, _, err) = resign(&["--address", &address, "--token-file", stale.to_str().unwrap()]);
    assert!(code == Some(1) && err.contains("refuses: the token is not the one"), "{err}");
}

#[test]
fn resign_reports_invalid_arguments_and_unreachable_candidate() {
    for wrong in ["soon", "30", "-1s", "500ms", "2h", ""] {
        let (code, _, err) = resign(&["--for", wrong]);
        assert!(code == Some(2) && err.contains("give a duration from 1s to 1h"), "{wrong:?}: {err}");
    }
    let (code, _, err) = resign(&["--address", "http://localhost:9797"]);
    assert!(code == Some(2) && err.contains("give host and port"), "{err}");

    let closed = ReservedPort::new().unwrap();
    let free = closed.address().to_string();
    let (code, _, err) = resign(&["--address", &free]);
    assert!(code == Some(1) && err.contains(&format!("no quorate process responds at {free}")), "{err}");

    // It takes the connection and says nothing.
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let requested_at = boot_time();
    let place = silent.local_addr().unwrap().to_string();
    let (code, _, err) = resign(&["--address", &place]);
    assert!(
        code == Some(1) && err.contains(&format!("no quorate process responds at {place} (not in time)")),
        "{err}"
    );
    assert!(since(requested_at) < TEST_TIMEOUT * 2, "{:?}", since(requested_at));

    // Without an address, the configuration tells where the local agent is; nothing else of it is read.
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("quorate.yaml");
    let config = ["--config", file.to_str().unwrap()];
    std::fs::write(&file, format!("election: orders\nhttp: {{listen: \"{free}\"}}\n")).unwrap();
    let (code, _, err) = resign(&config);
    assert!(code == Some(1) && err.contains(&format!("no quorate process responds at {free}")), "{err}");
    std::fs::write(&file, "http: {listen: \"127.0.0.1:0\"}\n").unwrap();
    let (code, _, err) = resign(&config);
    assert!(code == Some(64) && err.contains("give --address"), "{err}");
    std::fs::write(&file, "http: {listen: nowhere}\n").unwrap();
    let (code, _, err) = resign(&config);
    assert!(code == Some(64) && err.contains("http.listen"), "{err}");
}

/// A real agent responds with 202 only after a minute, so this one is a mock with the status of a real one.
#[test]
fn resign_fails_if_candidate_stops_responding_during_drain() {
    let voters = Voters::warmed_up(3, TTL);
    let agent = candidate("one", &voters);
    eventually("it leads", || agent.leads());
    let responses = [(200, agent.status().to_string()), (202, "the work is stopping".to_owned())];
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = format!("--address={}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for (code, body) in responses {
            let mut stream = listener.accept().unwrap().0;
            BufReader::new(&stream).lines().find(|line| line.as_ref().unwrap().is_empty());
            write!(stream, "HTTP/1.1 {code} \r\ncontent-length: {}\r\n\r\n{body}", body.len()).unwrap();
        }
        listener.incoming().for_each(drop);
    });
    let (code, _, err) = resign(&[&address]);
    assert!(code == Some(1) && err.contains("its work may still run"), "{code:?}: {err}");
}

#[test]
fn only_zero_duration_resign_ends_earlier_resignation_early() {
    let voters = Voters::warmed_up(3, TTL);
    let [first, second] =
        leader_and_standby(|name| Launch::exec(name, voters.urls(), TTL, &[], &["sleep", "600"]));
    first.resign(&["--for=10m"]);
    eventually("the second leads", || second.leads());
    first.resign(&["--for=1s"]);
    second.resign(&["--for=10m"]);
    assert_eq!(first.status()["phase"], "resigned");
    first.resign(&["--for=0"]);
    eventually("the first leads again", || first.leads());
    let term = first.term();
    for agent in [&first, &second] {
        agent.resign(&["--for=0"]);
    }
    eventually("the second is a standby", || second.status()["phase"] == "observing");
    first.assert_still_leads(term);
}

#[test]
fn zero_duration_resign_does_not_cancel_failure_backoff() {
    let voters = Voters::warmed_up(3, TTL);
    let failing =
        ["--health-cmd=false", "--health-interval=100ms", "--health-start-period=0", "--health-backoff=10m"];
    let agent = Launch::exec("one", voters.urls(), TTL, &failing, &["sleep", "600"]).start();
    eventually("it backs off", || agent.status()["phase"] == "resigned");
    agent.resign(&["--for=1h"]);
    agent.resign(&["--for=0"]);
    throughout(Duration::from_secs(1), || assert_eq!(agent.status()["phase"], "resigned"));
    assert_eq!(count(&agent.log(), "elected"), 1);
}

#[test]
fn zero_duration_resign_resumes_all_elections_only_without_election_name() {
    let voters = Voters::warmed_up(3, TTL);
    let agent = Launch::new("one", voters.urls(), TTL).election("shard-{0..1}").start();
    let leads_all =
        || (0..2).all(|shard| agent.code(&format!("/leaderz?election=shard-{shard}&forMs=0")) == 200);
    eventually("it leads", leads_all);
    let address = format!("--address={}", agent.address);
    let (_, _, err) = resign(&[&address, "--for=10m"]);
    assert!(err.contains("no candidate has taken over shard-0"), "{err}");
    let (code, _, err) = resign(&[&address, "--for=0", "shard-0"]);
    assert!(code == Some(1) && err.contains("name no election"), "{err}");
    agent.resign(&["--for=0"]);
    eventually("it leads again", leads_all);
    agent.resign(&["--for=0"]);
    assert!(leads_all());
}

#[test]
fn resignation_covers_names_that_are_added_later() {
    let voters = Voters::warmed_up(3, TTL);
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), "a\nb\n").unwrap();
    let agent = Launch::new("one", voters.urls(), TTL)
        .without("--election=orders")
        .environment("QUORATE_BALANCE", "none")
        .flag("--election-file", file.path().to_str().unwrap())
        .start();
    let code = |name: &str| agent.code(&format!("/leaderz?election={name}&forMs=0"));
    let list = |names: &str, is_listed: &dyn Fn() -> bool| {
        std::fs::write(file.path(), names).unwrap();
        eventually("the file is read again", is_listed);
    };
    eventually("it leads", || code("a") == 200 && code("b") == 200);

    assert_eq!(send_request(agent.address, "POST /resign?forMs=600000&election=a", &[]).0, 200);
    list("b\n", &|| code("a") == 404);
    list("a\nb\nc\n", &|| code("c") == 200);
    throughout(Duration::from_secs(1), || assert_eq!(code("a"), 503));

    assert_eq!(send_request(agent.address, "POST /resign?forMs=600000", &[]).0, 200);
    list("a\nb\nc\nd\n", &|| code("d") != 404);
    throughout(Duration::from_secs(1), || assert_eq!(["a", "b", "c", "d"].map(code), [503; 4]));

    agent.resign(&["--for=0"]);
    eventually("it leads again", || ["a", "b", "c", "d"].map(code) == [200; 4]);
}

#[test]
fn time_of_resignation_counts_from_release() {
    let voters = Voters::warmed_up(3, TTL);
    let directory = tempfile::tempdir().unwrap();
    let started = directory.path().join("started");
    let work = format!("trap 'sleep 2; exit 0' TERM; touch {}; sleep 600 & wait", started.display());
    let agent = Launch::exec("one", voters.urls(), TTL, &[], &["sh", "-c", &work]).start();
    eventually("it works", || started.exists());
    let term = agent.term();
    let requested_at = boot_time();
    assert_eq!(send_request(agent.address, "POST /resign?forMs=1000", &[]).0, 200);
    eventually("it leads again", || agent.term() > term);
    assert!(since(requested_at) >= Duration::from_secs(3), "{}", agent.log());
}

#[test]
fn resign_by_name_covers_all_slots() {
    let voters = Voters::warmed_up(3, TTL);
    let works = |agent: &Agent| agent.code("/readyz?role=leader") == 200;
    let [_first, second] = ["first", "second"].map(|identity| {
        let agent = Launch::exec(identity, voters.urls(), TTL, &["--limit=2"], &["sleep", "600"]).start();
        eventually("it has a slot", || works(&agent));
        agent
    });
    second.resign(&["--election=orders", "--for=10m"]);
    assert!(!works(&second));
    second.resign(&["--for=10m"]);
    second.resign(&["orders", "--for=0"]);
    eventually("it has a slot again", || works(&second));
}
