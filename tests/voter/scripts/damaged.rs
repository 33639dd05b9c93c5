//! The fast path does not hide damaged data that the rules report.

use quorate_testkit::{VoterFixture, on_real_and_simulated};

on_real_and_simulated! {
    async fn stale_join_reports_damaged_group_summary(version) {
        let fixture = VoterFixture::joined(version).await;
        fixture.redis(&["HSET", "quorate:memory", ":told", "600000", ":waited", "1000000"]);
        let [instance, voters, voter] = [":instance", ":voters", ":voter"].map(|name| fixture.field(name));
        let join = |summary: &str| {
            fixture.redis(&["HSET", "quorate:memory", ":rest:7", summary]);
            let mut words = vec!["EVAL", quorate_redis::operations_script(), "3", "quorate:memory"];
            words.extend(["quorate:{new}:record", "quorate:{new}:lease", &voters, &voter, "0", "a,b,c"]);
            words.extend(["join", "new", ":rest:7", "", "", "", &instance, "", "100", "1", "10000", "0", "address"]);
            fixture.server.command(&words).unwrap_or_else(|error| error.to_string())
        };
        assert_eq!(join("3 1 5 10000 - "), "refused\tchanged");
        for damaged in ["3 ", "3 1 five 10000 - ", "3 1 5 10000 "] {
            let response = join(damaged);
            assert!(response.contains("is damaged"), "{damaged:?}: {response}");
        }
    }
}
