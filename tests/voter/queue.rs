//! The queue of a lock's waiters at one voter.

use std::time::Duration;

use futures_util::future::join_all;
use quorate_redis::{QueuePlace, QueueVisit, Ticket};
use quorate_testkit::on_real_and_simulated;
use quorate_testkit::{Rig, TEST_TIMEOUT};

const KEY: &str = "quorate:{orders}:queue";

fn tickets<const N: usize>(rig: &Rig) -> [Ticket; N] {
    std::array::from_fn(|number| rig.voter.ticket(&rig.scope, 7, number.try_into().unwrap()))
}

async fn visit(ticket: &Ticket, visit: QueueVisit) -> QueuePlace {
    ticket.visit(visit, TEST_TIMEOUT).await.unwrap().unwrap()
}

async fn is_called(ticket: &Ticket) -> bool {
    // A call comes before the response to the visit that caused it.
    tokio::time::timeout(Duration::from_millis(20), ticket.called()).await.is_ok()
}

on_real_and_simulated! {
    async fn only_the_next_waiter_is_called_and_nothing_is_left(version) {
        let rig = Rig::joined(version).await;
        let [a, b, c, d] = &tickets(&rig);
        assert_eq!(a.visit(QueueVisit::Peek, TEST_TIMEOUT).await.unwrap(), None, "nothing to wait for");
        assert_eq!(rig.redis(&["EXISTS", KEY]), "0");
        rig.taken_by(1).await;
        for (ticket, ahead) in [(a, 0), (b, 1), (c, 2), (d, 3), (b, 1)] {
            assert_eq!(visit(ticket, QueueVisit::Peek).await, QueuePlace { ahead, check_in: None });
        }
        assert!(rig.redis(&["PTTL", KEY]).parse::<i64>().unwrap() > 0);
        visit(b, QueueVisit::Leave).await;
        assert!(!is_called(c).await);
        visit(a, QueueVisit::Leave).await;
        assert_eq!([is_called(b).await, is_called(c).await, is_called(d).await], [false, true, false]);
        visit(a, QueueVisit::Stay).await;
        visit(c, QueueVisit::Leave).await;
        assert!(is_called(d).await);
        visit(d, QueueVisit::Leave).await;
        assert_eq!(rig.redis(&["EXISTS", KEY]), "0");
    }
}

on_real_and_simulated! {
    async fn only_a_waiter_that_moves_up_to_the_second_place_is_told_so(version) {
        let rig = Rig::joined(version).await;
        let all @ [a, _, c, ..] = &tickets::<5>(&rig);
        let reported = async || {
            let is_notified = |ticket| tokio::time::timeout(Duration::from_millis(20), Ticket::became_second(ticket));
            join_all(all.iter().map(is_notified)).await.iter().map(Result::is_ok).collect::<Vec<_>>()
        };
        rig.taken_by(1).await;
        for ticket in all.iter().chain(all) {
            visit(ticket, QueueVisit::Wait).await;
        }
        assert_eq!(reported().await, [false; 5]);
        visit(a, QueueVisit::Leave).await;
        assert_eq!(reported().await, [false, false, true, false, false]);
        assert!(!is_called(c).await);
        visit(c, QueueVisit::Leave).await;
        assert_eq!(reported().await, [false, false, false, true, false]);
    }
}

on_real_and_simulated! {
    async fn a_first_waiter_is_passed_over_only_if_it_leaves_a_free_lease_untaken(version) {
        let rig = Rig::joined(version).await;
        let [a, b, c] = &tickets(&rig);
        rig.taken_by(1).await;
        for ticket in [a, b, c] {
            visit(ticket, QueueVisit::Wait).await;
        }
        tokio::time::sleep(Duration::from_millis(150)).await;
        assert_eq!(visit(c, QueueVisit::Wait).await, QueuePlace { ahead: 2, check_in: None });
        rig.release(1).await;
        let held_elsewhere = visit(c, QueueVisit::WaitForHolder).await;
        assert_eq!(held_elsewhere, QueuePlace { ahead: 2, check_in: None });
        let place = visit(c, QueueVisit::Wait).await;
        assert!(place.ahead == 2 && is_called(a).await, "it may have missed its call");
        tokio::time::sleep(place.check_in.unwrap() + Duration::from_millis(10)).await;
        assert!(visit(c, QueueVisit::Wait).await.ahead == 1 && is_called(b).await);
    }
}

on_real_and_simulated! {
    async fn tickets_of_processes_that_have_ended_go_at_once_and_other_text_is_not_a_queue(version) {
        let rig = Rig::joined(version).await;
        let [a, b] = &tickets(&rig);
        let ended: String = (100..2100).flat_map(|process| [format!(" {process:016x}"), "00000000".into()]).collect();
        rig.taken_by(1).await;
        rig.redis(&["SET", KEY, &format!("0{ended}")]);
        assert_eq!(visit(a, QueueVisit::Wait).await.ahead, 2000);
        assert_eq!(rig.redis(&["STRLEN", KEY]), (1 + ended.len()).to_string(), "a full queue does not grow");
        rig.release(1).await;
        assert_eq!(visit(a, QueueVisit::Wait).await.ahead, 0);

        for text in ["", "text", "5 too short"] {
            rig.redis(&["SET", KEY, text]);
            assert_eq!(visit(b, QueueVisit::Wait).await.ahead, 0);
        }
    }
}
