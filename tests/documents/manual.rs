//! The form of the manual: its index is complete, and a test compares each example of output.

use std::path::Path;

use quorate_testkit::manual::{DocumentedOutput, page};

use super::{anchors, links, normalize_path, pages, read_files};

fn is_in_manual(path: &Path) -> bool {
    path.starts_with("docs") && !path.starts_with("docs/design/adr")
}

/// The site has only the pages that these two list.
#[test]
fn table_of_contents_lists_every_page() {
    let listed_in = |folder| {
        let links = links(&page(&format!("../{folder}/README.md")));
        links.into_iter().map(move |link| normalize_path(&Path::new(folder).join(link)))
    };
    let listed: Vec<_> = ["docs", "docs/design/adr"].into_iter().flat_map(listed_in).collect();
    for path in pages().keys().filter(|&path| path != "README.md" && path != "docs/README.md") {
        assert!(listed.contains(path), "the contents lack {}", path.display());
    }
}

#[test]
fn every_output_example_is_tested() {
    let tests = read_files(&["tests", "python/tests", "go/manual_test.go"]);

    let mut found = 0;
    for (path, text) in pages().iter().filter(|(path, _)| is_in_manual(path) || *path == "README.md") {
        let name = path.strip_prefix("docs").map_or("../README.md", |name| name.to_str().unwrap());
        let lines: Vec<&str> = text.lines().map(str::trim).collect();
        for (index, line) in lines.iter().enumerate() {
            if *line == "```text" {
                let mut block = lines[index + 1..].iter().take_while(|line| **line != "```");
                let is_drawing = block.any(|line| line.contains(['─', '└']));
                assert!(is_drawing, "{name}:{}: `text` is for drawings, and output is `console`", index + 1);
            } else if *line == "```console" {
                let marker =
                    lines[index - 1].strip_prefix("<!-- output: ").and_then(|rest| rest.strip_suffix(" -->"));
                assert!(marker.is_some(), "{name}:{}: output without <!-- output: NAME -->", index + 1);
                let page = if name == "libraries/go.md" { "t, page".to_owned() } else { format!("{name:?}") };
                let call = format!("({page}, {:?}", marker.unwrap());
                let is_compared = |(path, test): (&std::path::PathBuf, &String)| {
                    !path.starts_with("tests/documents") && test.contains(&call)
                };
                assert!(tests.iter().any(is_compared), "no test has {call})");
                found += 1;
            }
        }
    }

    assert!(found > 25, "{found}");
}

#[test]
fn output_comparison_ignores_only_times_and_terms() {
    let shown = DocumentedOutput::on("operate/pause-and-switchover.md", "switchover");
    let printed = "election orders: host-2 leads term 1800000000002, after host-1 with term 1800000000001; nobody led for 1.2 s\n";
    assert!(shown.is(printed));
    for other in [printed.replace("leads", "led"), printed.replace("host-1", "host-3"), printed.repeat(2)] {
        assert!(!shown.is(&other), "{other}");
    }
    assert!(
        !DocumentedOutput::on("kubernetes/rollouts.md", "proven")
            .is("work ready\nrollout revision 579f4cb4c4 is untried\n")
    );
}

#[test]
fn headings_referenced_in_messages_exist() {
    let pages = pages();
    let mut named = 0;
    for (path, text) in read_files(&["src", "crates", "charts", "deploy", "go", "python/package"]) {
        for (place, _) in text.match_indices("docs/") {
            let Some((name, rest)) = text[place..].split_once(".md") else { continue };
            let Some(page) = pages.get(Path::new(&format!("{name}.md"))) else { continue };
            let by_anchor = rest.strip_prefix('#').and_then(|rest| rest.split([')', '"', ' ', '\n']).next());
            let by_title =
                text[..place].strip_suffix("\\\" in ").and_then(|before| before.rsplit('"').next());
            let by_title = by_title.map(|title| title.to_lowercase().replace(' ', "-"));
            let Some(anchor) = by_anchor.or(by_title.as_deref()) else { continue };
            named += 1;
            assert!(anchors(page).iter().any(|one| one == anchor), "{}: {name}.md#{anchor}", path.display());
        }
    }
    assert!(named >= 6, "{named}");
}
