//! `quorate status` in a Pod cannot see the flags of its candidate, so the charts repeat them as variables.

use std::process::Command;

use quorate_config::keys::{KEYS, environment_name};
use quorate_testkit::process::stdout_of;
use serde_json::{Value, json};

use crate::exec_mode::work_release::{WorkRelease, variable};
use crate::harness::{object, objects, render_with_bundled_voters};
use crate::library::sidecar::ParentChart;
use crate::upgrades::overrides::OVERRIDE_FLAGS;

fn container(options: &[&str]) -> Value {
    WorkRelease::new(&json!({"work": {"options": options}})).container()
}

#[test]
fn every_configuration_flag_becomes_variable() {
    let keys = KEYS.iter().filter_map(|key| Some((key.flag?, environment_name(key.path))));
    let keys: Vec<_> = keys.filter(|(flag, _)| !OVERRIDE_FLAGS.contains(flag)).collect();
    assert!(keys.len() > 20);
    let options: Vec<_> = keys.iter().map(|(flag, _)| format!("{flag}=of{flag}")).collect();
    let container = container(&options.iter().map(String::as_str).collect::<Vec<_>>());
    for (flag, name) in keys {
        assert_eq!(variable(&container, &name)["value"], format!("of{flag}"), "{name}");
    }
}

#[test]
fn variables_and_flags_give_same_configuration() {
    let flags = ["--allow-single-voter", "--priority", "7", "--cluster=east"];
    let print = || {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
        command.env_clear().args([
            "run",
            "--print-config",
            "--identity=a",
            "--election=a",
            "--voter=redis://a",
        ]);
        command
    };
    let container = container(&flags);
    let variables = container["env"].as_array().unwrap().iter();
    let variables = variables.filter_map(|one| Some((one["name"].as_str()?, one["value"].as_str()?)));
    // Comments name the source of each value.
    let parsed = |command: &mut Command| serde_yaml::from_str::<Value>(&stdout_of(command)).unwrap();
    assert_eq!(parsed(print().envs(variables)), parsed(print().args(flags)));
}

#[test]
fn flag_overrides_variable_unless_self_referential() {
    let env =
        json!([{"name": "QUORATE_CLUSTER", "value": "east"}, {"name": "QUORATE_LOG_LEVEL", "value": "warn"}]);
    let options = ["--cluster=$(QUORATE_CLUSTER)-1", "--log-level=debug"];
    let container = WorkRelease::new(&json!({"extraEnv": env, "work": {"options": options}})).container();
    assert_eq!(variable(&container, "QUORATE_CLUSTER")["value"], "east");
    assert_eq!(variable(&container, "QUORATE_LOG_LEVEL")["value"], "debug");
}

#[test]
fn extra_arguments_of_both_charts_become_variables() {
    let standalone = render_with_bundled_voters("helm-4", &["--set=extraArgs={--cluster,east}"]);
    let sidecar =
        ParentChart::new("helm-4").rendered("helm-4", &["--set=quorate.extraArgs={--cluster,east}"]);
    for (all, place) in [(standalone, "/containers/0"), (objects(&sidecar), "/initContainers/1")] {
        let pod = &object(&all, "Deployment", "")["spec"]["template"]["spec"];
        assert_eq!(variable(pod.pointer(place).unwrap(), "QUORATE_CLUSTER")["value"], "east");
    }
}
