//! `--once`, as cron starts it, and as Kubernetes starts the command of an injected Job.

use std::fs;
use std::process::Command;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{Agent, Launch, Voters, count, eventually, has_lease};
use quorate_testkit::process::{Process, quorate, stdout_of};
use serde_json::{Value, json};

use crate::harness::{ExecFixture, STDERR_FILE, elector, send_signal};
use crate::{LONG_TTL, TTL, VERY_LONG_TTL};

const PROGRAM: &str = env!("CARGO_BIN_EXE_quorate");
const SKIP_WARNING: &str = "this run may be skipped on every host";
const SHORT_JOB: &str = "echo ran >> runs";
const LONG_JOB: &str = "echo ran >> runs; exec sleep 600";

/// The line of a crontab, with the file that the services of the host use. All that it prints goes to
/// [`STDERR_FILE`].
fn cron(fixture: &ExecFixture, options: &[&str], line: &str) -> Command {
    let file = "{allowSingleVoter: true, log: {level: info}, http: {listen: '127.0.0.2:0'}, timing: {voterTimeout: 10s}}";
    crate::harness::replace_atomically(&fixture.path("quorate.yaml"), file);
    let arguments = ["exec", "--once", "--election=orders", "--config=quorate.yaml", "--ttl=2m"];
    let mut command = quorate(&arguments, fixture.voters.urls());
    command.args(options).args(["--", "/bin/sh", "-c", line]).current_dir(fixture.path(""));
    command.stdout(fixture.stderr_file()).stderr(fixture.stderr_file());
    command
}

#[test]
fn successful_job_exits_0_silently_on_all_hosts() {
    let mut fixture = ExecFixture::new(VERY_LONG_TTL);
    for (nights, voters) in (1..).zip([1, 3, 5]) {
        fixture.voters = Voters::warmed_up(voters, VERY_LONG_TTL);
        // The job outlasts the other hosts, however slowly they start.
        let job = format!("{SHORT_JOB}; until [ -e end-{nights} ]; do sleep 0.05; done");
        let mut hosts =
            [(); 3].map(|()| Process(cron(&fixture, &["--hold-at-least=0"], &job).spawn().unwrap()));
        let mut codes =
            || hosts.iter_mut().filter_map(|host| host.0.try_wait().unwrap()?.code()).collect::<Vec<_>>();
        eventually("two hosts stand back", || codes().len() >= 2);
        fs::write(fixture.path(&format!("end-{nights}")), "").unwrap();
        eventually("the job ends", || codes().len() == 3);
        assert_eq!((codes(), fixture.read_file(STDERR_FILE)), (vec![0; 3], String::new()), "{voters} voters");
        assert_eq!(fixture.read_file("runs").lines().count(), nights);
    }
}

#[test]
fn once_defaults_override_file_but_not_flags_or_variables() {
    let fixture = ExecFixture::new(VERY_LONG_TTL);
    let job = || cron(&fixture, &["--hold-at-least=0"], "echo $QUORATE_ADDRESS > address");
    stdout_of(&mut job());
    assert!(fixture.read_file("address").starts_with("127.0.0.1:"));
    stdout_of(job().env("QUORATE_HTTP_LISTEN", "127.0.0.3:0").env("QUORATE_LOG_LEVEL", "info"));
    assert!(
        fixture.read_file("address").starts_with("127.0.0.3:")
            && fixture.read_file(STDERR_FILE).contains("command started")
    );
    assert_eq!(cron(&fixture, &["--hold-at-most=100ms"], LONG_JOB).status().unwrap().code(), Some(124));
}

#[test]
fn failed_cron_job_does_not_rerun_on_later_host() {
    let fixture = ExecFixture::new(VERY_LONG_TTL);
    let first = fixture.exec("first", &["--once", "--hold-at-least=1h"], "exit 7");
    eventually("it keeps the lease", || count(&first.log(), "keeping the lease") == 1);
    assert_eq!(
        fixture.exec("late", &["--once", "--conflict-exit-code=9"], SHORT_JOB).wait_for_exit().0,
        Some(9)
    );
    assert_eq!(first.terminate().0, Some(7));
}

