//! Runs the crontab lines of docs/hosts/cron.md that have several commands, on a host that runs the job and
//! on one that skips it.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::process::Command;
use std::sync::mpsc::{self, Receiver};

use quorate_testkit::manual::blocks;
use quorate_testkit::process::stdout_of;

use super::machine::Machine;
use super::on_isolated_host;
use super::samples::set_up;

/// A machine with the guide's configuration file.
fn cron_host() -> Machine {
    let machine = set_up();
    machine.configure(&blocks("hosts/cron.md", "yaml")[0]);
    machine
}

/// Installs a shell script in /usr/local/bin. A child process writes it, so that no fork of this process
/// keeps it open.
fn install(machine: &Machine, name: &str, script: &str) {
    let line = format!(r#"cd /usr/local/bin; printf '#!/bin/sh\n%s\n' "$SCRIPT" >{name}; chmod 755 {name}"#);
    stdout_of(machine.shell(&line).env("SCRIPT", script));
}

/// The command of the guide's line that contains `word`, with `--hold-at-least` set, and with the home
/// directory for /mnt.
fn cron_command(machine: &Machine, word: &str, hold: &str) -> Command {
    let line = blocks("hosts/cron.md", "crontab").into_iter().find(|line| line.contains(word)).unwrap();
    assert!(line.lines().count() == 1 && !line.contains('%'), "cron would cut the command off: {line}");
    let command = line.splitn(6, ' ').last().unwrap().replace("/mnt/", "./");
    machine.shell(&format!("exec {}", command.replace("--once", &format!("--once --hold-at-least {hold}"))))
}

/// Runs the line on one host. Once the job has ended, runs it on a second host while the first still holds
/// the lock.
fn run_on_two_hosts(machine: &Machine, word: &str) {
    let mut first = machine.start(cron_command(machine, word, "1h").env("QUORATE_LOG_LEVEL", "info"));
    first.wait_until("the job ends", |log| log.contains("keeping the lease"));
    stdout_of(cron_command(machine, word, "1h").env("QUORATE_IDENTITY", "host-2"));
    first.stop();
}

/// Stands in for the monitoring service. The receiver gets the first line of each request before the client
/// gets its response.
fn serve_heartbeats() -> Receiver<String> {
    let listener = TcpListener::bind("127.0.0.1:80").unwrap();
    let (sender, receiver) = mpsc::channel();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let mut lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let _ = sender.send(lines.next().unwrap_or_default());
            lines.find(String::is_empty);
            let _ = stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n");
        }
    });
    receiver
}

#[test]
#[ignore = "tier 2"]
fn skipping_host_neither_truncates_output_nor_notifies() {
    on_isolated_host(|| {
        let machine = cron_host();
        install(&machine, "report", "echo rows");
        install(&machine, "notify", "echo notified >>ran");
        run_on_two_hosts(&machine, "notify");
        assert_eq!(fs::read_to_string(machine.path("report.csv")).unwrap(), "rows\n");
        assert_eq!(machine.run_log(), "notified\n");
    });
}

#[test]
#[ignore = "tier 3: needs curl"]
fn only_successful_run_sends_heartbeat() {
    on_isolated_host(|| {
        let machine = cron_host();
        let heartbeats = serve_heartbeats();
        install(&machine, "report", "exit 7");
        let failed = cron_command(&machine, "curl", "0").output().unwrap();
        assert_eq!(failed.status.code(), Some(7), "{failed:?}");
        assert_eq!(heartbeats.try_iter().count(), 0);

        install(&machine, "report", "exit 0");
        run_on_two_hosts(&machine, "curl");
        assert_eq!(heartbeats.try_iter().collect::<Vec<_>>(), ["GET /ping/report HTTP/1.1"]);
    });
}
