//! Follows the guides for hosts, and compares what each command prints with what the guide shows.

use std::fs;

use quorate_testkit::candidate::eventually;
use quorate_testkit::manual::{DocumentedOutput, blocks};
use quorate_testkit::process::stdout_of;
use redis::TypedCommands;

use super::machine::{Machine, RunningCommand};
use super::on_isolated_host;
use super::samples::{responds_200, set_up};

/// What a user sees in the terminal, whether the commands succeed or not.
fn combined_output(machine: &Machine, commands: &str) -> String {
    String::from_utf8(machine.shell(&format!("exec 2>&1\n{commands}")).output().unwrap().stdout).unwrap()
}

/// For commands that change something, and so run only once. If they take long, they report their progress on
/// standard error.
#[track_caller]
fn run_and_compare(machine: &Machine, shown: &DocumentedOutput) {
    shown.assert_matches(&stdout_of(&mut machine.shell(shown.commands())));
}

/// For commands that only read. They ask each voter once, and on a busy machine a response may be late.
#[track_caller]
fn poll_and_compare(machine: &Machine, shown: &DocumentedOutput) {
    shown.assert_eventually_matches(|| combined_output(machine, shown.commands()));
}

/// The first block of shell on a page, for a shell to replace itself with.
fn first_command(page: &str) -> String {
    format!("exec {}", blocks(page, "sh")[0].trim_end())
}

fn start_leader(machine: &Machine) -> RunningCommand {
    let mut leader = machine.service("orders", &blocks("hosts/systemd.md", "ini")[0]);
    leader.wait_until("host-1 leads", |_| responds_200(9797, "/readyz?role=leader"));
    leader
}

/// After a pause either may win, and the page shows one case.
fn as_if_host_2_won(printed: &str) -> String {
    let (rows, legend) = printed.split_at(printed.find("\n\n").unwrap_or(printed.len()));
    let (before, last) = rows.trim_end().rsplit_once('\n').unwrap_or_default();
    format!("{before}\n{}{legend}", last.replace("host-1", "host-2"))
}

#[test]
#[ignore = "tier 3: needs curl"]
fn service_setup_and_operation_match_guides() {
    on_isolated_host(|| {
        let mut machine = set_up();
        poll_and_compare(&machine, &DocumentedOutput::on("hosts/systemd.md", "first-check"));
        let with_wrong_password = "cd /etc/quorate; sed -i s/SECRET/WRONG/ password*; quorate check; sed -i s/WRONG/SECRET/ password*";
        DocumentedOutput::on("hosts/systemd.md", "wrong-password")
            .assert_eventually_matches(|| combined_output(&machine, with_wrong_password));

        let _first = start_leader(&machine);
        let _second = machine.start(&mut machine.shell_on_host_2("exec quorate exec -- orders-worker"));
        poll_and_compare(&machine, &DocumentedOutput::on("hosts/systemd.md", "status"));
        poll_and_compare(&machine, &DocumentedOutput::on("operate/monitoring.md", "scrape"));
        DocumentedOutput::on("reference/http-api.md", "watch").assert_eventually_matches(|| {
            combined_output(&machine, "curl --no-buffer --max-time 1 localhost:9797/watch")
        });

        run_and_compare(&machine, &DocumentedOutput::on("operate/pause-and-switchover.md", "switchover"));
        run_and_compare(&machine, &DocumentedOutput::on("operate/pause-and-switchover.md", "pause"));
        let resume = DocumentedOutput::on("operate/pause-and-switchover.md", "resume");
        resume.assert_matches(&as_if_host_2_won(&stdout_of(&mut machine.shell(resume.commands()))));
        let history = DocumentedOutput::on("operate/pause-and-switchover.md", "history");
        history
            .assert_eventually_matches(|| as_if_host_2_won(&combined_output(&machine, history.commands())));

        stdout_of(&mut machine.shell("quorate switchover --to host-1"));
        run_and_compare(&machine, &DocumentedOutput::on("operate/pause-and-switchover.md", "resign"));
        machine.stop_last_voter();
        poll_and_compare(&machine, &DocumentedOutput::on("operate/troubleshooting.md", "voter-down"));
    });
}

