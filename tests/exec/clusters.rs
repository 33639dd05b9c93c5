//! One workload in several clusters: what tells them apart, and what each reports about the other.

use std::fs;
use std::process::Command;

use quorate_testkit::candidate::{Agent, Launch, eventually, throughout};
use quorate_testkit::forwarder::Forwarder;
use quorate_testkit::not_tested;
use quorate_testkit::process::{said, unshare_options};

use crate::STEADY;
use crate::harness::{Stage, tolerant_quorate};
use crate::trials::{QUICK, STAYS, pod, ready, status};

const WARNING: &str = "#several-clusters";
const UNSHARE: [&str; 3] = ["--mount", "sh", "-ec"];
const MOUNT: &str = "mount -t tmpfs none /var/run; mkdir -p /var/run/secrets/kubernetes.io";

fn can_mount() -> bool {
    let can = Command::new("unshare")
        .args(unshare_options(&UNSHARE))
        .arg(MOUNT)
        .output()
        .is_ok_and(|done| done.status.success());
    if !can {
        not_tested("the files of a service account: allow user namespaces");
    }
    can
}

/// Writes the service account of a pod. Each letter stands for one certificate.
fn credentials(stage: &Stage, name: &str, authorities: &str, key: &str) {
    let pem = |letter| format!("-----BEGIN CERTIFICATE-----\nMII{letter}\n-----END CERTIFICATE-----\n");
    let directory = stage.path(name);
    fs::create_dir_all(&directory).unwrap();
    fs::write(directory.join("ca.crt"), authorities.chars().map(pem).collect::<Vec<_>>().concat()).unwrap();
    fs::write(directory.join("token"), format!("{key}.{name}.signature")).unwrap();
}

