//! Time passes while nobody watches: tries that share no connection and no knowledge, as those of separate processes.
//!
//! A runtime ends with each try, as a process would. Another host is a time namespace with other offsets.

use std::process::Command;
use std::time::Duration;

use futures_util::future::join_all;
use quorate::{Error, NotAcquired, Voters};
use quorate_local::{LocalServer, RestartData};
use quorate_proto::{Operation, PollOptions, VoterRequest};
use quorate_testkit::candidate::{
    Agent, Launch, Voters as Servers, boot, count, eventually, has_lease, lines, since,
};
use quorate_testkit::process::quorate;
use quorate_testkit::{RIGHTS, Version, start};

use crate::{TTL, WAIT_TIMEOUT, block_on, connect, soon};

const OTHER_HOST: [&str; 7] =
    ["--user", "--map-root-user", "--time", "--boottime=1000", "--monotonic=1000", "--fork", "--kill-child"];
const JOB: [&str; 4] = ["--acquire-timeout", "0", "--on-exit", "exit"];

/// Ubuntu 24.04, a chroot and most containers refuse user namespaces.
fn has_other_host() -> bool {
    let tried = Command::new("unshare").args(OTHER_HOST).arg("true").output();
    let can = tried.is_ok_and(|output| output.status.success());
    if !can {
        quorate_testkit::not_tested("the clocks of another host: allow user and time namespaces");
    }
    can
}

/// One try. It is repeated only if a busy machine made it time out, which shows nothing about the name.
fn try_once(servers: &Servers, name: &str, ttl: Duration) -> Result<(), NotAcquired> {
    let begun = boot();
    let mut has_timed_out = false;
    loop {
        let tried = block_on(async {
            let lock = connect(servers).lock(name).ttl(ttl).identity("try");
            soon(lock.try_take_explained()).await?.release().await;
            Ok::<_, NotAcquired>(())
        });
        has_timed_out = match tried.as_ref().err().map(|refused| (&refused.error, refused.retry_in)) {
            Some(
                (Error::Undecided { .. } | Error::VotersMissing { .. }, _)
                | (Error::VotersStarted { .. }, None),
            ) => true,
            // The try before has ended between its grants and their release.
            Some((Error::Locked { holder: Some(holder), .. }, _)) => {
                has_timed_out && holder.identity.as_deref() == Some("try")
            }
            _ => false,
        };
        if !has_timed_out || since(begun) >= WAIT_TIMEOUT {
            return tried;
        }
    }
}

fn crash(holder: Launch, servers: &Servers) {
    let holder = holder.start();
    eventually("it holds all", || holder.holds(servers.servers.len()));
    holder.crash();
    // Under `unshare` the candidate is killed a moment after its parent.
    eventually("it is gone", || !servers.servers.iter().any(is_heard));
}

/// Whether a candidate listens for releases there.
fn is_heard(server: &LocalServer) -> bool {
    !server.command(&["PUBSUB", "CHANNELS"]).unwrap().is_empty()
}

fn job(servers: &Servers, ttl: Duration) -> Launch {
    Launch::exec("job", servers.urls(), ttl, &JOB, &["true"])
}

fn waits(job: Agent) -> Vec<serde_json::Value> {
    let (code, log) = job.ended();
    assert_eq!(code, Some(0), "{log}");
    lines(&log, "waiting")
}

#[test]
fn on_the_host_of_a_crashed_holder_the_first_try_after_the_ttl_succeeds() {
    let servers = Servers::experienced(3, TTL);
    crash(Launch::new("crashed", servers.urls(), TTL), &servers);
    std::thread::sleep(TTL);
    try_once(&servers, "orders", TTL).unwrap();

    crash(Launch::new("crashed", servers.urls(), TTL), &servers);
    std::thread::sleep(TTL + TTL / 50);
    assert_eq!(waits(job(&servers, TTL).start()).len(), 0);
}

#[test]
fn on_another_host_the_first_try_says_when_the_next_one_succeeds() {
    if !has_other_host() {
        return;
    }
    let servers = Servers::experienced(3, TTL);
    crash(Launch::new("crashed", servers.urls(), TTL).under("unshare", &OTHER_HOST), &servers);
    eventually("its lease keys are gone", || !servers.servers.iter().any(has_lease));
    std::thread::sleep(TTL / 10);
    let refused = try_once(&servers, "orders", TTL).unwrap_err();
    let Error::Locked { holder: Some(holder), .. } = &refused.error else { panic!("{refused}") };
    assert_eq!((holder.identity.as_deref(), holder.retry_in), (Some("crashed"), refused.retry_in));
    assert!(holder.renewed_ago.unwrap() >= TTL, "{refused}");
    let retry_in = refused.retry_in.unwrap();
    assert!(retry_in > TTL / 2 && retry_in < TTL + TTL / 50, "{refused}");
    std::thread::sleep(retry_in + TTL / 10);
    try_once(&servers, "orders", TTL).unwrap();
}

