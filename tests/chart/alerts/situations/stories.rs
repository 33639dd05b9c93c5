//! What happens in each row of the table.

use std::fs;
use std::sync::Arc;
use std::time::Duration;

use quorate_local_redis::{LocalServer, RestartData};
use quorate_testkit::TTL;
use quorate_testkit::candidate::{Launch, Voters, eventually};
use quorate_testkit::forwarder::Forwarder;
use quorate_testkit::process::{quorate, stdout_of};

use super::service::{Service, Setup};
use super::timeline::{Scrape, Target, Timeline};

/// For rows that wait until a lease has expired. It is long enough for a machine that is busy with other
/// tests.
pub const SHORT_TTL: Duration = Duration::from_secs(4);
/// After so many minutes, the rules expect the standby and the program that they have seen.
const WARM_UP_MINUTES: usize = 5;

pub const CRON_JOB: &str = "A cron job runs every minute.";

pub fn play(situation: &str, setup: Setup) -> Timeline {
    let story: fn(Setup) -> Timeline = match situation {
        "Everything works." => |setup| start_timeline(&Service::new(setup, TTL), 0),
        CRON_JOB => cron_job,
        "The work is paused." => paused,
        "You deploy twice, and restart everything." => deployed_twice,
        "Kubernetes rolls out four times." => rolled_out_four_times,
        "After a rollout, the leader's pod is evicted every minute." => evicted_after_rollout,
        "The leader restarts cleanly twice a minute." => restart_loop,
        "The leader crashes once." => |setup| crashes(setup, 1),
        "The leader crashes every minute." => |setup| crashes(setup, 4),
        "The command fails every minute." => failing_command,
        "The standby is stopped." => standby_stopped,
        "The standby reaches no voter." => standby_cut_off,
        "The standby's worker is dead." => standby_worker_dead,
        "All workers are dead." => all_workers_dead,
        "All candidates crash at each start." => crash_loop,
        "All candidates are down." => all_down,
        "One voter restarts." => voter_restarts,
        "The only voter restarts, and the leader keeps its lease." => only_voter_restarts,
        "One voter is down." => one_voter_down,
        "Two voters are down." => two_voters_down,
        _ => panic!("no story for the row {situation:?}"),
    };

    story(setup)
}

pub fn all_show(scrapes: &[&Scrape], series: &str, value: u64) -> bool {
    scrapes.iter().all(|scrape| scrape.sum(series) == value)
}

pub fn is_healthy(service: &Service, scrapes: &[&Scrape]) -> bool {
    service.works(scrapes)
        && scrapes.iter().all(|scrape| scrape.sum("voter_up{") == scrape.sum("voters{"))
        && !scrapes.iter().any(|scrape| scrape.sum("set_able{") == 0)
}

/// Whether all candidates take part in their elections, and see no leader.
pub fn is_leaderless(scrapes: &[&Scrape]) -> bool {
    all_show(scrapes, "observed_leader{", 0) && scrapes.iter().all(|scrape| scrape.sum("set_size{") > 0)
}

fn start_timeline(service: &Service, quiet_minutes: usize) -> Timeline {
    Timeline::new(quiet_minutes, service.wait("all is well", is_healthy))
}

fn wait_for_churn_count(service: &Service, changes: u32) -> Vec<Target> {
    let what = format!("change {changes} is counted");
    service.wait(&what, |service, all| {
        is_healthy(service, all) && all.iter().any(|scrape| scrape.has_churn(changes))
    })
}

/// Stops a machine cleanly, and starts it again once the other one has taken over.
fn replace(service: &mut Service, machine: usize, start: fn(&mut Service, usize)) -> Vec<Target> {
    service.stop(machine);
    service.wait("the other one works", Service::works);
    start(service, machine);
    service.wait("the new one has joined", is_healthy)
}

