//! Voters that are given by their URLs alone, and errors in the form of the setting.

use super::harness::{ConfigFixture, PASSWORD};

const ELECTION: &str = "election: orders\n";

fn with_voters(urls: &[&str]) -> ConfigFixture {
    urls.iter().fold(ConfigFixture::file(ELECTION), |fixture, url| fixture.flags(&["--voter", url]))
}

#[test]
fn single_voter_gets_default_name_in_every_source() {
    let named = with_voters(&["a=redis://one?db=2"]).flags(&["--allow-single-voter"]).assert_accepted();
    let in_file = |voters: &str| ConfigFixture::file(&format!("{ELECTION}voters: {voters}\n"));
    for fixture in [
        with_voters(&["redis://one?db=2"]),
        ConfigFixture::file(ELECTION).variable("QUORATE_VOTERS", " redis://one/2\r\n"),
        in_file("redis://one?db=2"),
        in_file("['a=redis://one/2']"),
        in_file("['redis://one/2']"),
        in_file("[{url: 'redis://one/2'}]"),
        ConfigFixture::file(&named),
    ] {
        assert_eq!(fixture.assert_accepted(), named);
    }
}

#[test]
fn single_voter_is_refused_if_forbidden_or_replacing_longer_voter_list() {
    let by_variable = || ConfigFixture::valid_with("").variable("QUORATE_VOTERS", "redis://one");
    by_variable().assert_refused_with(&[
        "quorate.yaml:2:1",
        "second leader",
        "QUORATE_ALLOW_SINGLE_VOTER to true",
    ]);
    let by_both = by_variable().flags(&["--voter=a=redis://one"]);
    by_both.assert_refused_with(&["--voter has one server", "quorate.yaml:2:1", "--allow-single-voter"]);
    by_both.flags(&["--allow-single-voter"]).assert_accepted();
    let forbidden = ConfigFixture::file("{election: orders, allowSingleVoter: false}");
    forbidden.flags(&["--voter=redis://one"]).assert_refused_with(&["allowSingleVoter is false"]);
}

#[test]
fn suggested_voter_names_do_not_depend_on_url_order() {
    let refused = with_voters(&["redis://y", "redis://z", "redis://x/1"]).print();
    let line = "--voter a=redis://x/1 --voter b=redis://y --voter c=redis://z";
    refused.assert_refused_with(&["a voter is identified by its name", line, "as --former-voter"]);
    assert_eq!(refused.err.lines().count(), 3);
    assert_eq!(with_voters(&["redis://z", "redis://x/1", "redis://y"]).print(), refused);

    let list = format!("redis://:{PASSWORD}@z,a=redis://y?password={PASSWORD},redis://x");
    let line = "QUORATE_VOTERS=a=redis://y?***,b=redis://x,c=redis://***@z";
    ConfigFixture::file(ELECTION)
        .variable("QUORATE_VOTERS", &list)
        .assert_refused_with(&[line, "in place of ***"]);

    let refused =
        ConfigFixture::file(&format!("{ELECTION}voters:\n- redis://z\n- redis://y\n- redis://x")).print();
    let suggested = refused.err.lines().nth(1).unwrap().trim_start_matches("quorate:").trim();
    ConfigFixture::file(&format!("{ELECTION}{suggested}")).assert_accepted();
}

#[test]
fn suggested_voter_names_respect_former_voters() {
    let three = || with_voters(&["redis://x", "redis://y", "redis://z"]);
    three().assert_refused_with(&["if none of these servers has voted yet", "a lone URL is called a"]);
    three().flags(&["--former-voter=redis://z"]).assert_refused_with(&["a=redis://z --voter b=redis://x"]);
    three().flags(&["--former-voter=redis://old"]).assert_refused_with(&["  --voter b=redis://x"]);
}

#[test]
fn error_spells_setting_as_flag_variable_or_key() {
    let valid = || ConfigFixture::valid_with("");
    valid()
        .flags(&["--username=me"])
        .assert_refused_with(&[": --username = ", "give --password-file or --password-env"]);
    let by_variable = valid().variable("QUORATE_AUTH_USERNAME", "me");
    by_variable.assert_refused_with(&[": QUORATE_AUTH_USERNAME = ", "give QUORATE_AUTH_PASSWORD_FILE or"]);
    ConfigFixture::valid_with("auth: {username: me}")
        .assert_refused_with(&[": auth.username = ", "give auth.passwordFile or"]);
    let mixed = ConfigFixture::valid_with("timing: {stopGrace: 3s}").flags(&["--ttl=2s"]);
    mixed.assert_refused_with(&[": timing.stopGrace = ", "(half of --ttl)"]);
}
