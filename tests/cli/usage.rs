//! The command line, through the real binary: help texts explain, mistakes are usage errors, output is
//! complete.

use std::assert_matches;
use std::io::Read;
use std::process::{Command, Output, Stdio};

use portable_pty::{CommandBuilder, PtySize, native_pty_system};
use quorate_testkit::manual::DocumentedOutput;

fn quorate(arguments: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_quorate")).env_clear().args(arguments).output().unwrap()
}

fn stdout_text(output: &Output) -> &str {
    std::str::from_utf8(&output.stdout).unwrap()
}

const COMMANDS: [&str; 20] = [
    "run",
    "exec",
    "wait",
    "inject",
    "injector",
    "install",
    "status",
    "check",
    "resign",
    "switchover",
    "agent",
    "pause",
    "resume",
    "history",
    "change-voters",
    "reset",
    "demo",
    "version",
    "completion",
    "man",
];

/// Nothing listens at these addresses, so commands print coloured errors.
const UNREACHABLE_VOTER_FLAGS: [&str; 8] = [
    "--election",
    "orders",
    "--voter",
    "a=redis://127.0.0.1:1",
    "--voter",
    "b=redis://127.0.0.2:1",
    "--voter",
    "c=redis://127.0.0.3:1",
];

#[test]
fn every_command_help_has_examples_and_exits_0() {
    for command in COMMANDS {
        let output = quorate(&[command, "--help"]);
        assert_eq!(output.status.code(), Some(0), "{command}");
        assert!(
            stdout_text(&output).contains("Examples:")
                && stdout_text(&output).contains(&format!("quorate {command}")),
            "{command}"
        );
    }
    let help = quorate(&["--help"]);
    assert!(stdout_text(&help).contains("64 configuration refused"));
    let listed = stdout_text(&help).split("Options:\n").next().unwrap();
    let mut listed: Vec<&str> = listed
        .lines()
        .filter(|line| line.starts_with("  ") && !line.starts_with("   "))
        .filter_map(|line| line.split_whitespace().next())
        .collect();
    let mut commands = COMMANDS;
    listed.sort_unstable();
    commands.sort_unstable();
    assert_eq!(listed, commands, "a command that no test knows");
}

#[test]
#[ignore = "tier 2"]
fn short_help_is_brief_and_help_command_is_complete() {
    for command in COMMANDS {
        let short = quorate(&[command, "-h"]);
        assert!(
            stdout_text(&short).lines().count() <= 50 && stdout_text(&short).contains("Examples:"),
            "{}",
            stdout_text(&short)
        );
        assert_eq!(quorate(&["help", command]), quorate(&[command, "--help"]), "{command}");
    }
    for help in ["-h", "--help"] {
        let output = quorate(&["exec", help]);
        let flags =
            stdout_text(&output).split_whitespace().filter(|word| word.starts_with("--") && word.len() > 2);
        assert_eq!(flags.take(3).collect::<Vec<_>>(), ["--config", "--election", "--voter"]);
    }
    assert!(stdout_text(&quorate(&["-h"])).contains("Elect a leader:\n  run "));
}

#[test]
fn shorthand_flags_and_positional_election_are_accepted() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "keyPrefix: typed").unwrap();
    let flags = ["run", "--print-config", "-c", file.path().to_str().unwrap(), "--listen", ":8080"];
    let printed = quorate(&[flags.as_slice(), &UNREACHABLE_VOTER_FLAGS].concat());
    assert!(
        stdout_text(&printed).contains("typed") && stdout_text(&printed).contains("[::]:8080"),
        "{printed:?}"
    );

    let by_position = quorate(&[&["status", "billing"], &UNREACHABLE_VOTER_FLAGS[2..]].concat());
    assert!(stdout_text(&by_position).starts_with("election   billing\n"), "{by_position:?}");
    for command in ["status", "history", "pause", "resume", "wait", "switchover", "resign", "check"] {
        let output = quorate(&[command, "billing", "--election", "orders"]);
        assert!(String::from_utf8_lossy(&output.stderr).contains("cannot be used with"), "{output:?}");
    }
}

