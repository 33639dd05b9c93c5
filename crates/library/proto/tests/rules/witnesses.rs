//! Which server the witnesses of a voter name.

use quorate_proto::{Bug, Moment, Primary, WitnessReport, Witnesses};

use super::{assert_only_with_bug, planted};

/// Each answer is a witness, a server and an epoch.
fn named(witnesses: &mut Witnesses, reports: &[(char, char, u64)]) -> Option<char> {
    named_after(0, witnesses, reports)
}

fn named_after(seconds: u64, witnesses: &mut Witnesses, reports: &[(char, char, u64)]) -> Option<char> {
    let witness_report =
        |&(witness, server, epoch)| WitnessReport { witness, primary: Primary { server, epoch } };
    let reports: Vec<_> = reports.iter().map(witness_report).collect();
    witnesses
        .verdict(Moment::default().plus(std::time::Duration::from_secs(seconds)), &reports)
        .map(|primary| primary.server)
}

#[test]
fn primary_needs_majority_of_distinct_witnesses() {
    for reports in [&[('1', 'a', 0)][..], &[('1', 'a', 0), ('1', 'a', 0)], &[('1', 'a', 0), ('2', 'b', 0)]] {
        assert_only_with_bug(Bug::OneWitnessIsEnough, |bug| {
            named(&mut Witnesses::new(3, planted(bug)), reports).is_some()
        });
    }
    let mut witnesses = Witnesses::new(3, quorate_proto::Mutation::none());
    assert_eq!(named(&mut witnesses, &[('1', 'a', 0), ('2', 'b', 0), ('3', 'b', 0)]), Some('b'));
}

#[test]
fn primary_with_older_failover_epoch_needs_all_witnesses_to_agree() {
    assert_only_with_bug(Bug::ForgetsWitnessEpoch, |bug| {
        let mut witnesses = Witnesses::new(3, planted(bug));
        assert_ne!(named(&mut witnesses, &[('1', 'a', 0), ('2', 'a', 0), ('3', 'b', 1)]), Some('a'));
        let too_early = named(&mut witnesses, &[('1', 'a', 0), ('2', 'a', 0)]);
        assert_eq!(named(&mut witnesses, &[('1', 'a', 0), ('2', 'a', 0), ('3', 'a', 0)]), Some('a'));
        assert_eq!(named(&mut witnesses, &[('1', 'a', 0), ('2', 'a', 0)]), Some('a'));
        too_early.is_some()
    });
}

#[test]
fn unreported_failover_epoch_expires_after_one_minute() {
    let mut witnesses = Witnesses::new(3, quorate_proto::Mutation::none());
    let two = [('1', 'a', 0), ('2', 'a', 0)];
    for seconds in [0, 50] {
        assert_eq!(named_after(seconds, &mut witnesses, &[('3', 'b', 1)]), None);
    }
    assert_eq!(named_after(109, &mut witnesses, &two), None);
    assert_eq!(named_after(110, &mut witnesses, &two), Some('a'));
}