#[test]
fn once_exits_nonzero_on_interruption_pause_or_lost_quorum() {
    let mut fixture = ExecFixture::new(LONG_TTL);
    let first = fixture.exec("first", &["--once"], LONG_JOB);
    fixture.wait_for_file("runs");
    fixture.run_cli(&["pause", "--for=1h"]);
    assert_eq!(first.wait_for_exit().0, Some(124), "it was cut off");
    assert_eq!(fixture.exec("second", &["--once"], SHORT_JOB).wait_for_exit().0, Some(75), "in a pause");
    fixture.ttl = TTL;
    fixture.voters.stop(0..2);
    let (code, log) = fixture.exec("second", &["--once"], SHORT_JOB).wait_for_exit();
    fixture.voters.resume(0..2);
    assert_eq!(code, Some(69), "{log}");
}

/// Starts `exec` with the options of an injected Job, whose variables are expanded as by the kubelet.
fn pod(fixture: &ExecFixture, name: &str, job_uid: &str, line: &str) -> Agent {
    pod_of(fixture, "report", name, job_uid, line).start()
}

fn pod_of(fixture: &ExecFixture, job_name: &str, name: &str, job_uid: &str, line: &str) -> Launch {
    let spec = json!({"template": {"spec": {"containers": [{"name": "work", "command": ["work"]}]}}});
    let job = json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "report"}, "spec": spec});
    fs::write(fixture.path("job.json"), job.to_string()).unwrap();
    let flags = ["inject", "--no-registry", "--release=leader", "--once", "--options=--hold-at-least=1h"];
    let job: Value =
        stdout_of(Command::new(PROGRAM).args(flags).arg(fixture.path("job.json"))).parse().unwrap();
    let container = &job["spec"]["template"]["spec"]["containers"][0];
    let words = container["command"].as_array().unwrap();
    let mut identity = String::new();
    let state_dir = fixture.file("");
    let mut options = Vec::new();
    for word in words.iter().filter_map(Value::as_str).skip(2).take_while(|word| *word != "--") {
        match word.split_once('=') {
            Some(("--identity", value)) => {
                identity = value.replace("$(POD_NAME)", name).replace("$(JOB_UID)", job_uid);
            }
            Some(("--state-dir", _)) => options.extend(["--state-dir", &state_dir]),
            // The fixture gives this flag, too.
            Some(("--log-level", _)) => {}
            _ => options.push(word),
        }
    }
    let label = "metadata.labels['batch.kubernetes.io/job-name']";
    let variables = container["env"].as_array().unwrap().iter();
    let launch =
        fixture.launch(&identity, &options, line).election_by_variable().environment("POD_NAME", name);
    variables
        .filter(|variable| variable["valueFrom"]["fieldRef"]["fieldPath"] == label)
        .fold(launch, |launch, variable| launch.environment(variable["name"].as_str().unwrap(), job_name))
}

#[test]
#[ignore = "tier 2"]
fn failed_job_retries_immediately_and_success_blocks_other_cluster() {
    let fixture = ExecFixture::new(VERY_LONG_TTL);
    // So many crashes would delay a service.
    for _ in 0..3 {
        assert_eq!(pod(&fixture, "a", "east", "exit 7").wait_for_exit().0, Some(7));
    }
    let retry = pod(&fixture, "a", "east", SHORT_JOB);
    eventually("it keeps the lease", || count(&retry.log(), "keeping the lease") == 1);
    assert_eq!(pod(&fixture, "a", "west", SHORT_JOB).wait_for_exit().0, Some(0));
    let (code, log) = retry.terminate();
    assert_eq!((code, count(&log, "the work has failed at each")), (Some(0), 0), "{log}");
    assert_eq!(fixture.read_file("runs"), "ran\n");
}

/// The name that a `CronJob` gives to the Job that was due so many minutes ago.
fn scheduled_job(minutes_ago: u64) -> String {
    format!("report-{}", quorate_host::clock::now().wall_us / 60_000_000 - minutes_ago)
}

/// Runs a pod of the Job until its lease is released. Returns whether it has run the command, and its log.
fn run_pod(fixture: &ExecFixture, job: &str, cluster: &str) -> (bool, String) {
    // As Kubernetes names the pod of an Indexed Job.
    let name = format!("{:.58}x2x7k", format!("{job}-0-"));
    run_until_released(pod_of(fixture, job, &name, cluster, "true"))
}

