//! The pages of the repository: every link leads to an existing file and heading, and every page named by
//! code or charts exists, as does every function that docs/design/architecture.md names.

#![expect(clippy::unwrap_used, reason = "a test that fails may panic")]

mod admin;
mod layers;
mod manual;
mod purity;
mod site;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

fn repo_root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Files below these folders, and those next to them, by their paths from the package's root.
fn read_files(folders: &[&str]) -> BTreeMap<PathBuf, String> {
    read_files_below(repo_root(), folders)
}

fn read_files_below(root: &Path, folders: &[&str]) -> BTreeMap<PathBuf, String> {
    let mut found = BTreeMap::new();
    let mut open: Vec<PathBuf> = folders.iter().map(|folder| root.join(folder)).collect();
    while let Some(path) = open.pop() {
        if path.is_dir() {
            open.extend(fs::read_dir(&path).unwrap().map(|entry| entry.unwrap().path()));
        } else if let Ok(text) = fs::read_to_string(&path) {
            found.insert(path.strip_prefix(root).unwrap().to_owned(), text);
        }
    }
    found
}

fn pages() -> BTreeMap<PathBuf, String> {
    let mut pages = read_files(&[
        "README.md",
        "CONTRIBUTING.md",
        "CHANGELOG.md",
        "SECURITY.md",
        "docs",
        "charts",
        "deploy",
    ]);
    pages.extend(read_files(&["proof/README.md", "tests/README.md"]));
    pages.retain(|path, _| path.extension().is_some_and(|end| end == "md"));
    pages
}

/// Else a voter counts as having lost its data an hour after a backup.
#[test]
fn example_servers_keep_replication_backlog() {
    let mut found = 0;
    for (path, text) in read_files(&["README.md", "docs", "charts", "deploy", "scripts"]) {
        // In YAML the options are the elements of a list.
        let text = text.replace(", \"", " ");
        let count = text.matches("--save").count();
        assert_eq!(count, text.matches("--repl-backlog-ttl 0").count(), "{}", path.display());
        found += count;
    }
    assert!(found >= 6, "{found}");
}

/// The lines of a page that are not code.
fn prose(page: &str) -> impl Iterator<Item = &str> {
    let mut is_code = false;
    page.lines().filter(move |line| {
        let is_fence = line.trim_start().starts_with("```");
        is_code ^= is_fence;
        !is_code && !is_fence
    })
}

