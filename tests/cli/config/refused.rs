//! Bad input: an error with key, value, place, allowed values and what to do; exit code 64.

use proptest::prelude::*;

use super::harness::{ConfigFixture, PASSWORD, VOTERS, line};

fn voters(urls: &[&str]) -> String {
    let items = urls.iter().enumerate().map(|(index, url)| format!("- {{name: v{index}, url: \"{url}\"}}\n"));
    format!("election: orders\nvoters:\n{}", items.collect::<String>())
}

fn config_with_voter_count(count: usize) -> String {
    let urls: Vec<String> = (0..count).map(|index| format!("redis://host-{index}:6379")).collect();
    voters(&urls.iter().map(String::as_str).collect::<Vec<_>>())
}

#[test]
fn invalid_voter_count_is_refused() {
    ConfigFixture::file("election: orders\n").assert_refused_with(&[
        "voters",
        "3, 5, 7 or 9",
        "--voter",
        "QUORATE_VOTERS",
    ]);
    ConfigFixture::file("election: orders\nvoters: []\n").assert_refused_with(&["none is given"]);

    for even in ["2", "4", "6", "8"] {
        let count = even.parse().unwrap();
        let expected = format!("{even} are given");
        ConfigFixture::file(&config_with_voter_count(count)).assert_refused_with(&[
            "odd",
            &expected,
            "add or remove one",
        ]);
    }
    ConfigFixture::file(&config_with_voter_count(11)).assert_refused_with(&[
        "11 are given",
        "3, 5, 7 or 9",
        "remove some",
    ]);

    ConfigFixture::file(&config_with_voter_count(9)).assert_accepted();
    let yaml =
        ConfigFixture::file(&config_with_voter_count(1)).flags(&["--allow-single-voter"]).assert_accepted();
    assert_eq!(line(&yaml, "allowSingleVoter"), "allowSingleVoter: true");
    let yaml = ConfigFixture::valid_with("allowSingleVoter: true\n").assert_accepted();
    assert_eq!(line(&yaml, "allowSingleVoter"), "allowSingleVoter: true", "as it was written");
}

#[test]
fn duplicate_server_is_refused_in_any_spelling() {
    for (one, other, address) in [
        ("redis://host:6379", "redis://HOST", "host:6379"),
        ("redis://host:6379/0", "redis://host:6379/1", "host:6379"),
        ("redis://host:6380", "rediss://host:6380", "host:6380"),
        ("redis://localhost:1", "redis://127.0.0.1:1", "127.0.0.1:1"),
        ("unix:///nowhere/r.sock", "unix:///nowhere/r.sock?db=1", "/nowhere/r.sock"),
        ("unix:///nowhere/r.sock", "unix:///nowhere//./r.sock", "/nowhere/r.sock"),
        // Both as they were written, too.
        ("redis://[::1]:1", "redis://u:p@127.0.0.1:1", "(redis://[::1]:1 and redis://127.0.0.1:1)"),
    ] {
        let text = voters(&[one, other, "redis://third:6379"]);
        ConfigFixture::file(&text).assert_refused_with(&[
            "v0 and v1",
            address,
            "vote twice",
            "server of its own",
        ]);
    }
}

#[test]
fn invalid_or_duplicate_voter_names_are_refused() {
    let twice = VOTERS.replace("name: b", "name: a");
    ConfigFixture::file(&format!("election: orders\n{twice}")).assert_refused_with(&[
        "different names",
        "\"a\"",
        ":4:3",
    ]);
    for bad in ["\"a b\"", "\"a,b\"", "\"\"", "\"a\\tb\"", "é", "a=b"] {
        let text = VOTERS.replace("name: b", &format!("name: {bad}"));
        ConfigFixture::file(&format!("election: orders\n{text}")).assert_refused_with(&[
            "voters[1].name",
            "1 to 63 letters",
            "quorate.yaml:4:10",
        ]);
    }
}