fn run_until_released(pod: Launch) -> (bool, String) {
    let pod = pod.start();
    let has_run = || count(&pod.log(), "keeping the lease") == 1;
    eventually("it has run or skipped the command", || has_run() || count(&pod.log(), "not elected") == 1);
    let has_run = has_run();
    let (code, log) = if has_run { pod.terminate() } else { pod.wait_for_exit() };
    assert_eq!(code, Some(0), "{log}");
    (has_run, log)
}

#[test]
fn late_pod_skips_run_that_job_of_same_name_has_completed() {
    let fixture = ExecFixture::new(VERY_LONG_TTL);
    let (earlier, later) = (scheduled_job(29 * 24 * 60), scheduled_job(0));
    assert!(run_pod(&fixture, &earlier, "east-1").0);
    assert!(run_pod(&fixture, &later, "east-2").0);
    // The last is the replacement of a pod that was evicted during its hold.
    for (job, uid) in [(&earlier, "west-1"), (&later, "west-2"), (&later, "east-2")] {
        let (has_run, log) = run_pod(&fixture, job, uid);
        assert!(!has_run && log.contains("has completed this run") && !log.contains("WARN"), "{log}");
    }
}

#[test]
#[ignore = "tier 2"]
fn run_is_known_by_its_job_although_pod_name_is_cut() {
    let fixture = ExecFixture::new(VERY_LONG_TTL);
    let job = |minutes_ago| format!("{}{}", "a".repeat(46), scheduled_job(minutes_ago));
    let (earlier, later) = (job(1), job(0));
    let runs = [(&earlier, "east-1"), (&later, "east-2"), (&earlier, "west-1"), (&later, "west-2")];
    assert_eq!(runs.map(|(job, uid)| run_pod(&fixture, job, uid).0), [true, true, false, false]);
}

#[test]
#[ignore = "tier 2"]
fn run_that_leaves_daemon_behind_is_not_repeated() {
    let fixture = ExecFixture::new(VERY_LONG_TTL);
    let job = scheduled_job(0);
    let pod = pod_of(&fixture, &job, "a", "east", "setsid sleep 600 &");
    assert!(run_until_released(pod.replace_argument("--pid-namespace=auto", "--children-timeout=1s")).0);
    assert!(!run_pod(&fixture, &job, "west").0);
}

#[test]
#[ignore = "tier 2"]
fn pod_without_job_name_warns_and_its_run_is_still_known() {
    let fixture = ExecFixture::new(VERY_LONG_TTL);
    let job = scheduled_job(0);
    let (has_run, log) = run_until_released(pod_of(&fixture, "", &format!("{job}-bcdfg"), "east", "true"));
    assert!(has_run && log.contains("QUORATE_JOB_NAME is not set"), "{log}");
    assert!(!run_pod(&fixture, &job, "west").0);
}

#[test]
#[ignore = "tier 2"]
fn each_nested_step_of_scheduled_job_runs() {
    let fixture = ExecFixture::new(VERY_LONG_TTL);
    let voters: Vec<_> =
        fixture.voters.urls().iter().map(|(name, url)| format!("--voter={name}={url}")).collect();
    let step =
        format!("'{PROGRAM}' exec {} --ttl=2m --once --hold-at-least=0 --election=mail", voters.join(" "));
    let line = format!("for step in a b c; do {step} -- echo $step$QUORATE_JOB_NAME >>steps; done");
    let job = scheduled_job(0);
    assert!(run_until_released(pod_of(&fixture, &job, &format!("{job}-bcdfg"), "east", &line)).0);
    assert_eq!(fixture.read_file("steps"), "a\nb\nc\n");
}

#[test]
#[ignore = "tier 2"]
fn late_pod_runs_after_failure_and_for_job_that_no_schedule_has_named() {
    let fixture = ExecFixture::new(VERY_LONG_TTL);
    let job = scheduled_job(0);
    assert_eq!(pod_of(&fixture, &job, "a", "east", "exit 7").start().wait_for_exit().0, Some(7));
    assert!(run_pod(&fixture, &job, "west").0);
    for job in ["report", "report-20270104", "report-202701040200", &scheduled_job(31 * 24 * 60)] {
        assert!(run_pod(&fixture, job, "first").0 && run_pod(&fixture, job, "second").0, "{job}");
    }
}

