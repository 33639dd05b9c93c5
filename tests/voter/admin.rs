//! What `quorate reset` and `quorate check` do at a voter, script by script.

use std::assert_matches;

use quorate_local_redis::RestartData;
use quorate_proto::{Ballot, Operation, VoterRequest, VoterResponse};
use quorate_redis::{Inspection, Removal, Scope, Survey, SurveyedKey, Voter, VoterErrorKind};
use quorate_testkit::on_every_server;
use quorate_testkit::{
    ACL_RULES, HOLDER_JSON, MINIMAL_ACL_RULES, NAMES, TEST_TIMEOUT, TTL, Version, VoterFixture, settings,
    start,
};

trait Administer {
    async fn survey(&self) -> Survey;
    async fn remove(&self, survey: &Survey) -> Removal;
    fn exists(&self, key: &str) -> bool;
    fn switch_election(&mut self, election: &str);
    fn write_format_1_record(&self, election: &str, voters: &str) -> String;
}

impl Administer for VoterFixture {
    async fn survey(&self) -> Survey {
        let old = self.voter.admin(&self.scope, TEST_TIMEOUT).elections_of_format_1().await.ok();
        self.voter.admin(&self.scope, TEST_TIMEOUT).survey(old.as_ref()).await.unwrap()
    }

    async fn remove(&self, survey: &Survey) -> Removal {
        self.voter.admin(&self.scope, TEST_TIMEOUT).remove(survey.fingerprint()).await.unwrap()
    }

    fn exists(&self, key: &str) -> bool {
        self.redis(&["EXISTS", key]) == "1"
    }

    /// The same voter, and another election.
    fn switch_election(&mut self, election: &str) {
        self.scope = Scope::new("quorate", election, NAMES, "a");
    }

    /// Writes a record as a program of format 1 does.
    fn write_format_1_record(&self, election: &str, voters: &str) -> String {
        let key = format!("quorate:{{{election}}}:record");
        let fields =
            ["format", "1", "electorate", voters, "voter", "a", "standing", "member", "holder", "quorate:1"];
        let more = ["released", "0", "term", "7", "ttl", "1000", "who", HOLDER_JSON, "version", "3"];
        self.redis(&[&["HSET", &key][..], &fields, &more].concat());
        key
    }
}

on_every_server! {
    async fn survey_lists_all_elections_without_writing(version) {
        let mut fixture = VoterFixture::joined(version).await;
        fixture.grant_and_observe(1).await;
        fixture.switch_election("billing");
        fixture.grant_and_observe(2).await;
        fixture.write_format_1_record("stock", "1 x,y");
        fixture.scope = Scope::new("quorate", "orders", ["x", "y", "z"], "y");
        let before = fixture.dump_state();
        let survey = fixture.survey().await;
        let owners: Vec<_> = survey.owners.iter().map(|(owner, of)| (&*owner.format, &*owner.voters, of.len())).collect();
        assert_eq!(owners, [("1", "1 x,y", 1), ("2", "1 a,b,c", 0)]);
        let records: Vec<_> = survey.records().collect();
        let elections: Vec<_> = records.iter().map(|(election, _)| *election).collect();
        assert_eq!(elections, ["billing", "orders", "stock"]);
        let (_, orders) = &records[1];
        assert_eq!((orders.is_released, orders.ttl, orders.who.as_str()), (false, Some(TTL), HOLDER_JSON));
        assert_eq!((orders.holder.clone(), orders.term), (Ballot(1).to_string(), Some(101)));
        assert_eq!((survey.key, survey.is_complete, survey.has_floor), (SurveyedKey::Ours, true, true));
        assert_eq!(fixture.survey().await.fingerprint(), survey.fingerprint(), "nothing happened");
        assert_eq!(fixture.dump_state(), before);
    }
}

