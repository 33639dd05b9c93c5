//! docs/reference/configuration.md and the code agree on the keys, their names in the environment and their
//! flags.

use std::collections::BTreeSet;

use quorate_config::keys::{KEYS, Key, VOTER_KEYS, environment_name};
use quorate_testkit::manual::sync_page;

const PAGE: &str = include_str!("../../../docs/reference/configuration.md");

/// As the page has it: a row for each key, in the order of the table in crates/library/config/src/keys.rs. A
/// new key comes after the one before it.
fn page() -> String {
    let row = |key: &Key| {
        let flag = key.flag.map_or_default(|flag| format!(" <br> `{flag}`"));
        let Key { path, meaning, default, allowed, .. } = key;
        let variable = environment_name(path);
        format!("| `{path}` <br> `{variable}`{flag} | {meaning} | {default} | {allowed} |\n")
    };
    let is_row = |line: &str| line.starts_with("| `") && line.contains("` <br> `");
    let has_row = |key: &Key| PAGE.contains(&format!("\n| `{}` <br>", key.path));
    let mut keys = KEYS.iter().peekable();
    let mut page = String::new();
    for line in PAGE.split_inclusive('\n') {
        if !is_row(line) {
            page += line;
        } else if let Some(key) = keys.next() {
            page += &row(key);
            while let Some(new) = keys.next_if(|key| !has_row(key)) {
                page += &row(new);
            }
        }
    }
    page
}

#[test]
fn reference_lists_every_config_key() {
    sync_page("reference/configuration.md", &page());
}

#[test]
fn voter_has_name_url_and_every_key_of_auth_and_tls() {
    let common =
        KEYS.iter().map(|key| key.path).filter(|path| path.starts_with("auth.") || path.starts_with("tls."));
    let documented: BTreeSet<&str> = common.chain(["name", "url"]).collect();
    assert_eq!(documented, VOTER_KEYS.iter().copied().collect());
    for key in ["name", "url", "auth", "tls"] {
        assert!(PAGE.contains(&format!("`voters[].{key}`")), "{key}");
    }
}

/// A key that does not go with the others is commented out there.
#[test]
fn example_file_has_every_key() {
    let example = include_str!("../../../docs/reference/all-keys.yaml");
    let uncomment = |line: &str| line.replacen("# ", "", usize::from(line.trim_start().starts_with('#')));
    // The first line is a real comment.
    let lines: Vec<String> = example.lines().skip(1).map(uncomment).collect();
    let file: serde_json::Value = serde_yaml::from_str(&lines.join("\n")).unwrap();
    let is_missing = |path: &&str| file.pointer(&format!("/{}", path.replace('.', "/"))).is_none();
    let missing: Vec<&str> = KEYS.iter().map(|key| key.path).filter(is_missing).collect();
    assert!(missing.is_empty(), "all-keys.yaml lacks {missing:?}");
}