#[test]
#[ignore = "tier 2"]
fn late_pod_runs_with_warning_if_history_is_unreadable() {
    let fixture = ExecFixture::new(VERY_LONG_TTL);
    let job = scheduled_job(0);
    assert!(run_pod(&fixture, &job, "east").0);
    for server in &fixture.voters.servers {
        for key in server.command(&["KEYS", "*:history:*"]).unwrap().lines() {
            server.command(&["SET", key, "not a hash"]).unwrap();
        }
    }
    let (has_run, log) = run_pod(&fixture, &job, "west");
    assert!(has_run && log.contains("this pod may repeat a completed run"), "{log}");
}

#[test]
#[ignore = "tier 2"]
fn job_retry_waits_for_lease_of_previous_pod() {
    for has_crashed in [false, true] {
        let fixture = ExecFixture::new(LONG_TTL);
        let first = pod(&fixture, "a", "east", LONG_JOB);
        fixture.wait_for_file("runs");
        if has_crashed {
            send_signal(elector(&first), Signal::SIGKILL);
        }
        let retry = pod(&fixture, "b", "east", "exit 7");
        if !has_crashed {
            eventually("it sees the first pod", || count(&retry.log(), "leader changed") > 0);
            assert_eq!(pod(&fixture, "c", "west", SHORT_JOB).wait_for_exit().0, Some(0));
            first.signal(Signal::SIGTERM);
        }
        eventually("the retry runs", || count(&retry.log(), "command started") == 1);
        assert_eq!(retry.wait_for_exit().0, Some(7));
    }
}

#[test]
#[ignore = "tier 2"]
fn job_is_skipped_when_one_voter_shows_holder() {
    let fixture = ExecFixture::new(LONG_TTL);
    let site = |name: &str, cut_off: usize| {
        let mut urls = fixture.voters.urls();
        urls[cut_off].1 = format!("unix://{}", fixture.file("nowhere"));
        Launch::exec(name, urls, LONG_TTL, &["--once", "--hold-at-least=1h"], &["true"]).start()
    };
    let east = site("east", 1);
    eventually("it keeps the lease", || count(&east.log(), "keeping the lease") == 1);
    let (code, log) = site("west", 0).wait_for_exit();
    assert_eq!((code, count(&log, "command started")), (Some(0), 0), "{log}");
}

#[test]
#[ignore = "tier 2"]
fn job_waits_out_voter_outage_and_runs_once() {
    let fixture = ExecFixture::new(LONG_TTL);
    // The first outage is longer than half a ttl.
    for (host, outage) in [("first", LONG_TTL * 3 / 5), ("second", LONG_TTL / 5)] {
        fixture.voters.stop(0..3);
        let job = fixture.exec(host, &["--once", "--hold-at-least=1h"], SHORT_JOB);
        std::thread::sleep(outage);
        fixture.voters.resume(0..3);
        if host == "first" {
            eventually("it keeps the lease", || count(&job.log(), "keeping the lease") == 1);
            job.signal(Signal::SIGTERM);
        }
        let (code, log) = job.wait_for_exit();
        assert_eq!((code, fixture.read_file("runs").as_str()), (Some(0), "ran\n"), "{log}");
    }
}

#[test]
#[ignore = "tier 2"]
fn crashed_job_runs_again_on_another_host() {
    if crate::harness::isolation_modes().len() < 2 {
        return;
    }
    let fixture = ExecFixture::new(LONG_TTL);
    let options = ["--once", "--hold-at-least=1h"];
    let first = fixture.exec("first", &options, LONG_JOB);
    eventually("the history has the run", || !fixture.history().is_empty());
    send_signal(elector(&first), Signal::SIGKILL);
    eventually("the lease has expired", || !fixture.voters.servers.iter().any(has_lease));
    fs::write(fixture.path("boot_id"), "11111111-2222-4333-8444-555555555555\n").unwrap();
    let other_host = r#"mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@""#;
    let again = fixture.launch("again", &options, LONG_JOB);
    let again =
        again.wrapped_in("unshare", &["--mount", "sh", "-c", other_host, &fixture.file("boot_id")]).start();
    again.wait_for_log("command started");
}

