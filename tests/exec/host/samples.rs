//! Runs the sample files and lines of the manual for hosts as they stand, as root.
//!
//! A new line on one of these pages is run, too, and must succeed.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener};

use quorate_testkit::candidate::{eventually, send_request};
use quorate_testkit::manual::blocks;
use quorate_testkit::process::stdout_of;
use rcgen::generate_simple_self_signed;

use super::machine::{Machine, RunningCommand};
use super::on_isolated_host;

/// In this order `switchover` has a leader, and `resign` comes after all that needs one.
const PAGES: [&str; 10] = [
    "reference/http-api.md",
    "reference/configuration.md",
    "operate/troubleshooting.md",
    "hosts/workers.md",
    "hosts/cron.md",
    "reference/limits.md",
    "hosts/shards.md",
    "hosts/systemd.md",
    "operate/pause-and-switchover.md",
    "reference/commands.md",
];
/// Lines that need a package, systemd or a cluster. Other tests have those.
const SKIPPED_PREFIXES: [&str; 5] = ["#", "apt ", "tar ", "systemctl ", "kubectl "];
/// Lines that set the machine up.
const SETUP: [&str; 2] = ["(umask ", "useradd "];
const MAINTENANCE: &str = "quorate resign --all --for 10m";
const DAEMONS: [&str; 4] = ["exec -- sleep 600", "run", "agent", "exec --acquire-timeout 1m -- sleep 600"];

/// The lines of each block of shell.
fn samples() -> Vec<Vec<String>> {
    let lines = |block: String| {
        let joined = block.replace("\\\n", " ");
        let is_run =
            |line: &&str| !line.is_empty() && !SKIPPED_PREFIXES.iter().any(|start| line.starts_with(start));
        joined.lines().filter(is_run).map(str::to_owned).collect::<Vec<_>>()
    };
    PAGES.iter().flat_map(|page| blocks(page, "sh")).map(lines).filter(|lines| !lines.is_empty()).collect()
}

fn is_candidate(line: &str) -> bool {
    (line.contains("quorate exec ") || line.contains("quorate run ")) && !line.contains("--print-config")
}

fn is_setup(line: &str) -> bool {
    SETUP.iter().any(|start| line.starts_with(start))
}

pub fn responds_200(port: u16, path: &str) -> bool {
    send_request(SocketAddr::from(([127, 0, 0, 1], port)), path).is_ok_and(|(code, _)| code == 200)
}

/// A stall of the machine may cost a response of a voter, but the settings must not cause a warning.
fn assert_no_warning_at_start(log: &str) {
    let (start, _) = log.split_once("\"listening\"").unwrap_or_else(|| panic!("{log}"));
    assert!(!start.contains("\"WARN\"") && !start.contains("\"ERROR\""), "{log}");
}

pub fn set_up() -> Machine {
    let machine = Machine::new();
    for line in samples().concat().iter().filter(|line| is_setup(line)) {
        stdout_of(&mut machine.shell(&format!("echo SECRET | {line}")));
    }
    stdout_of(&mut machine.shell("useradd --system reports"));
    machine
}

/// The worker's endpoint that a sample checks. It ends with the tests.
fn serve_health() {
    let listener = TcpListener::bind("127.0.0.1:8080").unwrap();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            BufReader::new(&stream).lines().map_while(Result::ok).find(String::is_empty);
            let _ = stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n");
        }
    });
}

fn run_cron_line(machine: &Machine, line: &str) {
    let command = line.splitn(6, ' ').last().unwrap();
    assert!(!command.contains('%'), "cron ends the command there: {line}");
    let mut job = machine.start(&mut machine.shell(&format!("exec {command}")));
    job.wait_until(line, |_| machine.run_log().contains("QUORATE_TERM"));
    assert!(machine.run_log().contains("sees the host"), "{line}");
    assert!(!responds_200(9797, "/livez"), "it has the port of the services: {line}");
    let mail = job.stop();
    assert!(!mail.contains("reduced safety") && !mail.contains("\"INFO\""), "{mail}");
}

/// Starts a candidate, and runs the rest of its block while it leads.
fn run_candidate(machine: &Machine, line: &str, rest: &[String]) {
    let mut candidate = machine.start(&mut machine.shell(&format!("exec {line}")));
    if line.contains("quorate exec ") {
        candidate.wait_until(line, |_| machine.run_log().contains("QUORATE_TERM"));
    } else {
        candidate.wait_until(line, |_| responds_200(9797, "/readyz?role=leader"));
    }
    if line.contains("--on-exit exit") {
        eventually(line, || candidate.has_succeeded() == Some(true));
    }
    for line in rest {
        eventually(line, || machine.shell(line).output().unwrap().status.success());
    }
    assert_no_warning_at_start(&candidate.stop());
}

