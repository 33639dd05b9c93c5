//! One workload in several clusters: what tells them apart, and what each reports about the other.

use std::fs;
use std::process::Command;

use quorate_testkit::candidate::{Agent, Launch, eventually, throughout};
use quorate_testkit::forwarder::Forwarder;
use quorate_testkit::not_tested;
use quorate_testkit::process::{stdout_of, unshare_options};

use crate::LONG_TTL;
use crate::harness::{ExecFixture, quorate_with_long_timeout};
use crate::health::trials::{SHORT_MIN_READY, SLEEP_SCRIPT, pod, start_ready, status};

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
fn write_service_account(fixture: &ExecFixture, name: &str, authorities: &str, key: &str) {
    let pem = |letter| format!("-----BEGIN CERTIFICATE-----\nMII{letter}\n-----END CERTIFICATE-----\n");
    let directory = fixture.path(name);
    fs::create_dir_all(&directory).unwrap();
    fs::write(directory.join("ca.crt"), authorities.chars().map(pem).collect::<Vec<_>>().concat()).unwrap();
    fs::write(directory.join("token"), format!("{key}.{name}.signature")).unwrap();
}

/// A pod that has the files of [`write_service_account`], if there are any, where the kubelet puts them.
fn pod_with_service_account(fixture: &ExecFixture, name: &str, api_host: &str) -> Launch {
    let line = format!(r#"{MOUNT}; ln -s "$0" /var/run/secrets/kubernetes.io/serviceaccount; exec "$@""#);
    pod(fixture, name, &[SHORT_MIN_READY], SLEEP_SCRIPT)
        .environment("POD_NAME", name)
        .environment("POD_NAMESPACE", "shop")
        .environment("KUBERNETES_SERVICE_HOST", api_host)
        .wrapped_in("unshare", &[&unshare_options(&UNSHARE)[..], &[&line, &fixture.file(name)]].concat())
}

fn wait_for_other_cluster_counts(agent: &Agent, able: u8, unable: u8) {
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
#[ignore = "tier 2"]
fn trial_skips_other_cluster_until_rotated_credentials_match() {
    if !can_mount() {
        return;
    }
    let fixture = ExecFixture::new(LONG_TTL);
    write_service_account(&fixture, "old", "A", "first");
    write_service_account(&fixture, "new", "BC", "second");
    let [old, new] =
        ["old", "new"].map(|name| start_ready(pod_with_service_account(&fixture, name, "127.0.1.1")));
    assert!(!new.leads(), "the release has taken the work");
    wait_for_other_cluster_counts(&old, 1, 0);
    assert_eq!(fixture.read_file("runs"), "old\n");
    assert!(!new.log().contains(WARNING) && !status(&fixture, "table").contains(WARNING));

    write_service_account(&fixture, "old", "AC", "first");
    eventually("they are of one cluster, so there is a trial", || fixture.read_file("runs") == "old\nnew\n");
}

#[test]
#[ignore = "tier 2"]
fn ambiguous_cluster_identity_allows_trial_and_warns_on_mismatch() {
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
        let fixture = ExecFixture::new(LONG_TTL);
        write_service_account(&fixture, "old", "A", "first");
        if let Some((authorities, key)) = account {
            write_service_account(&fixture, "new", authorities, key);
        }

        let [_old, new] = [("old", "127.0.1.1"), ("new", api_host)].map(|(name, host)| {
            start_ready(
                pod_with_service_account(&fixture, name, host).environment("QUORATE_CLUSTER", cluster),
            )
        });

        eventually(case, || fixture.read_file("runs") == "old\nnew\n");
        assert_eq!(new.log().matches(WARNING).count(), usize::from(is_warned), "{case}");
        eventually(case, || status(&fixture, "table").contains(WARNING) == is_warned);
    }
}

#[test]
#[ignore = "tier 2"]
fn metrics_count_eligible_candidates_of_other_cluster() {
    let fixture = ExecFixture::new(LONG_TTL);
    let east =
        |name| Launch::new(name, fixture.voters.urls(), LONG_TTL).environment("QUORATE_CLUSTER", "east");
    let leader = east("leader").start();
    eventually("east leads", || leader.leads());
    let _standby = start_ready(east("standby").flag("--readiness", "candidate"));
    let links: Vec<_> = fixture.voters.servers.iter().map(|server| Forwarder::to(server.port())).collect();
    let urls = ["a", "b", "c"].into_iter().zip(links.iter().map(Forwarder::url));
    let west = Launch::new("west", urls, LONG_TTL).environment("QUORATE_CLUSTER", "west").start();
    wait_for_other_cluster_counts(&leader, 1, 0);
    wait_for_other_cluster_counts(&west, 2, 0);
    // With two voters, it may need the one that is lost together with east.
    for reached in [1, 2] {
        links[reached..].iter().for_each(Forwarder::cut);
        wait_for_other_cluster_counts(&leader, 0, 1);
        links.iter().for_each(Forwarder::heal);
        wait_for_other_cluster_counts(&leader, 1, 0);
    }
    stdout_of(&mut quorate_with_long_timeout(&["pause", "--election=orders", "--for=10m"], &fixture.voters));
    throughout(LONG_TTL, || wait_for_other_cluster_counts(&leader, 1, 0));
    west.terminate();
    wait_for_other_cluster_counts(&leader, 0, 0);
}

#[test]
#[ignore = "tier 2"]
fn passive_cluster_sees_leader_through_one_shared_voter() {
    let fixture = ExecFixture::new(LONG_TTL);

    let start = |name, far: usize| {
        let links: Vec<_> =
            fixture.voters.servers.iter().map(|server| Forwarder::to(server.port())).collect();
        let urls = ["a", "b", "c"].into_iter().zip(links.iter().map(Forwarder::url));
        let health = format!("test ! -e {}-is-ill", fixture.file(name));
        let agent = Launch::new(name, urls, LONG_TTL)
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
    throughout(LONG_TTL, || assert!(sees_leader(&west)));
    assert!(west.metric(r#"quorate_set_leaderless{election="orders"}"#) < 1.0);
    wait_for_other_cluster_counts(&east, 1, 0);

    // Nobody can take over from a crash now.
    fs::write(fixture.path("west-is-ill"), "").unwrap();
    wait_for_other_cluster_counts(&east, 0, 1);
    east.crash();
    eventually("nobody leads", || !sees_leader(&west));
}

fn sees_leader(agent: &Agent) -> bool {
    agent.metric(r#"quorate_observed_leader{election="orders"}"#) > 0.0
}