#[test]
#[ignore = "tier 2"]
fn pod_behind_job_of_earlier_minute_exits_75_unless_its_retry_would_repeat_run() {
    let fixture = ExecFixture::new(VERY_LONG_TTL);
    // The names of these pods lack that of their Job, so only the history has it.
    let (earlier, today) = (scheduled_job(1), scheduled_job(0));
    let _hanging = pod_of(&fixture, &earlier, "a", "east-1", LONG_JOB).start();
    eventually("the history has the run", || !fixture.history().is_empty());
    for (job, expected) in [(today.as_str(), 75), (&earlier, 0), ("report", 0)] {
        let (code, log) = pod_of(&fixture, job, "b", "west", SHORT_JOB).start().wait_for_exit();
        let hints = count(&log, "exiting with 75: no host does this run");
        assert_eq!((code, hints), (Some(expected), usize::from(expected == 75)), "{job}: {log}");
    }
    let on_purpose = pod_of(&fixture, &today, "b", "west", SHORT_JOB)
        .replace_argument("--pid-namespace=auto", "--conflict-exit-code=0");
    assert_eq!(on_purpose.start().wait_for_exit().0, Some(0));
    assert_eq!(fixture.read_file("runs"), "ran\n");
}

#[test]
fn nested_once_on_name_of_its_parent_exits_75() {
    let fixture = ExecFixture::new(VERY_LONG_TTL);
    let voters: Vec<_> =
        fixture.voters.urls().iter().map(|(name, url)| format!("--voter={name}={url}")).collect();
    for (options, expected) in [
        ("--once", 75),
        ("--once --conflict-exit-code=0", 75),
        ("--once --conflict-exit-code=0 --acquire-timeout=1h", 75),
        ("--once --conflict-exit-code=9", 9),
        ("--conflict-exit-code=0 --acquire-timeout=1h", 0),
    ] {
        let inner = format!("'{PROGRAM}' exec {} --ttl=2m {options} -- touch ran", voters.join(" "));
        let (code, log) = fixture.exec("outer", &["--once", "--hold-at-least=0"], &inner).wait_for_exit();
        assert_eq!((code, fixture.path("ran").exists()), (Some(expected), false), "{options}: {log}");
    }
}

/// `--hold-at-most` shortens the default hold.
const SHORT_DEFAULT_HOLD: [&str; 2] = ["--once", "--hold-at-most=2s"];

/// The result of a scenario that has begun and ended in the same minute.
fn within_one_minute<T>(scenario: impl Fn(&ExecFixture) -> T) -> T {
    let minute = || quorate_host::clock::now().wall_us / 60_000_000;
    loop {
        let fixture = ExecFixture::new(VERY_LONG_TTL);
        let began = minute();
        let result = scenario(&fixture);
        if minute() == began {
            return result;
        }
    }
}

/// The exit code of a job, whether it has run, and its log.
fn result_of(job: Launch) -> (Option<i32>, bool, String) {
    let (code, log) = job.start().wait_for_exit();
    (code, count(&log, "command started") == 1, log)
}

/// The result of `second`, which starts after `first` has returned, in the same minute.
fn start_in_same_minute<T>(
    first: impl Fn(&ExecFixture) -> T,
    second: (&str, &[&str]),
) -> (Option<i32>, bool, String) {
    within_one_minute(|fixture| {
        let _first = first(fixture);
        result_of(fixture.launch(second.0, &[&SHORT_DEFAULT_HOLD, second.1].concat(), "true"))
    })
}

/// A pod whose manifest has `exec --once` written by hand, so that its identity is only its name.
fn hand_written_pod(fixture: &ExecFixture, name: &str, line: &str) -> Launch {
    fixture.launch(name, &SHORT_DEFAULT_HOLD, line).environment("KUBERNETES_SERVICE_HOST", "127.0.0.1")
}

#[test]
#[ignore = "tier 2"]
fn hand_written_pod_runs_after_another_in_same_minute() {
    for (line, first_code) in [("exit 3", 3), ("true", 0)] {
        let (code, has_run, log) = within_one_minute(|fixture| {
            assert_eq!(result_of(hand_written_pod(fixture, "report-bcdfg", line)).0, Some(first_code));
            result_of(hand_written_pod(fixture, "report-hjklm", "true"))
        });
        assert_eq!((code, has_run), (Some(0), true), "{line}: {log}");
    }
}