#[test]
fn invalid_voter_url_is_refused() {
    for (url, rule) in [
        ("http://host:6379", "not one of redis://, rediss:// and unix://"),
        ("host:6379", "the equivalent URL is redis://host:6379: write that"),
        ("host", "is not a URL"),
        ("redis://", "names no host"),
        ("redis:host", "names no host"),
        ("redis://host:99999", "has an invalid port"),
        ("redis://u:***@host", "has `***` in place of its password"),
        ("redis://host:0", "port 0"),
        ("redis://host/name", "number from 0 to"),
        ("redis://host/-1", "number from 0 to"),
        ("redis://host/99999999999", "number from 0 to"),
        ("redis://host?a=b", "has an unknown option, a"),
        ("rediss://host?ssl_ca_certs=/nowhere/ca.pem", "has a file in ssl_ca_certs that"),
        ("redis://ho st", "must not contain blanks"),
        ("redis://h%C3%A9", "names a host with other characters"),
        ("unix://host/r.sock", "must have no host"),
        ("unix://", "must have a path"),
        ("unix:///r.sock?ssl=true", "its scheme says the opposite"),
    ] {
        let text = voters(&["redis://one", "redis://two", url]);
        ConfigFixture::file(&text).assert_refused_with(&["voters[2].url", rule, "quorate.yaml:5:"]);
    }
}

#[test]
fn pasted_command_is_neither_quoted_nor_translated() {
    for (command, rule) in [
        ("redis-cli -h host -a S3CRET --tls", "must not contain blanks"),
        ("redis-cli -h host -a S3CRET=S3CRET", "must not contain blanks"),
        ("redis-cli -h host -a S3CRET,S3CRET", "may be part of a password"),
        ("redis-cli --tls -u redis://app:S3CRET@host:6379", "for TLS rediss://"),
        ("redis://host:6379/0 -a S3CRET", "must not contain blanks"),
    ] {
        let printed = ConfigFixture::file("election: orders\n").variable("QUORATE_VOTERS", command).print();
        printed.assert_refused_with(&["QUORATE_VOTERS", rule]);
        assert!(!printed.err.contains("S3CRET") && !printed.err.contains("equivalent"), "{}", printed.err);
    }
}

#[test]
fn out_of_range_duration_is_refused() {
    for (key, value, fragments) in [
        ("ttl", "999ms", ["1s to 10m", "at least 1s"]),
        ("ttl", "601s", ["1s to 10m", "at most 10m"]),
        ("ttl", "1000500us", ["whole milliseconds", "1s to 10m"]),
        ("ttl", "10", ["1s to 10m", "with its unit"]),
        ("ttl", "-1s", ["1s to 10m", "with its unit"]),
        ("ttl", "\"\"", ["1s to 10m", "with its unit"]),
        ("preset", "wan", ["fast, lan, regions", "choose one"]),
        ("voterTimeout", "9ms", ["10ms to 2s500ms", "at least 10ms"]),
        ("voterTimeout", "2501ms", ["10ms to 2s500ms (a quarter of timing.ttl)", "at most 2s500ms"]),
        ("renewInterval", "0", ["10ms to 5s (half of timing.ttl)", "at least 10ms"]),
        ("observeInterval", "3s", ["10ms to 2s500ms", "at most"]),
        ("fenceMargin", "0s", ["10ms to 2s500ms", "at least 10ms"]),
        ("drainTimeout", "61m", ["0s to 1h", "at most 1h"]),
    ] {
        let printed = ConfigFixture::valid_with(&format!("timing:\n  {key}: {value}\n")).print();
        printed.assert_refused_with(&[
            &format!("timing.{key} = \"{}\"", value.trim_matches('"')),
            "quorate.yaml:7:",
        ]);
        printed.assert_refused_with(&fragments);
    }

    ConfigFixture::valid_with("").flags(&["--ttl", "-5s"]).assert_refused_with(&["--ttl = \"-5s\""]);
}

#[test]
fn timing_without_room_for_missed_renewal_is_refused() {
    let timing = "timing: {ttl: 10s, renewInterval: 3s, stopGrace: 4s, voterTimeout: 1s}\n";
    ConfigFixture::valid_with(timing).assert_refused_with(&[
        "2 × timing.renewInterval (3s, quorate.yaml:6:35)",
        "timing.voterTimeout (1s, quorate.yaml:6:",
        "timing.stopGrace (4s, quorate.yaml:6:",
        "timing.fenceMargin (500ms, derived)",
        "the clocks' margin (102ms)",
        "make 11s602ms",
        "less than timing.ttl (10s, quorate.yaml:6:15)",
        "raise timing.ttl",
    ]);
}