/// Each pod takes three scrapes to start, and responds to one.
fn cron_job(setup: Setup) -> Timeline {
    let voters = Voters::warmed_up(3, TTL);
    let folder = tempfile::tempdir().unwrap();
    let run = |number: u32| {
        let name = format!("run-{number}");
        let done = folder.path().join(&name);
        let work = ["sh", "-c", r#"until [ -e "$0" ]; do sleep 0.05; done"#, done.to_str().unwrap()];
        let mut launch = Launch::exec(&name, voters.urls(), TTL, &["--on-exit=exit"], &work);
        if let Some(program) = setup.released {
            launch = launch.with_program(program);
        }

        let pod = launch.start();
        eventually("the job runs", || {
            let scrape = Scrape::of(&pod);
            scrape.sum(r#"work_state{election="orders",state="ready"}"#) == 1
                && scrape.sum("voter_up{") == 3
                && (number == 0 || scrape.sum("ignored_change_") > 0)
        });
        let scrapes = Some(Arc::new([Scrape::of(&pod), Scrape::of(&pod)]));
        fs::write(done, "").unwrap();
        assert_eq!(pod.wait_for_exit().0, Some(0));
        Target { service: "orders", machine: 0, revision: 0, cron_run: Some(number), scrapes }
    };

    let mut timeline = Timeline::new(0, vec![run(0)]);
    timeline.watched_minutes = 18;
    for minute in 0..18 {
        let running = run(minute + 1);
        timeline.push(60 * minute, vec![Target { scrapes: None, ..running }]);
        timeline.push(60 * minute + 45, vec![running]);
    }
    timeline
}

fn paused(setup: Setup) -> Timeline {
    let service = Service::new(setup, TTL);
    let mut timeline = start_timeline(&service, WARM_UP_MINUTES);
    for election in setup.mode.elections() {
        let mut pause = quorate(&["pause", "--for=1h", "--election", election], service.voters.urls());
        stdout_of(pause.env("QUORATE_TIMING_VOTER_TIMEOUT", "1s"));
    }
    timeline.push(
        0,
        service.wait("it is paused", |_, all| is_leaderless(all) && all_show(all, "set_leaderless{", 0)),
    );
    timeline
}

/// The leader is restarted first, so that each restart moves the work.
fn deployed_twice(setup: Setup) -> Timeline {
    let mut service = Service::new(setup, TTL);
    let mut timeline = start_timeline(&service, 0);
    for (seconds, machine) in [(0, 0), (60, 1), (120, 0), (180, 1)] {
        timeline.push(seconds, replace(&mut service, machine, Service::start_next_revision));
    }
    timeline
}

/// Each identity stops four times, which would be a loop without revisions.
fn rolled_out_four_times(setup: Setup) -> Timeline {
    let mut service = Service::of_pods(setup, TTL);
    let mut timeline = start_timeline(&service, 0);
    for (step, machine) in (0..8).zip([0, 1].into_iter().cycle()) {
        timeline.push(30 * step, replace(&mut service, machine, Service::start_next_revision));
    }
    timeline
}

/// The rollout takes the first minute.
fn evicted_after_rollout(setup: Setup) -> Timeline {
    let mut service = Service::of_pods(setup, TTL);
    let mut timeline = start_timeline(&service, 0);
    for (seconds, machine) in [(0, 1), (30, 0)] {
        timeline.push(seconds, replace(&mut service, machine, Service::start_next_revision));
    }
    for minute in 1..=4 {
        let leader = service.leader();
        replace(&mut service, leader, Service::start);
        timeline.push(60 * minute, wait_for_churn_count(&service, minute));
    }
    timeline
}

/// Of seven restarts, at least four are of the same identity.
fn restart_loop(setup: Setup) -> Timeline {
    let mut service = Service::new(setup, TTL);
    let mut timeline = start_timeline(&service, 0);
    for step in 0..7 {
        let leader = service.leader();
        timeline.push(30 * step, replace(&mut service, leader, Service::start));
    }
    timeline.push(195, wait_for_churn_count(&service, 4));
    timeline
}

fn crashes(setup: Setup, times: u32) -> Timeline {
    let mut service = Service::new(setup, SHORT_TTL);
    let mut timeline = start_timeline(&service, 0);
    for minute in 0..times {
        let leader = service.leader();
        service.crash(leader);
        service.wait("the lease has expired", Service::works);
        service.start(leader);
        timeline.push(60 * minute, wait_for_churn_count(&service, minute + 1));
    }
    timeline
}

fn failing_command(setup: Setup) -> Timeline {
    let service = Service::new(setup, TTL);
    let mut timeline = start_timeline(&service, 0);
    let series = format!(r#"term{{election="{}"}}"#, setup.mode.elections()[0]);
    for minute in 0..4 {
        let before = service.wait("it works", Service::works);
        let term = before[0].scrapes.as_ref().unwrap()[1].sum(&series);
        service.kill_command();
        let is_next = |service: &Service, all: &[&Scrape]| {
            is_healthy(service, all) && all.iter().all(|one| one.sum(&series) > term)
        };
        service.wait("the command runs again", is_next);
        timeline.push(60 * minute, wait_for_churn_count(&service, minute + 1));
    }
    timeline
}

fn standby_stopped(setup: Setup) -> Timeline {
    let mut service = Service::new(setup, TTL);
    let mut timeline = start_timeline(&service, WARM_UP_MINUTES);
    service.stop(1);
    timeline.push(0, service.wait("the other one works", is_healthy));
    timeline
}

fn standby_cut_off(setup: Setup) -> Timeline {
    let mut service = Service::new(setup, SHORT_TTL);
    service.wait("all is well", is_healthy);
    service.stop(1);
    service.links = service.voters.servers.iter().map(|server| Forwarder::to(server.port())).collect();
    service.start(1);
    let mut timeline = start_timeline(&service, WARM_UP_MINUTES);
    service.links.iter().for_each(Forwarder::cut);
    let is_cut_off = |service: &Service, all: &[&Scrape]| {
        is_healthy(service, &all[..1]) && is_leaderless(&all[1..]) && all[1].sum("voter_up{") == 0
    };
    timeline.push(0, service.wait("the standby is cut off", is_cut_off));
    service.links.iter().for_each(Forwarder::heal);
    timeline
}

fn standby_worker_dead(setup: Setup) -> Timeline {
    let mut service = Service::new(setup, TTL);
    let mut timeline = start_timeline(&service, WARM_UP_MINUTES);
    service.kill_worker(1);
    let is_noticed =
        |service: &Service, all: &[&Scrape]| is_healthy(service, &all[..1]) && all[1].sum("set_able{") == 0;
    timeline.push(0, service.wait("the standby has noticed", is_noticed));
    timeline
}

fn all_workers_dead(setup: Setup) -> Timeline {
    let mut service = Service::new(setup, SHORT_TTL);
    let mut timeline = start_timeline(&service, WARM_UP_MINUTES);
    service.kill_worker(1);
    service.kill_worker(0);
    let is_noticed =
        |_: &Service, all: &[&Scrape]| all_show(all, "set_able{", 0) && all_show(all, "observed_leader{", 0);
    timeline.push(0, service.wait("both have noticed", is_noticed));
    timeline
}

/// The former leader is never scraped again. The other one is, for 30 s in every two minutes, before it has
/// reached a voter.
fn crash_loop(setup: Setup) -> Timeline {
    let mut service = Service::new(setup, TTL);
    let mut timeline = start_timeline(&service, WARM_UP_MINUTES);
    service.crash(0);
    service.voters.servers.iter_mut().for_each(LocalServer::kill);
    for seconds in (0..6_u32).map(|round| round * 120) {
        service.crash(1);
        timeline.push(seconds.saturating_sub(60), service.wait("both are down", |_, _| true));
        service.start(1);
        timeline.push(seconds + 30, service.wait("it has started", |_, all| is_leaderless(all)));
    }
    service.crash(1);
    timeline.push(660, service.wait("both are down", |_, _| true));
    timeline
}

fn all_down(setup: Setup) -> Timeline {
    let mut service = Service::new(setup, TTL);
    let mut timeline = start_timeline(&service, WARM_UP_MINUTES);
    service.crash(1);
    service.crash(0);
    timeline.push(0, service.wait("both are down", |_, _| true));
    timeline
}

fn voter_restarts(setup: Setup) -> Timeline {
    let mut service = Service::new(setup, TTL);
    service.start_neighbour();
    let mut timeline = start_timeline(&service, 0);
    service.voters.servers[0].restart(RestartData::Empty).unwrap();
    let has_noticed =
        |scrape: &Scrape| scrape.sum("voter_amnesia_total{") > 0 && scrape.sum("voter_up{") == 3;
    eventually("the neighbour has noticed", || has_noticed(&Scrape::of(service.neighbour.as_ref().unwrap())));
    let is_noticed = |service: &Service, all: &[&Scrape]| {
        is_healthy(service, all) && all.iter().all(|one| has_noticed(one))
    };
    timeline.push(0, service.wait("both have noticed", is_noticed));
    timeline
}

fn only_voter_restarts(setup: Setup) -> Timeline {
    // A recovery has a twentieth of the TTL, also on a busy machine.
    let mut service = Service::with_one_voter(setup, Duration::from_secs(40));
    let mut timeline = start_timeline(&service, WARM_UP_MINUTES);
    service.voters.servers[0].restart(RestartData::Empty).unwrap();
    let has_recovered = |service: &Service, all: &[&Scrape]| {
        is_healthy(service, all) && all.iter().all(|one| one.sum("recoveries_total{") >= one.sum("set_led{"))
    };
    timeline.push(0, service.wait("each lease is recovered", has_recovered));
    timeline
}

fn one_voter_down(setup: Setup) -> Timeline {
    let mut service = Service::new(setup, TTL);
    service.start_neighbour();
    let mut timeline = start_timeline(&service, 0);
    service.voters.servers[0].kill();
    eventually("the neighbour has noticed", || {
        Scrape::of(service.neighbour.as_ref().unwrap()).sum("voter_up{") == 2
    });
    timeline.push(
        0,
        service.wait("both have noticed", |service, all| service.works(all) && all_show(all, "voter_up{", 2)),
    );
    timeline
}

fn two_voters_down(setup: Setup) -> Timeline {
    let mut service = Service::new(setup, SHORT_TTL);
    let mut timeline = start_timeline(&service, WARM_UP_MINUTES);
    service.voters.servers[..2].iter_mut().for_each(LocalServer::kill);
    timeline
        .push(0, service.wait("nobody leads", |_, all| is_leaderless(all) && all_show(all, "voter_up{", 1)));
    timeline
}
