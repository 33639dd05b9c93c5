//! `status`, `check` and `reset` on what another program stored.

use quorate_testkit::candidate::eventually;

use crate::upgrade::harness::Program::{Current, Last};
use crate::upgrade::harness::{MEMORY_KEY, Program, Rollout, TTL};

fn assert_leader_is_shown(rollout: &Rollout, reader: Program) {
    let identity = rollout.leader().identity.as_str();
    let term = rollout.terms.last().copied();
    for command in ["status", "check"] {
        // A voter may miss the timeout, and one that granted late may have a smaller term until the next
        // renewal.
        eventually(&format!("{command} shows the leader, its term, and all voters as members"), || {
            let shown = rollout.json(reader, command);
            let leader = &shown["leader"];
            (leader["identity"].as_str(), leader["term"].as_u64()) == (Some(identity), term)
                && (command != "status" || shown["term"].as_u64() == term)
                && shown["voter"].as_array().unwrap().iter().all(|voter| voter["state"] == "member")
        });
    }
    if reader == Current {
        eventually("status --all lists the election with its leader", || {
            let (_, table) = rollout.command(Current, &["status", "--all"]);
            let mut elections = table.lines().skip_while(|line| !line.starts_with("ELECTION"));
            elections.nth(1).is_some_and(|row| row.starts_with("orders ") && row.contains(identity))
        });
    }
}

fn assert_reset_works(rollout: &mut Rollout, reader: Program) {
    let (code, printed) = rollout.command(reader, &["reset", "--yes"]);
    assert!(code == Some(1) && printed.contains("nothing was removed"), "{printed}");
    rollout.assert_same_term();
    rollout.crash();
    let (code, printed) = rollout.command(reader, &["reset", "--yes"]);
    assert_eq!(code, Some(0), "{printed}");
    assert_eq!(rollout.redis(&["EXISTS", MEMORY_KEY]), ["0"; 3]);
}

fn reads_and_resets(writer: Program, reader: Program) {
    let Some(mut rollout) = Rollout::new(TTL) else { return };
    rollout.lead(writer);
    assert_leader_is_shown(&rollout, reader);
    let checked = rollout.json(reader, "check");
    let findings = checked["findings"].as_array().unwrap();
    assert!(
        findings.iter().all(|one| one["topic"] != "standing" && one["topic"] != "electorate"),
        "{checked:#}"
    );
    assert_reset_works(&mut rollout, reader);
}

#[test]
#[ignore = "tier 2"]
fn current_cli_reads_and_resets_last_release_data() {
    reads_and_resets(Last, Current);
}

#[test]
#[ignore = "tier 2"]
fn old_cli_reads_and_resets_current_version_data() {
    reads_and_resets(Current, Last);
}
