//! How workers find out who leads, and what the chart's notes say about that.

use quorate_testkit::process::stdout_of;

use crate::harness::{chart, render_with_bundled_voters, tool, values};

/// If all workers queried the leader, each would conclude that it leads.
#[test]
fn leader_service_is_opt_in() {
    let services = |more: &[&str]| {
        let all = render_with_bundled_voters("helm-4", more);
        let services = all.iter().filter(|one| one["kind"] == "Service");
        services.map(|one| one["metadata"]["name"].as_str().unwrap().to_owned()).collect::<Vec<_>>()
    };
    let [candidates, leader, voters] = ["", "-leader", "-voters"].map(|end| format!("release-quorate{end}"));
    assert_eq!(services(&[]), [&candidates, &voters].map(Clone::clone));
    assert_eq!(services(&["--set", "gates.podLabel.enabled=true"]), [candidates, leader, voters]);
}

/// Only Helm 4 renders the notes without a cluster.
#[test]
fn notes_explain_how_to_find_leader() {
    let notes_with = |name: &str, more: &[&str]| {
        let install = ["install", "release", "--dry-run=client", "--namespace=space", "--values"];
        let reported = stdout_of(tool("helm-4").args(install).args([values(name), chart()]).args(more));
        reported.split_once("NOTES:").unwrap().1.to_owned()
    };
    let notes = |name: &str| notes_with(name, &[]);

    let own = notes("own-voters");
    assert!(own.contains("exec deploy/release-quorate -- /quorate status"), "{own}");
    assert!(own.contains("each of them gets a yes") && !own.contains("fail with this cluster"), "{own}");
    assert!(notes("in-the-box").contains("fail with this cluster"));
    let changed = notes_with("own-voters", &["--set=votersChanged=iStoppedEverything"]);
    assert!(changed.contains("Clear it now") && !own.contains("votersChanged"), "{changed}");

    let voters_alone = notes_with("in-the-box", &["--set=replicas=0"]);
    assert!(!voters_alone.contains("exec deploy/release"), "there is no Pod: {voters_alone}");

    let leader = notes("leader-readiness");
    for word in ["Only the leader is ever Ready", "Flux and Helm 4's `--wait` time out"] {
        assert!(leader.contains(word), "{leader}");
    }

    let wrapped = notes("wrapped-work");
    assert!(wrapped.contains("--container work -- /opt/quorate/quorate status"), "{wrapped}");
    assert!(!wrapped.contains("/leaderz"), "{wrapped}");
    assert!(wrapped.contains("README.md#a-container-that-runs-while-leading"), "{wrapped}");
}
