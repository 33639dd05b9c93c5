//! A primary under Sentinel: it answers only while a majority of the Sentinels names it.

use quorate_local_redis::RestartData;
use quorate_proto::{Operation, PollOptions, ServerUse, TrustServers, VoterRequest, VoterResponse};
use quorate_redis::{Voter, VoterErrorKind, VoterSettings};
use quorate_testkit::candidate::memory_field;
use quorate_testkit::failover::replicate_and_wait;
use quorate_testkit::forwarder::Forwarder;
use quorate_testkit::{HOLDER_JSON, Sentinels, TEST_TIMEOUT, Version, on_every_server, scope, settings};

use super::{is_observation, poll_error, poll_error_kind, poll_voter, repeat_until};

/// Lets one Sentinel name a server under an epoch, as another one's announcement does.
fn announce(group: &Sentinels, sentinel: usize, server: usize, epoch: u64) {
    let id = "a".repeat(40);
    let port = group.servers[server].port();
    // The other one is the server's own address, so that nothing outside the test is asked.
    let hello = format!("127.0.0.1,{port},{id},{epoch},main,127.0.0.1,{port},{epoch}");
    group.sentinels[sentinel].command(&["PUBLISH", "__sentinel__:hello", &hello]).unwrap();
}

pub(super) async fn instance(voter: &Voter) -> quorate_proto::Instance {
    loop {
        if let VoterResponse::Observed(shown) = poll_voter(voter, TEST_TIMEOUT).await.response {
            return shown.seen.instance;
        }
        repeat_until("an answer", async || is_observation(&poll_voter(voter, TEST_TIMEOUT).await)).await;
    }
}

on_every_server! {
    async fn primary_requires_confirmation_by_sentinel_majority(version) {
        let mut group = Sentinels::new(version);
        let voter = Voter::new(settings(&format!("{}/2", group.url())));
        assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await));
        assert_eq!(group.servers[0].commands(&[&["SELECT", "2"], &["EXISTS", "quorate:memory"]]).unwrap(), "1");
        group.sentinels[0].suspend().unwrap();
        assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await), "a Sentinel that hangs delays nothing");
        group.sentinels[0].kill();
        group.sentinels[1].kill();
        let silence = poll_error(&voter).await;
        assert_eq!(silence.kind, VoterErrorKind::Witnesses);
        let named = format!("{} names 127.0.0.1:{}", group.sentinels[2].port(), group.servers[0].port());
        assert!(silence.to_string().contains(&named), "{silence}");
        group.sentinels[1].restart(RestartData::Saved).unwrap();
        repeat_until("it answers again", async || is_observation(&poll_voter(&voter, TEST_TIMEOUT).await)).await;

        let before = instance(&voter).await;
        group.sentinels[0].restart(RestartData::Saved).unwrap();
        group.fail_over();
        let after = instance(&voter).await;
        assert_ne!(after, before);
    }
}

#[tokio::test]
async fn new_sentinel_epoch_counts_as_data_loss() {
    let group = Sentinels::new(Version::Redis70);
    let voter = Voter::new(settings(&group.url()));
    let before = instance(&voter).await;
    // They may have named another server in epoch 1, while this one stayed a primary.
    (0..3).for_each(|sentinel| announce(&group, sentinel, 0, 2));
    let after = instance(&voter).await;
    assert_ne!(after, before);
    let by_address = Voter::new(settings(&group.servers[0].url()));
    assert_eq!(instance(&by_address).await, after, "programs without witnesses share the memory");
    assert_eq!(instance(&voter).await, after);
}

#[tokio::test]
async fn primary_after_failover_never_counts_as_unused() {
    let mut group = Sentinels::new(Version::Redis70);
    let is_unused = async |url: String| {
        let options = PollOptions { checks_server_unused: true, ..PollOptions::default() };
        let request = VoterRequest::from(Operation::Observe { proposal: Some(1), options });
        let response = Voter::new(settings(&url))
            .send_request(&scope(), &request, HOLDER_JSON, TEST_TIMEOUT)
            .await
            .response;
        let VoterResponse::Observed(shown) = response else { panic!("{response:?}") };
        shown.server_use != Some(ServerUse::Used)
    };
    group.servers[0].kill();
    group.servers[1].restart(RestartData::Empty).unwrap();
    assert!(is_unused(group.servers[1].url()).await);
    (0..3).for_each(|sentinel| announce(&group, sentinel, 1, 1));
    assert!(!is_unused(group.url()).await);
}

