//! Each row has facts, and the reason for each of [`ROLES`].

use super::Reason::{
    CommandFailed, CommandUntried, Inert, NotInRole, Ready, UnprovenRevision, WorkNotReady, WorkerUnhealthy,
};
use super::*;

const ROLES: [Role; 4] = [Role::Leader, Role::LeaderPod, Role::Standby, Role::Candidate];
/// Stands for `NotInRole` with the role of its column.
const NO: Reason<'_> = NotInRole(Role::Candidate);
const STARTING: Reason<'_> = WorkNotReady(WorkState::Starting);
const UNREADY: Reason<'_> = WorkNotReady(WorkState::Unready);

fn assert_table(rows: &[(Facts<'_>, [Reason<'_>; 4])]) {
    for (facts, reasons) in rows {
        for (role, &reason) in ROLES.into_iter().zip(reasons) {
            let expected = if reason == NO { NotInRole(role) } else { reason };
            assert_eq!(decide(role, facts), expected, "{role:?}: {facts:?}");
        }
    }
}

fn standby(startup: Startup<'_>) -> Facts<'_> {
    Facts { is_able: true, startup, ..Facts::default() }
}

fn leader(startup: Startup<'_>) -> Facts<'_> {
    Facts { lease: Lease::Leading, ..standby(startup) }
}

fn with_revision(revision: &RevisionStatus) -> Startup<'_> {
    Startup { revision: Some(revision), ..Startup::default() }
}

#[test]
fn readiness_follows_lease_and_voter_state() {
    let standby = standby(Startup::default());
    let leader = leader(Startup::default());
    let inert_reason = Some(InertReason::Ttl);
    let inert = Inert(InertReason::Ttl);
    assert_table(&[
        (Facts::default(), [NO; 4]),
        (standby, [NO, NO, Ready, Ready]),
        (leader, [Ready, Ready, NO, Ready]),
        (Facts { lease: Lease::Ending, ..leader }, [NO, NO, NO, Ready]),
        (Facts { is_able: false, ..leader }, [Ready, Ready, NO, NO]),
        (Facts { has_no_election_names: true, ..Facts::default() }, [NO, NO, NO, Ready]),
        (Facts { inert_reason, ..standby }, [NO, NO, inert, inert]),
        (Facts { inert_reason, ..leader }, [Ready, Ready, NO, inert]),
        (Facts { inert_reason, ..Facts::default() }, [NO; 4]),
    ]);
}

#[test]
fn failed_or_untried_command_affects_only_candidate_readiness() {
    let proven = RevisionStatus::example(RevisionStanding::Proven);
    let untried = standby(Startup { is_command_untried: true, ..Startup::default() });
    let failed = Facts { has_command_failed: true, ..standby(Startup::default()) };
    let both = Facts { has_command_failed: true, ..untried };
    assert_table(&[
        (untried, [NO, NO, Ready, CommandUntried]),
        (Facts { is_able: false, ..untried }, [NO; 4]),
        (standby(Startup { is_command_untried: true, ..with_revision(&proven) }), [NO, NO, Ready, Ready]),
        (Facts { has_several_elections: true, ..failed }, [NO, NO, Ready, CommandFailed]),
        (both, [NO, NO, Ready, CommandFailed]),
        (Facts { has_several_elections: true, ..both }, [NO, NO, Ready, CommandUntried]),
        (Facts { is_worker_unhealthy: true, is_able: false, ..both }, [NO, NO, NO, WorkerUnhealthy]),
    ]);
}

#[test]
fn unready_work_gets_no_traffic() {
    let mut fallback = RevisionStatus::example(RevisionStanding::Proven);
    fallback.is_fallback = true;
    let trial = RevisionStatus::example(RevisionStanding::Trial);
    let work = |state, has_probe, revision| {
        leader(Startup { unready_work: Some(state), has_probe, revision, is_command_untried: false })
    };
    assert_table(&[
        (work(WorkState::Starting, false, None), [STARTING, STARTING, NO, Ready]),
        (work(WorkState::Starting, true, None), [STARTING, STARTING, NO, STARTING]),
        (work(WorkState::Starting, true, Some(&trial)), [STARTING, STARTING, NO, STARTING]),
        (work(WorkState::Starting, true, Some(&fallback)), [STARTING, STARTING, NO, Ready]),
        (work(WorkState::Unready, true, Some(&fallback)), [UNREADY, UNREADY, NO, UNREADY]),
    ]);
}

#[test]
fn unproven_revision_blocks_only_pod_readiness() {
    use RevisionStanding::{Failed, Pending, Proven, Trial, Untried};
    for revision in &[Pending, Trial, Failed].map(RevisionStatus::example) {
        let unproven = UnprovenRevision(revision);
        assert_table(&[
            (leader(with_revision(revision)), [Ready, unproven, NO, unproven]),
            (standby(with_revision(revision)), [NO, unproven, Ready, unproven]),
            (
                Facts { has_no_election_names: true, ..standby(with_revision(revision)) },
                [NO, NO, Ready, Ready],
            ),
        ]);
    }
    for revision in &[Proven, Untried].map(RevisionStatus::example) {
        assert_table(&[(leader(with_revision(revision)), [Ready, Ready, NO, Ready])]);
    }
}

#[test]
fn inert_candidate_is_ready_unless_voters_or_format_mismatch() {
    use InertReason::{Electorate, Format, Halted, Stuck, Ttl};
    for reason in [Ready, Inert(Ttl), Inert(Halted), Inert(Stuck)] {
        assert!(reason.is_ready(), "{reason:?}");
    }
    for reason in
        [Inert(Electorate), Inert(Format), STARTING, WorkerUnhealthy, CommandFailed, CommandUntried, NO]
    {
        assert!(!reason.is_ready(), "{reason:?}");
    }
}
