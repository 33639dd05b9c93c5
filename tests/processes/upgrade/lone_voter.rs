//! A voter that is given by its URL alone is the voter `a` of a released program.

use quorate_testkit::candidate::{Launch, Voters, eventually};
use quorate_testkit::leader_sampler::LeaderSampler;
use quorate_testkit::process::{quorate, stdout_of};

use crate::upgrade::harness::{Program, TTL};

#[test]
#[ignore = "tier 2"]
fn unnamed_voter_works_across_versions_and_grows_to_three() {
    let Some(program) = Program::Last.built() else { return };
    let mut voters = Voters::warmed_up(1, TTL);
    let url = voters.servers[0].url();

    let old = Launch::new("old", voters.urls(), TTL)
        .flag("--allow-single-voter", "true")
        .with_program(program)
        .start();
    eventually("the released program leads", || old.leads());
    let first = old.term();
    let plain = Launch::new("plain", [("", ""); 0], TTL).flag("--voter", &url).start();
    let sampler = LeaderSampler::watch(&[&old, &plain]);
    eventually("the present program stands by", || plain.sees_leader("old"));

    old.resign(&["--for", "10m"]);
    eventually("they have changed places", || plain.term() > first && old.sees_leader("plain"));
    sampler.finish();
    old.terminate();

    voters.servers.extend(Voters::new(2).servers);
    let grown = Launch::new("grown", voters.urls(), TTL).flag("--former-voter", &url).start();
    eventually("the candidate with both lists stands by", || grown.sees_leader("plain"));
    let second = plain.term();
    plain.terminate();
    eventually("it leads", || grown.term() > second);
    let third = grown.term();

    let ttl = format!("--ttl={}ms", TTL.as_millis());
    let mut change = quorate(&["change-voters", "--yes", &ttl, "--former-voter", &url], voters.urls());
    stdout_of(change.env("QUORATE_TIMING_VOTER_TIMEOUT", "600ms"));
    grown.assert_still_leads(third);

    let forgotten = Launch::new("forgotten", [("", ""); 0], TTL).flag("--voter", &url).start();
    assert!(forgotten.wait_for_log("inert")[0].to_string().contains("must never be used alone"));
    assert!(!forgotten.leads());
}

#[test]
#[ignore = "tier 2"]
fn last_release_standby_waits_for_recovered_lease() {
    let Some(program) = Program::Last.built() else { return };
    crate::faults::one_voter::assert_leader_survives_data_loss(|standby| standby.with_program(program));
}
