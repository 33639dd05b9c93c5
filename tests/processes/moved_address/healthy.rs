//! Set-ups whose address has not moved. The checks must stop no work, and are reported only while they fail.

use std::net::Ipv4Addr;
use std::time::Duration;

use quorate_local_redis::{ReservedPort, RestartData};
use quorate_testkit::candidate::{Agent, Launch, Voters, eventually};
use quorate_testkit::forwarder::Forwarder;
use quorate_testkit::lease_client::Client;
use quorate_testkit::process::{quorate, stdout_of};
use quorate_testkit::{Version, back_up};
use serde_json::json;

use super::fixture::{Fixture, Target};
use super::{FOLLOWS, MOVED, TTL, assert_logged, side_by_side};

/// No request times out on a busy machine.
const LONG_TTL: Duration = Duration::from_secs(20);
const CHECKS_FAIL: &str = "cannot check whether the voter's address has moved";
const CHECKS_WORK: &str = "the voter's address can be checked again";

#[derive(Clone, Copy, Debug)]
enum Setup {
    Plain,
    SeveralProxies,
    ReplicaBehindAddress,
    NewConnectionsAreRefused,
    NewConnectionsHang,
    MaxClients,
    ChangedPassword,
    FullServer,
}

#[derive(Clone, Copy, Debug)]
enum DataLoss {
    Flush,
    BriefRestart,
    Backup,
}

/// Waits for four renewals, and so for two checks, of which at least one has connected.
fn await_checks(fixture: &mut Fixture) {
    let renewals = |all: &Fixture| {
        all.candidate("leader").metric("quorate_voter_request_duration_seconds_count{operation=\"confirm\"}")
    };
    let enough = renewals(fixture) + 4.0;
    let connections = fixture.address.accepted();
    fixture.watch_until("four renewals", |all| renewals(all) >= enough, fixture.ttl);
    assert!(fixture.address.accepted() > connections, "the leader has not checked");
}

fn shows_failing_checks(fixture: &Fixture) -> bool {
    fixture.candidate("leader").metric("quorate_voter_address_check_failing{voter=\"a\"}") > 0.0
}

/// The warnings and errors in the log, except about failing checks, and the error counters that are not 0.
fn complaints(agent: &Agent) -> Vec<String> {
    let log = agent.log();
    let lines = log.lines().filter(|line| line.contains("\"WARN\"") || line.contains("\"ERROR\""));
    let lines = lines.filter(|line| !line.contains(CHECKS_FAIL));
    let metrics = agent.send_request("/metrics").1;
    let counters = metrics.lines().filter(|line| line.starts_with("quorate_voter_errors_total"));
    lines.chain(counters.filter(|line| !line.ends_with(" 0"))).map(str::to_owned).collect()
}

#[test]
#[ignore = "tier 2"]
fn checks_do_no_harm_and_failure_is_logged_once() {
    let rows = [
        Setup::Plain,
        Setup::SeveralProxies,
        Setup::ReplicaBehindAddress,
        Setup::NewConnectionsAreRefused,
        Setup::NewConnectionsHang,
        Setup::MaxClients,
        Setup::ChangedPassword,
        Setup::FullServer,
    ];
    side_by_side(rows, |setup| {
        let mut fixture = Fixture::unused(Target::Replica, Version::Redis70).warmed_up(LONG_TTL);
        let proxies = [(); 2].map(|()| Forwarder::to(fixture.old.port()));
        let balancer =
            Forwarder::balancing((Ipv4Addr::LOCALHOST, 0).into(), &proxies.each_ref().map(Forwarder::port));
        let closed = ReservedPort::new().unwrap();
        fixture.elect();
        let before: Vec<_> = fixture.candidates.iter().map(complaints).collect();

        let lead_to = |port| fixture.address.redirect_new_connections(port);
        let run = |words: &[&str]| drop(fixture.old.command(words).unwrap());
        match setup {
            Setup::Plain => {}
            Setup::SeveralProxies => lead_to(balancer.port()),
            Setup::ReplicaBehindAddress => lead_to(fixture.new.port()),
            Setup::NewConnectionsAreRefused => lead_to(closed.number()),
            Setup::NewConnectionsHang => {
                proxies[0].cut();
                lead_to(proxies[0].port());
            }
            Setup::MaxClients => run(&["CONFIG", "SET", "maxclients", "1"]),
            Setup::ChangedPassword => run(&["ACL", "SETUSER", "quorate", "resetpass", ">other"]),
            Setup::FullServer => run(&["CONFIG", "SET", "maxmemory", "1"]),
        }
        await_checks(&mut fixture);
        let fails = matches!(
            setup,
            Setup::NewConnectionsAreRefused
                | Setup::NewConnectionsHang
                | Setup::MaxClients
                | Setup::ChangedPassword
        );
        fixture.watch_until("the metric is right", |all| shows_failing_checks(all) == fails, 2 * LONG_TTL);
        assert_logged(fixture.candidate("leader"), [(CHECKS_FAIL, fails.into())]);
        fixture.assert_never_stopped("leader");
        assert_eq!(fixture.candidates.iter().map(complaints).collect::<Vec<_>>(), before);

        // A handover does not depend on a check, either.
        fixture.terminate("leader");
        fixture.await_leader();
        assert_logged(fixture.candidate("standby"), [(MOVED, 0)]);
    });
}

