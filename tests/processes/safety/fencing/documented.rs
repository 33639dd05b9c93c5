//! The other tests run every example that docs/libraries/fencing.md shows.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};

use quorate_testkit::forwarder::Forwarder;
use quorate_testkit::manual::DocumentedOutput;
use quorate_testkit::process::Process;

use crate::safety::fencing::resource::{Postgres, Resource, example};

#[test]
fn fencing_guide_snippets_come_from_tested_examples() {
    let text =
        fs::read_to_string(format!("{}/docs/libraries/fencing.md", env!("CARGO_MANIFEST_DIR"))).unwrap();
    let lines: Vec<&str> = text.lines().collect();
    let mut shown = Vec::new();

    for (index, line) in lines.iter().enumerate() {
        let Some(name) = line.strip_prefix("<!-- ").and_then(|line| line.strip_suffix(" -->")) else {
            continue;
        };
        if name.starts_with("output: ") {
            continue;
        }

        let code = lines[index + 2..].iter().take_while(|line| **line != "```");
        assert!(lines[index + 1].starts_with("```"), "{name}");
        let code: Vec<&str> = code.copied().collect();
        let file = fs::read_to_string(example(name)).unwrap();
        assert!(!code.is_empty() && file.contains(&code.join("\n")), "{name} has no\n{}", code.join("\n"));
        shown.push(name);
    }

    assert_eq!(shown, ["worker.sh", "postgresql.sql", "postgresql.sh", "redis.sh"]);
}

#[test]
fn file_example_output_matches_guide() {
    let shown = DocumentedOutput::on("libraries/fencing.md", "refused");
    let folder = tempfile::tempdir().unwrap();
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("exec 2>&1\n{}", shown.commands())]).env("TMPDIR", folder.path());
    let output = shell.current_dir(env!("CARGO_MANIFEST_DIR")).output().unwrap();
    shown.assert_matches(&String::from_utf8(output.stdout).unwrap());
}

#[test]
#[ignore = "tier 3: needs PostgreSQL"]
fn postgresql_claim_succeeds_after_leader_is_cut_off_in_transaction() {
    let guide = fs::read_to_string("docs/libraries/fencing.md").unwrap();
    let sql = |start: &str, term: &str| {
        guide[guide.find(start).unwrap()..].split('`').next().unwrap().replace(":term", term)
    };
    let database = Postgres::start();
    assert!(database.psql(&["-c", "CREATE TABLE leader AS SELECT 10::bigint AS fence"]));

    let link = Forwarder::to(database.port());
    let mut psql = Command::new("psql");
    psql.args(["-XqAt", "-v", "ON_ERROR_STOP=1", "-p", &link.port().to_string()])
        .envs(database.environment());
    let mut leader = Process(psql.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap());
    writeln!(leader.stdin.as_mut().unwrap(), "{}", sql("BEGIN;", "10")).unwrap();
    let row = BufReader::new(leader.stdout.as_mut().unwrap()).lines().next();
    assert_eq!(row.unwrap().unwrap(), "1");
    link.cut();

    let claim = format!("SET lock_timeout = '40s'; {}", sql("UPDATE leader", "11"));
    assert!(database.psql(&["-c", &claim]), "the former leader still locks the fence");
}

#[test]
#[ignore = "tier 3: needs PostgreSQL"]
fn postgresql_payment_with_idempotency_key_is_stored_once() {
    let guide = fs::read_to_string("docs/libraries/fencing.md").unwrap();
    let pay = guide[guide.find("CREATE TABLE IF NOT EXISTS payment").unwrap()..].split('`').next().unwrap();
    let database = Postgres::start();
    assert!(database.psql(&["-c", pay]) && database.psql(&["-c", pay]));
    assert!(database.psql(&["-c", "DO $$ BEGIN ASSERT (SELECT sum(cents) FROM payment) = 9900; END $$"]));
}