#[test]
fn unknown_keys_are_refused_with_suggestion() {
    for (text, fragments) in [
        ("electon: x\n", ["electon (quorate.yaml:6:1)", "`election`"]),
        ("timing: {tll: 10s}\n", ["timing.tll (quorate.yaml:6:10)", "`timing.ttl`"]),
        ("gatez: {x: 1}\n", ["gatez (quorate.yaml:6:1)", "`gates`"]),
        ("ttl: 10s\n", ["ttl (quorate.yaml:6:1)", "`timing.ttl`"]),
        ("timing: {renew_interval: 2s}\n", ["timing.renew_interval", "`timing.renewInterval`"]),
        ("auth: {pasword_file: x}\n", ["auth.pasword_file", "`auth.passwordFile`"]),
        ("gates: {podLabels: {enabled: false}}\n", ["gates.podLabels", "`gates.podLabel"]),
    ] {
        ConfigFixture::valid_with(text).assert_refused_with(&fragments);
    }
    let text = VOTERS.replace("url: \"redis://two", "uri: \"redis://two");
    ConfigFixture::file(&format!("election: orders\n{text}")).assert_refused_with(&[
        "voters[1].uri",
        "nearest known one is `url`",
        "voters[1].url",
        "is missing",
    ]);
}

#[test]
fn dissimilar_unknown_key_gets_no_suggestion() {
    let printed = ConfigFixture::valid_with("daemon: 1\n").print();
    printed.assert_refused_with(&[
        "daemon (quorate.yaml:6:1) is an unknown key",
        "docs/reference/configuration.md",
    ]);
    assert!(!printed.err.contains("nearest"), "{}", printed.err);
}

#[test]
fn invalid_ttl_does_not_hide_other_duration_errors() {
    let text = "timing: {ttl: 10, observeInterval: 1ns, drainTimeout: -1s, voterTimeout: 9ms}\n";
    let printed = ConfigFixture::valid_with(text).print();
    printed.assert_refused_with(&[
        "timing.ttl",
        "timing.observeInterval",
        "timing.drainTimeout",
        "timing.voterTimeout",
    ]);
    assert_eq!(printed.err.lines().count(), 4, "{}", printed.err);
}

#[test]
fn unknown_key_error_hides_value() {
    let text = format!("auth: {{password: {PASSWORD}}}\n");
    ConfigFixture::valid_with(&text).assert_refused_with(&["auth.password", "`auth.password"]);
    ConfigFixture::valid_with(&format!("auth: {PASSWORD}\n")).assert_refused_with(&["auth", "passwordFile"]);
}

#[test]
fn list_in_place_of_one_voter_is_refused_with_right_syntax() {
    let with_passwords = format!("a=redis://:{PASSWORD}@a:6379,b=redis://:{PASSWORD}@b:6379");
    for list in ["a=redis://a:6379,b=redis://b:6379", "redis://a,redis://b", &with_passwords] {
        ConfigFixture::file("election: orders\n")
            .flags(&["--voter", list])
            .assert_refused_with(&["repeat the flag, as in `--voter a=URL --voter b=URL"]);
    }
    ConfigFixture::file(&voters(&["redis://a:6379,redis://b:6379"])).assert_refused_with(&["its own entry"]);
    ConfigFixture::file("election: orders\n")
        .flags(&["--voter", "redis://a:26379,b:26379"])
        .assert_refused_with(&["redis+sentinel://"]);
}

#[test]
fn missing_file_of_secret_names_flag_of_inject() {
    for (text, key, flag) in [
        ("auth: {passwordFile: /etc/quorate-secrets/auth/password}\n", "`password`", "--secret auth=NAME"),
        ("tls: {caFile: /etc/quorate-secrets/tls-1/ca.crt}\n", "`ca.crt`", "--secret tls-1=NAME"),
    ] {
        ConfigFixture::valid_with(text).assert_refused_with(&[key, flag, "quorate inject"]);
    }
}