const ACCOUNTS: [&str; 5] = ["account-1", "account-2", "account-3", "account-4", "account-5"];

/// A holder of each of `ACCOUNTS`, on another host.
fn hold_accounts(servers: &Servers) -> [Agent; 5] {
    let launch =
        |name| Launch::new("crashed", servers.urls(), TTL).election(name).under("unshare", &OTHER_HOST);
    let holders = ACCOUNTS.map(|name| launch(name).start());
    eventually("they hold all", || holders.iter().all(|holder| holder.holds(servers.servers.len())));
    holders
}

/// For how long the marks of this host show each later account to be unchanged, at one voter.
fn watched_for(servers: &Servers) -> Vec<Option<Duration>> {
    let voter = quorate_redis::Voter::new(quorate_testkit::settings(&servers.servers[0].url()));
    let send_request = |name: &&str| {
        let scope = quorate_redis::Scope::new("quorate", name, ["a", "b", "c"], "a");
        let options = PollOptions { asks_marks: true, ..PollOptions::default() };
        let sent = Some(quorate_host::clock::now().into());
        let request = VoterRequest { sent, ..Operation::Observe { proposal: Some(1), options }.into() };
        let voter = &voter;
        async move {
            quorate_testkit::observation(
                voter.send_request(&scope, &request, "", WAIT_TIMEOUT).await.response,
            )
            .unchanged
        }
    };
    block_on(join_all(ACCOUNTS[1..].iter().map(send_request)))
}

#[test]
fn lock_all_watches_the_later_names_while_it_waits_for_the_first_and_counts_only_from_their_crash() {
    if !has_other_host() {
        return;
    }
    let servers = Servers::experienced(3, TTL);
    let [first, later @ ..] = hold_accounts(&servers);
    let voters = connect(&servers);
    let waiter = std::thread::spawn(move || {
        block_on(async { voters.lock_all(ACCOUNTS).ttl(TTL).take().await.map(drop) })
    });
    std::thread::sleep(TTL);
    let crashed = boot();
    later.into_iter().for_each(Agent::crash);
    eventually("a ttl has been watched", || {
        watched_for(&servers).iter().all(|watched| *watched >= Some(TTL))
    });
    // A holder that is starved may have renewed last some time before its crash, but not a whole ttl.
    assert!(since(crashed) >= TTL / 4);
    assert!(!waiter.is_finished());
    drop(first);
    eventually("it has all", || waiter.is_finished());
    waiter.join().unwrap().unwrap();
}

#[test]
fn after_a_crash_on_another_host_the_second_try_of_lock_all_gets_every_name() {
    if !has_other_host() {
        return;
    }
    let servers = Servers::experienced(3, TTL);
    hold_accounts(&servers).into_iter().for_each(Agent::crash);
    eventually("they are gone", || !servers.servers.iter().any(is_heard));
    let try_all =
        || block_on(async { connect(&servers).lock_all(ACCOUNTS).ttl(TTL).try_take().await.map(drop) });
    let is_locked = |tried: &Result<(), Error>| matches!(tried, Err(Error::Locked { .. }));
    eventually("a try is refused", || is_locked(&try_all()));
    // One try for each name would be needed without the marks. A busy machine may spoil one.
    let succeeds_after_a_ttl = |_| {
        std::thread::sleep(TTL + TTL / 5);
        try_all().is_ok()
    };
    assert!((0..3).any(succeeds_after_a_ttl));
}

#[test]
fn a_job_that_gives_up_on_another_host_leaves_its_marks_and_one_without_them_says_how_long_it_waits() {
    // The first job has to find the lease key.
    const TTL: Duration = Duration::from_secs(8);
    if !has_other_host() {
        return;
    }
    let servers = Servers::experienced(3, TTL);
    let elsewhere = |name| job(&servers, TTL).election(name).under("unshare", &OTHER_HOST).start();
    crash(Launch::new("crashed", servers.urls(), TTL).election("unmarked"), &servers);
    crash(Launch::new("crashed", servers.urls(), TTL), &servers);
    let (code, log) = elsewhere("orders").ended();
    let why = lines(&log, "not elected: another candidate leads");
    assert_eq!((code, why.len()), (Some(75), 1), "{log}");
    assert!(why[0]["renewed_ago_ms"].is_u64(), "{log}");
    std::thread::sleep(Duration::from_millis(why[0]["retry_in_ms"].as_u64().unwrap()) + TTL / 10);
    assert_eq!(waits(elsewhere("orders")).len(), 0);

    let unmarked = elsewhere("unmarked");
    eventually("it runs", || count(&unmarked.log(), "elected") == 1);
    let reported = waits(unmarked);
    assert_eq!(
        (reported.len(), &reported[0]["level"], &reported[0]["holder"]),
        (1, &"WARN".into(), &"crashed".into())
    );
    assert!(reported[0]["wait_ms"].as_u64().unwrap() > 4_000, "{reported:?}");
}

