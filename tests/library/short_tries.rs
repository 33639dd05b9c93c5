//! Time passes while nobody watches: tries that share no connection and no knowledge, as those of separate
//! processes.
//!
//! A runtime ends with each try, as a process would. Another host is a time namespace with other offsets.

use std::process::Command;
use std::time::Duration;

use quorate::{Error, NotAcquired, Voters};
use quorate_local_redis::LocalServer;
use quorate_proto::DEFAULT_TTL;
use quorate_testkit::candidate::{
    Agent, Launch, Voters as Servers, boot_time, count, eventually, log_lines, since,
};
use quorate_testkit::process::{quorate, unshare_options};
use quorate_testkit::{ACL_RULES, Version, start};

use crate::{TTL, block_on, connect, with_timeout};

const OTHER_HOST: [&str; 5] = ["--time", "--boottime=1000", "--monotonic=1000", "--fork", "--kill-child"];
const JOB: [&str; 4] = ["--acquire-timeout", "0", "--on-exit", "exit"];

/// Ubuntu 24.04, a chroot and most containers refuse user namespaces.
fn can_fake_other_host() -> bool {
    let tried = Command::new("unshare").args(unshare_options(&OTHER_HOST)).arg("true").output();
    let can = tried.is_ok_and(|output| output.status.success());
    if !can {
        quorate_testkit::not_tested("the clocks of another host: allow user and time namespaces");
    }
    can
}

fn try_once(servers: &Servers, name: &str, ttl: Duration) -> Result<(), NotAcquired> {
    block_on(async {
        let lock = connect(servers).lock(name).ttl(ttl).identity("try");
        with_timeout(lock.try_take_explained()).await?.release().await;
        Ok(())
    })
}

fn crash(holder: Launch, servers: &Servers) {
    let holder = holder.start();
    eventually("it holds all", || holder.holds(servers.servers.len()));
    holder.crash();
    // Under `unshare` the candidate is killed a moment after its parent.
    eventually("it is gone", || !servers.servers.iter().any(has_subscriber));
}

/// Whether a candidate listens for releases there.
fn has_subscriber(server: &LocalServer) -> bool {
    !server.command(&["PUBSUB", "CHANNELS"]).unwrap().is_empty()
}

fn job(servers: &Servers, ttl: Duration) -> Launch {
    Launch::exec("job", servers.urls(), ttl, &JOB, &["true"])
}

fn logged_waits(job: Agent) -> Vec<serde_json::Value> {
    let (code, log) = job.wait_for_exit();
    assert_eq!(code, Some(0), "{log}");
    log_lines(&log, "waiting")
}

#[test]
#[ignore = "tier 2"]
fn first_try_after_ttl_succeeds_on_crashed_holders_host() {
    // A try gives the servers a fifth of that, which has to suffice on a busy machine.
    const TTL: Duration = Duration::from_secs(20);
    let servers = Servers::warmed_up(3, TTL);
    crash(Launch::new("crashed", servers.urls(), TTL), &servers);
    std::thread::sleep(TTL);
    try_once(&servers, "orders", TTL).unwrap();

    crash(Launch::new("crashed", servers.urls(), TTL), &servers);
    std::thread::sleep(TTL + TTL / 50);
    assert_eq!(logged_waits(job(&servers, TTL).start()).len(), 0);
}

#[test]
#[ignore = "tier 2"]
fn job_on_other_host_resumes_wait_of_previous_job() {
    // The first job has to find the lease key.
    const TTL: Duration = Duration::from_secs(8);
    if !can_fake_other_host() {
        return;
    }

    let servers = Servers::warmed_up(3, TTL);
    let elsewhere =
        |name| job(&servers, TTL).election(name).wrapped_in("unshare", &unshare_options(&OTHER_HOST)).start();
    crash(Launch::new("crashed", servers.urls(), TTL).election("unmarked"), &servers);
    crash(Launch::new("crashed", servers.urls(), TTL), &servers);

    let (code, log) = elsewhere("orders").wait_for_exit();
    let why = log_lines(&log, "not elected: another candidate leads");
    assert_eq!((code, why.len()), (Some(75), 1), "{log}");
    assert!(why[0]["renewed_ago_ms"].is_u64(), "{log}");
    std::thread::sleep(Duration::from_millis(why[0]["retry_in_ms"].as_u64().unwrap()) + TTL / 10);
    assert_eq!(logged_waits(elsewhere("orders")).len(), 0);

    let unmarked = elsewhere("unmarked");
    eventually("it runs", || count(&unmarked.log(), "elected") == 1);
    let reported = logged_waits(unmarked);
    assert_eq!(
        (reported.len(), &reported[0]["level"], &reported[0]["holder"]),
        (1, &"WARN".into(), &"crashed".into())
    );
    assert!(reported[0]["wait_ms"].as_u64().unwrap() > 4_000, "{reported:?}");
}

