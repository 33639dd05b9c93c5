//! What speeds up an election on a local network is not done with distant voters.

use super::*;

const FAR: Duration = Duration::from_millis(20);

#[tokio::test]
async fn an_attempt_sleeps_while_it_waits_for_distant_voters() {
    let voters = voters();
    for voter in &voters {
        *voter.round_trip.lock().unwrap() = FAR;
    }
    let leader = Candidate::start("leader", &voters, LONG_TTL);
    leader.logged(ElectionEventKind::Elected).await;
    // The first voter gets a poll, a grant and a confirm. Each is checked once for every event.
    let checks = voters[0].checks.load(Ordering::Relaxed);
    assert!(checks < 30, "{checks}");
    leader.end().await;
}

#[tokio::test]
async fn the_release_at_a_near_voter_does_not_wait_behind_a_distant_one() {
    // A busy machine may stop the leader between two requests.
    for _ in 0..4 {
        let voters = voters();
        *voters[0].round_trip.lock().unwrap() = FAR;
        if !last_release_waits(&voters).await {
            return;
        }
    }
    panic!("the last release waited in every round");
}

#[tokio::test]
async fn voters_that_respond_late_on_a_busy_host_still_count_as_near() {
    // A busy machine may stop the leader between two requests.
    for _ in 0..4 {
        let voters = voters();
        for voter in &voters {
            *voter.lag.lock().unwrap() = FAR;
        }
        if last_release_waits(&voters).await {
            return;
        }
    }
    panic!("all voters were released at once in every round");
}
