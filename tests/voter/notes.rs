//! Notes at voters: written, replaced, expired, limited in number, and removed completely.

use std::time::Duration;

use quorate_redis::{
    MAX_MEMBER_BYTES, MAX_NOTE_BYTES, MAX_NOTES, Note, NotesScope, Retention, Selection, VoterError,
    VoterErrorKind,
};
use quorate_testkit::on_real_and_simulated;
use quorate_testkit::{TEST_TIMEOUT, VoterFixture, eventually};

fn note(name: &str, text: &str, left: Duration) -> Note {
    Note { name: name.to_owned(), text: text.to_owned(), left }
}

async fn try_to_write(
    fixture: &VoterFixture,
    about: NotesScope,
    note: Option<&Note>,
) -> Result<Vec<Vec<Note>>, VoterError> {
    let notes = note.map_or(&[][..], std::slice::from_ref);
    fixture.voter.notes(&[fixture.scope.notes(about, "present")], notes, TEST_TIMEOUT).await
}

async fn write(fixture: &VoterFixture, about: NotesScope, note: Option<&Note>) -> Vec<(String, String)> {
    let notes = try_to_write(fixture, about, note).await.unwrap().remove(0);
    notes.into_iter().map(|note| (note.name, note.text)).collect()
}

fn pairs(notes: &[(&str, &str)]) -> Vec<(String, String)> {
    notes.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned())).collect()
}

on_real_and_simulated! {
    async fn notes_are_replaced_by_name_and_expire(version) {
        let fixture = VoterFixture::new(version);
        let minute = Duration::from_mins(1);
        assert_eq!(write(&fixture, NotesScope::Election, None).await, pairs(&[]));
        write(&fixture, NotesScope::Election, Some(&note("a", "one", minute))).await;
        write(&fixture, NotesScope::Election, Some(&note("b", "two \"quoted\"\n", minute))).await;
        let both = write(&fixture, NotesScope::Election, Some(&note("a", "three", minute))).await;
        assert_eq!(both, pairs(&[("a", "three"), ("b", "two \"quoted\"\n")]));
        assert_eq!(write(&fixture, NotesScope::Prefix, None).await, pairs(&[]), "about all elections is another place");
        write(&fixture, NotesScope::Election, Some(&note("a", "", minute))).await;
        write(&fixture, NotesScope::Election, Some(&note("b", "short", Duration::from_millis(20)))).await;
        eventually("nothing is left", || fixture.redis(&["DBSIZE"]) == "0").await;
    }
}

on_real_and_simulated! {
    async fn note_count_and_size_are_limited(version) {
        let fixture = VoterFixture::new(version);
        let minute = Duration::from_mins(1);
        for number in 0..MAX_NOTES + 5 {
            write(&fixture, NotesScope::Prefix, Some(&note(&number.to_string(), "x", minute))).await;
        }
        let kept = write(&fixture, NotesScope::Prefix, None).await;
        assert_eq!((kept.len(), kept[0].0.as_str()), (MAX_NOTES, "104"), "the newest");
        let long = note("a", &"x".repeat(MAX_NOTE_BYTES + 1), minute);
        let refused = try_to_write(&fixture, NotesScope::Prefix, Some(&long)).await;
        assert_eq!(refused.unwrap_err().kind, VoterErrorKind::Other);
    }
}

