//! The queue of a lock's waiters at one voter.

use std::time::Duration;

use futures_util::future::join_all;
use quorate_redis::{QueueOperation, QueuePosition, Ticket};
use quorate_testkit::on_real_and_simulated;
use quorate_testkit::{TEST_TIMEOUT, VoterFixture};

const KEY: &str = "quorate:{orders}:queue";

fn tickets<const N: usize>(fixture: &VoterFixture) -> [Ticket; N] {
    std::array::from_fn(|number| {
        fixture.voter.ticket(&fixture.scope, 7, number.try_into().unwrap(), Duration::ZERO)
    })
}

async fn visit(ticket: &Ticket, visit: QueueOperation) -> QueuePosition {
    ticket.visit(visit, TEST_TIMEOUT).await.unwrap().unwrap()
}

async fn is_called(ticket: &Ticket) -> bool {
    // A call comes before the response to the visit that caused it.
    tokio::time::timeout(Duration::from_millis(20), ticket.became_first()).await.is_ok()
}

on_real_and_simulated! {
    async fn queue_wakes_only_next_waiter_and_cleans_up(version) {
        let fixture = VoterFixture::joined(version).await;
        let [a, b, c, d] = &tickets(&fixture);
        assert_eq!(a.visit(QueueOperation::Peek, TEST_TIMEOUT).await.unwrap(), None, "nothing to wait for");
        assert_eq!(fixture.redis(&["EXISTS", KEY]), "0");
        fixture.grant_and_observe(1).await;
        for (ticket, ahead) in [(a, 0), (b, 1), (c, 2), (d, 3), (b, 1)] {
            assert_eq!(visit(ticket, QueueOperation::Peek).await, QueuePosition { ahead, check_in: None });
        }
        assert!(fixture.redis(&["PTTL", KEY]).parse::<i64>().unwrap() > 0);
        visit(b, QueueOperation::Leave).await;
        assert!(!is_called(c).await);
        visit(a, QueueOperation::Leave).await;
        assert_eq!([is_called(b).await, is_called(c).await, is_called(d).await], [false, true, false]);
        visit(a, QueueOperation::Stay).await;
        visit(c, QueueOperation::Leave).await;
        assert!(is_called(d).await);
        visit(d, QueueOperation::Leave).await;
        assert_eq!(fixture.redis(&["EXISTS", KEY]), "0");
    }
}

on_real_and_simulated! {
    async fn waiter_is_notified_on_reaching_second_place(version) {
        let fixture = VoterFixture::joined(version).await;
        let all @ [a, _, c, ..] = &tickets::<5>(&fixture);
        let reported = async || {
            let is_notified = |ticket| tokio::time::timeout(Duration::from_millis(20), Ticket::became_second(ticket));
            join_all(all.iter().map(is_notified)).await.iter().map(Result::is_ok).collect::<Vec<_>>()
        };
        fixture.grant_and_observe(1).await;
        for ticket in all.iter().chain(all) {
            visit(ticket, QueueOperation::Wait).await;
        }
        assert_eq!(reported().await, [false; 5]);
        visit(a, QueueOperation::Leave).await;
        assert_eq!(reported().await, [false, false, true, false, false]);
        assert!(!is_called(c).await);
        visit(c, QueueOperation::Leave).await;
        assert_eq!(reported().await, [false, false, false, true, false]);
    }
}

on_real_and_simulated! {
    async fn first_waiter_is_skipped_only_if_lease_stays_free(version) {
        let fixture = VoterFixture::joined(version).await;
        let [a, b, c] = &tickets(&fixture);
        fixture.grant_and_observe(1).await;
        for ticket in [a, b, c] {
            visit(ticket, QueueOperation::Wait).await;
        }
        tokio::time::sleep(Duration::from_millis(150)).await;
        assert_eq!(visit(c, QueueOperation::Wait).await, QueuePosition { ahead: 2, check_in: None });
        fixture.release(1).await;
        let held_elsewhere = visit(c, QueueOperation::WaitForHolder).await;
        assert_eq!(held_elsewhere, QueuePosition { ahead: 2, check_in: None });
        let place = visit(c, QueueOperation::Wait).await;
        assert!(place.ahead == 2 && is_called(a).await, "it may have missed its call");
        tokio::time::sleep(place.check_in.unwrap() + Duration::from_millis(10)).await;
        assert!(visit(c, QueueOperation::Wait).await.ahead == 1 && is_called(b).await);
    }
}

on_real_and_simulated! {
    async fn distant_first_waiter_has_longer_grace_period(version) {
        let fixture = VoterFixture::joined(version).await;
        let [second] = &tickets(&fixture);
        for (round_trip_ms, grace_ms) in [(2, 100), (30, 150), (150, 550), (5000, 850)] {
            let first = fixture.voter.ticket(&fixture.scope, 7, u32::MAX, Duration::from_millis(round_trip_ms));
            visit(&first, QueueOperation::Wait).await;
            let place = visit(second, QueueOperation::Wait).await;
            assert_eq!(place, QueuePosition { ahead: 1, check_in: Some(Duration::from_millis(grace_ms + 1)) });
            fixture.redis(&["DEL", KEY]);
        }
    }
}

on_real_and_simulated! {
    async fn queue_discards_dead_tickets_and_malformed_data(version) {
        let fixture = VoterFixture::joined(version).await;
        let [a, b] = &tickets(&fixture);
        let ended: String = (100..2100).flat_map(|process| [format!(" {process:016x}"), "00000000".into()]).collect();
        fixture.grant_and_observe(1).await;
        fixture.redis(&["SET", KEY, &format!("0{ended}")]);
        assert_eq!(visit(a, QueueOperation::Wait).await.ahead, 2000);
        assert_eq!(fixture.redis(&["STRLEN", KEY]), (1 + ended.len()).to_string(), "a full queue does not grow");
        fixture.release(1).await;
        assert_eq!(visit(a, QueueOperation::Wait).await.ahead, 0);

        for text in ["", "text", "5 too short"] {
            fixture.redis(&["SET", KEY, text]);
            assert_eq!(visit(b, QueueOperation::Wait).await.ahead, 0);
        }
    }
}
