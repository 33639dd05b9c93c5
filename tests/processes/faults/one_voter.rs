//! A single voter, as allowed by `allowSingleVoter`: a leader survives a brief restart. Whatever data the
//! server loses, nobody else leads until the former leader cannot believe that it leads any more, and terms
//! grow.
//!
//! Time is `CLOCK_BOOTTIME`, which all processes of this host share. On a host that is not suspended it runs
//! as `CLOCK_MONOTONIC` does.

use std::time::Duration;

use quorate_local_redis::{LocalServer, RestartData};
use quorate_proto::observer_wait;
use quorate_testkit::candidate::{
    Agent, Launch, Voters, boot_time, eventually, is_held, leader_and_standby, log_lines, memory_field,
};
use quorate_testkit::failover::{FailoverFixture, version};
use quorate_testkit::forwarder::Forwarder;
use quorate_testkit::leader_sampler::{LeaderSample, LeaderSampler, assert_single_leader};
use quorate_testkit::process::quorate;

/// Long enough for a busy machine to renew in, short enough to wait for a quarantine.
const TTL: Duration = Duration::from_secs(2);

fn allow_single_voter(launch: Launch) -> Launch {
    launch.environment("QUORATE_ALLOW_SINGLE_VOTER", "true")
}

fn launch(voters: &Voters, identity: &str) -> Launch {
    Launch::new(identity, voters.urls(), TTL)
}

/// Waits for a leader of a later term than this one.
fn next_term(agents: &[&Agent], former: u64) -> u64 {
    let leading = || agents.iter().filter_map(|agent| agent.term()).find(|term| *term > former);
    eventually("a leader of a later term", || leading().is_some());
    leading().unwrap_or_else(|| panic!("it lost the leadership at once"))
}

/// Asserts that no successor claimed to lead while the former leader could still believe that it led.
fn assert_successor_waited(seen: &[LeaderSample], data_lost_at: Duration, former: u64) {
    let later: Vec<_> = seen.iter().filter(|sample| sample.term.is_some_and(|term| term > former)).collect();
    assert!(!later.is_empty(), "nobody was seen to lead again");
    for sample in later {
        let waited = sample.received.saturating_sub(data_lost_at);
        assert!(waited >= observer_wait(TTL), "{sample:?} only {waited:?} after the voter had forgotten");
    }
}

/// Two candidates at one voter, which loses its data during an outage that is too long for a recovery.
fn assert_data_loss_delays_election(lose_data: impl FnOnce(&mut LocalServer)) {
    let mut voters = Voters::warmed_up(1, TTL);
    let line = Forwarder::to(voters.servers[0].port());
    let [leader, standby] =
        leader_and_standby(|name| allow_single_voter(Launch::new(name, [("a", line.url())], TTL)));
    let term = leader.term().unwrap();
    let sampler = LeaderSampler::watch(&[&leader, &standby]);
    line.cut();
    let data_lost_at = boot_time();
    lose_data(&mut voters.servers[0]);
    std::thread::sleep(TTL / 2);
    line.heal();
    next_term(&[&leader, &standby], term);
    assert_successor_waited(&sampler.finish(), data_lost_at, term);
    let log = leader.terminate().1;
    assert_eq!(log_lines(&log, "lost").iter().filter(|line| line["term"] == term).count(), 1, "{log}");
}

/// The leader keeps its term through each kind of data loss, and then hands over to this standby.
pub fn assert_leader_survives_data_loss(standby: impl FnOnce(Launch) -> Launch) {
    // A recovery has a twentieth of this time, also on a busy machine.
    let ttl = Duration::from_secs(40);
    let mut voters = Voters::warmed_up(1, ttl);
    let launch =
        |name| Launch::new(name, voters.urls(), ttl).environment("QUORATE_TIMING_OBSERVE_INTERVAL", "500ms");

    let leader = launch("leader").start();
    eventually("it leads", || leader.leads());
    let standby = standby(allow_single_voter(launch("standby"))).start();
    eventually("the standby sees it", || standby.sees_leader("leader"));
    let term = leader.term();

    let losses: [fn(&mut LocalServer); 4] = [
        |server| server.restart(RestartData::Saved).unwrap(),
        |server| server.restart(RestartData::Empty).unwrap(),
        |server| drop(server.command(&["FLUSHALL"]).unwrap()),
        |server| back_up(server),
    ];
    for (earlier, lose_data) in (0..).zip(losses) {
        lose_data(&mut voters.servers[0]);
        eventually("the lease is recovered", || {
            leader.metric("quorate_recoveries_total") > f64::from(earlier)
        });
        assert!(leader.metric("quorate_voter_amnesia_total") > f64::from(earlier));
        leader.assert_still_leads(term);
        eventually("the standby sees it", || standby.sees_leader("leader"));
    }

    assert!(log_lines(&standby.log(), "elected").is_empty());
    let log = leader.terminate().1;
    assert!(log.contains("or a backup"), "{log}");
    eventually("the standby leads", || standby.term() > term);
}