/// The anchors that GitHub gives to the headings of a page.
fn anchors(page: &str) -> Vec<String> {
    let mut anchors = Vec::new();
    for heading in prose(page).filter(|line| line.starts_with('#')) {
        let words = heading.trim_start_matches('#').trim().to_lowercase();
        let kept = words.chars().filter(|&c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'));
        let anchor: String = kept.map(|c| if c == ' ' { '-' } else { c }).collect();
        anchors.push(anchor);
    }
    anchors
}

/// The targets of `[text](target)`.
fn links(page: &str) -> Vec<String> {
    let text: Vec<&str> = prose(page).collect();
    let text = text.join("\n");
    text.split("](")
        .skip(1)
        .filter_map(|rest| rest.split_once(')'))
        .map(|(target, _)| target.to_owned())
        .collect()
}

/// A path without its `..`.
fn normalize_path(path: &Path) -> PathBuf {
    let mut tidied = PathBuf::new();
    for part in path.components() {
        if part.as_os_str() == ".." {
            tidied.pop();
        } else {
            tidied.push(part);
        }
    }
    tidied
}

#[test]
fn pages_have_no_dead_links() {
    let pages = pages();
    assert!(pages.len() > 20);
    assert_eq!(dead_links(repo_root(), &pages), [""; 0]);
}

/// A link to a folder counts as dead, because the site cannot show a folder.
fn dead_links(root: &Path, pages: &BTreeMap<PathBuf, String>) -> Vec<String> {
    let mut broken = Vec::new();
    for (path, page) in pages {
        for link in links(page).into_iter().filter(|link| !link.contains("://")) {
            let (file, anchor) = link.split_once('#').unwrap_or((&link, ""));
            let target = if file.is_empty() {
                path.clone()
            } else {
                normalize_path(&path.parent().unwrap().join(file))
            };
            let has_heading =
                || pages.get(&target).is_some_and(|page| anchors(page).iter().any(|one| one == anchor));
            if !root.join(&target).is_file() || !(anchor.is_empty() || has_heading()) {
                broken.push(format!("{}: {link}", path.display()));
            }
        }
    }
    broken
}

#[test]
fn pages_referenced_in_sources_exist() {
    let sources = read_files(&[
        "src",
        "crates",
        "tests",
        "proof/src",
        "proof/tests",
        "charts",
        "deploy",
        "scripts",
        "bench",
        "examples",
        "go",
        "python/package",
        "python/src",
        "python/README.md",
        "Makefile",
    ]);

    let mut named = 0;
    let mut missing = Vec::new();
    for (path, text) in &sources {
        for (place, _) in text.match_indices("docs/") {
            let rest = &text[place..];
            let end =
                rest.find(|c: char| !(c.is_ascii_alphanumeric() || "/-.".contains(c))).unwrap_or(rest.len());
            let Some((name, _)) = rest[..end].split_once(".md") else { continue };
            named += 1;
            if !repo_root().join(format!("{name}.md")).exists() {
                missing.push(format!("{}: {name}.md", path.display()));
            }
        }
    }

    assert!(named > 20 && missing.is_empty(), "{missing:#?}");
}

#[test]
fn functions_named_in_architecture_page_exist() {
    let page = fs::read_to_string(repo_root().join("docs/design/architecture.md")).unwrap();
    let mut named = 0;
    let mut missing = Vec::new();
    for row in page.lines().filter(|line| line.starts_with("| ")) {
        let cells: Vec<&str> = row.trim_matches('|').split(" | ").map(str::trim).collect();
        let [_, function, file] = cells[..] else { continue };
        let (Some(function), Some(file)) = (inline_code(function), inline_code(file)) else { continue };
        named += 1;
        let text = fs::read_to_string(repo_root().join(file)).unwrap_or_default();
        let is_there =
            [format!("fn {function}("), format!("fn {function}<"), format!("function {function}(")]
                .iter()
                .any(|definition| text.contains(definition));
        if !is_there {
            missing.push(format!("{function} in {file}"));
        }
    }
    assert!(named > 20 && missing.is_empty(), "{missing:#?}");
}

/// What stands between two backticks, if that is all.
fn inline_code(cell: &str) -> Option<&str> {
    cell.strip_prefix('`')?.strip_suffix('`')
}

/// systemd.unit(5): `%i` is what stands between `@` and `.service`; `%I` is that unescaped, with `/` for each
/// `-`.
#[test]
fn systemd_instance_name_is_election_name() {
    let unit = fs::read_to_string(repo_root().join("deploy/quorate@.service")).unwrap();
    let unit = unit.replace("%i", "orders-writer").replace("%I", "orders/writer");
    for setting in ["Description=", "EnvironmentFile=", "ExecStart="] {
        let line = unit.lines().find(|line| line.starts_with(setting)).unwrap();
        assert!(line.contains("orders-writer"), "{line}");
    }
    assert!(unit.contains(" --election=orders-writer "), "{unit}");
}

#[test]
fn tests_named_in_proof_readme_exist() {
    let page = fs::read_to_string(repo_root().join("proof/README.md")).unwrap();
    let section = page.split("\n## ").find(|section| section.starts_with("What cannot happen")).unwrap();
    let sources: String = read_files(&["src", "crates", "tests", "proof/tests"]).into_values().collect();
    let last_cells = section.lines().filter_map(|row| row.strip_suffix("` |")?.rsplit(" | ").next());
    let tests: Vec<_> =
        last_cells.flat_map(|cell| cell.split(", ")).map(|test| test.trim_matches('`')).collect();
    assert!(tests.len() > 20);
    let missing: Vec<_> = tests.iter().filter(|test| !sources.contains(&format!("fn {test}("))).collect();
    assert!(missing.is_empty(), "{missing:?}");
}