/// A pod that has the files of [`credentials`], if there are any, where the kubelet puts them.
fn mounted(stage: &Stage, name: &str, api_host: &str) -> Launch {
    let line = format!(r#"{MOUNT}; ln -s "$0" /var/run/secrets/kubernetes.io/serviceaccount; exec "$@""#);
    pod(stage, name, &[QUICK], STAYS)
        .environment("POD_NAME", name)
        .environment("POD_NAMESPACE", "shop")
        .environment("KUBERNETES_SERVICE_HOST", api_host)
        .under("unshare", &[&unshare_options(&UNSHARE)[..], &[&line, &stage.file(name)]].concat())
}

fn counts_elsewhere(agent: &Agent, able: u8, unable: u8) {
    eventually(&format!("other clusters have {able} able and {unable} unable candidates"), || {
        let text = agent.send_request("/metrics").1;
        [("able", able), ("unable", unable)].iter().all(|(state, count)| {
            text.contains(&format!(
                "other_cluster_candidates{{election=\"orders\",state=\"{state}\"}} {count}\n"
            ))
        })
    });
}

#[test]
#[ignore = "slow"]
fn a_release_leaves_the_leader_of_another_cluster_alone_and_rotated_credentials_are_read_again() {
    if !can_mount() {
        return;
    }
    let stage = Stage::new(STEADY);
    credentials(&stage, "old", "A", "first");
    credentials(&stage, "new", "BC", "second");
    let [old, new] = ["old", "new"].map(|name| ready(mounted(&stage, name, "127.0.1.1")));
    assert!(!new.leads(), "the release has taken the work");
    counts_elsewhere(&old, 1, 0);
    assert_eq!(stage.text("runs"), "old\n");
    assert!(!new.log().contains(WARNING) && !status(&stage, "table").contains(WARNING));

    credentials(&stage, "old", "AC", "first");
    eventually("they are of one cluster, so there is a trial", || stage.text("runs") == "old\nnew\n");
}

#[test]
#[ignore = "slow"]
fn pods_that_may_be_of_one_cluster_get_their_trial_and_a_warning_only_if_they_seem_not_to_be() {
    if !can_mount() {
        return;
    }
    for (case, account, api_host, cluster, is_warned) in [
        ("a rotation of everything", Some(("BA", "second")), "127.0.1.2", "", false),
        ("a new CA without an overlap", Some(("B", "first")), "127.0.1.1", "", true),
        ("a bundle that is too long", Some(("BCDEFGHIJKLMNOPQA", "second")), "127.0.1.1", "", false),
        ("an empty bundle", Some(("", "second")), "127.0.1.1", "", false),
        ("no token, and a host name", None, "localhost", "", false),
        ("no token, and another address", None, "127.0.1.2", "", true),
        ("one name for both", Some(("B", "second")), "127.0.1.1", "east", true),
    ] {
        let stage = Stage::new(STEADY);
        credentials(&stage, "old", "A", "first");
        if let Some((authorities, key)) = account {
            credentials(&stage, "new", authorities, key);
        }
        let [_old, new] = [("old", "127.0.1.1"), ("new", api_host)]
            .map(|(name, host)| ready(mounted(&stage, name, host).environment("QUORATE_CLUSTER", cluster)));
        eventually(case, || stage.text("runs") == "old\nnew\n");
        assert_eq!(new.log().matches(WARNING).count(), usize::from(is_warned), "{case}");
        eventually(case, || status(&stage, "table").contains(WARNING) == is_warned);
    }
}

#[test]
#[ignore = "slow"]
fn each_cluster_reports_whether_the_other_could_lead() {
    let stage = Stage::new(STEADY);
    let east = |name| Launch::new(name, stage.voters.urls(), STEADY).environment("QUORATE_CLUSTER", "east");
    let leader = east("leader").start();
    eventually("east leads", || leader.leads());
    let _standby = ready(east("standby"));
    let links: Vec<_> = stage.voters.servers.iter().map(|server| Forwarder::to(server.port())).collect();
    let urls = ["a", "b", "c"].into_iter().zip(links.iter().map(Forwarder::url));
    let west = Launch::new("west", urls, STEADY).environment("QUORATE_CLUSTER", "west").start();
    counts_elsewhere(&leader, 1, 0);
    counts_elsewhere(&west, 2, 0);
    // With two voters, it may need the one that is lost together with east.
    for reached in [1, 2] {
        links[reached..].iter().for_each(Forwarder::cut);
        counts_elsewhere(&leader, 0, 1);
        links.iter().for_each(Forwarder::heal);
        counts_elsewhere(&leader, 1, 0);
    }
    said(&mut tolerant_quorate(&["pause", "--election=orders", "--for=10m"], &stage.voters));
    throughout(STEADY, || counts_elsewhere(&leader, 1, 0));
    west.end();
    counts_elsewhere(&leader, 0, 0);
}

#[test]
#[ignore = "slow"]
fn the_passive_cluster_sees_the_leader_while_they_share_only_the_third_voter() {
    let stage = Stage::new(STEADY);
    let start = |name, far: usize| {
        let links: Vec<_> = stage.voters.servers.iter().map(|server| Forwarder::to(server.port())).collect();
        let urls = ["a", "b", "c"].into_iter().zip(links.iter().map(Forwarder::url));
        let health = format!("test ! -e {}-is-ill", stage.file(name));
        let agent = Launch::new(name, urls, STEADY)
            .flag("--health-cmd", &health)
            .environment("QUORATE_CLUSTER", name)
            .start();
        eventually("it sees a leader", || sees_leader(&agent));
        links[far].cut();
        (agent, links)
    };
    let (east, _east_links) = start("east", 1);
    let (west, _west_links) = start("west", 0);
    eventually("no quorum shows the leader", || west.status()["leader"].is_null());
    eventually("the third voter shows its renewals", || sees_leader(&west));
    throughout(STEADY, || assert!(sees_leader(&west)));
    assert!(west.metric(r#"quorate_set_leaderless{election="orders"}"#) < 1.0);
    counts_elsewhere(&east, 1, 0);

    // Nobody can take over from a crash now.
    fs::write(stage.path("west-is-ill"), "").unwrap();
    counts_elsewhere(&east, 0, 1);
    east.crash();
    eventually("nobody leads", || !sees_leader(&west));
}

fn sees_leader(agent: &Agent) -> bool {
    agent.metric(r#"quorate_observed_leader{election="orders"}"#) > 0.0
}
