//! Both versions under Sentinel.

use quorate_testkit::candidate::{Launch, eventually, memory_field};
use quorate_testkit::leader_sampler::LeaderSampler;
use quorate_testkit::{Sentinels, Version};

use super::harness::{Program, TTL};

#[test]
#[ignore = "tier 2"]
fn mixed_versions_share_data_and_survive_manual_sentinel_failover() {
    let Some(program) = Program::Last.built() else { return };
    let group = Sentinels::new(Version::Redis70);
    let launch = |identity| {
        Launch::new(identity, [("a", Sentinels::url_at(group.sentinels[0].port()))], TTL)
            .environment("QUORATE_ALLOW_SINGLE_VOTER", "true")
            .flag("--trust-servers", "data")
    };

    let old = launch("old").with_program(program).start();
    eventually("the released program leads", || old.leads());
    let instance = memory_field(&group.servers[0], ":instance");
    let new = launch("new").start();
    eventually("the replica knows its primary", || !memory_field(&group.servers[1], ":primary").is_empty());

    old.terminate();
    eventually("the present program leads", || new.leads());
    let old = launch("old").with_program(program).start();
    eventually("the released program follows", || old.sees_leader("new"));
    assert_eq!(memory_field(&group.servers[0], ":instance"), instance);

    let sampler = LeaderSampler::watch(&[&old, &new]);
    let term = new.term();
    group.fail_over_by_hand(1);
    eventually("a later term", || old.term().max(new.term()) > term);
    assert_ne!(memory_field(&group.servers[1], ":instance"), instance);
    sampler.finish();
}
