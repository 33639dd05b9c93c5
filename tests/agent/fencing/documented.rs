//! The other tests run every example that docs/libraries/fencing.md shows.

use std::fs;
use std::process::Command;

use quorate_testkit::manual::DocumentedOutput;

use crate::fencing::resource::example;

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
    assert_eq!(
        shown,
        [
            "worker.sh",
            "postgresql.sql",
            "postgresql.sh",
            "redis.sh",
            "service.py",
            "kubernetes.yaml",
            "file.sh"
        ]
    );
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
