//! `quorate inject`: its flags, its input and its two streams. What it makes of manifests is tested in `crates/inject`.

use std::fs::{self, File};
use std::process::{Command, Output};

use serde_json::{Value, json};

const WORKLOAD: &str = r#"{"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "billing"},
 "spec": {"template": {"spec": {"containers": [{"name": "work", "livenessProbe": {"httpGet": {"port": 80}}}]}}}}"#;

fn inject(input: &[u8], flags: &[&str]) -> Output {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, input).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command.env_clear().arg("inject").args(flags).stdin(File::open(&file).unwrap()).output().unwrap()
}

fn told(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[test]
fn manifests_go_to_standard_output_and_the_report_to_standard_error() {
    // As PowerShell writes the output of kubectl.
    let utf16: Vec<u8> = format!("\u{feff}{WORKLOAD}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    for command in ["/entry 'a b'", r#"["/entry"] ["a b"]"#, r#"null ["/entry","a b"]"#] {
        let flags = ["--release=leader", "--command", command, "--options", "--health-interval 1s --ttl=5s"];
        let output = inject(&utf16, &flags);
        assert!(output.status.success() && told(&output).contains("deployment/billing"), "{}", told(&output));
        let object: Value = serde_json::from_slice(&output.stdout).unwrap();
        let words = object["spec"]["template"]["spec"]["containers"][0]["command"].as_array().unwrap();
        let end = json!(["--health-interval", "1s", "--ttl=5s", "--", "/entry", "a b"]);
        assert!(words.ends_with(end.as_array().unwrap()), "{words:?}");

        let removed = inject(&output.stdout, &["--remove"]).stdout;
        assert_eq!(serde_json::from_slice::<Value>(&removed).unwrap(), WORKLOAD.parse::<Value>().unwrap());
    }
}

/// Half a stream would be applied.
#[test]
fn what_the_pods_would_refuse_is_refused_and_nothing_is_printed() {
    for (flags, code, said) in [
        (&["--release=leader"][..], 1, "--command"),
        (&[], 2, "--release"),
        (&["--release=Leader"], 2, "small letters"),
        (&["--voter=a=redis://a", "--voter=b=redis://b"], 2, "voters"),
        (&["--voter=a=redis://:hunter2@a"], 2, "--secret"),
        (&["--voter=a=redis://a?db=1&password=hunter2"], 2, "--secret"),
        (&["--release=leader", "--options=--on-exit never"], 2, "--on-exit"),
        (&["--release=leader", "--options=--ttl 0s"], 2, "ttl"),
        (&["--release=leader", "--options=--listen=[::]:1"], 2, "--port"),
        (&["--release=leader", "--health-http=https://localhost"], 2, "http://HOST"),
        (&["--release=leader", "--mode=sidecar", "--health-cmd=true"], 2, "no shell"),
        (&["--release=leader", "--election= a"], 2, "election"),
    ] {
        let output = inject(format!("{{\"kind\": \"Service\"}}\n{WORKLOAD}").as_bytes(), flags);
        let told = told(&output);
        assert_eq!((output.status.code(), output.stdout.len()), (Some(code), 0), "{flags:?}: {told}");
        assert!(told.contains(said) && !told.contains("hunter2"), "{flags:?}: {told}");
    }
}
