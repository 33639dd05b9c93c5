//! A second `quorate inject`: what it says of the settings that change, and `--reuse-values`.

use proptest::prelude::*;
use proptest::sample::subsequence;
use proptest::test_runner::RngSeed;
use serde_json::{Value, json};

use super::inject::{inject, stderr_text};

const OWN_VOTERS: &str =
    "--voter=a=redis+sentinel://s1:1,s2:2,s3:3/shop|--voter=b=redis://b|--voter=c=redis://c|--secret=login";

fn workload(name: &str, kind: &str) -> Value {
    let work = json!({"name": "work", "image": name, "livenessProbe": {"httpGet": {"port": 80}}});
    let template = json!({"spec": {"containers": [work, {"name": "other", "image": "other"}]}});
    let version = if kind == "Job" { "batch/v1" } else { "apps/v1" };
    json!({"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": {"replicas": 2, "template": template}})
}

/// The result and the report. The flags are separated by `|`.
fn injected(object: &Value, flags: &str) -> (Value, String) {
    let output = inject(object.to_string().as_bytes(), &flags.split('|').collect::<Vec<_>>());
    assert!(output.status.success(), "{flags}: {}", stderr_text(&output));
    (serde_json::from_slice(&output.stdout).unwrap(), stderr_text(&output))
}

#[test]
fn changed_settings_are_reported_without_command_lines() {
    let common = "--release=leader|--container=work";
    let first = format!(
        "{common}|--command=work hunter2|--image=own/quorate:1|--election=global|--port=9000|\
         --options=--stop-signal QUIT --health-cmd 'check hunter2' --ttl=5s"
    );
    let (once, _) = injected(&workload("billing", "Deployment"), &first);

    let (_, report) =
        injected(&once, &format!("{common}|--command=other|--port=9001|--no-trials|--options=--ttl 5s"));
    let dropped = "warning: this drops --election global, --options '--health-cmd …', --image own/quorate:1, \
                   --options '--stop-signal QUIT' of the last injection: to keep that, give --reuse-values";
    for text in [
        dropped,
        "--port 9001 replaces --port 9000",
        "--no-trials is new",
        "--command has another value",
        "in a different election",
    ] {
        assert!(report.contains(text), "{text}: {report}");
    }
    assert!(
        !report.contains("hunter2") && !report.split("run this instead").next().unwrap().contains("--ttl"),
        "{report}"
    );
}

#[test]
fn explicit_flags_override_reused_settings_per_workload() {
    let first = |name: &str, more: &str| {
        injected(&workload(name, "Deployment"), &format!("--container=work|--command={name}|{more}")).0
    };
    let both = |of_a: &str, of_b: &str| {
        json!([first("a", &format!("--release=leader|{of_a}")), first("b", &format!("{OWN_VOTERS}|{of_b}"))])
    };

    let before = both("--options=--ttl 5s --stop-signal INT|--readiness=leader", "--election=b|--no-trials");
    let (after, report) = injected(&before, "--reuse-values|--options=--ttl 6s|--readiness=candidate");
    assert_eq!(
        after,
        both("--options=--stop-signal INT --ttl 6s", "--election=b|--no-trials|--options=--ttl 6s"),
        "{report}"
    );
    assert!(
        report.contains("--readiness leader is no longer given") && !report.contains("this drops"),
        "{report}"
    );

    let new = workload("new", "Deployment");
    let refusal = stderr_text(&inject(new.to_string().as_bytes(), &["--reuse-values"]));
    assert!(
        refusal.contains("deployment/new: it has no injection") && refusal.contains("--release"),
        "{refusal}"
    );
    assert_eq!(
        injected(&new, "--reuse-values|--release=leader|--container=work|--command=new").0,
        first("new", "--release=leader")
    );
}

#[test]
fn command_is_not_reused_for_other_container() {
    let (once, _) =
        injected(&workload("billing", "Deployment"), "--release=leader|--container=work|--command=work");
    let output = inject(once.to_string().as_bytes(), &["--reuse-values", "--container=other"]);
    assert!(
        !output.status.success() && stderr_text(&output).contains("--command"),
        "{}",
        stderr_text(&output)
    );
}

#[test]
fn renamed_copy_gets_own_workload_name() {
    let (mut copy, _) =
        injected(&workload("billing", "Deployment"), "--release=leader|--container=work|--command=work");
    copy["metadata"]["name"] = "copy".into();
    let (copy, _) = injected(&copy, "--reuse-values");
    assert!(copy.to_string().contains("--workload=$(POD_NAMESPACE)/deployment/copy"), "{copy}");
}

#[test]
fn api_server_defaults_do_not_count_as_settings() {
    let flags = "--release=leader|--container=work|--command=work";
    let (mut once, _) = injected(&workload("billing", "Deployment"), flags);
    once["spec"]["template"]["spec"]["initContainers"][0]["imagePullPolicy"] = "IfNotPresent".into();
    assert!(!injected(&once, flags).1.contains("--image-pull-policy"));
}

fn with_grpc_probe() -> Value {
    let mut object = workload("billing", "Deployment");
    object["spec"]["template"]["spec"]["containers"][0]["livenessProbe"] = json!({"grpc": {"port": 80}});
    object
}

#[test]
fn grpc_probe_becomes_health_probe_reversibly() {
    let original = with_grpc_probe();
    for mode in [
        "--mode=sidecar",
        "--mode=sidecar|--options=--health-interval 1s",
        "--command=work|--options=--promote up --demote down",
    ] {
        let flags = format!("--release=leader|--container=work|{mode}");
        let (once, report) = injected(&original, &flags);
        assert!(once.to_string().contains("--health-probe=") && !report.contains("only opens"), "{once}");
        assert_eq!(injected(&once, "--reuse-values").0, once);
        assert_eq!(injected(&once, "--remove").0, original);
    }
}