#[test]
fn unreadable_files_are_refused() {
    let cannot = ["cannot be read", "No such file", "may read"];
    for (text, key) in [
        ("auth: {passwordFile: ./missing}\n", "auth.passwordFile = \"./missing\" (quorate.yaml:6:22)"),
        (
            "auth: {passwordFile: quorate.yaml, previousPasswordFile: ./missing/previous}\n",
            "auth.previousPasswordFile = \"./missing/previous\"",
        ),
        ("http: {resignTokenFile: missing}\n", "http.resignTokenFile = \"missing\""),
        ("tls: {caFile: missing}\n", "tls.caFile = \"missing\""),
        ("tls: {certFile: missing, keyFile: missing}\n", "tls.certFile = \"missing\""),
        ("tls: {certFile: missing, keyFile: missing}\n", "tls.keyFile = \"missing\""),
    ] {
        let printed = ConfigFixture::valid_with(text).print();
        printed.assert_refused_with(&[key]);
        printed.assert_refused_with(&cannot);
    }

    ConfigFixture::valid_with("auth: {passwordFile: /}\n").assert_refused_with(&["not a regular file"]);
    ConfigFixture::valid_with("tls: {caFile: quorate.yaml}\n")
        .assert_refused_with(&["no certificate in PEM", "path of a PEM file"]);
    let empty = ConfigFixture::valid_with("auth: {passwordFile: empty}\n");
    empty.write("empty", b"\n");
    empty.assert_refused_with(&["auth.passwordFile", "is empty"]);
    let pipe = ConfigFixture::valid_with("auth: {passwordFile: pipe}\n");
    nix::unistd::mkfifo(&pipe.directory().join("pipe"), nix::sys::stat::Mode::S_IRWXU).unwrap();
    pipe.assert_refused_with(&["auth.passwordFile", "read again at every connection", "write it to a file"]);

    for key in [
        "-----BEGIN ENCRYPTED PRIVATE KEY-----\nMIIB\n-----END ENCRYPTED PRIVATE KEY-----\n",
        "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\n\nMIIB\n-----END RSA PRIVATE KEY-----\n",
    ] {
        let encrypted = ConfigFixture::valid_with("tls: {certFile: missing, keyFile: key}\n");
        encrypted.write("key", key.as_bytes());
        encrypted.assert_refused_with(&["tls.keyFile = \"key\"", "is encrypted", "openssl pkey"]);
    }
}

#[test]
fn username_with_whitespace_is_refused() {
    for name in ["orders writer", "orders\\n"] {
        let text = format!("auth: {{username: \"{name}\", passwordFile: quorate.yaml}}\n");
        ConfigFixture::valid_with(&text)
            .assert_refused_with(&["auth.username", "Redis allows none in a username"]);
    }
}

#[test]
fn unreadable_config_error_names_flag_or_variable() {
    for (flags, variables, fragments) in [
        (vec!["--config", "missing.yaml"], vec![], ["--config = \"missing.yaml\"", "cannot be read"]),
        (vec![], vec![("QUORATE_CONFIG", "gone.yaml")], ["QUORATE_CONFIG = \"gone.yaml\"", "cannot be read"]),
        (vec!["--config", "/"], vec![], ["--config = \"/\"", "not a regular file"]),
    ] {
        let output = std::process::Command::new(env!("CARGO_BIN_EXE_quorate"))
            .env_clear()
            .envs(variables)
            .args(["run", "--print-config"])
            .args(flags)
            .output()
            .unwrap();
        let err = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(64));
        assert!(fragments.iter().all(|fragment| err.contains(fragment)), "{err}");
    }
}

