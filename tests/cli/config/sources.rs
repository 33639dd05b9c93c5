//! Which source takes precedence, and which environment variables are read.

use quorate_config::{Config, Environment, Flags, load};

use super::harness::{ConfigFixture, PASSWORD, VOTERS, line};

#[test]
fn the_environment_beats_the_file_and_flags_beat_both() {
    let fixture = ConfigFixture::valid_with("cluster: from-file\nlog: {level: warn}\ntiming: {ttl: 20s}\n");
    assert_eq!(line(&fixture.assert_accepted(), "cluster"), "cluster: from-file");
    let fixture =
        fixture.variable("QUORATE_CLUSTER", "from-environment").variable("QUORATE_TIMING_TTL", "1m30s");
    let yaml = fixture.assert_accepted();
    assert_eq!(line(&yaml, "cluster"), "cluster: from-environment");
    assert_eq!(line(&yaml, "ttl"), "ttl: 1m30s");
    let yaml = fixture.flags(&["--cluster", "from-flag"]).assert_accepted();
    assert_eq!(line(&yaml, "cluster"), "cluster: from-flag");
    assert_eq!(line(&yaml, "level"), "level: warn");
}

#[test]
fn an_empty_variable_counts_as_not_set() {
    let fixture = ConfigFixture::valid_with("cluster: from-file\n").variable("QUORATE_CLUSTER", "");
    assert_eq!(line(&fixture.assert_accepted(), "cluster"), "cluster: from-file");
}

#[test]
fn voters_of_a_later_source_replace_the_whole_list() {
    let fixture = ConfigFixture::valid_with("")
        .variable("QUORATE_VOTERS", "x=redis://x, y=redis://y ,z=unix:///r.sock?db=2");
    let yaml = fixture.assert_accepted();
    assert!(!yaml.contains("redis://one"), "{yaml}");
    assert!(yaml.contains("redis://y:6379") && yaml.contains("unix:///r.sock?db=2"), "{yaml}");
    let yaml = fixture.flags(&["--voter", "k=redis://k:1", "--allow-single-voter"]).assert_accepted();
    assert!(yaml.contains("redis://k:1") && !yaml.contains("redis://x"), "{yaml}");
}

#[test]
fn voters_in_a_variable_may_stand_one_a_line_with_secrets_that_end_their_lines() {
    let list = "x=redis://one\n:secret\n@x,\r\ny=redis://y\n\nz=redis://z\n";
    let yaml = ConfigFixture::valid_with("").variable("QUORATE_VOTERS", list).assert_accepted();
    assert!(["@x:6379", "redis://y:6379", "redis://z:6379"].iter().all(|url| yaml.contains(url)), "{yaml}");
    assert!(!yaml.contains("secret"), "{yaml}");
}

#[test]
fn a_preset_is_a_ttl_and_the_later_of_the_two_wins() {
    for (preset, ttl) in [("fast", "5s"), ("lan", "10s"), ("regions", "30s")] {
        let yaml = ConfigFixture::valid_with(&format!("timing: {{preset: {preset}}}\n")).assert_accepted();
        assert_eq!(line(&yaml, "ttl"), format!("ttl: {ttl}"));
    }
    let both = ConfigFixture::valid_with("timing: {preset: fast, ttl: 20s}\n");
    assert_eq!(line(&both.assert_accepted(), "ttl"), "ttl: 20s");
    let both = both.variable("QUORATE_TIMING_PRESET", "regions");
    assert_eq!(line(&both.assert_accepted(), "ttl"), "ttl: 30s");
    assert_eq!(line(&both.flags(&["--ttl", "7s"]).assert_accepted(), "ttl"), "ttl: 7s");
}

#[test]
fn what_is_not_given_is_derived_from_the_ttl() {
    let yaml = ConfigFixture::valid_with("timing: {ttl: 20s}\n").assert_accepted();
    for expected in [
        "renewInterval: 4s",
        "observeInterval: 1s",
        "voterTimeout: 1s",
        "stopGrace: 6s",
        "fenceMargin: 1s",
        "drainTimeout: 30s",
    ] {
        assert!(yaml.lines().any(|line| line.trim() == expected), "{expected} is missing in {yaml}");
    }
}

fn loaded(variables: &[(&str, &str)], host_name: Option<&str>) -> Config {
    let fixture = ConfigFixture::valid_with("");
    let flags = Flags { file: Some(fixture.directory().join("quorate.yaml")), ..Flags::default() };
    load(&flags, &Environment::new(variables.iter().copied(), host_name)).unwrap().config
}

#[test]
fn the_pod_is_preferred_to_the_host_for_what_people_are_told() {
    let pod = loaded(&[("POD_NAME", "orders-0"), ("POD_IP", "fd00::7")], Some("host"));
    assert_eq!(pod.identity, "orders-0");
    assert_eq!(pod.advertise.address(9797), "[fd00::7]:9797");
    let host = loaded(&[], Some("host"));
    assert_eq!((host.identity.as_str(), host.advertise.address(1).as_str()), ("host", "host:1"));
}

#[test]
fn an_unknown_name_in_the_environment_only_warns_with_the_nearest_known_one() {
    let printed = ConfigFixture::valid_with("").variable("QUORATE_LOG_LEVLE", "warn").print();
    assert!(
        printed.err.contains("QUORATE_LOG_LEVLE") && printed.err.contains("QUORATE_LOG_LEVEL"),
        "{}",
        printed.err
    );
    assert_eq!(printed.code, Some(0));
}

