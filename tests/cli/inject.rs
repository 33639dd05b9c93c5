//! `quorate inject`: its flags, its input and its two streams. What it makes of manifests is tested in
//! `crates/program/inject`.

use std::fs::{self, File};
use std::process::{Command, Output};

use serde_json::{Value, json};

const WORKLOAD: &str = r#"{"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "billing"},
 "spec": {"template": {"spec": {"containers": [{"name": "work", "livenessProbe": {"httpGet": {"port": 80}}}]}}}}"#;

pub fn inject(input: &[u8], flags: &[&str]) -> Output {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, input).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command
        .env_clear()
        .args(["inject", "--no-registry"])
        .args(flags)
        .stdin(File::open(&file).unwrap())
        .output()
        .unwrap()
}

pub fn stderr_text(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[test]
fn manifests_go_to_stdout_and_report_to_stderr() {
    // As PowerShell writes the output of kubectl.
    let utf16: Vec<u8> = format!("\u{feff}{WORKLOAD}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    for command in ["/entry 'a b'", r#"["/entry"] ["a b"]"#, r#"null ["/entry","a b"]"#] {
        let flags = ["--release=leader", "--command", command, "--options", "--health-interval 1s --ttl=5s"];
        let output = inject(&utf16, &flags);
        assert!(
            output.status.success() && stderr_text(&output).contains("deployment/billing"),
            "{}",
            stderr_text(&output)
        );
        let object: Value = serde_json::from_slice(&output.stdout).unwrap();
        let words = object["spec"]["template"]["spec"]["containers"][0]["command"].as_array().unwrap();
        let end = json!(["--health-interval", "1s", "--ttl=5s", "--", "/entry", "a b"]);
        assert!(words.ends_with(end.as_array().unwrap()), "{words:?}");

        let removed = inject(&output.stdout, &["--remove"]).stdout;
        assert_eq!(serde_json::from_slice::<Value>(&removed).unwrap(), WORKLOAD.parse::<Value>().unwrap());
    }
}

#[test]
fn options_are_mirrored_as_environment_variables() {
    let output = inject(WORKLOAD.as_bytes(), &["--release=leader", "--command=work", "--options=--ttl=5s"]);
    let object: Value = serde_json::from_slice(&output.stdout).unwrap();
    let variables = object["spec"]["template"]["spec"]["containers"][0]["env"].as_array().unwrap();
    assert!(variables.contains(&json!({"name": "QUORATE_TIMING_TTL", "value": "5s"})), "{variables:?}");
}

#[test]
fn acquire_timeout_selects_strategy_without_trial() {
    let flags =
        ["--release=leader", "--command=work", "--readiness=leader", "--options=--acquire-timeout=1h"];
    let object: Value = serde_json::from_slice(&inject(WORKLOAD.as_bytes(), &flags).stdout).unwrap();
    assert_eq!(object["spec"]["strategy"]["rollingUpdate"]["maxUnavailable"], "100%");
}

#[test]
fn injected_agent_loads_sentinel_and_cluster_urls() {
    let urls = ["redis+sentinel://s1:1,s2:2,s3:3/shop/2", "redis+cluster://n1:1,n2:2,n3:3", "redis://c:1"];
    let voters = [0, 1, 2].map(|number| format!("--voter=v{number}={}", urls[number]));
    let flags =
        ["--agent", "--trust-servers=data", "--secret=sentinel=theirs", &voters[0], &voters[1], &voters[2]];
    let output = inject(WORKLOAD.as_bytes(), &flags);
    assert!(output.status.success(), "{}", stderr_text(&output));
    let object: Value = serde_json::from_slice(&output.stdout).unwrap();

    let folder = tempfile::tempdir().unwrap();
    let here = folder.path().to_str().unwrap();
    fs::write(folder.path().join("password"), "sesame").unwrap();
    let env = object["spec"]["template"]["spec"]["initContainers"][0]["env"].as_array().unwrap().iter();
    let env = env.filter_map(|variable| {
        let value = variable["value"].as_str()?.replace("/etc/quorate-secrets/sentinel", here);
        Some((variable["name"].as_str()?, value.replace("/run/quorate", here)))
    });
    let mut agent = Command::new(env!("CARGO_BIN_EXE_quorate"));
    let output = agent.env_clear().envs(env).args(["agent", "--print-config"]).output().unwrap();
    let printed = String::from_utf8_lossy(&output.stdout);
    for wanted in urls.into_iter().chain(["trustServers: data", "sentinelPasswordFile", "0666"]) {
        assert!(printed.contains(wanted), "{wanted}: {printed}{}", stderr_text(&output));
    }
}

#[test]
fn single_voter_is_written_alike_with_and_without_default_name() {
    let written =
        |flags: &[&str]| inject(WORKLOAD.as_bytes(), &[&["--command=/entry"], flags].concat()).stdout;
    let plain = written(&["--voter=redis://one?db=1"]);
    assert!(!plain.is_empty());
    assert_eq!(plain, written(&["--voter=a=redis://one?db=1"]));
}

/// If `inject` printed part of the manifests, `kubectl` would apply that part.
#[test]
fn invalid_flags_are_refused_without_printing_manifests() {
    for (flags, code, expected_text) in [
        (&["--release=leader"][..], 1, "--command"),
        (&[], 2, "--release"),
        (&["--release=Leader"], 2, "lower-case letters"),
        (&["--voter=a=redis://a", "--voter=b=redis://b"], 2, "--voter must be an odd"),
        (&["--voter=a=redis://:hunter2@a"], 2, "--secret"),
        (&["--voter=a=redis://a", "--former-voter=b=redis://:hunter2@b"], 2, "--secret"),
        (&["--voter=a=redis://a", "--former-voter=b=redis://a"], 2, "--former-voter must not"),
        (&["--voter=a=redis://a?db=1&password=hunter2"], 2, "--secret"),
        (&["--voter=a=redis+sentinel://a,b,c/shop?sentinel_password=hunter2"], 2, "--secret sentinel=NAME"),
        (&["--release=leader", "--trust-servers=data"], 2, "--trust-servers"),
        (&["--release=leader", "--agent", "--readiness=leader"], 2, "cannot be combined with an agent"),
        (&["--release=leader", "--agent", "--options=--socket /a"], 2, "inject sets up the socket"),
        (&["--release=leader", "--agent", "--options=--on-exit exit"], 2, "`quorate agent` would refuse"),
        (&["--release=leader", "--options=--on-exit never"], 2, "--on-exit"),
        (&["--release=leader", "--options=--ttl 0s"], 2, "ttl"),
        (&["--release=leader", "--options=--listen=[::]:1"], 2, "--port"),
        (&["--release=leader", "--health-http=https://localhost"], 2, "http://HOST"),
        (&["--release=leader", "--mode=sidecar", "--health-cmd=true"], 2, "no shell"),
        (&["--release=leader", "--election= a"], 2, "election"),
        (&["--release=leader", "--agent", "--traffic=leader"], 2, "cannot be combined with an agent"),
        (&["--release=leader", "--election=shard-{0..3}", "--traffic=leader"], 2, "many elections"),
        (&["--release=leader", "--insecure-registry=registry/path"], 2, "without a path"),
    ] {
        let output = inject(format!("{{\"kind\": \"Service\"}}\n{WORKLOAD}").as_bytes(), flags);
        let stderr_text = stderr_text(&output);
        assert_eq!((output.status.code(), output.stdout.len()), (Some(code), 0), "{flags:?}: {stderr_text}");
        assert!(
            stderr_text.contains(expected_text) && !stderr_text.contains("hunter2"),
            "{flags:?}: {stderr_text}"
        );
    }
}

#[test]
fn invalid_probe_error_hides_secret() {
    let request = r#"{"port": 80, "httpHeaders": [{"name": "Authorization", "value": "sesame\n"}]}"#;
    let flags = ["--release=leader", "--command=work"];
    let option = format!(r#"--options=--liveness-probe '{{"httpGet": {request}}}'"#);
    for output in [
        inject(WORKLOAD.replace(r#"{"port": 80}"#, request).as_bytes(), &flags),
        inject(WORKLOAD.as_bytes(), &[flags[0], flags[1], &option]),
    ] {
        let message = stderr_text(&output);
        assert!(!output.status.success() && output.stdout.is_empty(), "{message}");
        assert!(message.contains("\"Authorization\"") && !message.contains("sesame"), "{message}");
    }
}

#[test]
fn cluster_name_is_suggested_only_for_external_voters() {
    let manifest = "{apiVersion: apps/v1, kind: Deployment, metadata: {name: ledger},
        spec: {template: {spec: {containers: [{name: work, command: [work]}]}}}}";
    for (domain, flag, is_suggested) in [
        (".example.internal", "--mode=exec", true),
        (".example.internal", "--options=--cluster east", false),
        (".example.internal", "--no-trials", false),
        (".redis.svc", "--mode=exec", false),
        (".redis.svc.cluster.local", "--mode=exec", false),
        ("", "--mode=exec", false),
    ] {
        let [a, b, c] = ["a", "b", "c"].map(|name| format!("--voter={name}=redis://{name}{domain}:6379"));
        let output = inject(format!("---\n{manifest}").as_bytes(), &[&a, &b, &c, flag]);
        let report = stderr_text(&output);
        assert!(output.status.success(), "{report}");
        assert_eq!(report.contains("--cluster NAME"), is_suggested, "{domain} {flag}: {report}");
    }
}

/// After `kubectl set image '*=…'`, the entry point would be that of the work.
#[test]
fn container_with_quorate_image_names_its_command() {
    for mode in ["--command=work", "--mode=sidecar", "--agent"] {
        let output = inject(WORKLOAD.as_bytes(), &["--release=leader", mode]);
        let object: Value = serde_json::from_slice(&output.stdout).unwrap();
        assert_eq!(object["spec"]["template"]["spec"]["initContainers"][0]["command"], json!(["/quorate"]));
    }
}

#[test]
fn port_of_health_check_may_be_variable() {
    for flag in
        ["--health-http=http://localhost:$(PORT)/up", "--options=--health-http http://localhost:$(PORT)/up"]
    {
        let output = inject(WORKLOAD.as_bytes(), &["--release=leader", "--command=work", flag]);
        assert!(String::from_utf8_lossy(&output.stdout).contains(":$(PORT)/up"), "{}", stderr_text(&output));
    }
}