#[test]
#[ignore = "tier 2"]
fn irrelevant_flags_are_hidden_but_accepted() {
    let of_candidates = ["--status-file", "--listen", "--log-level", "--watchdog"];
    for command in
        ["status", "check", "wait", "switchover", "pause", "resume", "history", "reset", "change-voters"]
    {
        let help = quorate(&[command, "--help"]);
        assert!(stdout_text(&help).contains("--voter"), "{command}");
        assert_eq!(stdout_text(&help).contains("--identity"), command == "wait", "{command}");
        for flag in of_candidates {
            assert!(!stdout_text(&help).contains(flag), "{command} {flag}");
            assert!(quorate(&[command, flag, "x", "--help"]).status.success(), "{command} {flag}");
        }
    }
    for command in ["run", "exec"] {
        let help = quorate(&[command, "--help"]);
        assert!(of_candidates.iter().all(|flag| stdout_text(&help).contains(flag)), "{command}");
    }
}

#[test]
fn man_pages_cover_every_command_flag_and_example() {
    let directory = tempfile::tempdir().unwrap();
    let place = directory.path().join("share/man1");
    let output = quorate(&["man", place.to_str().unwrap()]);
    assert_eq!((output.status.code(), stdout_text(&output)), (Some(0), ""));
    assert_eq!(std::fs::read_dir(&place).unwrap().count(), COMMANDS.len() + 1);

    let first = std::fs::read(place.join("quorate.1")).unwrap();
    assert_eq!(first, quorate(&["man"]).stdout);
    assert_eq!(std::fs::read(place.join("quorate-resign.1")).unwrap(), quorate(&["man", "resign"]).stdout);

    for command in COMMANDS {
        let page = std::fs::read_to_string(place.join(format!("quorate-{command}.1"))).unwrap();
        let page = page.replace("\\-", "-").replace("\\*(Aq", "'").replace("\\\\", "\\");
        let help = quorate(&[command, "--help"]);
        let help = stdout_text(&help);
        let is_flag = |word: &&str| word.starts_with("--") && word.len() > 2;
        for flag in help.lines().filter_map(|line| line.split_whitespace().find(is_flag)) {
            assert!(page.contains(flag.trim_end_matches(',')), "{command}: {flag}");
        }
        let examples = help.split("Examples:\n").nth(1).unwrap();
        let is_example = |line: &&str| line.starts_with("  ");
        for line in examples.lines().take_while(|line| line.is_empty() || is_example(line)) {
            assert!(page.contains(&format!("{line}\n")), "{command}: {line}");
        }
    }

    let file = directory.path().join("file");
    std::fs::write(&file, "").unwrap();
    let output = quorate(&["man", file.to_str().unwrap()]);
    let reported = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.code() == Some(1) && reported.contains("give a directory"), "{reported}");
}

/// What a command writes to a terminal.
fn run_in_terminal(arguments: &[&str], environment: &[(&str, &str)]) -> String {
    let pair = native_pty_system().openpty(PtySize::default()).unwrap();
    let mut command = CommandBuilder::new(env!("CARGO_BIN_EXE_quorate"));
    command.args(arguments);
    command.env_clear();
    command.env("TERM", "xterm-256color");
    for (name, value) in environment {
        command.env(name, value);
    }
    let mut child = pair.slave.spawn_command(command).unwrap();
    drop(pair.slave);
    let mut written = Vec::new();
    let mut bytes = [0; 4096];
    let mut reader = pair.master.try_clone_reader().unwrap();
    // The end of a pseudo terminal is an error on Linux.
    while let Ok(count @ 1..) = reader.read(&mut bytes) {
        written.extend_from_slice(&bytes[..count]);
    }
    child.wait().unwrap();
    String::from_utf8(written).unwrap()
}