/// Its turn in the queue comes at about the moment at which it gives up, so a single try would seldom show a fault.
#[test]
#[ignore = "takes long"]
fn a_job_that_gives_up_always_says_when_to_try_again() {
    const TTL: Duration = Duration::from_mins(1);
    let servers = Servers::experienced(3, TTL);
    crash(Launch::new("crashed", servers.urls(), TTL), &servers);
    let begun = boot();
    while since(begun) < TTL / 10 {
        let (_, log) = job(&servers, TTL).start().ended();
        assert!(lines(&log, "not elected: another candidate leads")[0]["retry_in_ms"].is_u64(), "{log}");
    }
}

#[test]
fn a_lock_that_is_cancelled_leaves_its_marks() {
    const TTL: Duration = Duration::from_mins(1);
    if !has_other_host() {
        return;
    }
    let servers = Servers::experienced(3, TTL);
    crash(Launch::new("crashed", servers.urls(), TTL).under("unshare", &OTHER_HOST), &servers);
    let marks = |server: &LocalServer| server.command(&["HGET", "quorate:memory", "~orders"]).unwrap();
    let own = format!("{:016x}", quorate_host::clock::now().clock.0);
    block_on(async {
        let taking = tokio::spawn(connect(&servers).lock("orders").ttl(TTL).take());
        eventually("it waits", || servers.servers.iter().all(is_heard));
        assert!(!servers.servers.iter().any(|server| marks(server).contains(&own)));
        taking.abort();
        eventually("a quorum has its mark", || {
            servers.servers.iter().filter(|server| marks(server).contains(&own)).count() >= 2
        });
    });
}

#[test]
fn a_voter_that_has_just_fallen_silent_does_not_delay_the_error() {
    // Its voter timeout is half a minute.
    const TTL: Duration = Duration::from_mins(10);
    let servers = Servers::new(3);
    block_on(async {
        let begun = boot();
        let taking =
            tokio::spawn(connect(&servers).lock("young").ttl(TTL).wait(Duration::from_secs(3)).take());
        let has_floor = |server| !quorate_testkit::candidate::field(server, ":floor").is_empty();
        eventually("it has read them", || servers.servers.iter().all(has_floor));
        servers.stop(2..3);
        assert_eq!(
            soon(taking).await.unwrap().unwrap_err(),
            Error::VotersStarted { lock: "young".to_owned() }
        );
        assert!(since(begun) < TTL / 40, "{:?}", since(begun));
    });
    servers.resume(2..3);
}

/// One try is refused for young voters, and the next one, when the first said, succeeds.
fn succeeds_when_it_says(servers: &Servers, longest: Duration) {
    let refused = try_once(servers, "first", TTL).unwrap_err();
    assert_eq!(refused.error, Error::VotersStarted { lock: "first".to_owned() });
    let retry_in = refused.retry_in.unwrap();
    assert!(retry_in <= longest + longest / 50, "{refused}");
    std::thread::sleep(retry_in + TTL / 10);
    try_once(servers, "second", TTL).unwrap();
}

#[test]
fn after_a_flush_the_second_try_succeeds_a_ttl_after_the_first() {
    let servers = Servers::experienced(3, TTL);
    for server in &servers.servers {
        server.command(&["FLUSHALL"]).unwrap();
    }
    succeeds_when_it_says(&servers, TTL);
}

#[test]
fn next_to_a_dead_voter_and_a_restarted_one_the_second_try_succeeds_two_ttls_after_the_first() {
    let mut servers = Servers::experienced(3, TTL);
    servers.servers[2].kill();
    servers.servers[0].restart(RestartData::Empty).unwrap();
    succeeds_when_it_says(&servers, 2 * TTL);
}

#[test]
fn one_try_gives_a_restarted_voter_its_floor_and_takes_the_lock() {
    let mut servers = Servers::experienced(3, TTL);
    servers.servers[0].restart(RestartData::Empty).unwrap();
    try_once(&servers, "orders", TTL).unwrap();
}