#[test]
fn invalid_election_prefix_or_identity_is_refused() {
    for (bad, expected) in [
        (" orders", "election = \" orders\""),
        (r"orders\n", r#"election = "orders\n""#),
        (r"or\u200bders", "invisible character U+200B"),
        (r"or\u00a0ders", "write an ordinary space"),
        (&"a".repeat(201), "at most 200 bytes"),
    ] {
        ConfigFixture::file(&format!("election: \"{bad}\"\n{VOTERS}")).assert_refused_with(&[
            "election = ",
            expected,
            ":1:11",
        ]);
    }
    ConfigFixture::file(VOTERS).assert_refused_with(&["election must be given", "--election"]);
    for bad in ["a{b}", "a b", "", "a*", &"a".repeat(65)] {
        ConfigFixture::valid_with(&format!("keyPrefix: \"{bad}\"\n"))
            .assert_refused_with(&["keyPrefix = ", "1 to 64"]);
    }
    ConfigFixture::valid_with("identity: \"a\\nb\"\n")
        .assert_refused_with(&["identity = \"a\\nb\"", "control characters"]);
}

#[test]
fn conflicting_credentials_are_refused() {
    let with = |more: &str, url: &str| {
        let fixture = ConfigFixture::file(&format!("{}{more}", voters(&["redis://one", "redis://two", url])));
        fixture.write("password", PASSWORD.as_bytes());
        fixture
    };

    let url = format!("redis://:{PASSWORD}@three");
    with("auth: {passwordFile: password}\n", &url)
        .assert_refused_with(&["voters[2].url", "auth has one too"]);
    with("auth: {username: u, passwordFile: password}\n", "redis://u@three")
        .assert_refused_with(&["username", "remove"]);
    let printed = with("auth: {username: u}\n", "redis://three").print();
    printed.assert_refused_with(&["auth.username = \"u\"", "needs a password"]);
    assert_eq!(printed.err.lines().count(), 1, "once, not for each voter: {}", printed.err);
    with("auth: {previousPasswordFile: password}\n", "redis://three")
        .assert_refused_with(&["current password"]);
    with("auth: {passwordFile: password, passwordEnv: P}\n", "redis://three")
        .assert_refused_with(&["keep one"]);

    let printed = with("auth: {passwordEnv: S3CRET}\n", "redis://three").print();
    printed.assert_refused_with(&["auth.passwordEnv", "quorate.yaml:", "not set"]);
    assert!(!printed.err.contains("S3CRET"), "{}", printed.err);
    let text = format!("auth: {{passwordEnv: {PASSWORD}}}\n");
    with(&text, "redis://three").assert_refused_with(&["must be the name of an environment variable"]);
    for key in ["passwordFile", "previousPasswordFile"] {
        let text = format!("auth: {{{key}: {PASSWORD}}}\n");
        with(&text, "redis://three").assert_refused_with(&[key, "names a file that cannot be read"]);
    }
}

#[test]
fn invalid_url_error_hides_password() {
    for url in [
        format!("http://:{PASSWORD}@host"),
        format!("redis://u:{PASSWORD}@host/x"),
        format!("redis://:{PASSWORD}/@host"),
        format!("u:{PASSWORD}@host"),
        format!("redis://host?password={PASSWORD}&db=x"),
        format!("redis://:{PASSWORD}%zz@host"),
    ] {
        ConfigFixture::file(&voters(&["redis://one", "redis://two", &url]))
            .assert_refused_with(&["voters[2].url"]);
        let list = format!("a=redis://one,b=redis://two,c={url}");
        ConfigFixture::file("election: orders\n")
            .variable("QUORATE_VOTERS", &list)
            .assert_refused_with(&["QUORATE_VOTERS"]);
        let flag = format!("{url}=c");
        ConfigFixture::file("election: orders\n")
            .flags(&["--voter", &flag])
            .assert_refused_with(&["--voter"]);
    }

    for rest in ["", "=1"] {
        ConfigFixture::file("election: orders\n")
            .variable("QUORATE_VOTERS", &format!("a=redis://host?password=x,{PASSWORD}{rest}"))
            .assert_refused_with(&["%2C"]);
    }
    ConfigFixture::file(&format!("election: orders\nvoters: redis://one,redis://:{PASSWORD}@host\n"))
        .assert_refused_with(&["a list"]);
    ConfigFixture::file(&format!("election: orders\nvoters: [\"me:{PASSWORD}@host\"]\n"))
        .assert_refused_with(&["name and url"]);
}

#[test]
fn inconsistent_tls_settings_are_refused() {
    let text = VOTERS.replace("redis://two:6379\"", "redis://two:6379\", tls: {serverName: redis}");
    ConfigFixture::file(&format!("election: orders\n{text}"))
        .assert_refused_with(&["voters[1].tls", "not rediss://"]);
    ConfigFixture::valid_with("tls: {serverName: \"a b\"}\n")
        .assert_refused_with(&["tls.serverName = \"a b\"", "DNS name"]);
    let half = ConfigFixture::valid_with("tls: {certFile: cert}\n");
    half.write("cert", b"-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n");
    half.assert_refused_with(&["tls.certFile", "needs tls.keyFile", "give both"]);
}

#[test]
fn publisher_requires_pod_environment() {
    ConfigFixture::valid_with("gates:\n  podLabel: {enabled: false, key: quorate.dev/role}\n")
        .assert_accepted();
    let label = "gates: {podLabel: {enabled: true}}\n";
    let in_cluster = |text: &str| {
        ConfigFixture::valid_with(text)
            .variable("KUBERNETES_SERVICE_HOST", "10.0.0.1")
            .variable("POD_NAME", "a")
    };
    ConfigFixture::valid_with(label).assert_refused_with(&[
        "gates.podLabel.enabled",
        "not in a pod",
        "set it to false",
    ]);
    in_cluster(label).assert_refused_with(&["gates.podLabel.enabled", "POD_NAMESPACE", "downward API"]);
    in_cluster(label).variable("POD_NAMESPACE", "b").assert_accepted();
    let slice = "gates: {endpointSlice: {enabled: true, service: leader}}\n";
    let named = |text: &str| in_cluster(text).variable("POD_NAMESPACE", "b");
    named(slice)
        .variable("POD_IP", "nowhere")
        .assert_refused_with(&["gates.endpointSlice.enabled", "POD_IP"]);
    named(slice).variable("POD_IP", "10.0.0.2").assert_accepted();
}

#[test]
fn invalid_publisher_settings_are_refused() {
    for (text, fragments) in [
        (
            "gates: {podLabel: {enabled: true, key: \"a/b/c\"}}\n",
            ["gates.podLabel.key = \"a/b/c\"", "at most 54 characters"],
        ),
        ("gates: {endpointSlice: {enabled: true}}\n", ["gates.endpointSlice.service", "must be given"]),
        (
            "gates: {endpointSlice: {enabled: true, service: a.b}}\n",
            ["gates.endpointSlice.service = \"a.b\"", "without the namespace"],
        ),
        ("gates: {leaseMirror: {enabled: true, name: A}}\n", ["gates.leaseMirror.name = \"A\"", "subdomain"]),
        ("gates: {events: {enabled: yes}}\n", ["gates.events.enabled", "true, false"]),
    ] {
        ConfigFixture::valid_with(text).assert_refused_with(&fragments);
    }
}

#[test]
fn watchdog_and_status_file_are_validated() {
    for off in ["", "watchdog: none\nstatusFile: \"\"\n"] {
        let printed = ConfigFixture::valid_with(off).assert_accepted();
        assert!(!printed.contains("statusFile"), "{printed}");
    }
    let printed = ConfigFixture::valid_with("watchdog: kill\nstatusFile: /run/q/status\n").assert_accepted();
    assert!(
        printed.contains("watchdog: kill\n") && printed.contains("statusFile: /run/q/status\n"),
        "{printed}"
    );
    let flags = ["--watchdog", "exit", "--status-file", "status"];
    let printed = ConfigFixture::valid_with("watchdog: kill\n").flags(&flags).assert_accepted();
    assert!(printed.contains("watchdog: exit\n") && printed.contains("statusFile: status\n"), "{printed}");
    for (text, fragments) in [
        ("watchdog: hard\n", ["watchdog = \"hard\"", "none, exit, kill"]),
        ("statusFile: /run/q/\n", ["statusFile = \"/run/q/\"", "the path of a file"]),
        ("statusFile: ..\n", ["statusFile = \"..\"", "the path of a file"]),
    ] {
        ConfigFixture::valid_with(text).assert_refused_with(&fragments);
    }
}

#[test]
fn unknown_enum_values_are_refused() {
    for (text, fragments) in [
        ("readiness: both\n", ["readiness = \"both\"", "candidate, leader"]),
        ("onEpochReset: stop\n", ["onEpochReset = \"stop\"", "continue, halt"]),
        ("allowSingleVoter: yes\n", ["allowSingleVoter = \"yes\"", "true, false"]),
        ("log: {level: chatty}\n", ["log.level = \"chatty\"", "error, warn, info, debug, trace"]),
        ("log: {format: xml}\n", ["log.format = \"xml\"", "json, plain, auto"]),
        ("http: {listen: \":http\"}\n", ["http.listen = \":http\"", "[::]:9797"]),
    ] {
        ConfigFixture::valid_with(text).assert_refused_with(&fragments);
    }
}

#[test]
fn unsupported_yaml_is_refused_with_position() {
    let deep = format!("{}{}", "[".repeat(200), "]".repeat(200));
    let wide = (0..100_000).fold(String::new(), |text, index| text + &format!("k{index}: 1\n"));
    for (text, fragments) in [
        ("a: [1\n", ["quorate.yaml:", "is not YAML"]),
        ("election:\u{a0}a\nidentity: b\n", ["is not YAML", "no-break space in line 1"]),
        ("- a\n", ["quorate.yaml:1:1", "mapping of keys"]),
        ("election: a\nelection: b\n", ["election (quorate.yaml:2:1)", "given twice"]),
        ("election: &a orders\n", ["quorate.yaml:1:", "anchors, aliases or tags"]),
        ("election: !x orders\n", ["quorate.yaml:1:", "anchors, aliases or tags"]),
        ("election: a\n---\nelection: b\n", ["quorate.yaml:2:1", "one document"]),
        ("identity: [a]\n", ["quorate.yaml:1:11", "single value"]),
        ("timing: 10s\n", ["timing (quorate.yaml:1:9)", "must be a mapping"]),
        (deep.as_str(), ["quorate.yaml:1:", "nest deeper"]),
        (wide.as_str(), ["quorate.yaml:65:1", "more than 64 entries"]),
    ] {
        ConfigFixture::file(text).assert_refused_with(&fragments);
    }
    ConfigFixture::bytes(b"election: \xff\n").assert_refused_with(&["not text in UTF-8"]);
    ConfigFixture::bytes(&vec![b'#'; 1024 * 1024 + 1]).assert_refused_with(&["longer than 1024 KiB"]);
}

#[test]
fn all_config_errors_are_reported_together() {
    let text = "election: \"orders \"\ntiming: {ttl: 1ms}\nlog: {level: x}\nelecton: y\nvoters: []\n";
    let printed = ConfigFixture::file(text).print();
    printed.assert_refused_with(&["election = ", "timing.ttl = ", "log.level = ", "electon", "voters"]);
    assert_eq!(printed.err.lines().count(), 5);
}

#[test]
fn unknown_flag_is_usage_error() {
    let printed = ConfigFixture::valid_with("").flags(&["--no-such-flag"]).print();
    assert_eq!(printed.code, Some(2));
}

proptest! {
    #[test]
    fn loader_never_panics_on_arbitrary_bytes(bytes in prop::collection::vec(any::<u8>(), 0..400)) {
        load(&bytes);
    }

    #[test]
    #[ignore = "tier 2"]
    fn loader_never_panics_on_arbitrary_yaml(text in "([a-z{}\\[\\],:\\-&*!|>'\"# \\n%@?~]|ttl|voters|name|url|auth|redis://){0,80}") {
        load(text.as_bytes());
    }
}

/// Loads a configuration in this process, which detects a panic a thousand times faster than running the
/// program.
fn load(bytes: &[u8]) {
    let fixture = ConfigFixture::bytes(bytes);
    let flags = quorate_config::Flags {
        file: Some(fixture.directory().join("quorate.yaml")),
        ..quorate_config::Flags::default()
    };
    let _ = quorate_config::load(&flags, &quorate_config::Environment::default());
}
