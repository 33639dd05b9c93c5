//! The metrics of a candidate.

use std::collections::BTreeSet;

use quorate_testkit::candidate::{Agent, Launch, Voters, leader_and_standby};

use super::LONG_TTL;

fn series(agent: &Agent) -> BTreeSet<String> {
    let text = agent.send_request("/metrics").1;
    let samples = text.lines().filter(|line| line.starts_with("quorate_"));
    samples.map(|line| line.rsplit_once(' ').unwrap().0.to_owned()).collect()
}

/// In other projects, standbys export no metrics: escalator#129, vault-db-injector#88.
#[test]
fn standbys_export_every_series_that_the_leader_exports() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let [leader, standby] = leader_and_standby(|name| Launch::new(name, voters.urls(), LONG_TTL));
    let of_leader = series(&leader);
    let of_standby = series(&standby);
    assert!(of_leader.len() > 100, "{of_leader:?}");
    assert_eq!(of_leader, of_standby);
    for (agent, leads) in [(&leader, 1.0), (&standby, 0.0)] {
        assert!((agent.metric("quorate_is_leader") - leads).abs() < f64::EPSILON);
        assert!((agent.metric("quorate_observed_leader") - 1.0).abs() < f64::EPSILON);
    }
}
