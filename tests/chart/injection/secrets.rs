//! The chart's advice about Secrets keeps injected workloads logged in.

use std::process::Command;

use quorate_testkit::process::stdout_of;
use serde_json::{Value, json};

use super::injected::{self, injected};
use crate::harness::{HELMS, chart, object, objects, render_with_bundled_voters, template};
use crate::upgrades::guard::write_parent_chart;

fn mounted_secret(pod: &Value) -> &str {
    let mut volumes = pod["spec"]["volumes"].as_array().unwrap().iter();
    volumes.find_map(|volume| volume["secret"]["secretName"].as_str()).unwrap()
}

fn secret_of_voters(all: &[Value]) -> &str {
    mounted_secret(&object(all, "StatefulSet", "")["spec"]["template"])
}

#[test]
fn render_error_advises_keeping_secret_that_workloads_mount() {
    let name = "--set=fullnameOverride=own";
    let workload = injected::template(&injected(&render_with_bundled_voters("helm-4", &[name]), &[]));
    for cause in ["--set=bundledVoters.enabled=auto", "--set=bundledVoters.enabled=true,renderedOnly=true"] {
        let advice = template("helm-4", &chart(), &[name, cause, "--set=namespaces={shop}"]).unwrap_err();
        assert!(advice.contains("keep its present Secret"), "{advice}");
        assert!(advice.contains("copies in shop with helm.sh/resource-policy=keep"), "{advice}");
        let value = advice.split(' ').find(|word| word.starts_with("bundledVoters.existingSecret=")).unwrap();
        let after = render_with_bundled_voters(
            "helm-4",
            &[name, "--set=renderedOnly=true", "--set", value.trim_end_matches('.')],
        );
        assert_eq!(secret_of_voters(&after), mounted_secret(&workload));
    }
}

/// What the notes say about Secrets in an upgrade of the `installed` objects to these values.
fn warning(helm: &str, installed: &[Value], values: &Value) -> String {
    let folder = tempfile::tempdir().unwrap();
    let call = r#"include "quorate.replacedSecretsWarning" (list .Subcharts.quorate .Values.installed)"#;
    write_parent_chart(folder.path(), &format!("kind: Notes\nwarning: {{{{ {call} | toJson }}}}\n"));
    let data = &object(installed, "ConfigMap", "-injected")["data"];
    let arguments = [format!("--set-json=installed={data}"), format!("--set-json=quorate={values}")];
    let all = objects(&template(helm, folder.path(), &arguments).unwrap());
    all.iter().find_map(|one| one["warning"].as_str()).unwrap().to_owned()
}

#[test]
fn changing_secret_warns_about_injected_workloads() {
    let release = |secret| {
        render_with_bundled_voters("helm-4", &[&format!("--set=bundledVoters.existingSecret={secret}")])
    };
    for (before, after) in [("", "own"), ("own", "other"), ("own", "")] {
        let installed = release(before);
        let values = json!({"bundledVoters": {"existingSecret": after}, "injector": {"enabled": true}});
        let warning = warning("helm-4", &installed, &values);
        let back = format!("bundledVoters.existingSecret={}.", secret_of_voters(&installed));
        for words in ["rollout restart", "quorate-sidecar", &back] {
            assert!(warning.contains(words), "{warning}");
        }
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, injected(&installed, &[])).unwrap();
        let arguments = warning.split(" | ").find_map(|command| command.strip_prefix("quorate ")).unwrap();
        let again = stdout_of(
            Command::new(env!("CARGO_BIN_EXE_quorate")).args(arguments.split(' ')).arg(file.path()),
        );
        assert_eq!(mounted_secret(&injected::template(&again)), secret_of_voters(&release(after)));
    }
}

#[test]
fn unchanged_secret_causes_no_warning() {
    for helm in HELMS {
        for (before, after) in [("", "release-quorate-voters"), ("own", "own")] {
            let installed =
                render_with_bundled_voters(helm, &[&format!("--set=bundledVoters.existingSecret={before}")]);
            assert_eq!(warning(helm, &installed, &json!({"bundledVoters": {"existingSecret": after}})), "");
        }
    }
}

#[test]
fn template_or_blank_as_secret_name_is_refused() {
    let own_voter = "--set=voters[0].name=a,voters[0].url=rediss+sentinel://a/main,allowSingleVoter=true";
    let sections =
        ["bundledVoters", "auth", "tls", "voters[0].auth", "voters[0].sentinelAuth", "voters[0].tls"];
    for helm in HELMS {
        for section in sections {
            let voters =
                if section == "bundledVoters" { "--set=bundledVoters.enabled=true" } else { own_voter };
            let render = |name: &str| {
                template(helm, &chart(), &[voters, &format!("--set-literal={section}.existingSecret={name}")])
            };
            for name in ["{{ .Release.Name }}-redis", " "] {
                let error = render(name).unwrap_err();
                assert!(error.contains("existingSecret") && error.contains("pattern"), "{section}: {error}");
            }
            assert!(render("redis.shop-1").unwrap().contains("secretName: redis.shop-1"), "{section}");
        }
    }
}

#[test]
fn secret_name_that_is_invalid_yaml_does_not_drop_login() {
    let values = "--set=bundledVoters.enabled=true,bundledVoters.existingSecret=@redis";
    assert!(template("helm-4", &chart(), &[values]).is_err());
}