on_real_and_simulated! {
    async fn group_holds_thousand_members_and_removes_leavers(version) {
        let fixture = VoterFixture::new(version);
        let member = |number: usize, text: &str| note(&format!("{number:016x}"), text, Duration::from_hours(1));
        let members = async |note: Option<&Note>| fixture.voter.members(&fixture.scope, "shards", note, TEST_TIMEOUT).await;
        // Each request reads and returns all members, so most of them are put there directly: name, text and
        // end in ms.
        let end_ms = quorate_host::clock::now().wall_us / 1000 + 3_600_000;
        let earlier: Vec<_> = (10..1000).map(|number| (member(number, "1").name, "1", end_ms)).collect();
        fixture.redis(&["SET", "quorate:memory:members:shards", &serde_json::to_string(&earlier).unwrap()]);
        for number in 0..10 {
            members(Some(&member(number, "1"))).await.unwrap();
        }
        assert_eq!(members(None).await.unwrap().len(), 1000);
        members(Some(&member(7, ""))).await.unwrap();
        assert_eq!(members(None).await.unwrap().len(), 999);
        let size: usize = fixture.redis(&["STRLEN", "quorate:memory:members:shards"]).parse().unwrap();
        assert!(size < 50_000, "{size} bytes");
        let long = note("a", &"x".repeat(MAX_MEMBER_BYTES + 1), Duration::from_mins(1));
        assert_eq!(members(Some(&long)).await.unwrap_err().kind, VoterErrorKind::Other);
    }
}

on_real_and_simulated! {
    async fn one_request_writes_and_reads_several_notes(version) {
        let fixture = VoterFixture::new(version);
        let minute = Duration::from_mins(1);
        let (listener, mut notifications) = tokio::sync::mpsc::channel(4);
        let other = [fixture.scope.notes(NotesScope::Prefix, "other")];
        fixture.voter.notes(&other, &[note("x", "1", minute)], TEST_TIMEOUT).await.unwrap();
        let changes = fixture.scope.for_prefix();
        fixture.voter.listen(&changes, listener).unwrap().await;
        let hint = fixture.scope.change_notification(Some("billing"), quorate_redis::Audience::Prefix);
        let kinds = [fixture.scope.notes(NotesScope::Election, "present").with_notification(Some(hint)), fixture.scope.notes(NotesScope::Prefix, "other")];
        let written = [note("a", "one", minute), note("b", "two", minute), note("a", "three", minute)];
        let read = fixture.voter.notes(&kinds, &written, TEST_TIMEOUT).await.unwrap();
        let read: Vec<_> = read
            .iter()
            .map(|notes| notes.iter().map(|note| (note.name.as_str(), note.text.as_str())).collect::<Vec<_>>())
            .collect();
        assert_eq!(read, [vec![("a", "three"), ("b", "two")], vec![("x", "1")]]);
        assert_eq!(tokio::time::timeout(TEST_TIMEOUT, notifications.recv()).await.unwrap().unwrap().topic.as_deref(), Some("billing"));
    }
}

/// Writes these notes in their order, and returns the names that the voter keeps.
async fn retained(fixture: &VoterFixture, retention: Retention, notes: &[Note]) -> Vec<String> {
    let key = fixture.scope.notes(NotesScope::Prefix, "present").with_retention(retention);
    let kept = fixture.voter.notes(&[key], notes, TEST_TIMEOUT).await.unwrap().remove(0);
    kept.into_iter().map(|note| note.name).collect()
}

