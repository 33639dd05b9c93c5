//! Names that look like mistakes, and the size of a file of names.

use super::harness::{ConfigFixture, VOTERS, line};

#[test]
fn misspelt_range_stays_one_name_with_warning() {
    let printed = ConfigFixture::file(VOTERS).flags(&["--election", "shard-{0-3}"]).print();
    assert_eq!(printed.code, Some(0));
    assert!(line(&printed.out, "election").contains("shard-{0-3}"), "{}", printed.out);
    assert!(
        printed.err.contains("\"shard-{0-3}\" (--election) has something like a range"),
        "{}",
        printed.err
    );
}

#[test]
fn trailing_comment_in_election_file_gets_warning() {
    let fixture = ConfigFixture::file(VOTERS).flags(&["--election-file", "names"]);
    fixture.write("names", b"orders\ninvoices # since May\n");
    let printed = fixture.print();
    assert!(printed.code == Some(0) && printed.err.contains("(names:2) has a remark"), "{printed:?}");
}

#[test]
#[ignore = "tier 3"]
fn election_file_accepts_maximum_name_count_and_length() {
    let fixture = ConfigFixture::file(VOTERS).flags(&["--election-file", "names"]);
    let text = (0..10_000).map(|number| format!("{number:0200}\r\n")).collect::<Vec<_>>().concat();
    let utf16: Vec<u8> = format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    fixture.write("names", &utf16);
    fixture.assert_accepted();
}