#[tokio::test]
async fn sentinel_with_two_addresses_counts_once() {
    let mut group = Sentinels::new(Version::Redis70);
    let duplicate = Forwarder::to(group.sentinels[0].port());
    let [first, second] = [0, 1].map(|index| group.sentinels[index].port());
    let url =
        format!("redis+sentinel://127.0.0.1:{first},127.0.0.1:{},127.0.0.1:{second}/main", duplicate.port());
    let voter = Voter::new(settings(&url));
    assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await));
    group.sentinels[1].kill();
    assert_eq!(poll_error_kind(&voter).await, VoterErrorKind::Witnesses);
}

on_every_server! {
    async fn sentinels_use_own_password_and_misconfiguration_is_explained(version) {
        let group = Sentinels::new(version);
        let reported = async |url: String| poll_error(&Voter::new(settings(&url))).await.to_string();
        for (url, remedy) in [
            (group.url().replace("/main", "/other"), "watches no primary \"other\""),
            (group.sentinels[0].url(), "redis+sentinel://"),
            (format!("redis+sentinel://127.0.0.1:{}/main", group.servers[0].port()), "it is not a Sentinel"),
            (format!("redis+cluster://127.0.0.1:{}", group.servers[0].port()), "not a node of a cluster"),
        ] {
            let reported = reported(url).await;
            assert!(reported.contains(remedy), "{reported}");
        }
        let rights = ["+hello", "+ping", "+sentinel|myid", "+sentinel|master", "+sentinel|get-master-addr-by-name"];
        for sentinel in &group.sentinels {
            sentinel.command(&[&["ACL", "SETUSER", "watcher", "on", ">theirs"][..], &rights].concat()).unwrap();
            sentinel.command(&["ACL", "SETUSER", "default", ">ours"]).unwrap();
        }
        group.servers[0].command(&["CONFIG", "SET", "requirepass", "ours"]).unwrap();
        let url = group.url().replace("://", "://:ours@");
        let refused = reported(url.clone()).await;
        assert!(refused.contains("sentinel_password="), "they never get the servers' password: {refused}");
        let voter = Voter::new(settings(&format!("{url}?sentinel_username=watcher&sentinel_password=theirs")));
        let reply = poll_voter(&voter, TEST_TIMEOUT).await;
        assert!(is_observation(&reply), "{:?}", reply.error);
    }
}

#[tokio::test]
async fn failover_counts_as_data_loss_unless_fully_trusted() {
    for (trust, is_lost) in [(TrustServers::Data, true), (TrustServers::All, false)] {
        let group = Sentinels::new(Version::Redis70);
        let voter = Voter::new(VoterSettings { trust, ..settings(&group.url()) });
        let before = instance(&voter).await;
        let has_memory = async || group.servers[1].command(&["EXISTS", "quorate:memory"]).unwrap() == "1";
        repeat_until("the replica has the memory", has_memory).await;
        group.servers[1].replicate(None).unwrap();
        (0..3).for_each(|sentinel| announce(&group, sentinel, 1, 1));
        assert_eq!(instance(&voter).await != before, is_lost, "{trust}");
    }
}

pub(super) fn trusting_data(url: &str) -> Voter {
    Voter::new(VoterSettings { trust: TrustServers::Data, ..settings(url) })
}

#[tokio::test]
async fn manual_failover_invalidates_trusted_data() {
    let group = Sentinels::new(Version::Redis70);
    let running = trusting_data(&group.url());
    let mut before = instance(&running).await;
    for (old, new) in [(0, 1), (1, 0)] {
        replicate_and_wait(&group.servers[new], &group.servers[old]);
        let stored = |server: usize| memory_field(&group.servers[server], ":instance");
        repeat_until("the replica has the memory", async || stored(new) == stored(old)).await;
        group.fail_over_by_hand(new);
        let after = instance(&trusting_data(&group.url())).await;
        assert_ne!(after, before);
        assert_eq!(instance(&running).await, after);
        before = after;
    }
}

#[tokio::test]
async fn trusted_data_survives_restart_and_address_alias() {
    let mut group = Sentinels::new(Version::Redis70);
    let alias = Forwarder::to(group.servers[0].port());
    let others = Sentinels::new(Version::Redis70);
    (0..3).for_each(|sentinel| others.monitor_instead(sentinel, alias.port()));
    let info = group.servers[0].command(&["INFO", "server"]).unwrap();
    let run_id = info.lines().find_map(|line| line.strip_prefix("run_id:")).unwrap().trim();
    repeat_until("all Sentinels know the server", async || {
        let mut all = group.sentinels.iter().chain(&others.sentinels);
        all.all(|sentinel| sentinel.command(&["SENTINEL", "MASTER", "main"]).unwrap().contains(run_id))
    })
    .await;
    let direct = trusting_data(&group.url());
    let by_alias = trusting_data(&others.url());
    let before = instance(&direct).await;
    assert_eq!(instance(&by_alias).await, before);
    group.servers[0].restart(RestartData::Saved).unwrap();
    assert_eq!(instance(&direct).await, before);
}
