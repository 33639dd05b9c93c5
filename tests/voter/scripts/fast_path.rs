//! The usual requests are handled without the rules, which take twice as long.

use quorate_testkit::VoterFixture;
use quorate_testkit::{on_every_server, on_real_and_simulated};

/// The script as the program sends it, but for rules that refuse everything.
fn fast_path_only_script() -> String {
    let script = quorate_redis::operations_script();
    let rules = "include('rules', voter)";
    assert!(script.contains(rules));
    script.replace(rules, "error('the rules were asked', 0)")
}

on_every_server! {
    async fn common_lease_operations_use_fast_path(version) {
        let fixture = VoterFixture::joined(version).await;
        fixture.redis(&["HSET", "quorate:memory", ":told", "600000", ":waited", "1000000"]);
        let memory = |field: &str| fixture.redis(&["HGET", "quorate:memory", field]);
        let script = fast_path_only_script();
        let [instance, voters, voter] = [":instance", ":voters", ":voter"].map(memory);
        let words = |kind: &'static str| {
            let keys = ["quorate:memory", "quorate:{new}:record", "quorate:{new}:lease"];
            let info = [&voters, &voter, "0", "a,b,c", kind, "new", ":rest:7", "", "", "00000000000000aa,00000000001000,00000000001000"];
            [&["EVAL", &script, "3"], &keys[..], &info].concat()
        };
        let send_request = |kind, own: &[&str]| fixture.redis(&[&words(kind)[..], own].concat());
        let mut seen = "0".to_owned();
        // For a name whose group has never had one, and after another one.
        for (digit, mode) in [("1", "released"), ("2", "released"), ("3", "adopt")] {
            let ballot = format!("quorate:{}", digit.repeat(32));
            let granted = send_request("grant", &[&ballot, "10000", mode, "99999", &instance, &seen, "0", "{}"]);
            let term = granted.strip_prefix("granted\t").and_then(|rest| rest.split('\t').next()).unwrap();
            assert_eq!(send_request("confirm", &[&ballot, term, "10000"]), format!("confirmed\t{term}"));
            assert!(send_request("observe", &["abc", "", ""]).contains("\tmemory\t"));
            assert_eq!(send_request("join", &[&instance, "", "100", "1", "10000", "0", "address"]), "refused\tchanged");
            assert_eq!(send_request("release", &[&ballot, "quorate:{new}:hint"]), "released");
            assert!(send_request("observe", &["abc", "", ""]).contains("\tnowhere\t"));
            assert_eq!(send_request("join", &[&instance, "", "100", "1", "10000", "0", "address"]), "refused\tchanged");
            seen = memory(":removals");
        }
        // Else this would show nothing: a ballot that holds nothing is a matter of the rules.
        let unusual = [&words("confirm")[..], &["quorate:4", "1", "10000"]].concat();
        assert!(fixture.server.command(&unusual).unwrap_err().to_string().contains("the rules were asked"));
    }
}

on_every_server! {
    async fn undeletable_record_keeps_version_reported_in_batch(version) {
        let fixture = VoterFixture::joined(version).await;
        fixture.redis(&["HSET", "quorate:memory", ":told", "600000", ":waited", "1000000", ":highest", "1000"]);
        let memory = |field: &str| fixture.redis(&["HGET", "quorate:memory", field]);
        let script = fast_path_only_script();
        let [voters, voter] = [":voters", ":voter"].map(memory);
        let ballot = format!("quorate:{}", "1".repeat(32));
        let held = format!("1 0 5 10000 {ballot} who");
        fixture.redis(&["HSET", "quorate:memory", "=x", &held, "=y", &held]);
        fixture.redis(&["ACL", "SETUSER", "default", "-hdel"]);
        let mut words: Vec<&str> = vec!["EVAL", script.as_str(), "5", "quorate:memory"];
        words.extend(["quorate:{x}:record", "quorate:{x}:lease", "quorate:{y}:record", "quorate:{y}:lease"]);
        words.extend([voters.as_str(), voter.as_str(), "0", "a,b,c"]);
        for name in ["x", "y"] {
            words.extend(["release", name, ":rest:7", "", "", "", ballot.as_str(), "quorate:{x}:hint"]);
        }
        fixture.redis(&words);
        // A poll of the first name at the end of that batch would have shown the group's.
        for field in [":rest:7", "=x", "=y"] {
            assert!(memory(field).starts_with("3 1 5 "), "{field}: {}", memory(field));
        }
    }
}

on_real_and_simulated! {
    async fn abbreviated_instance_still_detects_rollback(version) {
        let fixture = VoterFixture::joined(version).await;
        let memory = |field: &str| fixture.redis(&["HGET", "quorate:memory", field]);
        let [instance, voters, voter] = [":instance", ":voters", ":voter"].map(memory);
        let ballot = format!("quorate:{}", "1".repeat(32));
        let mut words = vec!["EVAL", quorate_redis::operations_script(), "5", "quorate:memory"];
        words.extend(["quorate:{x}:record", "quorate:{x}:lease", "quorate:{y}:record", "quorate:{y}:lease"]);
        words.extend([voters.as_str(), voter.as_str(), "0", "a,b,c"]);
        for (name, seen_instance, seen_version) in [("x", instance.as_str(), "0"), ("y", "=", "9")] {
            words.extend(["confirm", name, ":rest:7", seen_instance, seen_version, "", ballot.as_str(), "1", "10000"]);
        }
        assert_eq!(fixture.redis(&words), "lost\namnesia");
    }
}

on_real_and_simulated! {
    // A command of renewals reads few fields. With `all`, a renewal removes a record whose lease key has expired.
    async fn renewal_of_expired_lease_does_not_lower_versions(version) {
        let fixture = VoterFixture::new(version);
        let script = quorate_redis::operations_script().replacen("TRUST = 'none'", "TRUST = 'all'", 1);
        let send_request = |kind: &str, own: &[&str]| {
            let keys = ["quorate:memory", "quorate:{x}:record", "quorate:{x}:lease"];
            let info = ["1 a", "a", "0", "a", kind, "x", ":rest:7", "", "", ""];
            fixture.redis(&[&["EVAL", &script, "3"], &keys[..], &info, own].concat())
        };
        send_request("observe", &[&"1".repeat(32), "", ""]);
        let ballot = format!("quorate:{}", "1".repeat(32));
        let held = format!("3 0 5 10000 {ballot} who");
        fixture.redis(&["HSET", "quorate:memory", ":removals", "100", ":rest:7", "100 1 5 10000 - ", "=x", &held]);
        assert_eq!(send_request("confirm", &[&ballot, "5", "10000"]), "lost");
        assert_eq!([":removals", ":rest:7"].map(|name| fixture.field(name)), ["101", "101 1 5 10000 - "]);
    }
}
