use super::super::renewal_queue::Batch;
use super::*;

const QUEUE: QueueId = 1;

/// A thousand leaders that are due at second 0. The first 400 have their deadline at second 5.
struct Leaders {
    policy: Policy<(), usize>,
    positions: Vec<Position>,
}

fn second(number: u64) -> Moment {
    Moment::default().plus(Duration::from_secs(number))
}

fn due(at: u64, deadline: u64) -> RenewalSchedule {
    RenewalSchedule { at: second(at), deadline: second(deadline), renew_interval: Duration::from_secs(2) }
}

impl Leaders {
    fn new() -> Self {
        let mut policy = Policy::default();
        let add = |leader| policy.add_renewal(QUEUE, due(0, if leader < 400 { 5 } else { 60 }), leader).0;
        Self { positions: (0..1000).map(add).collect(), policy }
    }

    fn start_batch(&mut self, now: u64, cpu_time: Duration) -> Batch<usize> {
        match self.policy.poll_renewals(QUEUE, second(now), cpu_time) {
            Step::Run(batch) => batch,
            Step::Sleep(_) => Batch { run: Vec::new(), shed: Vec::new(), late: 0 },
        }
    }

    fn finish_batch(&mut self, now: u64) -> Batch<usize> {
        let batch = self.start_batch(now, Duration::ZERO);
        for &leader in &batch.run {
            self.policy.end_renewal(QUEUE, self.positions[leader]);
        }
        batch
    }
}

#[test]
fn third_concurrent_renewal_batch_waits_for_bounded_number_of_yields() {
    let mut leaders = Leaders::new();
    let sizes: Vec<_> = (0..19).map(|_| leaders.start_batch(0, Duration::ZERO).run.len()).collect();
    assert_eq!(sizes, [&[50, 50][..], &[0; 16], &[50]].concat());
}

#[test]
fn renewal_batch_grows_with_thread_cpu_time() {
    let mut leaders = Leaders::new();
    assert_eq!(leaders.start_batch(0, Duration::from_millis(100)).run.len(), 200);
    assert_eq!(leaders.start_batch(0, Duration::ZERO).run.len(), 50);
}

#[test]
fn stall_shrinks_renewal_batches_without_shedding() {
    let mut leaders = Leaders::new();
    assert_eq!([5, 6].map(|now| leaders.finish_batch(now).run).concat(), (0..50).collect::<Vec<_>>());
    let load = leaders.policy.load(Some(QUEUE));
    assert_eq!(load.renewal_delay, Some(Duration::from_secs(1)));
    assert!(!load.has_shed_since(second(0)));
}

#[test]
fn leaders_shed_under_overload_still_get_some_renewals() {
    let mut leaders = Leaders::new();
    leaders.finish_batch(1);
    let batch = leaders.finish_batch(4);
    assert_eq!(batch.shed, (25..400).collect::<Vec<_>>());
    assert_eq!(batch.run, (400..425).chain([25]).collect::<Vec<_>>());
    assert!(leaders.policy.load(Some(QUEUE)).has_shed_since(second(3)));
    let others: usize = (0..40).map(|_| leaders.finish_batch(4).run.len()).sum();
    assert_eq!((others, leaders.policy.load(Some(QUEUE)).renewal_delay), (1000 - 25 - 26, None));
}

#[test]
fn only_late_renewals_shrink_admission_window() {
    for (now, permits) in [(1, 64), (2, 1)] {
        let mut leaders = Leaders::new();
        while !leaders.finish_batch(now).run.is_empty() {}
        assert_eq!(leaders.policy.load(Some(QUEUE)).window, permits);
    }
}

#[test]
fn renewal_delay_clears_when_late_renewals_end() {
    let mut leaders = Leaders::new();
    leaders.start_batch(1, Duration::ZERO);
    for &position in &leaders.positions {
        leaders.policy.end_renewal(QUEUE, position);
    }
    leaders.finish_batch(2);
    assert_eq!(leaders.policy.load(Some(QUEUE)).renewal_delay, None);
}

#[test]
fn renewal_backlog_does_not_delay_other_runtime() {
    let mut policy = Leaders::new().policy;
    policy.add_renewal(QUEUE + 1, due(3, 9), 1000);
    policy.poll_renewals(QUEUE, second(1), Duration::ZERO);
    assert_eq!(
        [QUEUE, QUEUE + 1].map(|queue| policy.load(Some(queue)).renewal_delay.is_some()),
        [true, false]
    );
    let mut poll = |now| policy.poll_renewals(QUEUE + 1, second(now), Duration::ZERO);
    assert!(matches!(poll(1), Step::Sleep(Some(left)) if left == Duration::from_secs(2)));
    assert!(matches!(poll(3), Step::Run(batch) if batch.run == [1000]));
}