on_real_and_simulated! {
    async fn ended_requests_are_stored_last_and_dropped_first(version) {
        let fixture = VoterFixture::new(version);
        let hour = Duration::from_hours(1);
        let mut notes = vec![note("paused", r#"{"number":1,"wish":{}}"#, hour), note("unknown", "of a later version", hour)];
        notes.extend((0..300).map(|number| note(&number.to_string(), r#"{"number":1,"wish":null}"#, hour)));
        notes.push(note("over", r#"{"number":1,"wish":{},"outlives_ms":3600000}"#, hour));
        let kept = retained(&fixture, Retention::Requests, &notes).await;
        assert_eq!(kept[..4], ["unknown", "paused", "over", "299"]);
        assert_eq!(kept.len(), 200);
    }
}

on_real_and_simulated! {
    async fn switchovers_do_not_evict_pause(version) {
        let request = |name: &str| note(name, r#"{"number":1,"wish":{}}"#, Duration::from_hours(1));
        let mut notes = vec![request("pause orders")];
        notes.extend((0..300).map(|number| request(&format!("switchover {number}"))));
        let kept = retained(&VoterFixture::new(version), Retention::Requests, &notes).await;
        assert_eq!(kept[..2], ["pause orders", "switchover 299"]);
    }
}

on_real_and_simulated! {
    async fn older_request_does_not_replace_newer_request(version) {
        let fixture = VoterFixture::new(version);
        let keys = [fixture.scope.notes(NotesScope::Prefix, "present").with_retention(Retention::Requests)];
        let [earlier, later] = [r#"{"number":1800000000000001}"#, r#"{"number":1800000000000002}"#];
        let [end, request] = [r#"{"number":7,"wish":null}"#, r#"{"number":7,"wish":{}}"#];
        for (stored, given, kept) in [
            (request, end, request),
            (end, request, request),
            (later, earlier, later),
            (earlier, later, later),
            ("damaged", earlier, earlier),
            (r#"{"number":1e30}"#, earlier, earlier),
        ] {
            let notes = ["", stored, given].map(|text| note("pause", text, Duration::from_hours(1)));
            let read = fixture.voter.notes(&keys, &notes, TEST_TIMEOUT).await.unwrap();
            assert_eq!(read[0][0].text, kept, "{given} after {stored}");
        }
    }
}

on_real_and_simulated! {
    async fn single_list_of_history_keeps_newest_five_hundred(version) {
        let kept = retained(&VoterFixture::new(version), Retention::History, &tenures("job", 0..501)).await;
        assert_eq!((kept.len(), kept[499].as_str()), (500, "1 job"));
    }
}

async fn by_election(fixture: &VoterFixture, selection: Selection, notes: &[Note]) -> Vec<String> {
    let key = fixture.scope.notes(NotesScope::Prefix, "present").with_retention(Retention::ByElection);
    let read = fixture.voter.notes(&[key.with_selection(selection)], notes, TEST_TIMEOUT).await.unwrap();
    read.concat().into_iter().map(|note| note.name).collect()
}

fn tenures(election: &str, terms: impl IntoIterator<Item = usize>) -> Vec<Note> {
    terms.into_iter().map(|term| note(&format!("{term} {election}"), "x", Duration::from_hours(1))).collect()
}

fn select_election(election: &str, latest: usize) -> Selection {
    Selection::Elections { names: [election.to_owned()].into(), latest }
}

on_real_and_simulated! {
    async fn history_read_returns_latest_terms_of_selected_elections(version) {
        let fixture = VoterFixture::new(version);
        let notes = [tenures("a b", [9, 100, 10]), tenures("7", 0..120)].concat();
        assert_eq!(by_election(&fixture, select_election("a b", 2), &notes).await, ["100 a b", "10 a b"]);
        assert_eq!(by_election(&fixture, select_election("7", 500), &[]).await.last().unwrap(), "20 7");
        assert!(fixture.redis(&["PTTL", "quorate:memory:notes:present"]).parse::<i64>().unwrap() > 0);

        let list = fixture.scope.notes(NotesScope::Prefix, "list").with_retention(Retention::History);
        let read = fixture.voter.notes(&[list.with_selection(select_election("a b", 10))], &notes, TEST_TIMEOUT).await.unwrap();
        assert_eq!(read[0].len(), 3);
    }
}

on_real_and_simulated! {
    async fn full_history_group_evicts_largest_then_oldest(version) {
        let fixture = VoterFixture::new(version);
        let in_group_0 = |name: &String| name.bytes().fold(0, |hash, byte| (hash * 131 + u32::from(byte)) % 1_000_003) % 64 == 0;
        let names: Vec<_> = (0..10_000).map(|number| format!("job-{number}")).filter(in_group_0).take(30).collect();
        let count = async |index: usize| by_election(&fixture, select_election(&names[index], 100), &[]).await.len();
        for (index, name) in names.iter().enumerate() {
            let group = by_election(&fixture, Selection::Group(0), &tenures(name, 0..if index == 0 { 10 } else { 20 })).await;
            assert_eq!(group.len(), (10 + 20 * index).min(256));
            if index == 24 {
                assert_eq!((count(0).await, count(1).await), (10, 10));
            }
        }
        assert_eq!((count(0).await, count(29).await), (0, 10));
    }
}
