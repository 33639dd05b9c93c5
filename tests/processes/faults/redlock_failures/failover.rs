//! A voter that is a primary with a replica behind one address, failed over to a replica that lost the last
//! writes.

use quorate_testkit::candidate::{
    SEEDED_TERM, count, eventually, has_lease, is_held, leader_and_standby, memory_field, record,
};
use quorate_testkit::failover::{FailoverFixture, version};
use quorate_testkit::leader_sampler::LeaderSampler;

use super::TTL;

/// A replica that lost the last writes forgot the lease, and would give it to somebody else in plain Redlock.
#[test]
#[ignore = "tier 2"]
fn leader_keeps_term_through_stale_replica_failover() {
    let fixture = FailoverFixture::new(3, 1, TTL);
    let [leader, standby] = leader_and_standby(|name| fixture.launch(name));
    let term = leader.term();
    let sampler = LeaderSampler::watch(&[&leader, &standby]);
    let primary = &fixture.voters.servers[0];
    let replica = &fixture.replicas[0];

    fixture.split(0);
    let then = version(replica);
    eventually("the replica misses two renewals", || version(primary) >= then + 2);
    fixture.fail_over(0);
    eventually("the replica rejoined and is held", || {
        has_lease(replica) && is_held(replica) && leader.holds(3)
    });
    assert_eq!(leader.term(), term);

    fixture.promote_old_primary(0);
    let then = version(primary);
    eventually("the old primary misses two renewals", || version(replica) >= then + 2);
    fixture.fail_back(0);
    eventually("the old primary is renewed", || version(primary) >= 2 && has_lease(primary));
    eventually("it forgot, although it is the same process", || {
        leader.metric("quorate_voter_amnesia_total{voter=\"a\"}") >= 2.0
    });
    eventually("all three held", || leader.holds(3));

    let seen = sampler.finish();
    assert!(
        seen.iter()
            .all(|sample| sample.identity == "leader" && (sample.term.is_none() || sample.term == term))
    );
    leader.assert_still_leads(term);
    assert_eq!(count(&leader.log(), "lost"), 0);
}

/// The original server returns with older data. Its `run_id` is unchanged, and no client has seen the
/// replica.
#[test]
fn unobserved_failover_and_failback_count_as_voter_data_loss() {
    let fixture = FailoverFixture::new(3, 1, TTL);
    let leader = fixture.launch("leader").start();
    eventually("all three held", || leader.holds(3));
    let term = leader.term();
    let primary = &fixture.voters.servers[0];
    let replica = &fixture.replicas[0];
    fixture.split(0);
    let then = version(replica);
    eventually("the replica misses two renewals", || version(primary) >= then + 2);
    fixture.addresses[0].cut();
    fixture.promote_old_primary(0);
    fixture.addresses[0].heal();
    eventually("it is told apart", || leader.metric("quorate_voter_amnesia_total{voter=\"a\"}") >= 1.0);
    eventually("all three held again", || leader.holds(3) && has_lease(primary));
    leader.assert_still_leads(term);
    assert_eq!(count(&leader.log(), "lost"), 0);
}

/// When a majority fails over at once, the leader may lose its lease.
#[test]
#[ignore = "tier 2"]
fn majority_failover_keeps_single_leader_and_monotonic_terms() {
    let fixture = FailoverFixture::new(3, 2, TTL);
    assert_eq!(memory_field(&fixture.replicas[0], ":highest"), SEEDED_TERM.to_string());
    let memories =
        || fixture.replicas.iter().map(|replica| memory_field(replica, ":instance")).collect::<Vec<_>>();
    let before = memories();

    // Before anybody leads: the replicas will know nothing of this leadership at all.
    fixture.split(0);
    fixture.split(1);
    let [leader, standby] = leader_and_standby(|name| fixture.launch(name));
    let term = leader.term().unwrap();
    let sampler = LeaderSampler::watch(&[&leader, &standby]);

    fixture.fail_over(0);
    fixture.fail_over(1);
    eventually("the replicas are asked", || {
        memories().iter().zip(&before).all(|(now, before)| now != before)
    });
    let agents = [&leader, &standby];
    let knows = |replica, term| record(replica).is_some_and(|(_, known, _)| known >= term);
    let mut found = None;
    // The agent's own count may be older than the failover; the replicas are not.
    eventually("a leader of all three, whose term the replicas know", || {
        let leading = agents.iter().find(|agent| agent.leads() && agent.holds(3));
        found = leading.and_then(|agent| Some((&agent.identity, agent.term()?)));
        found.is_some_and(|(_, term)| fixture.replicas.iter().all(|replica| knows(replica, term)))
    });

    let seen = sampler.finish();
    let (identity, last) = found.unwrap();
    assert!(last >= term, "{last} after {term}");
    assert!(seen.iter().filter_map(|sample| sample.term).all(|seen| seen >= term));
    if last == term {
        assert_eq!(identity, "leader", "a term has one leader");
    }
}
