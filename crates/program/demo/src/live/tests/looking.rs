//! Pictures of the important states, and what the log says. To accept an intended change of a picture, run with
//! `INSTA_UPDATE=always` and read the difference before committing it.

use insta::assert_snapshot;
use ratatui::style::Color;

use super::*;
use crate::live::draw::MIN_SCREEN_SIZE;

#[test]
fn the_first_page_explains_the_screen_and_the_keys() {
    assert_snapshot!(ModelFixture::new().render());
}

#[test]
fn before_the_first_election_it_says_what_is_waited_for() {
    assert_snapshot!(ModelFixture::started().render());
}

#[test]
fn a_leader_its_term_its_bar_and_the_voters_that_count_are_seen() {
    assert_snapshot!(ModelFixture::with_leader().render());
}

#[test]
fn after_a_crash_the_wait_is_explained() {
    let mut fixture = ModelFixture::with_leader();
    fixture.advance_ms(200);
    fixture.complete_action(Actor::Candidate(ANN), ProcessAction::Kill);
    fixture.advance_ms(500);
    fixture.report_standby(BEN, Some((ANN, TERM)));
    assert_snapshot!(fixture.render());
    fixture.advance_ms(2_100);
    fixture.send_watch_event(BEN, "elected", "expired", TERM + 1);
    assert_eq!(
        fixture.last_log_entry(),
        format!(
            "ben leads 2.60\u{a0}s after ann was killed, term {}: O\u{a0}=\u{a0}3.032\u{a0}s after the last renewal that it saw.",
            TERM + 1
        )
    );
}

#[test]
fn a_stopped_leader_is_seen_to_believe_until_its_bar_is_empty_and_no_longer() {
    let mut fixture = ModelFixture::with_leader();
    fixture.complete_action(Actor::Candidate(ANN), ProcessAction::Suspend);
    fixture.advance_ms(1_000);
    fixture.send_event(DemoEventKind::NoResponse(ANN));
    assert_snapshot!(fixture.render());
    fixture.advance_ms(2_000);
    fixture.report_leader(CAT, TERM + 1);
    let picture = fixture.render().to_string();
    assert!(picture.contains("it would not lead if it went on"), "{picture}");
    assert!(picture.contains("cat leads. Every 600 ms"), "{picture}");
}

#[test]
fn without_a_majority_it_says_that_nobody_can_lead_and_what_to_press() {
    let mut fixture = ModelFixture::with_leader();
    for (voter, action) in [(0, ProcessAction::Kill), (1, ProcessAction::Kill), (2, ProcessAction::Suspend)] {
        fixture.complete_action(Actor::Voter(voter), action);
    }
    fixture.report_leading(ANN, TERM, 2_000);
    assert!(fixture.render().to_string().contains("ann still leads, by what is left of its validity"));
    fixture.advance_ms(1_000);
    fixture.report_status(ANN, CandidatePhase::Jeopardy, Some(TERM), 1_000, None);
    fixture.send_watch_event(ANN, "jeopardy", "", TERM);
    assert!(fixture.render().to_string().contains("ann is giving up"));
    fixture.advance_ms(1_000);
    for n in 0..CANDIDATE_NAMES.len() {
        fixture.report_standby(n, None);
    }
    fixture.send_watch_event(ANN, "lost", "lapsed", TERM);
    fixture.press('3');
    assert_snapshot!(fixture.render());
}

#[test]
fn a_voter_restarted_with_its_data_is_shown_to_have_lost_data_and_why_and_when_it_votes_again() {
    let mut fixture = ModelFixture::with_leader();
    fixture.press('1');
    fixture.complete_action(Actor::Voter(0), ProcessAction::StartWithData);
    fixture.advance_ms(100);
    // Its record is unchanged, because no candidate has polled it yet.
    fixture.report_snapshot(0, VoterStanding::Member, "i0", Some(ANN));
    assert_snapshot!(fixture.render());
    fixture.advance_ms(100);
    fixture.report_snapshot(0, VoterStanding::Joining, "i9", None);
    assert!(fixture.last_log_entry().contains("its run id is new"), "{}", fixture.last_log_entry());
    fixture.advance_ms(300);
    fixture.report_snapshot(0, VoterStanding::Member, "i9", Some(ANN));
    assert_eq!(
        fixture.last_log_entry(),
        "v1 votes again, 500\u{a0}ms after it was up: ann proved that a majority is still its own, and took v1 back."
    );
}

#[test]
fn two_leaders_at_once_are_shouted() {
    let mut fixture = ModelFixture::with_leader();
    for _ in 0..3 {
        fixture.advance_ms(100);
        fixture.report_leading(ANN, TERM, 2_000);
        fixture.advance_ms(100);
        fixture.report_leading(BEN, TERM + 1, 2_000);
    }
    let picture = fixture.render().to_string();
    assert!(picture.contains("NOT AS PROMISED: two leaders at one instant: ann"), "{picture}");
}

#[test]
fn a_window_that_is_too_small_gets_a_message_and_the_smallest_shows_everything() {
    let mut fixture = ModelFixture::new();
    let (width, height) = MIN_SCREEN_SIZE;
    let page = fixture.render_at_size(width, height, true).to_string();
    assert!(page.contains("Any key begins, q quits."), "{page}");
    let narrow = fixture.render_at_size(width - 1, height, true).to_string();
    assert!(narrow.contains("This needs 80 columns and 22 lines, and there are 79 and 22"), "{narrow}");
    fixture = ModelFixture::with_leader();
    let low = fixture.render_at_size(width, height - 1, true).to_string();
    assert!(low.contains("there are 80 and 21"), "{low}");
    fixture.render_at_size(1, 1, true);
    assert_snapshot!(fixture.render_at_size(width, height, false));
}

#[test]
fn a_large_window_is_filled_by_the_log() {
    let mut fixture = ModelFixture::with_leader();
    for n in 0..VOTERS.len() {
        fixture.complete_action(Actor::Voter(n), ProcessAction::Suspend);
        fixture.complete_action(Actor::Voter(n), ProcessAction::Resume);
    }
    assert_snapshot!(fixture.render_at_size(120, 40, false));
}

#[test]
fn without_colours_no_cell_has_one() {
    let fixture = ModelFixture::with_leader();
    let coloured = |picture: TestBackend| {
        picture.buffer().content().iter().any(|cell| (cell.fg, cell.bg) != (Color::Reset, Color::Reset))
    };
    assert!(coloured(fixture.render_at_size(80, 24, true)));
    assert!(!coloured(fixture.render_at_size(80, 24, false)));
}
