//! Tables from invented responses of voters.

use std::time::Duration;

use quorate_admin::status::fixtures::{WALL_US, expired, held, led_by, observed, released, report};
use quorate_proto::{Memory, Observation, VoterResponse};

use super::table::{line, table};
use crate::cli::style::ColourMode;

#[test]
fn status_table_shows_leader_age_and_margin() {
    let report = observed(&[held(1, 1, 9_000), held(2, 1, 4_000), held(3, 1, 8_000)]);
    let text = table(&report, &[], WALL_US, ColourMode::Plain);
    assert!(text.contains("orders-1 (eu, 10.1.2.3:9797)\n"), "{text}");
    assert!(text.contains("2026-01-02T03:03:00Z (1m5s ago)"), "{text}");
    assert!(text.contains("3 hold the leader's lease, 1 more than needed"), "{text}");
    assert!(line(&report, &[], WALL_US).starts_with("2026-01-02T03:04:05.000Z orders-1"));
}

#[test]
fn status_table_names_holder_of_expired_lease() {
    let ended = observed(&[expired(1, 2), expired(2, 2), released(3, 1)]);
    let text = table(&ended, &[], WALL_US, ColourMode::Plain);
    assert!(
        text.contains("none: the lease of orders-1 (eu, 10.1.2.3:9797), term 102, has expired"),
        "{text}"
    );
}

#[test]
fn status_table_escapes_ansi_codes_in_identities() {
    let report = led_by(r#"{"identity":"\u001b[31mred"}"#);
    assert!(!table(&report, &[], WALL_US, ColourMode::Plain).contains('\x1b'));
    assert!(table(&report, &[], WALL_US, ColourMode::Plain).contains(r"\u{1b}[31mred"));
    assert!(table(&report, &[], WALL_US, ColourMode::Colours).contains("\x1b[32m"));
}

#[test]
fn status_table_distinguishes_new_voters_from_data_loss() {
    let joining = |has_floor| {
        let memory = Memory { has_floor, age: Duration::ZERO, ..held(1, 1, 0).memory };
        VoterResponse::Observed(Observation::without_record(memory, held(1, 1, 0).run))
    };
    let member = VoterResponse::Observed(released(2, 1));
    let empty = VoterResponse::Amnesia;
    for (responses, are_new) in [
        ([empty, empty, empty], true),
        ([joining(true), empty, empty], true),
        ([joining(false), empty, empty], false),
        ([member, empty, empty], false),
        ([VoterResponse::Silent, empty, empty], false),
    ] {
        let text = table(&report(&responses), &[], WALL_US, ColourMode::Colours);
        let is_alarming =
            text.contains("too few") && text.contains("\x1b[31m") && text.contains("b: stores nothing");
        assert_eq!((text.contains("This is normal"), is_alarming), (are_new, !are_new), "{text}");
    }
}
