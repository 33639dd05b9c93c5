//! `formerVoters`: its sources, how it is printed, and the lists that are refused.

use serde_json::Value;

use super::harness::{PASSWORD, Setting, VOTERS};

/// The names in `voters` and in `formerVoters` of a printed configuration.
fn lists(yaml: &str) -> [String; 2] {
    let printed: Value = serde_yaml::from_str(yaml).unwrap();
    ["voters", "formerVoters"].map(|key| {
        printed[key].as_array().into_iter().flatten().map(|voter| voter["name"].as_str().unwrap()).collect()
    })
}

#[test]
fn a_later_source_replaces_the_former_voters_and_an_empty_list_counts_as_absent() {
    let file = || Setting::valid_and("formerVoters: [{name: a, url: 'redis://ONE'}]\n");
    assert_eq!(lists(&file().accepted()), ["abc", "a"], "one needs no allowSingleVoter");
    let variable =
        || file().variable("QUORATE_FORMER_VOTERS", "x=redis://x,\nc=redis://three\ny=redis://y\n");
    assert_eq!(lists(&variable().accepted()), ["abc", "cxy"]);
    assert_eq!(lists(&variable().flags(&["--former-voter=z=redis://z"]).accepted()), ["abc", "z"]);
    let without = Setting::valid_and("").accepted();
    assert!(!without.contains("former"), "{without}");
    for empty in [
        Setting::valid_and("formerVoters: []\n"),
        Setting::valid_and("formerVoters:\n"),
        Setting::valid_and("").variable("QUORATE_FORMER_VOTERS", ""),
        variable().flags(&["--former-voter="]),
    ] {
        assert_eq!(empty.accepted(), without);
    }
}

#[test]
fn each_voter_keeps_its_own_login_and_what_is_printed_loads_again() {
    let voters = VOTERS.replace("redis://one:6379\"", "redis://me@one:6379\", auth: {passwordEnv: NEW}");
    let former = "formerVoters:\n- {name: a, url: 'redis://me@one'}\n- {name: x, url: 'redis://x', auth: {passwordEnv: OLD}}\n\
        - {name: y, url: 'redis://y'}\n";
    let setting = Setting::file(&format!("election: orders\nauth: {{passwordEnv: ALL}}\n{voters}{former}"));
    let setting =
        ["NEW", "OLD", "ALL"].iter().fold(setting, |setting, name| setting.variable(name, PASSWORD));
    let first = setting.accepted();
    let printed: Value = serde_yaml::from_str(&first).unwrap();
    let logins = [0, 1, 2].map(|index| printed["formerVoters"][index]["auth"]["passwordEnv"].as_str());
    assert_eq!(logins, ["NEW", "OLD", "ALL"].map(Some));
    setting.write("quorate.yaml", first.as_bytes());
    assert_eq!(setting.accepted(), first);
}

#[test]
fn lists_that_do_not_fit_together_are_refused() {
    let eleven: Vec<String> = (0..11).map(|number| format!("v{number}=redis://host-{number}")).collect();
    for (former, fragments) in [
        ("c=redis://three,b=redis://two,a=redis://one", ["has the same names", "remove the former voters"]),
        ("a=redis://one,b=redis://two", ["2 are given", "the whole list"]),
        (&eleven.join(","), ["11 are given", "1, 3, 5, 7 or 9"]),
        (&format!("a=redis://:{PASSWORD}@other"), ["redis://one:6379, not redis://other:6379", "a new name"]),
        ("a=redis://one/2", ["the same URL for a", "one server"]),
        ("x=rediss://TWO:6379/3", ["x and b are both two:6379", "keeps its name"]),
        ("x=redis://x,y=redis://x,z=redis://z", ["y and x are both x:6379", "vote twice"]),
        ("a=redis://one,a=redis://one,z=redis://z", ["two are a", "once"]),
        ("x=redis://x,x=redis://y,z=redis://z", ["two are x", "once"]),
        ("x>y=redis://x", ["(name of voter 1)", "1 to 63 letters"]),
        (&format!("redis://:{PASSWORD}@x,redis://y,redis://z"), ["needs a name", "have had so far"]),
        (&format!("x=redis://x?password=a,{PASSWORD}"), ["may be part of a password", "%2C"]),
    ] {
        let printed = Setting::valid_and("").variable("QUORATE_FORMER_VOTERS", former).print();
        printed.refused_with(&["quorate: QUORATE_FORMER_VOTERS ", fragments[0], fragments[1]]);
    }
    Setting::valid_and("formerVoters: a\n").refused_with(&["must be a list", "write `formerVoters:`"]);
    Setting::valid_and("formerVoters: [{name: x, uri: y}]\n").refused_with(&["formerVoters[0].uri"]);
    Setting::valid_and("former_voters: []\n").refused_with(&["nearest known one is `formerVoters`"]);
    Setting::file("election: orders\n")
        .flags(&["--former-voter=a=redis://a"])
        .refused_with(&["voters must be given"]);
}