#[test]
#[ignore = "tier 2"]
fn pod_of_cron_job_runs_after_late_job_in_same_minute() {
    let (code, has_run, log) = within_one_minute(|fixture| {
        let run = |minutes_ago, uid| {
            let pod = pod_of(fixture, &scheduled_job(minutes_ago), uid, uid, "true");
            result_of(pod.replace_argument("--hold-at-least=1h", "--hold-at-most=2s"))
        };
        assert!(run(1, "east-1").1);
        run(0, "east-2")
    });
    assert_eq!((code, has_run), (Some(0), true), "{log}");
}

#[test]
#[ignore = "tier 2"]
fn hand_written_pod_exits_0_behind_long_run_and_host_75() {
    let fixture = ExecFixture::new(VERY_LONG_TTL);
    let _migration = fixture.exec("first", &["--once"], LONG_JOB);
    fixture.wait_for_file("runs");
    // No lease under a minute belongs to an earlier run.
    std::thread::sleep(Duration::from_secs(61));
    let host = fixture.launch("host", &SHORT_DEFAULT_HOLD, SHORT_JOB);
    for (job, expected) in [(host, 75), (hand_written_pod(&fixture, "second", SHORT_JOB), 0)] {
        let (code, has_run, log) = result_of(job);
        assert_eq!((code, has_run), (Some(expected), false), "{log}");
    }
}

#[test]
#[ignore = "tier 2"]
fn host_skips_run_of_same_minute_without_warning() {
    for is_released in [true, false] {
        let first = |fixture: &ExecFixture| {
            let first = fixture.exec("first", &["--once"], "true");
            first.wait_for_log("keeping the lease");
            // Over half of the second host's hold.
            std::thread::sleep(Duration::from_millis(1500));
            if is_released {
                first.terminate();
                return None;
            }
            Some(first)
        };
        let (code, has_run, log) = start_in_same_minute(first, ("second", &[]));
        assert_eq!((code, has_run, count(&log, SKIP_WARNING)), (Some(0), false, 0), "{is_released}: {log}");
    }
}

#[test]
#[ignore = "tier 2"]
fn run_that_ended_before_outage_is_skipped_without_warning_of_its_lease() {
    let fixture = ExecFixture::new(LONG_TTL);
    assert!(result_of(fixture.launch("first", &["--once", "--hold-at-least=0"], "true")).1);
    // Over half of the second host's hold.
    std::thread::sleep(Duration::from_secs(15));
    fixture.voters.stop(0..3);
    let second = fixture.exec("second", &["--once", "--hold-at-least=29s"], SHORT_JOB);
    std::thread::sleep(LONG_TTL * 3 / 5);
    fixture.voters.resume(0..3);
    let (code, log) = second.wait_for_exit();
    assert_eq!(
        (code, fixture.path("runs").exists(), count(&log, SKIP_WARNING)),
        (Some(0), false, 0),
        "{log}"
    );
}

#[test]
#[ignore = "tier 2"]
fn host_skips_run_that_another_has_begun_in_same_minute() {
    for (line, second, expected) in [
        ("true", ("second", &[][..]), (Some(0), false)),
        ("exit 7", ("second", &[]), (Some(0), false)),
        ("exit 7", ("second", &["--on-failure=exit"]), (Some(0), true)),
        ("exec sleep 600", ("second", &[]), (Some(75), false)),
        ("true", ("first", &[]), (Some(0), true)),
        ("true", ("second", &["--hold-at-least=1s"]), (Some(0), true)),
    ] {
        let first = |fixture: &ExecFixture| {
            fixture.exec("first", &["--once", "--hold-at-most=2s"], line).wait_for_exit();
        };
        let (code, has_run, log) = start_in_same_minute(first, second);
        assert_eq!((code, has_run), expected, "{line} {second:?}: {log}");
    }
}

#[test]
#[ignore = "tier 2"]
fn host_runs_job_silently_if_history_is_unreadable() {
    let first = |fixture: &ExecFixture| {
        fixture.exec("first", &["--once", "--hold-at-most=2s"], "true").wait_for_exit();
        for server in &fixture.voters.servers {
            for key in server.command(&["KEYS", "*:history:*"]).unwrap().lines() {
                server.command(&["SET", key, "not a hash"]).unwrap();
            }
        }
    };
    let (code, has_run, log) = start_in_same_minute(first, ("second", &[]));
    let before_start = log.split("command started").next().unwrap();
    assert!(code == Some(0) && has_run && !before_start.contains("WARN"), "{log}");
}