#[test]
#[ignore = "tier 3: needs curl and jq"]
fn worker_job_server_and_agent_output_matches_guides() {
    on_isolated_host(|| {
        let machine = set_up();
        let log = DocumentedOutput::on("hosts/workers.md", "log");
        // As on a terminal.
        let mut worker = machine
            .start(machine.shell(&first_command("hosts/workers.md")).env("QUORATE_LOG_FORMAT", "plain"));
        worker.wait_until("the worker runs", |log| log.contains("command started"));
        // Two threads log, in either order.
        assert_eq!(log.missing_from(&worker.stop()), [""; 0]);

        let crontab =
            blocks("hosts/cron.md", "sh").into_iter().find(|block| block.starts_with("0 2 ")).unwrap();
        stdout_of(
            &mut machine.shell(
                &crontab.splitn(6, ' ').last().unwrap().replace("--once", "--once --hold-at-least 1s"),
            ),
        );
        poll_and_compare(&machine, &DocumentedOutput::on("hosts/cron.md", "job"));

        fs::write(machine.path("signer.py"), include_str!("../../../examples/roles/signer.py")).unwrap();
        let signer = machine.start(&mut machine.shell(&first_command("hosts/active-standby.md")));
        poll_and_compare(&machine, &DocumentedOutput::on("hosts/active-standby.md", "signature"));
        signer.stop();

        let mut agent = machine.start(&mut machine.shell(&first_command("libraries/http.md")));
        agent.wait_until("the agent listens", |_| responds_200(9797, "/readyz"));

        let lease = DocumentedOutput::on("libraries/http.md", "lease");
        run_and_compare(&machine, &lease);
        stdout_of(&mut machine.shell(&format!("set -e\n{}", blocks("appendix/http-client.md", "sh")[0])));
        let take = lease.commands().lines().next().unwrap();
        let holder = DocumentedOutput::on("libraries/http.md", "holder");
        holder.assert_eventually_matches(|| {
            combined_output(&machine, &format!("{take}\n{}", holder.commands()))
        });
    });
}