fn back_up(server: &LocalServer) {
    server.command(&["CONFIG", "SET", "repl-diskless-sync-delay", "0"]).unwrap();
    let mut backup = std::process::Command::new("redis-cli");
    backup.arg("-s").arg(server.socket()).arg("--rdb").arg(server.directory().join("backup.rdb"));
    assert!(backup.output().unwrap().status.success());
}

#[test]
fn leader_survives_restarts_flushes_and_backups() {
    assert_leader_survives_data_loss(|standby| standby);
}

#[test]
fn empty_voter_restart_delays_election_until_lease_expires() {
    assert_data_loss_delays_election(|voter| voter.restart(RestartData::Empty).unwrap());
}

/// The voter's saved data may be older than its last response.
#[test]
#[ignore = "tier 2"]
fn voter_restart_with_data_delays_election_until_lease_expires() {
    assert_data_loss_delays_election(|voter| voter.restart(RestartData::Saved).unwrap());
}

#[test]
#[ignore = "tier 2"]
fn voter_flush_delays_election_until_lease_expires() {
    assert_data_loss_delays_election(|voter| drop(voter.command(&["FLUSHALL"]).unwrap()));
}

/// The leader knows nothing of it: only the wait keeps the other one from leading alongside it.
#[test]
#[ignore = "tier 2"]
fn standby_waits_for_partitioned_leader_after_flush() {
    let voters = Voters::warmed_up(1, TTL);
    let line = Forwarder::to(voters.servers[0].port());
    let leader = allow_single_voter(Launch::new("leader", [("a", line.url())], TTL)).start();
    eventually("it leads", || leader.leads());
    let standby = allow_single_voter(launch(&voters, "standby")).start();
    eventually("the standby sees it", || standby.sees_leader("leader"));
    let term = leader.term().unwrap();
    let sampler = LeaderSampler::watch(&[&leader, &standby]);
    let renewals = version(&voters.servers[0]);
    eventually("a renewal", || version(&voters.servers[0]) > renewals);
    line.cut();
    let data_lost_at = boot_time();
    voters.servers[0].command(&["FLUSHALL"]).unwrap();
    eventually("the standby leads", || standby.leads());
    line.heal();
    let seen = sampler.finish();
    assert_successor_waited(&seen, data_lost_at, term);
    assert_old_leader_continued(&seen, data_lost_at);
}

/// Guards against a vacuous pass: the old leader must have kept leading after the data loss.
fn assert_old_leader_continued(seen: &[LeaderSample], data_lost_at: Duration) {
    let is_believer =
        |sample: &LeaderSample| sample.identity == "leader" && sample.sent > data_lost_at + TTL / 4;
    assert!(seen.iter().any(is_believer), "the leader stepped down early");
}

/// A replica that has only just started would pass for a restart of its primary.
fn with_old_replica() -> FailoverFixture {
    let fixture = FailoverFixture::new(1, 1, TTL);
    std::thread::sleep(TTL);
    fixture
}

