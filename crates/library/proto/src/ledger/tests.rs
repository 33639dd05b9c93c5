use super::*;

fn at(ms: u64) -> Moment {
    Moment::from_nanos(ms * 1_000_000, ms * 1_000_000)
}

fn elected_at(ms: u64) -> Ledger {
    elected_without(ms, Mutation::none())
}

fn elected_without(ms: u64, planted: Mutation) -> Ledger {
    let planted = planted.or_bug_named(std::env::var("QUORATE_PLANTED").ok().as_deref());
    let mut ledger = Ledger::new(VoterList::of(5), planted);
    (0..3).for_each(|voter| ledger.record_granted(voter, at(ms), at(ms)));
    ledger
}

#[test]
fn validity_starts_at_latest_quorum_acknowledged_send_time() {
    let mut ledger = elected_at(100);
    assert_eq!(ledger.renewed_at(), Some(at(100)));
    ledger.record_confirmed(0, at(200), at(201));
    ledger.record_confirmed(1, at(300), at(301));
    assert_eq!(ledger.renewed_at(), Some(at(100)), "two of five are not a quorum");
    ledger.record_confirmed(2, at(250), at(251));
    assert_eq!(ledger.renewed_at(), Some(at(200)));
}

#[test]
fn slow_voter_does_not_hold_back_renewal() {
    let mut ledger = elected_at(100);
    ledger.record_granted(3, at(90), at(101));
    for voter in [0, 1, 3] {
        ledger.record_confirmed(voter, at(200), at(205));
    }
    assert_eq!(ledger.renewed_at(), Some(at(200)));
}

#[test]
fn late_grant_does_not_count_for_earlier_renewal() {
    let adopted_late = |planted| {
        let mut ledger = elected_without(100, planted);
        ledger.remove_entry(2, at(120));
        ledger.record_granted(3, at(150), at(180));
        ledger.record_confirmed(0, at(170), at(171));
        ledger.record_confirmed(1, at(170), at(171));
        ledger
    };
    let mut ledger = adopted_late(Mutation::none());
    assert_eq!(ledger.renewed_at(), None, "voter 3 was not certainly ours at 150");
    assert_eq!(adopted_late(Mutation::bug(Bug::LedgerWithoutTaken)).renewed_at(), Some(at(150)));
    for voter in [0, 1, 3] {
        ledger.record_confirmed(voter, at(200), at(201));
    }
    assert_eq!(ledger.renewed_at(), Some(at(200)));
}

#[test]
fn removed_voter_returns_to_ledger_after_confirming_renewal() {
    let mut ledger = elected_at(100);
    ledger.remove_entry(0, at(150));
    ledger.record_confirmed(0, at(200), at(210));
    assert_eq!(ledger.entry(0), Some(Entry { sent: at(200), taken: at(210) }));
}

#[test]
fn stale_acknowledgement_does_not_restore_removed_voter() {
    let mut ledger = elected_at(100);
    ledger.remove_entry(0, at(150));
    ledger.record_confirmed(0, at(140), at(210));
    ledger.record_granted(0, at(130), at(211));
    assert_eq!(ledger.entry(0), None);
    ledger.record_granted(0, at(150), at(220));
    assert_eq!(ledger.entry(0), Some(Entry { sent: at(150), taken: at(220) }), "the adopt that removed it");
}
