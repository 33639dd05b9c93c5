//! Which source takes precedence, and which environment variables are read.

use quorate_config::{Config, Environment, Flags, load};

use super::harness::{ConfigFixture, PASSWORD, VOTERS, line};

#[test]
fn flags_override_environment_and_environment_overrides_file() {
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
fn empty_variable_counts_as_unset() {
    let fixture = ConfigFixture::valid_with("cluster: from-file\n").variable("QUORATE_CLUSTER", "");
    assert_eq!(line(&fixture.assert_accepted(), "cluster"), "cluster: from-file");
}

#[test]
fn later_source_replaces_whole_voter_list() {
    let fixture = ConfigFixture::valid_with("")
        .variable("QUORATE_VOTERS", "x=redis://x, y=redis://y ,z=unix:///r.sock?db=2");
    let yaml = fixture.assert_accepted();
    assert!(!yaml.contains("redis://one"), "{yaml}");
    assert!(yaml.contains("redis://y:6379") && yaml.contains("unix:///r.sock?db=2"), "{yaml}");
    let yaml = fixture.flags(&["--voter", "k=redis://k:1", "--allow-single-voter"]).assert_accepted();
    assert!(yaml.contains("redis://k:1") && !yaml.contains("redis://x"), "{yaml}");
}

#[test]
fn voters_variable_tolerates_newlines() {
    let list = "x=redis://one\n:secret\n@x,\r\ny=redis://y\n\nz=redis://z\n";
    let yaml = ConfigFixture::valid_with("").variable("QUORATE_VOTERS", list).assert_accepted();
    assert!(["@x:6379", "redis://y:6379", "redis://z:6379"].iter().all(|url| yaml.contains(url)), "{yaml}");
    assert!(!yaml.contains("secret"), "{yaml}");
}

#[test]
fn later_source_wins_between_preset_and_ttl() {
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
fn unset_timings_derive_from_ttl() {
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

#[test]
fn poll_interval_is_shortened_if_renewals_would_be_too_rare() {
    let printed = |more: &str| {
        let timing = format!("timing: {{renewInterval: 200ms, observeInterval: 2500ms, {more}}}\n");
        line(&ConfigFixture::valid_with(&timing).assert_accepted(), "observeInterval").to_owned()
    };
    assert_eq!(printed("stopGrace: 3s"), "observeInterval: 2s500ms");
    assert_eq!(printed("stopGrace: 5s, fenceMargin: 2500ms"), "observeInterval: 948ms");
}

fn loaded(variables: &[(&str, &str)], host_name: Option<&str>) -> Config {
    let fixture = ConfigFixture::valid_with("");
    let flags = Flags { file: Some(fixture.directory().join("quorate.yaml")), ..Flags::default() };
    load(&flags, &Environment::new(variables.iter().copied(), host_name)).unwrap().config
}

#[test]
fn identity_and_address_prefer_pod_to_host() {
    let pod = loaded(&[("POD_NAME", "orders-0"), ("POD_IP", "fd00::7")], Some("host"));
    assert_eq!(pod.identity, "orders-0");
    assert_eq!(pod.advertise.address(9797), "[fd00::7]:9797");
    let host = loaded(&[], Some("host"));
    assert_eq!((host.identity.as_str(), host.advertise.address(1).as_str()), ("host", "host:1"));
}

#[test]
fn unknown_variable_gets_warning_with_suggestion() {
    let printed = ConfigFixture::valid_with("").variable("QUORATE_LOG_LEVLE", "warn").print();
    assert!(
        printed.err.contains("QUORATE_LOG_LEVLE") && printed.err.contains("QUORATE_LOG_LEVEL"),
        "{}",
        printed.err
    );
    assert_eq!(printed.code, Some(0));
}

#[test]
fn variables_set_by_kubernetes_and_exec_are_ignored() {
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
fn per_voter_credentials_override_common_credentials() {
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
fn missing_previous_password_file_is_accepted() {
    let fixture = ConfigFixture::valid_with("auth: {passwordFile: now, previousPasswordFile: ./before}\n");
    fixture.write("now", PASSWORD.as_bytes());
    assert!(line(&fixture.assert_accepted(), "previousPasswordFile").contains("./before"));
    fixture.write("before", b"\xff\xff\xff");
    fixture.assert_refused_with(&["auth.previousPasswordFile", "is not text"]);
}

#[test]
fn later_source_replaces_password() {
    let fixture = ConfigFixture::valid_with("auth: {passwordFile: now}\n");
    fixture.write("now", b"from file");
    let fixture = fixture.variable("QUORATE_AUTH_PASSWORD_ENV", "P").variable("P", PASSWORD);
    let yaml = fixture.assert_accepted();
    assert!(yaml.contains("passwordEnv: P") && !yaml.contains("passwordFile"), "{yaml}");
}

#[test]
fn unused_tls_settings_get_warning() {
    let printed = ConfigFixture::valid_with("tls: {serverName: redis}\n").print();
    assert!(printed.err.contains("nothing is encrypted"), "{}", printed.err);
    assert_eq!(printed.code, Some(0));
}

#[test]
fn trailing_newline_in_variable_is_trimmed() {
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
    empty.assert_refused_with(&["auth.passwordEnv", "is empty"]);
}

#[test]
fn config_file_may_be_utf8_or_utf16() {
    let text = format!("\u{feff}election: Zürich\r\n{VOTERS}");
    let wide = |bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(bytes).collect::<Vec<u8>>();
    for bytes in [text.clone().into_bytes(), wide(u16::to_le_bytes), wide(u16::to_be_bytes)] {
        let yaml = ConfigFixture::bytes(&bytes).assert_accepted();
        assert_eq!(line(&yaml, "election"), "election: Zürich");
    }
}

#[test]
fn config_can_be_read_from_pipe() {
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