/// The replica knows nothing of the leadership at all, and neither do the candidates that find it.
#[test]
#[ignore = "tier 2"]
fn lossy_voter_failover_delays_election_and_raises_term() {
    let fixture = with_old_replica();
    fixture.split(0);
    let [leader, standby] = leader_and_standby(|name| allow_single_voter(fixture.launch(name)));
    let term = leader.term().unwrap();
    assert!(
        memory_field(&fixture.replicas[0], ":highest").parse::<u64>().unwrap() < term,
        "the replica missed it"
    );
    let sampler = LeaderSampler::watch(&[&leader, &standby]);
    let data_lost_at = boot_time();
    fixture.fail_over(0);
    let next = next_term(&[&leader, &standby], term);
    assert_successor_waited(&sampler.finish(), data_lost_at, term);

    // Now with nobody left who remembers.
    leader.crash();
    standby.crash();
    let stranger = allow_single_voter(fixture.launch("stranger")).start();
    eventually("it leads", || stranger.leads());
    assert!(stranger.term().unwrap() > next);
}

#[test]
#[ignore = "tier 2"]
fn voter_failover_and_failback_each_delay_election() {
    let fixture = with_old_replica();
    let primary = &fixture.voters.servers[0];
    let replica = &fixture.replicas[0];
    let [leader, standby] = leader_and_standby(|name| allow_single_voter(fixture.launch(name)));
    let agents = [&leader, &standby];

    let sampler = LeaderSampler::watch(&agents);
    fixture.split(0);
    let then = version(replica);
    eventually("the replica misses two renewals", || version(primary) >= then + 2);
    // As late as possible: on a busy machine a lease may lapse by itself.
    let first = next_term(&agents, 0);
    let data_lost_at = boot_time();
    fixture.fail_over(0);
    let second = next_term(&agents, first);
    assert_successor_waited(&sampler.finish(), data_lost_at, first);

    let sampler = LeaderSampler::watch(&agents);
    fixture.promote_old_primary(0);
    let then = version(primary);
    eventually("the old primary misses two renewals", || version(replica) >= then + 2);
    let second = next_term(&agents, second - 1);
    let data_lost_at = boot_time();
    fixture.fail_back(0);
    next_term(&agents, second);
    assert_successor_waited(&sampler.finish(), data_lost_at, second);
}

/// The original server returns without the leadership that it had stored. No client has contacted the
/// replica, and a new candidate has no earlier state to compare. Only the replication history differs.
#[test]
#[ignore = "tier 2"]
fn newcomer_waits_after_unobserved_voter_failover_and_failback() {
    let fixture = with_old_replica();
    fixture.split(0);
    let line = Forwarder::to(fixture.voters.servers[0].port());
    let leader = allow_single_voter(Launch::new("leader", [("a", line.url())], TTL)).start();
    eventually("it leads", || leader.leads());
    let term = leader.term().unwrap();
    // From now on: on a busy machine its lease is over before the newcomer has started.
    let of_leader = LeaderSampler::watch(&[&leader]);
    let renewals = version(&fixture.voters.servers[0]);
    eventually("a renewal", || version(&fixture.voters.servers[0]) > renewals);
    line.cut();
    let data_lost_at = boot_time();
    fixture.promote_old_primary(0);
    assert!(!is_held(&fixture.voters.servers[0]), "as before anybody led");
    let newcomer = allow_single_voter(fixture.launch("newcomer")).start();
    let of_newcomer = LeaderSampler::watch(&[&newcomer]);
    eventually("the newcomer leads", || newcomer.leads());
    let seen = [of_newcomer.finish(), of_leader.finish()].concat();
    assert_single_leader(&seen);
    assert!(newcomer.term().unwrap() > term);
    assert_successor_waited(&seen, data_lost_at, term);
    assert_old_leader_continued(&seen, data_lost_at);
}

#[test]
fn status_warns_about_single_voter() {
    let voters = Voters::warmed_up(1, TTL);
    let status = |format: &str| {
        let line = ["status", "--election=orders", "--allow-single-voter=true", "-o", format];
        let output =
            quorate(&line, voters.urls()).env("QUORATE_TIMING_VOTER_TIMEOUT", "2s").output().unwrap();
        assert_eq!(output.status.code(), Some(0));
        String::from_utf8(output.stdout).unwrap()
    };
    for expected in [status("table"), status("json")] {
        assert!(expected.contains("a: is the only voter"), "{expected}");
        assert!(expected.contains("for about one TTL after a failover or a slow restart"), "{expected}");
    }

    let leader = Launch::new("one", voters.urls(), TTL).start();
    eventually("it leads", || leader.leads());
    eventually("the margin is shown", || status("table").contains("1 holds the leader's lease"));
}