#[test]
fn colours_need_terminal_and_respect_no_color() {
    for arguments in [
        vec!["--help"],
        vec!["check", "--help"],
        vec!["lead"],
        [["check"].as_slice(), &UNREACHABLE_VOTER_FLAGS].concat(),
        [["status"].as_slice(), &UNREACHABLE_VOTER_FLAGS].concat(),
    ] {
        let name = arguments[0];
        let escape = "\x1b[";
        assert!(run_in_terminal(&arguments, &[]).contains(escape), "{name}: a terminal has colours");
        for environment in [[("NO_COLOR", "1")], [("TERM", "dumb")]] {
            let written = run_in_terminal(&arguments, &environment);
            assert!(!written.is_empty() && !written.contains(escape), "{name} {environment:?}: {written:?}");
        }
        let output = quorate(&arguments);
        let written = [output.stdout, output.stderr].concat();
        assert!(!written.is_empty() && !written.contains(&0x1b), "{name}: no terminal, no colours");
    }
}

#[test]
fn invalid_arguments_are_usage_errors() {
    for arguments in
        [vec![], vec!["lead"], vec!["run", "--no-such"], vec!["status", "-o", "xml"], vec!["demo", "now"]]
    {
        let output = quorate(&arguments);
        assert_eq!(output.status.code(), Some(2), "{arguments:?}");
        assert!(!output.stderr.is_empty() && output.stdout.is_empty(), "{arguments:?}");
    }
}

#[test]
fn value_with_leading_dash_gets_syntax_tip() {
    for (arguments, tip) in [
        (vec!["run", "--election", "-x"], Some("write '--election=-x'")),
        (vec!["exec", "--election", "-x", "--", "true"], Some("write '--election=-x'")),
        (vec!["exec", "--identity", "--host-1", "--", "true"], Some("write '--identity=--host-1'")),
        (vec!["run", "--print-config", "-x"], None),
        (vec!["run", "-x"], None),
    ] {
        let output = quorate(&arguments);
        let printed = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(2), "{printed}");
        assert_eq!(printed.contains("tip:"), tip.is_some(), "{printed}");
        assert!(printed.contains(tip.unwrap_or_default()), "{printed}");
    }
}

#[test]
fn wrong_try_names_right_one_and_stays_refused() {
    for (line, right) in [
        ("start", "'quorate run'"),
        ("step-down", "'quorate resign'"),
        ("failover", "'quorate switchover --to"),
        ("leader", "'quorate status'"),
        ("lock", "'quorate exec --election"),
        ("ping", "'quorate check'"),
        ("run -- ./worker", "'quorate exec -- COMMAND'"),
        ("exec ./worker", "put '--' before the command"),
        ("resign --voter a=redis://host", "'quorate switchover' asks the voters"),
        ("inject -f billing.yaml", "without a flag"),
        ("inject --lease-duration 15s", "--options '--ttl"),
        ("status -f quorate.yaml", "'--config FILE'"),
        ("run --redis-url redis://host", "'--voter a=redis://"),
        ("exec --redis-url=redis://host -- true", "'--voter a=redis://"),
        ("run redis://host", "'--voter a=redis://"),
        ("check --password secret", "'--password-file FILE'"),
        ("status --cacert ca.pem", "'--ca-file FILE'"),
        ("run --port 8080", "'--listen IP:PORT'"),
        ("run --lease-duration 15s", "'--ttl 15s'"),
        ("run --leader-elect-renew-deadline=10s", "only '--ttl'"),
        ("run --retry-period 2s", "only '--ttl'"),
        ("run --lease-lock-name orders", "'--election NAME'"),
        ("run --lease-lock-namespace shop", "'--election NAMESPACE/NAME'"),
        ("run --id one", "'--identity NAME'"),
        ("run --kubeconfig config", "KUBECONFIG"),
        ("run --leader-elect", "leave this flag out"),
    ] {
        let output = quorate(&line.split(' ').collect::<Vec<_>>());
        let printed = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(2), "{line}: {printed}");
        assert!(printed.contains(right) && printed.matches("tip:").count() == 1, "{line}: {printed}");
        assert!(!printed.contains("similar") && !printed.contains("--readiness"), "{line}: {printed}");
    }
}