on_every_server! {
    async fn removal_is_refused_if_data_changed_since_survey(version) {
        let mut fixture = VoterFixture::joined(version).await;
        fixture.grant_and_observe(1).await;
        fixture.switch_election("billing");
        fixture.grant_and_observe(2).await;
        let old = fixture.write_format_1_record("stock", "1 a,b,c");
        let survey = fixture.survey().await;
        fixture.confirm(2, 102).await;
        let before = fixture.dump_state();
        fixture.switch_election("orders");
        assert_eq!(fixture.remove(&survey).await, Removal::Changed, "another election was renewed since");
        fixture.switch_election("billing");
        assert_eq!(fixture.dump_state(), before, "and can be renewed again");
        assert_matches!(fixture.confirm(2, 102).await, VoterResponse::Confirmed { .. });
        let survey = fixture.survey().await;
        fixture.server.restart(RestartData::Saved).unwrap();
        let _broken = fixture.voter.admin(&fixture.scope, TEST_TIMEOUT).survey(None).await;
        assert_eq!(fixture.remove(&survey).await, Removal::Changed, "another life of the server");
        let survey = fixture.survey().await;
        fixture.redis(&["HSET", &old, "version", "4"]);
        assert_eq!(fixture.remove(&survey).await, Removal::Changed, "a record of format 1 was renewed since");
        assert!(fixture.exists(&old) && fixture.exists(fixture.scope.memory_key()));
        let survey = fixture.survey().await;
        assert_eq!(fixture.remove(&survey).await, Removal::Removed);
        assert_eq!(fixture.redis(&["DBSIZE"]), "0", "memory, records and lease keys of all elections");
        assert!(fixture.survey().await.is_clean());
        assert_eq!(fixture.remove(&survey).await, Removal::Changed, "a late duplicate finds something else");
    }
}

on_every_server! {
    async fn any_write_invalidates_survey_without_hscan_permission(version) {
        let rights = ACL_RULES.replace("+hscan ", "");
        let mut fixture = VoterFixture::with(version.options().line(format!("user quorate on >secret {rights}")));
        fixture.join(100).await;
        fixture.switch_election("billing");
        fixture.grant_and_observe(2).await;
        let candidate = std::mem::replace(
            &mut fixture.voter,
            Voter::new(settings(&fixture.server.url().replace("://", "://quorate:secret@"))),
        );
        fixture.switch_election("orders");
        let survey = fixture.survey().await;
        assert!(!survey.is_complete && survey.records().next().is_none());
        assert_eq!(fixture.survey().await.fingerprint(), survey.fingerprint(), "nothing was written");
        let confirm = Operation::Confirm { ballot: Ballot(2), term: 102, ttl: TTL };
        let request = VoterRequest::from(confirm);
        let billing = Scope::new("quorate", "billing", NAMES, "a");
        candidate.send_request(&billing, &request, HOLDER_JSON, TEST_TIMEOUT).await;
        assert_ne!(fixture.survey().await.fingerprint(), survey.fingerprint());
        assert_eq!(fixture.remove(&survey).await, Removal::Changed);
        let survey = fixture.survey().await;
        assert_eq!(fixture.remove(&survey).await, Removal::Removed);
        assert!(!fixture.exists(fixture.scope.memory_key()));
    }
}