/// The services of the page, and a standby of `orders` that stands for another machine.
fn start_services(machine: &Machine) -> Vec<RunningCommand> {
    let files = blocks("hosts/systemd.md", "ini");
    let reports = files.iter().find(|file| file.contains("reports-worker")).unwrap();
    let mut started = Vec::new();
    // The one that starts first must not take the port of the other.
    for (name, file, port) in [("reports", reports, 9798), ("orders", &files[0], 9797)] {
        machine.clear_run_log();
        let mut service = machine.service(name, file);
        let check = format!("/readyz?role=leader&election={name}");
        service
            .wait_until(name, |_| responds_200(port, &check) && machine.run_log().contains("QUORATE_TERM"));
        assert_no_warning_at_start(&service.output());
        started.push(service);
    }
    let other = format!("{}QUORATE_IDENTITY=host-2\nQUORATE_HTTP_LISTEN=127.0.0.1:0\n", files[0]);
    started.push(machine.service("orders", &other));
    let able = "quorate switchover --dry-run --to host-2";
    eventually("a standby", || machine.shell(able).output().unwrap().status.success());
    started
}

#[test]
#[ignore = "tier 3: needs curl and jq"]
fn all_host_commands_in_manual_succeed() {
    on_isolated_host(|| {
        let machine = set_up();
        serve_health();
        let (candidates, commands): (Vec<_>, Vec<_>) =
            samples().into_iter().partition(|block| is_candidate(&block[0]));
        assert!(candidates.len() >= 7 && commands.len() >= 10, "{candidates:?} {commands:?}");

        for block in &candidates {
            machine.clear_run_log();
            if block[0].starts_with("quorate ") {
                run_candidate(&machine, &block[0], &block[1..]);
            } else {
                run_cron_line(&machine, &block[0]);
            }
        }

        let services = start_services(&machine);
        let variables = machine.run_log();
        let variables = variables.split_whitespace().filter_map(|pair| pair.split_once('='));

        for line in commands.concat().iter().filter(|line| !is_setup(line)) {
            if line.contains("--watch") {
                machine.start(&mut machine.shell(line)).wait_until(line, |output| output.contains("quorum"));
            } else {
                stdout_of(machine.shell(line).envs(variables.clone()));
            }
            if line == MAINTENANCE {
                assert!(
                    !responds_200(9798, "/leaderz?forMs=0"),
                    "the line for maintenance has left a leader"
                );
            }
        }
        assert!(commands.concat().iter().any(|line| line == MAINTENANCE));
        eventually("a leader after the maintenance", || responds_200(9798, "/leaderz?forMs=0"));

        for service in services {
            service.stop();
        }
    });
}

#[test]
#[ignore = "tier 2"]
fn systemd_guide_health_check_allows_slow_start() {
    on_isolated_host(|| {
        let machine = set_up();
        let files = blocks("hosts/systemd.md", "ini");
        let check = files.iter().find(|file| file.contains("QUORATE_HEALTH_HTTP")).unwrap();
        let mut service =
            machine.service("orders", &format!("{}{check}QUORATE_HEALTH_INTERVAL=1s", files[0]));
        // With the default start period, the twelfth failure would stop the worker.
        for failures in 1..=14 {
            service.wait_until("a check fails", |log| log.matches("health check failed").count() >= failures);
        }
        serve_health();
        service.wait_until("the worker is ready", |_| responds_200(9797, "/readyz?role=leader"));
        assert_eq!(machine.run_log().matches("QUORATE_TERM").count(), 1);
        service.stop();
    });
}

/// The files that docs/reference/configuration.md names.
fn with_secrets(machine: &Machine, yaml: &str) -> String {
    let certified = generate_simple_self_signed(vec!["redis".to_owned()]).unwrap();
    let certificate = certified.cert.pem();
    let key = certified.signing_key.serialize_pem();
    let passwords = ["password", "previous", "c", "resign"].map(|name| (name, "SECRET"));
    let tls = [("ca.crt", &*certificate), ("tls.crt", &*certificate), ("tls.key", &*key)];
    for (name, text) in passwords.into_iter().chain(tls) {
        fs::write(machine.path(name), text).unwrap();
    }
    yaml.replace("/secrets/", "").replace("/tls/", "")
}

#[test]
#[ignore = "tier 2"]
fn sample_configs_start_without_warnings() {
    on_isolated_host(|| {
        let machine = set_up();
        let common = &blocks("hosts/systemd.md", "yaml")[0];
        let preferred = format!("{common}{}", blocks("operate/pause-and-switchover.md", "yaml")[0]);
        let all_keys = with_secrets(&machine, include_str!("../../../docs/reference/all-keys.yaml"));

        for yaml in [common, &preferred] {
            machine.configure(yaml);
            for command in
                ["check", "status", "history", "pause --for 1m --allow-unused", "resume", "resign --all"]
            {
                stdout_of(&mut machine.shell(&format!("quorate {command}")));
            }
        }

        // The voters of the last file are not those of this machine.
        for yaml in [common, &preferred, &all_keys] {
            machine.configure(yaml);
            for command in DAEMONS {
                // With the timing of the file.
                let line =
                    format!("unset QUORATE_TIMING_TTL QUORATE_TIMING_VOTER_TIMEOUT; exec quorate {command}");
                let mut daemon = machine.start(&mut machine.shell(&line));
                daemon.wait_until(command, |log| log.contains("\"listening\""));
                assert_no_warning_at_start(&daemon.stop());
            }
        }
    });
}
