#![expect(clippy::unwrap_used, reason = "a test that fails may panic")]

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::typos::typo;
use super::*;

fn expanded(text: &str) -> Result<Vec<String>, String> {
    names([text].into_iter()).map(Vec::from_iter).map_err(|refused| refused.to_string())
}

fn file(text: &str) -> Result<ElectionNames, InvalidText> {
    parse_file(Path::new("names"), text)
}

#[test]
fn ranges_expand_and_other_braces_stay_literal() {
    for (text, names) in [
        ("orders", vec!["orders"]),
        ("shard-{0..2}", vec!["shard-0", "shard-1", "shard-2"]),
        ("{08..10}", vec!["08", "09", "10"]),
        ("{7..7}x", vec!["7x"]),
        ("{a}-{1..2}-{0..1}", vec!["{a}-1-0", "{a}-1-1", "{a}-2-0", "{a}-2-1"]),
        ("{{1..2}}", vec!["{1}", "{2}"]),
        ("{tenant}", vec!["{tenant}"]),
        ("{1..}{..2}{a..c}{-1..2}{0..1234567890}", vec!["{1..}{..2}{a..c}{-1..2}{0..1234567890}"]),
    ] {
        assert_eq!(expanded(text).unwrap(), names, "{text}");
    }
}

#[test]
fn invalid_or_oversized_ranges_are_rejected() {
    for (text, reason) in [
        ("{3..1}", "must be ascending"),
        ("{0..10000}", "at most 10000 elections"),
        ("{0..999}{0..999}", "at most 10000 elections"),
        ("{0..999999999}{0..999999999}{0..999999999}", "at most 10000"),
        ("b\u{7}{0..1}", "has the name \"b\\u{7}0\", which must"),
    ] {
        let refused = expanded(text).unwrap_err();
        assert!(refused.contains(reason), "{refused}");
    }
}

/// Each would take gigabytes, minutes or the whole stack.
#[test]
fn limits_are_checked_before_ranges_are_expanded() {
    let lines = |line: fn(usize) -> String| (0..9000).map(line).collect::<Vec<_>>().join("\n");
    for (text, reason) in [
        (lines(|tenant| format!("t{tenant}-{{0..9999}}")), "at most 10000 elections"),
        (lines(|first| format!("t{{{first}..9999}}")), "at most 10000 elections"),
        ("n".repeat(500_000) + "{0..9999}", "at most 200 bytes"),
        ("{0..0}".repeat(100_000), "at most 200 bytes"),
        ("{".repeat(500_000) + "}", "at most 200 bytes"),
    ] {
        let refused = file(&text).unwrap_err().to_string();
        assert!(refused.contains(reason) && refused.len() < 400, "{refused}");
    }
}

#[test]
fn duplicate_election_names_count_once() {
    let text = "a{0..9999}\n".repeat(100) + "a{0..4999}\na7\n";
    assert_eq!(file(&text).unwrap().names.len(), MAX_ELECTIONS);
    assert_eq!(file(&(text + "b")), Err(too_many_elections_error()));
}

#[test]
fn election_file_may_be_comment_only_but_not_empty() {
    for text in ["# none", "\n# orders\r\n  # invoices\n"] {
        assert_eq!(file(text), Ok(ElectionNames { names: BTreeSet::new(), warnings: Vec::new() }));
    }
    for text in ["", "\n", " \r\n"] {
        assert_eq!(file(text).unwrap_err().rule, "names a file that is empty");
    }
    assert_eq!(Vec::from_iter(file("# tenants\ra\rb\r").unwrap().names), ["a", "b"]);
}