on_every_server! {
    #[ignore = "tier 3"]
    async fn hundred_thousand_names_are_removed_without_blocking_server(version) {
        let fixture = VoterFixture::joined(version).await;
        let fill = "for i = ARGV[1] + 1, ARGV[1] + 10000 do redis.call('HSET', KEYS[1], '=name-' .. i, '2 0 ' .. i .. ' 1000 quorate:1 {}') end";
        // In parts, each of which takes less than a command may, also on a busy machine.
        for before in (0..100_000).step_by(10_000) {
            fixture.redis(&["EVAL", fill, "1", fixture.scope.memory_key(), &before.to_string()]);
        }
        fixture.redis(&["CONFIG", "RESETSTAT"]);
        let survey = fixture.survey().await;
        assert_eq!(survey.records().count(), 100_000);
        assert_eq!(fixture.remove(&survey).await, Removal::Removed);
        assert_eq!(fixture.redis(&["DBSIZE"]), "0");
        let stats = fixture.redis(&["INFO", "commandstats"]);
        let count = |command: &str| {
            let calls = stats.split_once(&format!("cmdstat_{command}:calls=")).map(|(_, calls)| calls);
            calls.map_or(0, |calls| calls.split(',').next().unwrap().parse::<u32>().unwrap())
        };
        assert!(count("hscan") >= 50, "page by page: {stats}");
        assert_eq!((count("hgetall"), count("hkeys"), count("unlink")), (0, 0, 1), "{stats}");
    }
}

on_every_server! {
    async fn removal_preserves_foreign_lease_key(version) {
        let fixture = VoterFixture::joined(version).await;
        let key = fixture.scope.lease_key();
        fixture.redis(&["SET", key, "redlock", "PX", "60000"]);
        let survey = fixture.survey().await;
        assert_eq!(survey.key, SurveyedKey::Foreign);
        assert_eq!(fixture.remove(&survey).await, Removal::Removed);
        assert_eq!((fixture.exists(fixture.scope.memory_key()), fixture.lease().as_str()), (false, "redlock"));
        assert!(fixture.survey().await.is_clean());
        fixture.redis(&["DEL", key]);
        fixture.redis(&["RPUSH", key, "a list"]);
        assert_eq!(fixture.survey().await.key, SurveyedKey::Foreign);
    }
}

on_every_server! {
    async fn replica_rejects_survey_and_removal(version) {
        let primary = VoterFixture::joined(version).await;
        let fixture = VoterFixture::joined(version).await;
        let survey = fixture.survey().await;
        fixture.server.replicate(Some(&primary.server)).unwrap();
        let error = fixture.voter.admin(&fixture.scope, TEST_TIMEOUT).survey(None).await.unwrap_err();
        assert_matches!(error.kind, VoterErrorKind::Replica | VoterErrorKind::ReadOnly, "{error}");
        let error = fixture.voter.admin(&fixture.scope, TEST_TIMEOUT).remove(survey.fingerprint()).await.unwrap_err();
        assert_matches!(error.kind, VoterErrorKind::Replica | VoterErrorKind::ReadOnly, "{error}");
        assert!(primary.exists(primary.scope.memory_key()));
    }
}

on_every_server! {
    async fn malformed_data_can_be_surveyed_and_removed(version) {
        let fixture = VoterFixture::new(version);
        let memory = fixture.scope.memory_key();
        fixture.redis(&["HSET", memory, ":highest", "many", ":voters", "\u{1b}[2J", "=orders", "?", "x", "y"]);
        fixture.redis(&["HSET", fixture.scope.record_key(), "term", "many", "ttl", "-1"]);
        let survey = fixture.survey().await;
        let (_, record) = survey.records().next().unwrap();
        assert_eq!((record.term, record.ttl, survey.highest), (None, None, None));
        assert_eq!(fixture.remove(&survey).await, Removal::Removed);
        assert_eq!(fixture.redis(&["DBSIZE"]), "0");
    }
}

on_every_server! {
    async fn notification_subscribers_are_counted(version) {
        let fixture = VoterFixture::new(version);
        let (sender, _notifications) = tokio::sync::mpsc::channel(1);
        assert_eq!(fixture.voter.admin(&fixture.scope, TEST_TIMEOUT).listeners(["billing", "orders"]).await.unwrap().own, 0);
        let other = Voter::new(settings(&fixture.server.url()));
        other.listen(&Scope::new("quorate", "orders", NAMES, "a"), sender);
        let request = VoterRequest::from(Operation::observe(None));
        other.send_request(&fixture.scope, &request, HOLDER_JSON, TEST_TIMEOUT).await;
        let mut count = 0;
        for _ in 0..200 {
            count = fixture.voter.admin(&fixture.scope, TEST_TIMEOUT).listeners(["billing", "orders"]).await.unwrap().own;
            if count > 0 {
                break;
            }
        }
        assert_eq!(count, 1);
    }
}