#[test]
fn what_kubernetes_and_exec_put_into_the_environment_is_ignored() {
    let printed = ConfigFixture::valid_with("")
        .variable("QUORATE_PORT", "tcp://10.0.0.1:9797")
        .variable("QUORATE_SERVICE_HOST", "10.0.0.1")
        .variable("QUORATE_PORT_9797_TCP_ADDR", "10.0.0.1")
        .variable("QUORATE_TERM", "7")
        .variable("QUORATE_ADDRESS", "10.0.0.1:9797")
        .print();
    assert_eq!(printed.err, "");
    assert_eq!(printed.code, Some(0));
}

#[test]
fn a_voters_own_credentials_override_the_common_ones_and_its_password_goes_nowhere_else() {
    let text = VOTERS.replace("redis://three:6379\"", "redis://three:6379\", auth: {passwordEnv: C}");
    let common = "auth: {username: quorate, passwordFile: now, previousPasswordFile: before}\n";
    let fixture = ConfigFixture::file(&format!("election: orders\n{text}{common}")).variable("C", PASSWORD);
    fixture.write("now", PASSWORD.as_bytes());
    fixture.write("before", PASSWORD.as_bytes());
    let yaml = fixture.assert_accepted();
    let (common, own) = yaml.split_at(yaml.find("three").unwrap());
    assert!(
        common.contains("passwordFile: now") && common.contains("previousPasswordFile: before"),
        "{yaml}"
    );
    assert!(own.contains("username: quorate") && own.contains("passwordEnv: C"), "{yaml}");
    assert!(!own.contains("previousPasswordFile") && !own.contains("passwordFile"), "{yaml}");
}

#[test]
fn a_missing_previous_password_is_accepted_and_its_path_kept_for_the_next_rotation() {
    let fixture = ConfigFixture::valid_with("auth: {passwordFile: now, previousPasswordFile: ./before}\n");
    fixture.write("now", PASSWORD.as_bytes());
    assert!(line(&fixture.assert_accepted(), "previousPasswordFile").contains("./before"));
    fixture.write("before", b"\xff\xff\xff");
    fixture.assert_refused_with(&["auth.previousPasswordFile", "is not text"]);
}

#[test]
fn a_password_named_by_a_later_source_replaces_that_of_an_earlier() {
    let fixture = ConfigFixture::valid_with("auth: {passwordFile: now}\n");
    fixture.write("now", b"from file");
    let fixture = fixture.variable("QUORATE_AUTH_PASSWORD_ENV", "P").variable("P", PASSWORD);
    let yaml = fixture.assert_accepted();
    assert!(yaml.contains("passwordEnv: P") && !yaml.contains("passwordFile"), "{yaml}");
}

#[test]
fn tls_that_no_voter_uses_is_worth_a_warning() {
    let printed = ConfigFixture::valid_with("tls: {serverName: redis}\n").print();
    assert!(printed.err.contains("nothing is encrypted"), "{}", printed.err);
    assert_eq!(printed.code, Some(0));
}

#[test]
fn a_line_end_after_a_variable_does_not_belong_to_it() {
    let fixture = ConfigFixture::valid_with("auth: {passwordEnv: REDIS_PASSWORD}\n")
        .variable("REDIS_PASSWORD", &format!("{PASSWORD}\n"))
        .variable("QUORATE_AUTH_USERNAME", "orders\r\n")
        .variable("QUORATE_CLUSTER", "eu\n")
        .variable("QUORATE_TIMING_TTL", "20s\n")
        .variable("QUORATE_LOG_LEVEL", "\n");
    let yaml = fixture.assert_accepted();
    for expected in ["username: orders", "cluster: eu", "ttl: 20s", "level: info"] {
        assert!(yaml.lines().any(|line| line.trim() == expected), "no {expected} in {yaml}");
    }
    let empty =
        ConfigFixture::valid_with("auth: {passwordEnv: REDIS_PASSWORD}\n").variable("REDIS_PASSWORD", "\n");
    empty.assert_refused_with(&["auth.passwordEnv", "not set"]);
}

#[test]
fn a_file_in_any_encoding_of_yaml_is_read() {
    let text = format!("election: Zürich\r\n{VOTERS}");
    let wide = |bytes: fn(u16) -> [u8; 2], mark: &str| -> Vec<u8> {
        format!("{mark}{text}").encode_utf16().flat_map(bytes).collect()
    };
    for bytes in [
        format!("\u{feff}{text}").into_bytes(),
        wide(u16::to_le_bytes, "\u{feff}"),
        wide(u16::to_be_bytes, "\u{feff}"),
        wide(u16::to_le_bytes, ""),
    ] {
        let yaml = ConfigFixture::bytes(&bytes).assert_accepted();
        assert_eq!(line(&yaml, "election"), "election: Zürich");
    }
}

#[test]
fn a_configuration_may_come_through_a_pipe() {
    use std::io::Write as _;
    use std::process::{Command, Stdio};
    let mut child = Command::new(env!("CARGO_BIN_EXE_quorate"))
        .env_clear()
        .args(["run", "--print-config", "--config", "/dev/stdin"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    write!(child.stdin.take().unwrap(), "election: orders\n{VOTERS}").unwrap();
    let output = child.wait_with_output().unwrap();
    let yaml = String::from_utf8(output.stdout).unwrap();
    assert!(output.status.success() && line(&yaml, "election") == "election: orders", "{yaml}");
}