#[test]
fn likely_typos_in_election_names_warn() {
    let mistakes: [(&str, &[&str]); 6] = [
        ("like a range", &["s{0...3}", "s{0-3}", "s[0-3]", "s[00:15]", "s{a..d}", "s[a-d]", "s{0..=3}"]),
        ("like a range", &["s{0..8..2}", "s{ 0 .. 3 }", "s{0…3}", "s-0..3", "s{0..3", "{0..1}-{0-3}"]),
        ("like a list", &["s-{eu,us}", "s-eu,s-us", "a; b", "orders,"]),
        ("a variable", &["s{0..${LAST}}", "s{0..$LAST}", "$(TENANT)", "{{ name }}"]),
        ("a remark", &["orders # old", "orders #old", "orders // old", "// orders", "; orders"]),
        ("quotes", &["\"orders\"", "'s{0..3}'", "“orders”", "\"orders\","]),
    ];
    for (warning, texts) in mistakes.into_iter().chain([("YAML", &["- orders", "elections:"][..])]) {
        for text in texts {
            assert!(typo(text).is_some_and(|found| found.contains(warning)), "{text}: {:?}", typo(text));
        }
    }
}

#[test]
fn ordinary_election_names_do_not_warn() {
    let usual =
        ["orders-writer", "invoice:42", "Заказ 7", "queue#1", "it's", "{tenant}:jobs", "s-{00..63}", "-x"];
    let rare =
        ["{a}:{b}", "{eu-west-1}", "[::1]:80", "10.0.0.1", "api (1.2)", "https://a/b", "2024-01", "5 $"];
    for text in usual.into_iter().chain(rare) {
        assert_eq!(typo(text), None, "{text}");
    }
}

#[test]
fn typo_warnings_have_line_numbers_and_are_capped() {
    let read = file(&format!("# tenants\norders\n\n{}", "\"a\"\n".repeat(8))).unwrap();
    assert_eq!(Vec::from_iter(read.names), ["\"a\"", "orders"]);
    assert!(read.warnings[0].contains("(names:4) has quotes"), "{:?}", read.warnings);
    assert_eq!(read.warnings[5..], ["3 more names of elections look like mistakes"]);
}

#[test]
fn election_file_messages_mask_passwords() {
    let refused = file("redis://user:hunter2@host").unwrap_err().to_string();
    let warnings = file("a=redis://user:hunter2@host,b=redis://host").unwrap().warnings.concat();
    assert!(!refused.contains("hunter2") && !warnings.contains("hunter2"), "{refused} {warnings}");
}

/// A plain implementation, for texts with small ranges that go up.
fn expanded_by_reference(text: &str) -> Vec<String> {
    let range = text.match_indices('{').find_map(|(start, _)| {
        let (inside, after) = text[start + 1..].split_once('}')?;
        let (first, last) = inside.split_once("..")?;
        let number =
            |text: &str| text.bytes().all(|b| b.is_ascii_digit()).then(|| text.parse::<u32>().ok())?;
        let is_padded = [first, last].iter().any(|text| text.len() > 1 && text.starts_with('0'));
        let width = if is_padded { first.len().max(last.len()) } else { 0 };
        (first.len().max(last.len()) <= 9).then_some((
            &text[..start],
            number(first)?..=number(last)?,
            width,
            after,
        ))
    });
    let Some((before, numbers, width, after)) = range else { return vec![text.to_owned()] };
    let rest = expanded_by_reference(after);
    numbers.flat_map(|n| rest.iter().map(move |rest| format!("{before}{n:0width$}{rest}"))).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(35), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn range_expansion_matches_reference_implementation(
        text in r#"(\{0?[0-2]\.\.0?[2-4]\}|\{0\.\.\.3\}|[{}ä,"]|\.\.|a #b|x[0-9]){1,6}"#,
    ) {
        let expected: BTreeSet<String> = expanded_by_reference(&text).into_iter().collect();
        prop_assert_eq!(file(&text).unwrap().names, expected);
    }

    #[test]
    fn arbitrary_election_file_yields_valid_names_or_error(text in r"(\PC|[{}\[\]().,#0-9 \r\n-]|\.\.|\{[0-9]{1,5}\.\.[0-9]{1,2}\}){0,30}") {
        if let Ok(read) = file(&text) {
            prop_assert!(read.names.len() <= MAX_ELECTIONS && read.warnings.len() <= 6);
            prop_assert!(read.names.iter().all(|name| check_election(name).as_ref() == Ok(name)));
        }
    }
}
