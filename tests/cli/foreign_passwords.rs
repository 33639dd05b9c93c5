//! No output shows the password of an address, in whichever client's syntax it is written.

use std::process::{Command, Stdio};

use quorate_config::{Environment, Flags, NameRequirement, load_with};
use quorate_testkit::addresses::{PASSWORD_MARK, with_passwords};
use serde_json::json;

/// The printed configuration, or the refusal.
fn printed(flags: &Flags, variables: &[(&str, &str)]) -> String {
    match load_with(
        flags,
        &Environment::new(variables.iter().copied(), Some("host")),
        NameRequirement::Optional,
    ) {
        Ok(loaded) => format!("{} {loaded:?}", loaded.config.to_yaml().unwrap()),
        Err(refusal) => refusal.to_string(),
    }
}

fn assert_no_leak(outputs: impl Iterator<Item = (String, String)>) {
    let leaks: Vec<_> = outputs.filter(|(_, output)| output.contains(PASSWORD_MARK)).collect();
    let shown: Vec<_> =
        leaks.iter().take(30).map(|(input, output)| format!("{input}\n  {output:.400}")).collect();
    assert!(leaks.is_empty(), "{} leaks:\n{}", leaks.len(), shown.join("\n"));
}

#[test]
fn no_source_of_configuration_shows_password() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("quorate.yaml");
    let mut outputs = Vec::new();
    for address in with_passwords(20) {
        let among_others = format!("a=redis://a.invalid,b={address},c=redis://c.invalid");
        for voter in [address.clone(), format!("a={address}")] {
            outputs.push((
                format!("--voter {voter}"),
                printed(&Flags { voters: vec![voter], ..Flags::default() }, &[]),
            ));
        }
        for list in [address.clone(), format!("a={address}"), among_others] {
            outputs
                .push((format!("variable {list}"), printed(&Flags::default(), &[("QUORATE_VOTERS", &list)])));
        }
        for voters in [json!([{"name": "a", "url": address}]), json!([address]), json!(address)] {
            std::fs::write(&file, json!({"voters": voters}).to_string()).unwrap();
            let flags = Flags { file: Some(file.clone()), ..Flags::default() };
            outputs.push((format!("file {voters}"), printed(&flags, &[])));
        }
    }
    assert_no_leak(outputs.into_iter());
}

#[test]
fn library_does_not_show_password() {
    let output = |address: String| match quorate::Voters::new([("a", address.as_str())]) {
        Ok(voters) => (address, format!("{voters:?}")),
        Err(error) => (address, format!("{error} {error:?}")),
    };
    assert_no_leak(with_passwords(20).into_iter().map(output));
}

/// The flag `--voter` takes one value, so a second one after it is the command's positional argument.
fn outputs_with_stray_voter(commands: &[&str], addresses: &[String]) -> Vec<(String, String)> {
    let run = |line: &str, stray: String| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
        let output = command.args(line.split(' ')).arg(&stray).stdin(Stdio::null()).output().unwrap();
        (format!("{line} {stray}"), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    };
    let of_command = |line| addresses.iter().map(move |address| run(line, format!("b={address}")));
    commands.iter().copied().flat_map(of_command).collect()
}

const STATUS: &str = "status --voter a=unix:///nonexistent";

#[test]
fn stray_voter_is_not_taken_for_election() {
    let stray = [format!("cache.invalid,password={PASSWORD_MARK}"), "redis://cache.invalid".to_owned()];
    let outputs = outputs_with_stray_voter(&[STATUS, "resign --config /nonexistent"], &stray);
    assert!(outputs.iter().all(|(_, output)| output.contains("put --voter before each")), "{outputs:?}");
    assert_no_leak(outputs.into_iter());

    for name in ["mail@eu", "invoice:42", "tenant=7"] {
        let output = Command::new(env!("CARGO_BIN_EXE_quorate")).args(STATUS.split(' ')).arg(name).output();
        assert!(output.unwrap().stdout.starts_with(format!("election   {name}\n").as_bytes()), "{name}");
    }
}

#[test]
#[ignore = "tier 2"]
fn stray_voter_does_not_show_password() {
    let commands = [STATUS, "inject --no-registry --voter a=redis://cache.invalid"];
    assert_no_leak(outputs_with_stray_voter(&commands, &with_passwords(3)).into_iter());
}

#[test]
#[ignore = "tier 2"]
fn commands_do_not_show_password() {
    let lines =
        ["run --election=a --print-config --voter", "inject --no-registry --voter", "run --election=a"];
    let outputs = with_passwords(2).into_iter().flat_map(|address| {
        lines.map(|line| {
            let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
            let output = command.args(line.split(' ')).arg(&address).stdin(Stdio::null()).output().unwrap();
            (format!("{line} {address}"), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
        })
    });
    assert_no_leak(outputs);
}