#[test]
fn typo_keeps_suggestion_and_tip_needs_its_flag() {
    let printed = |arguments: &[&str]| String::from_utf8(quorate(arguments).stderr).unwrap();
    assert!(printed(&["run", "--electon", "orders"]).contains("a similar argument exists: '--election'"));
    assert!(printed(&["stauts"]).contains("'status'"));
    assert!(!printed(&["resign", "--redis-url", "redis://host"]).contains("--voter"), "it has no such flag");
    assert!(!printed(&["status", "--port", "6379"]).contains("--listen"), "it hides that flag");
}

#[test]
fn misplaced_url_error_hides_password() {
    for arguments in [
        vec!["status", "redis://user:hunter2@host"],
        vec!["redis://user:hunter2@host"],
        vec!["resign", "--address", "redis://user:hunter2@host:6379"],
        vec!["resign", "--for", "redis://:hunter2"],
        vec!["check", "-o", "redis://user:hunter2@host"],
        vec!["run", "--redis://user:hunter2@host"],
        vec!["completion", "redis://user:hunter2@host"],
        vec!["demo", "--script=redis://user:hunter2@host"],
        vec!["status", "--election", "redis://user:hunter2@host"],
        vec!["run", "--config", "redis://user:hunter2@host"],
        vec!["run", "--ttl", "redis://user:hunter2@host"],
        vec!["run", "--key-prefix", "redis://user:hunter2@host"],
        vec!["run", "--key-prefix", "-redis://user:hunter2@host"],
        vec!["run", "--listen", "redis://user:hunter2@host"],
        vec!["run", "--log-level", "redis://user:hunter2@host"],
        vec!["run", "redis-cli -h host -a hunter2 --tls"],
        vec!["status", "--voter", "--tls -h host --pass hunter2"],
        vec!["status", "--voter", "-a hunter2 -h host"],
    ] {
        let Output { status, stdout, stderr } = quorate(&arguments);
        let reported = String::from_utf8([stdout, stderr].concat()).unwrap();
        assert_matches!(status.code(), Some(2 | 64), "{arguments:?}: {reported}");
        assert!(reported.contains("***") && !reported.contains("hunter2"), "{arguments:?}: {reported}");
    }
}

#[test]
fn version_prints_text_and_json() {
    let version = env!("CARGO_PKG_VERSION");
    assert!(stdout_text(&quorate(&["version"])).starts_with(&format!("quorate {version} ")));
    let json: serde_json::Value =
        serde_json::from_str(stdout_text(&quorate(&["version", "-o", "json"]))).unwrap();
    assert_eq!(json["version"], version);
    assert_eq!(json["recordFormat"], 2);
}

#[test]
fn version_is_shown_in_upgrade_guide() {
    let printed = stdout_text(&quorate(&["version"])).replace(std::env::consts::ARCH, "x86_64");
    DocumentedOutput::on("operate/upgrading.md", "version").assert_matches(&printed);
}

#[test]
fn completion_supports_every_shell() {
    for shell in ["bash", "zsh", "fish", "elvish", "powershell"] {
        let output = quorate(&["completion", shell]);
        assert_eq!(output.status.code(), Some(0));
        assert!(stdout_text(&output).contains("print-config"), "{shell}");
        if ["bash", "zsh", "fish"].contains(&shell) {
            assert!(stdout_text(&output).contains("regions"), "{shell}: the values of --preset");
        }
    }
}

#[test]
fn unwritable_stdout_fails_with_message() {
    let full = std::fs::File::options().write(true).open("/dev/full").unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    let output = command.arg("version").stdout(full).stderr(Stdio::piped()).spawn().unwrap();
    let output = output.wait_with_output().unwrap();
    let reported = String::from_utf8(output.stderr).unwrap();
    assert!(
        output.status.code() == Some(1) && reported.contains("standard output cannot be written"),
        "{reported}"
    );
}

#[test]
fn broken_pipe_exits_0() {
    let mut child = Command::new(env!("CARGO_BIN_EXE_quorate"))
        .args(["completion", "bash"])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    drop(child.stdout.take());
    let output = child.wait_with_output().unwrap();
    assert_eq!((output.status.code(), output.stderr.as_slice()), (Some(0), [].as_slice()));
}