#[test]
#[ignore = "tier 3: needs curl"]
fn agent_unit_serves_other_users_and_leaves_default_port_to_service() {
    on_isolated_host(|| {
        let machine = set_up();
        let mut agent = machine.agent_service();
        agent.wait_until("the agent is ready", |_| responds_200(9796, "/readyz"));
        let _service = start_leader(&machine);

        let client_unit = &blocks("libraries/go.md", "ini")[0];
        let variable = client_unit.lines().find_map(|line| line.strip_prefix("Environment=")).unwrap();
        let take = format!(
            r#"{variable}; setpriv --reuid=orders --regid=orders --clear-groups curl --fail --max-time 40 \
            --unix-socket "$QUORATE_SOCKET" localhost/leases -H 'Content-Type: application/json' \
            -d '{{"name": "invoice-42", "waitMs": 30000}}'"#
        );
        let lease = stdout_of(&mut machine.shell(&take));
        assert!(lease.contains(r#""term":"#), "{lease}");
    });
}

#[test]
#[ignore = "tier 3"]
fn history_after_crash_matches_systemd_guide() {
    on_isolated_host(|| {
        let machine = set_up();
        let leader = start_leader(&machine);
        let mut standby = machine.start(&mut machine.shell_on_host_2("exec quorate exec -- orders-worker"));
        standby.wait_until("host-2 sees the leader", |log| log.contains("leader changed"));
        // The standby dates the crash by the last renewal that it has seen.
        std::thread::sleep(std::time::Duration::from_secs(3));
        leader.crash();
        poll_and_compare(&machine, &DocumentedOutput::on("hosts/systemd.md", "crash"));
    });
}

/// Other tests run the originals.
#[test]
fn host_guides_repeat_tested_settings() {
    assert_eq!(blocks("hosts/cron.md", "conf"), blocks("hosts/systemd.md", "conf"));
    assert_eq!(blocks("hosts/systemd.md", "yaml")[1], blocks("operate/monitoring.md", "yaml")[0]);
}

#[test]
#[ignore = "tier 3"]
fn shard_distribution_matches_guide() {
    on_isolated_host(|| {
        let machine = set_up();
        let line = first_command("hosts/shards.md");
        let _hosts =
            [machine.shell(&line), machine.shell_on_host_2(&line)].map(|mut host| machine.start(&mut host));
        poll_and_compare(&machine, &DocumentedOutput::on("hosts/shards.md", "shares"));
    });
}

const ONE_VOTER: &str =
    "--voter redis://redis-a:6379 --password-file /etc/quorate/password --election billing";
/// Some are as close to Quorate's keys as they can be.
const APPLICATION_KEYS: [&str; 7] =
    ["shop:cart:1", "", "q", "queue:mail", "quorate", "quorate2:memory", "Quorate:memory"];

/// Runs the blocks of the operators' guides that have these words, as the server's administrator.
fn run_admin_blocks(machine: &Machine, words: &str) {
    let all = ["operate/day-two.md", "operate/redis.md"].into_iter().flat_map(|page| blocks(page, "sh"));
    let script: String = all.filter(|block| block.contains(words)).collect();
    let responses = stdout_of(machine.shell(&script).env("REDISCLI_AUTH", "SECRET"));
    assert!(
        !responses.is_empty() && responses.lines().all(|line| ["OK", "0", "1"].contains(&line)),
        "{responses}"
    );
}

fn start_worker(machine: &Machine, flags: &str) -> RunningCommand {
    machine.start(&mut machine.shell(&format!("exec quorate exec {flags} -- worker")))
}

#[test]
#[ignore = "tier 3"]
fn short_way_leads_from_one_voter_to_three() {
    on_isolated_host(|| {
        let machine = set_up();
        let three_voters = fs::read_to_string("/etc/quorate/quorate.yaml").unwrap();
        fs::remove_file("/etc/quorate/quorate.yaml").unwrap();
        let mut worker = start_worker(&machine, ONE_VOTER);
        worker.wait_until("the worker runs", |log| log.contains("command started"));
        worker.stop();

        fs::write("/etc/quorate/new.yaml", three_voters).unwrap();
        let advice =
            combined_output(&machine, "quorate status --config /etc/quorate/new.yaml --election billing");
        assert!(advice.contains("run `quorate reset` with the old list"), "{advice}");
        let reset =
            blocks("operate/day-two.md", "sh").into_iter().find(|block| block.contains("quorate reset"));
        stdout_of(&mut machine.shell(&format!("{} {ONE_VOTER}", reset.unwrap().trim_end())));
        fs::rename("/etc/quorate/new.yaml", "/etc/quorate/quorate.yaml").unwrap();
        let mut worker = start_worker(&machine, "--election billing");
        worker.wait_until("the worker runs again", |log| log.contains("command started"));
    });
}

/// Follows the five steps next to an application. Returns the leader, and the application's only connection.
fn change_from_one_voter_to_three(machine: &Machine) -> (RunningCommand, redis::Connection) {
    let mut application = redis::Client::open("redis://:SECRET@127.0.1.1").unwrap().get_connection().unwrap();
    for key in APPLICATION_KEYS {
        application.set(key, 1).unwrap();
    }

    let lead = |flags| {
        let mut worker = start_worker(machine, flags);
        worker.wait_until("the worker runs", |log| log.contains("command started"));
        worker
    };
    fs::remove_file("/etc/quorate/quorate.yaml").unwrap();
    let leader = lead(ONE_VOTER);

    // `change_password` expects this one as the old password.
    fs::write("/etc/quorate/user-password", "SECRET\n").unwrap();
    run_admin_blocks(machine, "SETUSER quorate on");
    let both_lists = &blocks("operate/day-two.md", "yaml")[0];
    machine.configure(both_lists);
    leader.stop();

    let leader = lead("--election billing");
    run_and_compare(machine, &DocumentedOutput::on("operate/day-two.md", "change"));
    run_admin_blocks(machine, "SETUSER default resetkeys");
    machine.configure(both_lists.split_once('\n').unwrap().1);
    assert_eq!(leader.stop().matches("command started").count(), 1);
    (lead("--election billing"), application)
}

#[test]
#[ignore = "tier 3"]
fn growing_and_removing_quorate_preserves_application_keys() {
    on_isolated_host(|| {
        let machine = set_up();
        let (leader, mut application) = change_from_one_voter_to_three(&machine);
        leader.stop();
        run_admin_blocks(&machine, "as_quorate");
        for key in APPLICATION_KEYS {
            assert_eq!(application.incr(key, 1).unwrap(), 2, "{key:?}");
        }
        let left = application.keys("*").unwrap();
        assert_eq!(left.len(), APPLICATION_KEYS.len(), "{left:?}");
    });
}

#[test]
#[ignore = "tier 3"]
fn guide_locks_out_stale_candidate_across_voter_restart() {
    on_isolated_host(|| {
        let mut machine = set_up();
        // Nobody else writes a list to the empty server.
        change_from_one_voter_to_three(&machine).0.stop();

        machine.restart_first_voter();
        fs::remove_file("/etc/quorate/quorate.yaml").unwrap();
        let mut forgotten = start_worker(&machine, ONE_VOTER);
        forgotten.wait_until("it is refused or leads", |log| {
            log.contains("NOPERM") || log.contains("command started")
        });
        assert!(!forgotten.stop().contains("command started"));

        let checked = combined_output(&machine, &format!("quorate check {ONE_VOTER}"));
        assert!(
            checked.contains("the user lacks ~quorate:*")
                && checked.contains("do:  if this user was locked out"),
            "{checked}"
        );

        let _worker = start_worker(&machine, "--config quorate.yaml --election billing");
        stdout_of(
            &mut machine
                .shell("quorate wait --voters-back --timeout 60s --config quorate.yaml --election billing"),
        );
    });
}

/// Follows the guide to a new password for `user` while `leader` works. `adapt` makes the changes that the guide
/// asks for.
fn change_password(
    machine: &Machine,
    leader: RunningCommand,
    user: &str,
    steps: &[&str],
    adapt: impl Fn(String) -> String,
) {
    for words in steps {
        let block =
            blocks("operate/day-two.md", "sh").into_iter().find(|block| block.contains(words)).unwrap();
        let script = format!("echo NEW | {{\n{}\n}}", adapt(block));
        let responses = stdout_of(machine.shell(&script).env("REDISCLI_AUTH", "SECRET"));
        assert!(responses.lines().all(|line| line == "OK"), "{responses}");
        // A command logs in anew, as a candidate does that reconnects.
        eventually(words, || {
            combined_output(machine, "quorate status --election billing").contains("3 of 3 can vote")
        });
    }
    let with_old_password = format!("REDISCLI_AUTH=SECRET redis-cli -h redis-c --user {user} PING");
    assert!(combined_output(machine, &with_old_password).contains("WRONGPASS"));
    let admin_password = if user == "default" { "NEW" } else { "SECRET" };
    let as_admin = format!("REDISCLI_AUTH={admin_password} redis-cli -e -h redis-c");
    stdout_of(&mut machine.shell(&format!("{as_admin} CLIENT KILL TYPE normal")));
    eventually("the leader has logged in again", || {
        combined_output(machine, &format!("{as_admin} CLIENT LIST")).contains("cmd=evalsha")
    });
    assert_eq!(leader.stop().matches("command started").count(), 1);
}

const PASSWORD_STEPS: [&str; 3] = ["SETUSER default >NEW", "password.previous", "SET requirepass"];

#[test]
#[ignore = "tier 3"]
fn password_changes_while_leader_works() {
    for has_previous_file in [true, false] {
        on_isolated_host(|| {
            let machine = set_up();
            if !has_previous_file {
                let file = &blocks("hosts/systemd.md", "yaml")[0];
                machine
                    .configure(&file.replace(", previousPasswordFile: /etc/quorate/password.previous", ""));
            }
            let mut leader = start_worker(&machine, "--election billing");
            leader.wait_until("the worker runs", |log| log.contains("command started"));
            change_password(
                &machine,
                leader,
                "default",
                &PASSWORD_STEPS[has_previous_file.into()..],
                |block| block,
            );
        });
    }
}

#[test]
#[ignore = "tier 3"]
fn password_changes_after_change_to_three_voters() {
    on_isolated_host(|| {
        let machine = set_up();
        let (leader, _) = change_from_one_voter_to_three(&machine);
        let for_own_user = |block: String| {
            block
                .replace("password", "user-password")
                .replace("CONFIG SET requirepass NEW", "ACL SETUSER quorate resetpass >NEW")
        };
        change_password(&machine, leader, "quorate", &PASSWORD_STEPS[1..], for_own_user);
    });
}

/// Runs the steps in one shell, compares their output, and checks that `clean_up` ends the shell's jobs.
///
/// The last line of each step is repeated until its output matches, because a stall may outlast the sleeps.
fn follow_in_one_shell(steps: &[DocumentedOutput], clean_up: &str) {
    let machine = Machine::new();
    fs::remove_file("/etc/quorate/quorate.yaml").unwrap();
    // The examples show the bodies of responses with 503.
    fs::remove_file(machine.path(".curlrc")).unwrap();
    let mut script = Vec::new();
    for (index, step) in steps.iter().enumerate() {
        let (before, last) = step.commands().trim_end().rsplit_once('\n').unwrap();
        script.push(format!(
            "{before}\nuntil [ -e ~/matched-{index} ]; do ({last}) &>~/next; mv ~/next ~/output-{index}; sleep 0.5; done"
        ));
    }
    script.push(format!("{clean_up}\nwait; touch ~/finished"));
    // Servers that are daemons end with the namespace.
    let line = r#"TMPDIR=$HOME exec unshare --pid --fork --kill-child --mount-proc bash -c "$SCRIPT""#;
    let _terminal = machine.start(machine.shell(line).env("SCRIPT", script.join("\n")));
    for (index, step) in steps.iter().enumerate() {
        let output = machine.path(&format!("output-{index}"));
        step.assert_eventually_matches(|| fs::read_to_string(&output).unwrap_or_default());
        fs::write(machine.path(&format!("matched-{index}")), "").unwrap();
    }
    eventually("all jobs have ended", || machine.path("finished").exists());
}

#[test]
#[ignore = "tier 3"]
fn readme_example_gates_worker_on_readiness() {
    on_isolated_host(|| {
        let readme = quorate_testkit::manual::page("../README.md");
        let clean_up = readme.split('`').find(|code| code.starts_with("kill ")).unwrap();
        follow_in_one_shell(&[DocumentedOutput::on("../README.md", "ready")], clean_up);
    });
}

#[test]
#[ignore = "tier 3"]
fn quickstart_example_elects_hands_over_and_steps_down() {
    on_isolated_host(|| {
        let steps = [
            DocumentedOutput::on("start/quickstart.md", "voters"),
            DocumentedOutput::on("start/quickstart.md", "elected"),
            DocumentedOutput::on("start/quickstart.md", "gated"),
            DocumentedOutput::on("start/quickstart.md", "handover"),
            DocumentedOutput::on("start/quickstart.md", "standby"),
            DocumentedOutput::on("start/quickstart.md", "exec"),
            DocumentedOutput::on("start/quickstart.md", "stepped-down"),
        ];
        follow_in_one_shell(&steps, blocks("start/quickstart.md", "sh").last().unwrap());
    });
}
