//! Which changes of leader the metrics and `quorate history` count as churn.

use quorate_testkit::candidate::{Agent, Launch, Voters, eventually};
use quorate_testkit::lease_client::Client;
use serde_json::json;

use super::{LONG_TTL, TTL, candidate, quorate};

fn timestamp_count(agent: &Agent, name: &str) -> usize {
    let is_set =
        |line: &&str| line.starts_with(&format!("quorate_{name}_timestamp_seconds")) && !line.ends_with(" 0");
    agent.send_request("/metrics").1.lines().filter(is_set).count()
}

#[track_caller]
fn wait_for_churn_metrics(agent: &Agent, counted: usize, ignored: usize) {
    eventually(&format!("{} counts {counted} and ignores {ignored}", agent.identity), || {
        (timestamp_count(agent, "churn"), timestamp_count(agent, "ignored_change")) == (counted, ignored)
            && (agent.metric("quorate_churn_term") > 0.0) == (counted > 0)
    });
}

#[track_caller]
fn wait_for_churn_column(voters: &Voters, column: &[&str]) {
    eventually(&format!("the history shows {column:?}"), || {
        let table = quorate("history", voters, &[]).out;
        let cells =
            table.lines().skip(1).filter_map(|row| row.rsplit_once("  ")?.0.trim_end().rsplit("  ").next());
        cells.eq(column.iter().copied())
    });
}

fn wait_until_leading(agent: Agent) -> Agent {
    eventually("it leads", || agent.leads());
    agent
}

fn standby_of(leader: &Agent, launch: Launch) -> Agent {
    let standby = launch.start();
    eventually("it sees the leader", || standby.sees_leader(&leader.identity));
    standby
}

/// A candidate that may use the keys of its election, but not those of the history.
fn without_history(identity: &str, voters: &Voters) -> Launch {
    for server in &voters.servers {
        let user = "ACL SETUSER narrow on >secret +@all &* ~quorate:{* ~quorate:memory ~quorate:memory:[^n]*";
        server.command(&user.split(' ').collect::<Vec<_>>()).unwrap();
    }
    let urls = voters.urls().into_iter().map(|(name, url)| (name, url.replace("://", "://narrow:secret@")));
    Launch::new(identity, urls.collect::<Vec<_>>(), TTL)
}

#[test]
fn eviction_counts_as_churn_but_rollout_does_not() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let pod =
        |name, revision| Launch::new(name, voters.urls(), LONG_TTL).environment("POD_REVISION", revision);
    let old = wait_until_leading(pod("a", "1").start());
    let new = standby_of(&old, pod("b", "2"));
    old.terminate();
    wait_for_churn_metrics(&new, 0, 1);
    wait_for_churn_column(&voters, &["- (rollout)", "-"]);
    new.terminate();
    let replacement = pod("c", "2").start();
    wait_for_churn_metrics(&replacement, 1, 1);
    wait_for_churn_column(&voters, &["- (rollout)", "1 (no rollout)", "-"]);
    let history = quorate("history", &voters, &["--output=json"]).json();
    assert_eq!([&history[0]["churn"], &history[1]["churn"]], [0, 1]);
}

#[test]
fn rollout_with_pinned_revision_is_not_churn() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let options = ["--revision=v1", "--workload=shop/deployment/web"];
    let pod = |name| {
        Launch::exec(name, voters.urls(), LONG_TTL, &options, &["sleep", "600"])
            .environment("POD_NAME", name)
            .environment("POD_NAMESPACE", "shop")
    };
    wait_until_leading(pod("web-7c9d5b6f48-bbbbb").start()).terminate();
    let _new = wait_until_leading(pod("web-5b6f487c9d-ccccc").start());
    wait_for_churn_column(&voters, &["- (rollout)", "-"]);
}

#[test]
#[ignore = "tier 2"]
fn restart_loop_counts_as_churn_even_after_history_loss() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let restart = |agent: Agent, _| {
        agent.terminate();
        wait_until_leading(candidate("a", &voters, LONG_TTL))
    };
    let agent = (0..3).fold(wait_until_leading(candidate("a", &voters, LONG_TTL)), restart);
    wait_for_churn_metrics(&agent, 0, 3);
    let agent = (3..12).fold(agent, restart);
    wait_for_churn_metrics(&agent, 12, 0);
    for server in &voters.servers {
        let erase = "return redis.call('DEL', unpack(redis.call('KEYS', '*history*')))";
        server.command(&["EVAL", erase, "0"]).unwrap();
    }
    assert_eq!(quorate("pause", &voters, &["--for=1h"]).code, Some(0));
    wait_for_churn_metrics(&agent, 12, 1);
}

#[test]
#[ignore = "tier 2"]
fn nine_replaced_containers_count_as_churn() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let start = |number| wait_until_leading(candidate(&format!("container{number}"), &voters, LONG_TTL));
    let replace = |agent: Agent, number| {
        agent.terminate();
        start(number)
    };
    let agent = (1..=8).fold(start(0), replace);
    wait_for_churn_metrics(&agent, 0, 8);
    let agent = replace(agent, 9);
    wait_for_churn_metrics(&agent, 9, 0);
    wait_for_churn_column(&voters, &[&["1 (restart loop)"; 9][..], &["-"]].concat());
}

#[test]
#[ignore = "tier 2"]
fn crashes_count_as_churn_without_history_access() {
    let voters = Voters::warmed_up(3, TTL);
    let first = wait_until_leading(without_history("a", &voters).start());
    let second = standby_of(&first, without_history("b", &voters));
    first.crash();
    wait_for_churn_metrics(&second, 1, 0);
    let third = standby_of(&second, Launch::new("c", voters.urls(), TTL));
    second.crash();
    wait_for_churn_metrics(&third, 1, 0);
    wait_for_churn_column(&voters, &["1 (an unlisted leader crashed before)"]);
}

#[test]
#[ignore = "tier 2"]
fn a_passive_cluster_reports_no_churn() {
    let voters = Voters::warmed_up(3, TTL);
    let pod = |name, cluster| Launch::new(name, voters.urls(), TTL).environment("QUORATE_CLUSTER", cluster);
    wait_until_leading(pod("web-7c9d5b6f48-bbbbb", "east").start()).terminate();
    let active = wait_until_leading(pod("web-7c9d5b6f48-ccccc", "east").start());
    wait_for_churn_metrics(&active, 1, 0);
    wait_for_churn_column(&voters, &["1 (no rollout)", "-"]);
    let passive = standby_of(&active, pod("web-7c9d5b6f48-ddddd", "west"));
    eventually("it has read the history", || {
        timestamp_count(&passive, "churn") + timestamp_count(&passive, "ignored_change") > 0
    });
    assert_eq!(timestamp_count(&passive, "churn"), 0);
    active.crash();
    wait_for_churn_metrics(&passive, 2, 0);
}

#[test]
#[ignore = "tier 2"]
fn dead_agent_client_counts_as_churn() {
    let voters = Voters::warmed_up(3, TTL);
    let folder = tempfile::tempdir().unwrap();
    let socket = folder.path().join("socket");
    let _agent = Launch::agent("a", voters.urls(), TTL).flag("--socket", socket.to_str().unwrap()).start();
    let client = Client::Socket(socket);
    let campaign = json!({"name": "orders", "campaign": true, "waitMs": 50_000});
    client.take(&campaign).delete();
    let _never_renewed = client.take(&campaign);
    wait_for_churn_column(&voters, &["-", "1"]);
}