/// With a user who has these rights.
async fn inspect_with_permissions(version: Version, rights: &str) -> Inspection {
    let server = start(version.options().line(format!("user quorate on >secret {rights}")));
    let voter = Voter::new(settings(&server.url().replace("://", "://quorate:secret@")));
    voter.inspect(&quorate_testkit::scope(), TEST_TIMEOUT).await.unwrap()
}

on_every_server! {
    async fn inspection_is_read_only_and_accepts_documented_permissions(version) {
        let mut fixture = VoterFixture::with(version.options().line(format!("user quorate on >secret {ACL_RULES}")));
        fixture.join(100).await;
        fixture.grant_and_observe(1).await;
        fixture.voter = Voter::new(settings(&fixture.server.url().replace("://", "://quorate:secret@")));
        let changes = |fixture: &VoterFixture| {
            let info = fixture.redis(&["INFO", "persistence"]);
            let line = info.lines().find(|line| line.starts_with("rdb_changes_since_last_save:"));
            line.unwrap().trim().to_owned()
        };
        let before = (fixture.dump_state(), changes(&fixture));
        let inspection = fixture.voter.inspect(&fixture.scope, TEST_TIMEOUT).await.unwrap();
        assert_eq!((fixture.dump_state(), changes(&fixture)), before);
        assert_eq!(inspection.lacking, Vec::<String>::new());
        assert!(inspection.failing.is_empty() && inspection.subscription_error.is_none(), "{inspection:?}");
        assert_eq!(inspection.listeners, None, "a right that nothing else needs");
        assert_eq!(inspection.facts["role"], "master");
        assert!(inspection.clock_offset_us.unwrap().abs() < 60_000_000);
    }
}

on_every_server! {
    async fn inspection_names_each_missing_permission(version) {
        for right in [
            "+hmget", "+hset", "+persist", "+set", "+get", "+del", "+pttl", "+pexpire", "+time", "+info",
            "+publish",
        ] {
            let rights = ACL_RULES.replace(&format!("{right} "), "");
            assert_ne!(rights, ACL_RULES);
            assert_eq!(inspect_with_permissions(version, &rights).await.lacking, [right]);
        }
        assert!(!inspect_with_permissions(version, MINIMAL_ACL_RULES).await.may_clean_up);
        assert!(inspect_with_permissions(version, ACL_RULES).await.may_clean_up);
        let deaf = inspect_with_permissions(version, &ACL_RULES.replace("+subscribe ", "")).await;
        assert_eq!((deaf.lacking.len(), deaf.subscription_error.unwrap().kind), (0, VoterErrorKind::NoPerm));
        let counting = inspect_with_permissions(version, &format!("{ACL_RULES} +pubsub|numsub")).await;
        assert_eq!(counting.listeners, Some(0));
    }
}

on_every_server! {
    async fn permissions_on_exact_keys_and_channel_suffice(version) {
        let places = "~quorate:memory ~quorate:{orders}:record ~quorate:{orders}:lease resetchannels &quorate:{orders}:hint";
        let narrow = ACL_RULES.replace("~quorate:* resetchannels &quorate:*", places);
        assert_ne!(narrow, ACL_RULES);
        let inspection = inspect_with_permissions(version, &narrow).await;
        assert_eq!((inspection.lacking, inspection.failing.len()), (vec![], 0));
        let elsewhere = inspect_with_permissions(version, &ACL_RULES.replace("~quorate:*", "~other:*")).await;
        assert_eq!(elsewhere.lacking, ["~quorate:*"]);
    }
}