#[test]
#[ignore = "tier 2"]
fn failing_checks_show_in_log_metric_and_check_until_they_work() {
    let mut fixture = Fixture::new(Target::Empty);
    fixture.elect();
    let check = |all: &Fixture| {
        let output = quorate(&["check", "--election=orders"], [("a", all.old.url())]).output().unwrap();
        String::from_utf8(output.stdout).unwrap()
    };
    assert!(!check(&fixture).contains("cannot check"));

    let closed = ReservedPort::new().unwrap();
    fixture.address.redirect_new_connections(closed.number());
    await_checks(&mut fixture);
    await_checks(&mut fixture);
    eventually("`check` reports it", || {
        check(&fixture).contains("cannot check whether the address has moved")
    });
    eventually("the metric shows it", || shows_failing_checks(&fixture));

    fixture.address.redirect_new_connections(fixture.old.port());
    eventually("the checks work again", || !shows_failing_checks(&fixture));
    assert_logged(fixture.candidate("leader"), [(CHECKS_FAIL, 1), (CHECKS_WORK, 1)]);
    fixture.assert_acl_sufficed();
}

#[test]
#[ignore = "tier 2"]
fn data_loss_is_not_taken_for_move() {
    side_by_side([DataLoss::Flush, DataLoss::BriefRestart, DataLoss::Backup], |loss| {
        // A recovery has a twentieth of the TTL, also on a busy machine.
        let mut fixture = Fixture::unused(Target::Empty, Version::Redis70).warmed_up(2 * LONG_TTL);
        fixture.environment.push(("QUORATE_TIMING_OBSERVE_INTERVAL", "500ms"));
        fixture.elect();
        match loss {
            DataLoss::Flush => drop(fixture.old.command(&["FLUSHALL"]).unwrap()),
            DataLoss::BriefRestart => fixture.old.restart(RestartData::Saved).unwrap(),
            DataLoss::Backup => back_up(&fixture.old),
        }
        eventually("the lease is recovered", || {
            fixture.candidate("leader").metric("quorate_recoveries_total") > 0.0
        });
        let before = complaints(fixture.candidate("leader"));

        await_checks(&mut fixture);
        fixture.assert_never_stopped("leader");
        assert_logged(fixture.candidate("leader"), [(MOVED, 0), (CHECKS_FAIL, 0)]);
        assert_eq!(complaints(fixture.candidate("leader")), before);
    });
}

#[test]
#[ignore = "tier 2"]
fn reset_is_not_taken_for_move_by_idle_agent() {
    let fixture = Fixture::new(Target::Empty);
    let agent = fixture.configure(Launch::agent("idle", [("a", fixture.address.url())], TTL)).start();
    let client = Client::Tcp(agent.address);
    let lock = json!({ "name": "orders", "waitMs": 30_000 });
    client.take(&lock).delete();

    let mut reset = quorate(&["reset", "--election=orders", "--ttl=8s", "--yes"], [("a", fixture.old.url())]);
    stdout_of(reset.env("QUORATE_TIMING_VOTER_TIMEOUT", "1s"));
    let connections = fixture.address.accepted();
    eventually("a lock has checked", || {
        client.take(&lock).delete();
        fixture.address.accepted() > connections
    });
    assert_logged(&agent, [(MOVED, 0), (FOLLOWS, 0)]);
}

/// Each of several voters is checked once a minute.
#[test]
#[ignore = "tier 3"]
fn change_of_voters_is_not_taken_for_move() {
    let former = Voters::warmed_up(1, TTL);
    let added = Voters::new(2);
    let servers = former.servers.iter().chain(&added.servers);
    let addresses: Vec<_> = servers.map(|server| Forwarder::to(server.port())).collect();
    let voters = || ["a", "b", "c"].into_iter().zip(addresses.iter().map(Forwarder::url));
    let former_voter = format!("a={}", addresses[0].url());
    let leader = Launch::new("leader", voters(), TTL).flag("--former-voter", &former_voter).start();
    eventually("it leads", || leader.leads());
    let term = leader.term();

    let change = ["change-voters", "--ttl=8s", "--yes", "--former-voter", &former_voter];
    stdout_of(quorate(&change, voters()).env("QUORATE_TIMING_VOTER_TIMEOUT", "1s"));
    let connections: Vec<_> = addresses.iter().map(Forwarder::accepted).collect();
    std::thread::sleep(super::SETTLING_TIME);
    eventually("each voter was checked", || {
        addresses.iter().zip(&connections).all(|(address, before)| address.accepted() > *before)
    });
    std::thread::sleep(TTL);
    leader.assert_still_leads(term);
    assert_logged(&leader, [(MOVED, 0), (FOLLOWS, 0)]);
}