#[test]
fn a_longer_ttl_than_any_before_costs_no_wait_on_a_memory_of_that_age_and_delays_no_other_name() {
    let servers = Servers::new(3);
    block_on(async { soon(connect(&servers).lock("short").ttl(TTL).take()).await.unwrap().release().await });
    let refused = try_once(&servers, "longest", Duration::from_mins(10)).unwrap_err();
    assert!(matches!(refused.error, Error::VotersStarted { .. }), "{refused}");
    try_once(&servers, "short", TTL).unwrap();
    // Nobody watches.
    std::thread::sleep(2 * TTL + TTL / 10);
    try_once(&servers, "long", 3 * TTL).unwrap();
}

#[test]
fn a_free_name_is_not_starved_by_a_busy_one_of_its_group() {
    let group = quorate_proto::group_of("busy");
    let name = (0..1_000_000)
        .map(|number| format!("free-{number}"))
        .find(|name| quorate_proto::group_of(name) == group);
    let servers = Servers::experienced(3, TTL);
    // The busy name changes several times within each round trip of the other.
    let slow = |server: &LocalServer| quorate_testkit::forwarder::Forwarder::slow(server.port(), TTL / 100);
    let links: Vec<_> = servers.servers.iter().map(slow).collect();
    block_on(async {
        let near = connect(&servers);
        let busy = tokio::spawn(async move {
            loop {
                near.lock("busy").ttl(TTL).take().await.unwrap().release().await;
            }
        });
        let far = Voters::new(
            ["a", "b", "c"].into_iter().zip(links.iter().map(quorate_testkit::forwarder::Forwarder::url)),
        )
        .unwrap();
        soon(far.lock(name.unwrap()).ttl(10 * TTL).try_take()).await.unwrap().release().await;
        busy.abort();
    });
}

/// On a busy machine a voter may answer too late to count as unused. So `is_at_once` gets several sets of servers, which
/// have the documented rights, and have been running for a ttl and 3 s.
fn on_unused_servers(count: usize, is_at_once: impl Fn(&[(&str, String)]) -> bool) {
    let options = || Version::Redis70.options().line(format!("user quorate on >secret {RIGHTS}"));
    let sets = [(); 3].map(|()| Servers { servers: (0..count).map(|_| start(options())).collect() });
    std::thread::sleep(TTL + Duration::from_secs(3));
    let with_user = |(name, url): (_, String)| (name, url.replace("//", "//quorate:secret@"));
    assert!(sets.iter().any(|set| is_at_once(&set.urls().into_iter().map(with_user).collect::<Vec<_>>())));
}

#[test]
fn the_first_job_on_unused_servers_does_not_wait_also_after_status_and_check() {
    on_unused_servers(3, |urls| {
        for command in ["status", "check"] {
            let output = quorate(&[command, "--election=orders"], urls.iter().cloned()).output().unwrap();
            assert!(!output.stdout.is_empty(), "{output:?}");
        }
        waits(Launch::exec("job", urls.iter().cloned(), TTL, &JOB, &["true"]).start()).is_empty()
    });
}

#[test]
fn the_first_lock_on_five_unused_servers_needs_no_ttl() {
    on_unused_servers(5, |urls| {
        let lock = Voters::new(urls.iter().cloned()).unwrap().lock("first").ttl(TTL);
        block_on(lock.wait(TTL * 3 / 4).take()).is_ok()
    });
}

/// Run by the next test, in other namespaces.
#[test]
fn this_process_shows_its_clock_id() {
    println!("clock id {:016x}", quorate_host::clock::now().clock.0);
}

#[test]
fn processes_of_one_host_share_a_clock_id_unless_their_clocks_differ_or_are_unknown() {
    let id_under = |program: &str, arguments: &[&str]| {
        let mut command = Command::new(program);
        command.args(arguments).arg(std::env::current_exe().unwrap());
        let output = command.args(["--nocapture", "this_process_shows_its_clock_id"]).output().unwrap();
        let said = String::from_utf8_lossy(&output.stdout);
        said.split_once("clock id ").unwrap_or_else(|| panic!("{output:?}")).1[..16].to_owned()
    };
    let own = format!("{:016x}", quorate_host::clock::now().clock.0);
    assert_eq!(id_under("env", &[]), own);
    if !has_other_host() {
        return;
    }
    let container = ["--user", "--map-root-user", "--pid", "--fork", "--mount-proc"];
    assert_eq!(id_under("unshare", &container), own);
    let elsewhere = id_under("unshare", &OTHER_HOST);
    assert_ne!(elsewhere, own);
    assert_eq!(id_under("unshare", &OTHER_HOST), elsewhere);
    let hide = [
        "--user",
        "--map-root-user",
        "--mount",
        "sh",
        "-c",
        "mount -t tmpfs none /proc && exec \"$@\"",
        "sh",
    ];
    let without_proc = id_under("unshare", &hide);
    assert!(without_proc != own && without_proc != id_under("unshare", &hide));
}