#[test]
fn user_health_probe_is_reused() {
    let flags =
        r#"--release=leader|--container=work|--mode=sidecar|--options=--health-probe '{"grpc":{"port":81}}'"#;
    let (once, _) = injected(&with_grpc_probe(), flags);
    assert!(once.to_string().contains("--probe-host=$(POD_IP)"), "{once}");
    assert_eq!(injected(&once, "--reuse-values").0, once);
}

#[test]
fn option_that_looks_derived_is_reused() {
    for options in ["--on-exit=hold --on-failure=exit", "--on-failure=exit --on-exit=hold"] {
        let flags = format!("--release=leader|--container=work|--command=work|--options={options}");
        let (once, _) = injected(&workload("billing", "Deployment"), &flags);
        assert_eq!(injected(&once, "--reuse-values").0, once);
    }
}

#[test]
fn short_and_long_flag_replace_each_other() {
    let first = |options: &str| {
        let flags = format!("--release=leader|--container=work|--command=work|--options={options}");
        injected(&workload("billing", "Deployment"), &flags).0
    };
    let once = first("--ttl 5s -c /a.yaml");
    assert_eq!(injected(&once, "--reuse-values|--options=--ttl 6s").0, first("-c /a.yaml --ttl 6s"));
    assert_eq!(injected(&once, "--reuse-values|--options=--config /b").0, first("--ttl 5s --config /b"));
}

/// Options of a candidate. Many equal what `inject` derives, or change what it derives.
const OPTIONS: [&str; 28] = [
    "--on-exit=hold",
    "--on-exit=restart",
    "--on-exit=exit",
    "--on-failure=exit",
    "--on-failure=continue",
    "--on-lost=exit",
    "--on-lost=restandby",
    "--once",
    "--acquire-timeout=1m",
    "--hold-at-least=30s",
    "--pid-namespace=auto",
    "--log-level=info",
    "--state-dir=/run/quorate-state",
    "--state-dir=/own",
    "--revision=$(POD_REVISION)",
    "--workload=$(POD_NAMESPACE)/deployment/billing",
    "--min-ready=7s",
    "--probe-host=$(POD_IP)",
    "--stop-signal=INT",
    "--promote=up --demote=down",
    "--health-http=http://localhost:80/",
    "--health-interval=10s",
    "--health-timeout=1s --health-failures=3",
    r#"--liveness-probe='{"httpGet":{"port":80}}'"#,
    "--ttl=5s",
    "--key-prefix=shop",
    "--trust-servers=all",
    "-c /own.yaml",
];

/// Some of [`OPTIONS`] in any order, with their values after `=` or as words of their own.
fn any_options() -> impl Strategy<Value = Vec<String>> {
    let spelt = |(option, is_joined): (&str, bool)| {
        format!("--options={}", if is_joined { option.to_owned() } else { option.replace('=', " ") })
    };
    let options = subsequence(OPTIONS.to_vec(), 0..=4).prop_shuffle();
    (options, prop::array::uniform4(prop::bool::weighted(0.75)))
        .prop_map(move |(options, joins)| options.into_iter().zip(joins).map(spelt).collect())
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, rng_seed: RngSeed::Fixed(67), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    #[ignore = "tier 2"]
    fn accepted_flags_survive_reuse_values_and_removal_restores_input(
        kind in "Deployment|StatefulSet|Job",
        voters in prop::sample::select(vec![
            "--release=leader".to_owned(),
            "--release=leader|--fullname=whole|--secret=tls-1=ca".to_owned(),
            format!("{OWN_VOTERS}|--trust-servers=data|--former-voter=x=redis://x|--options=--allow-single-voter"),
        ]),
        mode in prop::sample::select(vec![
            "--command=work a", "--command=work|--no-trials", "--command=work|--no-health",
            "--command=work|--health-http=http://localhost:80/", "--command=work|--readiness=leader", "--command=work|--traffic=leader",
            "--mode=sidecar", "--mode=sidecar|--no-health", "--mode=sidecar|--readiness=leader|--election=a|--shared-election", "--agent",
        ]),
        more in subsequence(vec!["--image=own/quorate:1", "--image-pull-secret=a"], 0..=2),
        policy in subsequence(vec!["--image-pull-policy=Always", "--image-pull-policy=IfNotPresent"], 0..=1),
        port in subsequence(vec!["--port=9000", "--port=9797"], 0..=1),
        options in any_options(),
    ) {
        let mut original = json!([workload("billing", &kind)]);
        original[0]["spec"]["minReadySeconds"] = 7.into();
        let chosen = [voters.as_str(), "--container=work", mode].into_iter().flat_map(|flags| flags.split('|'));
        let flags: Vec<&str> = chosen.chain(more).chain(policy).chain(port).chain(options.iter().map(String::as_str)).collect();
        let first = inject(original.to_string().as_bytes(), &flags);
        prop_assume!(first.status.success());
        let once: Value = serde_json::from_slice(&first.stdout).unwrap();

        let (twice, report) = injected(&once, "--reuse-values");
        prop_assert_eq!(&twice, &once);
        prop_assert!(!["this drops", " is new", "no longer given", "existing pods"].iter().any(|text| report.contains(text)), "{}", report);
        prop_assert_eq!(injected(&twice, "--remove").0, original);
    }
}
