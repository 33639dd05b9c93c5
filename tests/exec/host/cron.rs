//! Follows docs/hosts/cron.md: runs its script on a host that runs the job and on one that skips it, and breaks
//! jobs as its last section does.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::process::Command;
use std::sync::mpsc::{self, Receiver};

use quorate_testkit::manual::{DocumentedOutput, blocks};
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

/// The guide's block of Bash that contains `word`.
fn bash_block(word: &str) -> String {
    blocks("hosts/cron.md", "bash").into_iter().find(|block| block.contains(word)).unwrap()
}

/// Installs the guide's script with `last_line` appended, and with the home directory for /mnt.
fn install_job(machine: &Machine, last_line: &str) {
    install(machine, "report.sh", &(bash_block("set -e").replace("/mnt/", "./") + last_line));
    install(machine, "notify", "echo notified >>ran");
}

/// The command of the crontab line that runs the script, with `--hold-at-least` set.
fn cron_command(machine: &Machine, hold: &str) -> Command {
    let line = blocks("hosts/cron.md", "crontab").remove(0);
    assert!(line.lines().count() == 1 && !line.contains('%'), "cron would cut the command off: {line}");
    let command = line.splitn(6, ' ').last().unwrap().replace("/opt/", "/usr/local/bin/");
    machine.shell(&format!("exec {}", command.replace("--once", &format!("--once --hold-at-least {hold}"))))
}

/// Runs the line on one host. Once the job has ended, runs it on a second host while the first still holds
/// the lock.
fn run_on_two_hosts(machine: &Machine) {
    let mut first = machine.start(cron_command(machine, "30m").env("QUORATE_LOG_LEVEL", "info"));
    first.wait_until("the job ends", |log| log.contains("keeping the lease"));
    stdout_of(cron_command(machine, "30m").env("QUORATE_IDENTITY", "host-2"));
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
        install_job(&machine, "");
        run_on_two_hosts(&machine);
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
        install_job(&machine, &bash_block("curl"));
        install(&machine, "report", "exit 7");
        let failed = cron_command(&machine, "0").output().unwrap();
        assert_eq!(failed.status.code(), Some(7), "{failed:?}");
        assert_eq!(heartbeats.try_iter().count(), 0);

        install(&machine, "report", "exit 0");
        run_on_two_hosts(&machine);
        assert_eq!(heartbeats.try_iter().collect::<Vec<_>>(), ["GET /ping/report HTTP/1.1"]);
    });
}

#[test]
#[ignore = "tier 2"]
fn job_user_can_read_password() {
    on_isolated_host(|| {
        let machine = cron_host();
        stdout_of(&mut machine.shell(&format!("set -e; echo SECRET | {}", bash_block("chgrp"))));
        let read = "setpriv --reuid=reports --regid=reports --clear-groups cat /etc/quorate/password";
        assert_eq!(stdout_of(&mut machine.shell(read)).trim(), "SECRET");
    });
}

#[test]
#[ignore = "tier 3"]
fn hanging_and_failing_jobs_end_as_guide_shows() {
    on_isolated_host(|| {
        let machine = cron_host();
        let drill = |word: &str| {
            let mut command = machine.shell(&format!("exec 2>&1\n{}", bash_block(word)));
            // As on a terminal.
            command.env("QUORATE_LOG_FORMAT", "plain");
            command
        };
        DocumentedOutput::on("hosts/cron.md", "hang").assert_matches(&stdout_of(&mut drill("drill-hang")));

        let mut first = machine.start(&mut drill("drill-fail"));
        first.wait_until("the job fails", |log| log.contains("the command failed"));
        let second = stdout_of(drill("drill-fail").env("QUORATE_IDENTITY", "host-2"));
        assert_eq!(second.lines().last(), Some("0"), "{second}");
    });
}
