//! `/readyz` says no when in doubt.

use std::time::Duration;

use quorate_local_redis::RestartData;
use quorate_testkit::TTL;
use quorate_testkit::candidate::{Launch, Voters, boot_time, eventually, leader_and_standby, since};

#[test]
fn plain_readyz_of_run_needs_the_name_of_one_of_several_elections() {
    let voters = Voters::warmed_up(3, TTL);
    let agent = Launch::new("set", voters.urls(), TTL).election("shard-{0..1}").start();
    eventually("it leads", || agent.code("/readyz?election=shard-0&forMs=0") == 200);
    assert_eq!((agent.code("/readyz"), agent.code("/readyz?role=any")), (400, 200));
}

#[test]
fn plain_readyz_of_run_means_leader_outside_a_pod() {
    let voters = Voters::warmed_up(3, TTL);
    let launch = |identity: &str| Launch::new(identity, voters.urls(), TTL);
    let [leader, standby] = leader_and_standby(launch);
    assert_eq!(leader.code("/readyz"), 200);

    let exec = Launch::exec("exec", voters.urls(), TTL, &[], &["sleep", "600"]);
    // The codes of `/readyz` and of `/`.
    let standbys = [
        (standby, (503, 200)),
        (launch("leader-only").flag("--readiness", "leader").start(), (503, 503)),
        (launch("candidate").flag("--readiness", "candidate").start(), (200, 200)),
        (launch("named").environment("POD_NAME", "named").start(), (200, 200)),
        (launch("pod").environment("KUBERNETES_SERVICE_HOST", "127.0.0.1").start(), (200, 200)),
        (exec.start(), (200, 200)),
    ];
    for (standby, codes) in standbys {
        eventually("it can take part", || standby.code("/readyz?role=any") == 200);
        assert_eq!((standby.code("/readyz"), standby.code("/")), codes, "{}", standby.identity);
    }
}

#[test]
fn mistyped_role_is_refused_and_other_parameters_are_ignored() {
    let voters = Voters::warmed_up(3, TTL);
    let [_leader, standby] = leader_and_standby(|identity| {
        Launch::new(identity, voters.urls(), TTL).election("leads").flag("--readiness", "candidate")
    });
    eventually("it can take part", || standby.code("/readyz") == 200);

    for query in [
        "leader",
        "leader=true",
        "Role=leader",
        "ROLE=x",
        "roles=x",
        "is=Leader",
        "role%3Dleader",
        "a&?role=x",
    ] {
        let (code, response) = standby.send_request(&format!("/readyz?{query}"));
        assert!(code == 400 && response.contains("ask for role=leader"), "{query}: {response}");
        assert_eq!(standby.code(&format!("/?{query}")), 200, "{query}");
    }
    for query in ["verbose", "_=1798", "election=leads", "role=any&from=leader-board"] {
        assert_eq!(standby.code(&format!("/readyz?{query}")), 200, "{query}");
    }
    assert_eq!(standby.code("/readyz?quorum=true"), 400);
}

#[test]
#[ignore = "tier 2"]
fn required_quorum_fails_six_ttls_after_voters_are_killed() {
    const TTL: Duration = Duration::from_secs(2);
    const PATH: &str = "/readyz?quorum=required";
    let mut voters = Voters::warmed_up(3, TTL);
    let pair =
        leader_and_standby(|identity| Launch::exec(identity, voters.urls(), TTL, &[], &["sleep", "600"]));
    eventually("both are ready", || pair.iter().all(|agent| agent.code(PATH) == 200));

    let killed_at = boot_time();
    voters.servers[0].kill();
    voters.servers[1].kill();
    eventually("both are unready", || {
        let unready = pair.iter().filter(|agent| agent.code(PATH) == 503).count();
        assert!(unready == 0 || since(killed_at) >= 6 * TTL, "unready after {:?}", since(killed_at));
        unready == 2
    });
    for agent in &pair {
        let (_, response) = agent.send_request(PATH);
        assert!(response.contains("no quorum of voters has responded for "), "{response}");
        assert_eq!(agent.code("/readyz"), 200);
    }

    voters.servers[0].restart(RestartData::Empty).unwrap();
    eventually("both are ready again", || pair.iter().all(|agent| agent.code(PATH) == 200));
}
