//! The manual outside the repository: installed, and as a site.

use std::path::Path;
use std::process::Command;

use tempfile::TempDir;

use super::{dead_links, normalize_path, read_files_below, repo_root};

fn output_dir_of(script: &str) -> TempDir {
    let folder = TempDir::new().unwrap();
    let output = Command::new(repo_root().join(script)).arg(folder.path()).output().unwrap();
    let log = String::from_utf8_lossy(&output.stderr);
    // mdBook only warns about a placeholder in angle brackets, which browsers hide.
    assert!(output.status.success() && !log.contains("WARN"), "{log}");
    folder
}

#[test]
#[ignore = "tier 2"]
fn installed_manual_has_no_dead_links() {
    let folder = output_dir_of("scripts/manual.sh");
    let mut pages = read_files_below(folder.path(), &[""]);
    pages.retain(|path, _| path.extension().is_some_and(|end| end == "md"));
    assert!(pages.len() > 40);
    assert_eq!(dead_links(folder.path(), &pages), [""; 0]);
}

#[test]
#[ignore = "tier 3: needs mdBook and a browser"]
fn site_links_and_search_work() {
    let site = output_dir_of("scripts/site.sh");
    let mut pages = read_files_below(site.path(), &[""]);
    pages.retain(|path, _| path.extension().is_some_and(|end| end == "html"));
    let mut dead = Vec::new();
    for (path, page) in &pages {
        let links = page.split("<a href=\"").skip(1).filter_map(|rest| rest.split('"').next());
        for link in links.filter(|link| !link.contains("://")) {
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target =
                if file.is_empty() { path.clone() } else { normalize_path(&path.with_file_name(file)) };
            let has_anchor = || anchor.is_empty() || pages[&target].contains(&format!(" id=\"{anchor}\""));
            if !(target.starts_with("api") || site.path().join(&target).is_file() && has_anchor()) {
                dead.push(format!("{}: {link}", path.display()));
            }
        }
    }
    assert!(pages.len() > 40 && dead.is_empty(), "{dead:#?}");

    for (words, guide) in [("cron", "hosts/cron"), ("ElastiCache", "operate/redis")] {
        let page = search(site.path(), words);
        assert!(page.contains(&format!("docs/{guide}.html?highlight={words}")), "{words}: {page}");
    }
}

fn search(site: &Path, words: &str) -> String {
    let profile = TempDir::new().unwrap();
    let output = Command::new("chromium")
        .args(["--headless", "--no-sandbox", "--disable-gpu", "--host-resolver-rules=MAP * ~NOTFOUND"])
        .args(["--virtual-time-budget=30000", "--dump-dom"])
        .arg(format!("--user-data-dir={}", profile.path().display()))
        .arg(format!("file://{}/index.html?search={words}", site.display()))
        .output()
        .unwrap();
    String::from_utf8(output.stdout).unwrap()
}
