//! A change of voters next to a candidate of the last release.

use quorate_local_redis::LocalServer;
use quorate_testkit::candidate::{Launch, Voters, eventually};
use quorate_testkit::leader_sampler::LeaderSampler;
use quorate_testkit::process::{quorate, stdout_of};

use crate::upgrade::harness::{Program, TTL};

#[test]
#[ignore = "tier 2"]
fn mixed_versions_hand_over_during_voter_change() {
    let Some(program) = Program::Last.built() else { return };
    let former = Voters::warmed_up(3, TTL);
    let present = Voters::new(3);
    let former_urls: Vec<_> = former.urls().iter().map(|(name, url)| format!("{name}={url}")).collect();
    let former_urls = former_urls.join(",");
    let direct = || ["d", "e", "f"].into_iter().zip(present.servers.iter().map(LocalServer::url));
    let with_former = |launch: Launch| launch.environment("QUORATE_FORMER_VOTERS", &former_urls);

    let old = with_former(Launch::new("old", direct(), TTL)).with_program(program).start();
    eventually("the released one leads", || old.leads());
    let first = old.term();
    let new = with_former(Launch::new("new", direct(), TTL)).start();
    eventually("the present one stands by", || new.sees_leader("old") && new.code("/readyz?role=any") == 200);

    old.resign(&[]);
    eventually("the present one leads", || new.term() > first && old.sees_leader("new"));
    let second = new.term();
    new.resign(&[]);
    eventually("the released one leads again", || old.term() > second);
    let third = old.term();
    let sampler = LeaderSampler::watch(&[&old, &new]);

    let mut command = quorate(&["change-voters", "--yes", "--timeout=1m", "--ttl=4s"], direct());
    command.envs([("QUORATE_FORMER_VOTERS", &*former_urls), ("QUORATE_TIMING_VOTER_TIMEOUT", "800ms")]);
    stdout_of(&mut command);
    assert_eq!(old.term(), third);
    assert!(sampler.finish().iter().all(|sample| sample.identity == "old"));

    assert_eq!(old.terminate().0, Some(0));
    eventually("the present one leads by the new list", || new.term() > third);
}
