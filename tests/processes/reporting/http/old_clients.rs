//! Programs written for other leader elections run unchanged.

use std::process::Command;

use quorate_testkit::candidate::{Agent, Launch, Voters, eventually};

use crate::reporting::http::TTL;

/// A worker next to the leader-elector sidecar of Kubernetes: it works if the sidecar gives the name of its
/// own pod.
const SIDECAR: &str = r#"
import json, sys, urllib.request
url, pod = sys.argv[1:]
with urllib.request.urlopen(url) as answer:
    print("acts" if json.load(answer)["name"] == pod else "waits")
"#;

/// A script that reads the metric which controllers for Kubernetes have.
const METRIC: &str = r#"
status=$(curl --silent --fail "$0metrics" | sed -n 's/^leader_election_master_status{name="orders"} //p')
case $status in 1) echo acts;; 0) echo waits;; *) echo "no metric";; esac
"#;

/// What [`SIDECAR`] and [`METRIC`] would each do next to this candidate.
fn legacy_client_results(agent: &Agent) -> [String; 2] {
    let url = format!("http://{}/", agent.address);
    let run = |program: &str, arguments: &[&str]| {
        let output = Command::new(program).args(arguments).output().unwrap();
        String::from_utf8(output.stdout).unwrap().trim().to_owned() + &String::from_utf8_lossy(&output.stderr)
    };
    [run("python3", &["-c", SIDECAR, &url, &agent.identity]), run("sh", &["-c", METRIC, &url])]
}

#[test]
#[ignore = "tier 3: needs curl"]
fn leader_elector_clients_and_metric_readers_work_unchanged() {
    let voters = Voters::warmed_up(3, TTL);
    let one = Launch::new("one", voters.urls(), TTL).start();
    eventually("it leads", || one.leads());
    let two = Launch::new("two", voters.urls(), TTL).start();
    eventually("it can take part", || two.code("/readyz?role=any") == 200 && two.sees_leader("one"));
    assert_eq!(
        [legacy_client_results(&one), legacy_client_results(&two)],
        [["acts", "acts"], ["waits", "waits"]]
    );
    assert_eq!(one.terminate().0, Some(0));
    eventually("the other leads", || two.leads());
    assert_eq!(legacy_client_results(&two), ["acts", "acts"]);
}

#[test]
#[ignore = "tier 3: needs curl"]
fn leader_name_is_served_when_exec_starts_worker() {
    let voters = Voters::warmed_up(3, TTL);
    let work = ["sh", "-c", r#"curl --silent --fail "http://$QUORATE_ADDRESS/" | grep --quiet '"one"'"#];
    let (code, log) =
        Launch::exec("one", voters.urls(), TTL, &["--on-exit=exit"], &work).start().wait_for_exit();
    assert_eq!(code, Some(0), "{log}");
}
