//! `scripts/check-words.py`, which `make lint` runs.

use std::fs;

use crate::Checkout;

/// The findings for a repository with this one file, or `None` if the check passes.
fn findings(file: &str, text: &str) -> Option<String> {
    let checkout = Checkout::with(&["scripts/check-words.py", "scripts/words.txt"]);
    fs::write(checkout.path(file), text).unwrap();
    let output = checkout.shell("git init --quiet; git add .; scripts/check-words.py").output().unwrap();
    (!output.status.success()).then(|| String::from_utf8(output.stderr).unwrap())
}

#[test]
#[ignore = "tier 2: needs python3"]
fn a_listed_word_is_refused_with_its_line_and_its_replacement() {
    for (file, text, expected) in [
        ("a.rs", "\nfn wait(patience_ms: u64) {}", "a.rs:2: \"patience\": write timeout"),
        ("a.go", "type SeatId int", "a.go:1: \"seat\": write entry"),
        ("a.lua", "local MOST_NOTES = 1", "a.lua:1: \"MOST_NOTES\": write MAX_"),
        ("a.py", "# The lease is given\n# back.", "a.py:1: \"given back\": write release"),
        ("judge.sh", "", "judge.sh:1: in the file's name, \"judge\": write validate"),
    ] {
        let found = findings(file, text).unwrap_or_default();
        assert!(found.contains(expected), "{text}: {found}");
    }
}

#[test]
#[ignore = "tier 2: needs python3"]
fn released_names_and_ordinary_words_pass() {
    let text =
        "// There\n// is none, at most one seatbelt.\nconst AT_MOST: u8 = 1;\nlet text = pause.sentence();";
    assert_eq!(findings("a.rs", text), None);
    assert!(findings("a.rs", "let text = error.sentence();").is_some());
}

#[test]
#[ignore = "tier 2: needs python3"]
fn a_let_of_a_tuple_is_refused_unless_it_is_a_swap() {
    let found = findings("a.rs", "\nlet (a, mut b) =\n    (f(1, \")\"), a);").unwrap_or_default();
    assert!(found.contains("a.rs:2: let (a, b) = (x, y): write one `let` for each"), "{found}");

    let others =
        "let (a, b) = (b, a);\nlet (a, b) = (x + y).split();\nlet (Some(a), 1) = (x, y) else { return };";
    assert_eq!(findings("a.rs", others), None);
}
