//! `trust_servers`: locks, elections and sets on a server without `INFO`.

use std::assert_matches;
use std::time::Duration;

use quorate::{Election, Elections, Error, ResetPolicy, TrustServers, Voters};
use quorate_local_redis::LocalServer;
use quorate_testkit::{Version, start};

use super::{block_on, candidate, elected, with_timeout};

/// Nothing may wait for this ttl.
const LONG_TTL: Duration = Duration::from_mins(10);

fn without_info(version: Version) -> LocalServer {
    start(version.options().line("rename-command INFO \"\""))
}

fn connect(server: &LocalServer, trust: TrustServers) -> Voters {
    Voters::builder().allow_single_voter().voter("a", server.url()).trust_servers(trust).build().unwrap()
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn trust_all_grants_lock_immediately_after_data_loss() {
    for version in [Version::Redis62, Version::Redis70, Version::Valkey81] {
        let server = without_info(version);
        block_on(async {
            let take = async || {
                let lock = connect(&server, TrustServers::All).lock("orders").ttl(LONG_TTL);
                with_timeout(lock.try_take()).await
            };
            let mut held = vec![take().await.unwrap()];
            for loss in [&["DEL", "quorate:{orders}:lease"][..], &["FLUSHALL"]] {
                assert_matches!(take().await, Err(Error::Locked { .. }), "{version:?}");
                server.command(loss).unwrap();
                let next = take().await.unwrap();
                assert!(held.iter().all(|earlier| earlier.term() < next.term()), "{version:?}");
                held.push(next);
            }
        });
    }
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn trust_data_elects_without_info_and_rejects_other_modes() {
    let server = without_info(Version::Valkey81);
    block_on(async {
        let voters = connect(&server, TrustServers::Data);
        let mut election = candidate("leader").start(&voters).unwrap();
        let _leadership = elected(&mut election).await;
        let mut set = Elections::builder(["shard"]).each(|each| each.ttl(super::TTL)).start(&voters).unwrap();
        with_timeout(set.next()).await.unwrap();
        let other = connect(&server, TrustServers::All).lock("other");
        let error = with_timeout(other.take()).await.unwrap_err();
        assert_eq!(error, Error::OtherTrustServers { theirs: TrustServers::Data, ours: TrustServers::All });
        let said = error.to_string();
        assert!(
            said.contains("trustServers: data, and this program has all") && said.contains("quorate reset")
        );
        let halting = Election::builder("orders").on_epoch_reset(ResetPolicy::Halt);
        assert_matches!(halting.start(&connect(&server, TrustServers::All)), Err(Error::Setting { .. }));
    });
}