/// The job's turn in the queue comes at about the moment at which it gives up, so a single try would seldom
/// show a fault.
#[test]
#[ignore = "tier 3"]
fn skipped_job_always_logs_retry_time() {
    const TTL: Duration = Duration::from_mins(1);
    let servers = Servers::warmed_up(3, TTL);
    crash(Launch::new("crashed", servers.urls(), TTL), &servers);
    let begun = boot_time();
    while since(begun) < TTL / 10 {
        let (_, log) = job(&servers, TTL).start().wait_for_exit();
        assert!(log_lines(&log, "not elected: another candidate leads")[0]["retry_in_ms"].is_u64(), "{log}");
    }
}

/// A server that Quorate has never used, with the documented rights, which has been running for the default
/// TTL and 3 s. The simulation has the cases with several servers, because those must all respond within 0.1 s.
fn unused_server() -> (Servers, Vec<(&'static str, String)>) {
    let options = Version::Redis70.options().line(format!("user quorate on >secret {ACL_RULES}"));
    let servers = Servers { servers: vec![start(options)] };
    std::thread::sleep(DEFAULT_TTL + Duration::from_secs(3));
    let with_user = |(name, url): (_, String)| (name, url.replace("//", "//quorate:secret@"));
    let urls = servers.urls().into_iter().map(with_user).collect();
    (servers, urls)
}

#[test]
#[ignore = "tier 2"]
fn first_job_on_unused_server_does_not_wait() {
    let (_server, urls) = unused_server();
    for command in ["status", "check"] {
        let output = quorate(&[command, "--election=orders"], urls.iter().cloned()).output().unwrap();
        assert!(!output.stdout.is_empty(), "{output:?}");
    }
    assert_eq!(logged_waits(Launch::exec("job", urls, DEFAULT_TTL, &JOB, &["true"]).start()).len(), 0);
}

#[test]
#[ignore = "tier 2"]
fn first_lock_on_unused_server_skips_ttl_wait() {
    let (_server, urls) = unused_server();
    let lock = Voters::new(urls).unwrap().lock("first").wait(DEFAULT_TTL * 3 / 4);
    block_on(async { lock.take().await.unwrap().release().await });
}

/// Run by the next test, in other namespaces.
#[test]
fn print_clock_id_for_parent_test() {
    println!("clock id {:016x}", quorate_host::clock::now().clock.0);
}

#[test]
fn clock_id_is_shared_only_within_same_time_namespace() {
    let id_under = |program: &str, arguments: &[&str]| {
        let mut command = Command::new(program);
        command.args(arguments).arg(std::env::current_exe().unwrap());
        let output = command.args(["--nocapture", "print_clock_id_for_parent_test"]).output().unwrap();
        let said = String::from_utf8_lossy(&output.stdout);
        said.split_once("clock id ").unwrap_or_else(|| panic!("{output:?}")).1[..16].to_owned()
    };
    let own = format!("{:016x}", quorate_host::clock::now().clock.0);
    assert_eq!(id_under("env", &[]), own);
    if !can_fake_other_host() {
        return;
    }
    let container = unshare_options(&["--pid", "--fork", "--mount-proc"]);
    assert_eq!(id_under("unshare", &container), own);
    let elsewhere = id_under("unshare", &unshare_options(&OTHER_HOST));
    assert_ne!(elsewhere, own);
    assert_eq!(id_under("unshare", &unshare_options(&OTHER_HOST)), elsewhere);
    let hide = unshare_options(&["--mount", "sh", "-c", "mount -t tmpfs none /proc && exec \"$@\"", "sh"]);
    let without_proc = id_under("unshare", &hide);
    assert!(without_proc != own && without_proc != id_under("unshare", &hide));
}

#[test]
fn not_acquired_converts_into_error() {
    let servers = Servers::warmed_up(3, TTL);
    let pass_on = || -> Result<(), Error> { Ok(try_once(&servers, "", TTL)?) };
    assert_eq!(pass_on().unwrap_err(), try_once(&servers, "", TTL).unwrap_err().error);
}
