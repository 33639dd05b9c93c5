//! The library chart, in the example of a chart that uses it.

use std::fs;
use std::path::{Path, PathBuf};

use quorate_testkit::process::stdout_of;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::alerts::rules::assert_standard_cases;
use crate::harness::{
    HELMS, assert_restricted, containers, copy_dir, library_chart, object, objects, pods, repo_root,
    template, tool, validate,
};
use crate::manifests::configuration::{assert_config_accepted, assert_mounted};
use crate::manifests::platforms::render_validated;

/// Example and library as they lie in the repository, with the dependency fetched as a user does it.
pub struct ParentChart {
    folder: TempDir,
}

impl ParentChart {
    pub fn new(helm: &str) -> Self {
        Self::changed(helm, |_| {})
    }

    fn changed(helm: &str, change: impl FnOnce(&Path)) -> Self {
        let folder = tempfile::tempdir().unwrap();
        copy_dir(&library_chart(), &folder.path().join("charts"));
        copy_dir(&repo_root().join("deploy/examples/sidecar-chart"), &folder.path().join("deploy/examples"));
        let consumer = Self { folder };
        change(&consumer.chart());
        stdout_of(tool(helm).args(["dependency", "update"]).arg(consumer.chart()));
        consumer
    }

    fn chart(&self) -> PathBuf {
        self.folder.path().join("deploy/examples/sidecar-chart")
    }

    pub fn rendered(&self, helm: &str, more: &[&str]) -> String {
        template(helm, &self.chart(), more).unwrap()
    }

    pub fn render_error(&self, helm: &str, more: &[&str]) -> String {
        template(helm, &self.chart(), more).unwrap_err()
    }
}

#[test]
fn sidecar_example_is_valid_and_restricted_in_both_helms() {
    let texts = HELMS.map(|helm| {
        let consumer = ParentChart::new(helm);
        for chart in [consumer.chart(), library_chart()] {
            stdout_of(tool(helm).args(["lint", "--strict"]).arg(&chart));
        }
        let text = consumer.rendered(helm, &[]);
        validate(&text, &[]).unwrap();
        let all = objects(&text);
        for (name, pod) in pods(&all) {
            assert_restricted(&name, pod, &[]);
            assert_eq!(pod["automountServiceAccountToken"], false, "{name}");
        }
        all
    });

    assert_eq!(texts[0].len(), 3, "a Deployment, its budget and the sidecar's configuration");
    let workers = object(&texts[0], "Deployment", "");
    let budget = object(&texts[0], "PodDisruptionBudget", "");
    let spread = &workers["spec"]["template"]["spec"]["topologySpreadConstraints"][0];
    for selector in [&budget["spec"]["selector"], &spread["labelSelector"]] {
        assert_eq!(*selector, workers["spec"]["selector"]);
    }

    let sorted = |all: &[Value]| {
        let mut all: Vec<_> = all.iter().map(ToString::to_string).collect();
        all.sort();
        all
    };
    assert_eq!(sorted(&texts[0]), sorted(&texts[1]));
}

#[test]
fn sidecar_is_native_and_mounts_configured_files() {
    let all = objects(&ParentChart::new("helm-4").rendered(
        "helm-4",
        &[
            "--set",
            "quorate.tls.existingSecret=tls",
            "--set-json",
            r#"quorate.voters=[{"name":"only","url":"rediss://redis","auth":{"existingSecret":"other"}}]"#,
            "--set",
            "quorate.allowSingleVoter=true",
        ],
    ));

    let template = &object(&all, "Deployment", "")["spec"]["template"];
    let pod = &template["spec"];
    let sidecar = &pod["initContainers"][1];
    assert_eq!((&sidecar["restartPolicy"], &sidecar["args"][0]), (&json!("Always"), &json!("run")));

    let text = object(&all, "ConfigMap", "-quorate")["data"]["quorate.yaml"].as_str().unwrap();
    assert_config_accepted("sidecar", text);
    assert_mounted(text, sidecar, pod);
    assert!(text.contains("statusFile: /run/quorate/status"), "{text}");

    for container in containers(pod) {
        for mount in container["volumeMounts"].as_array().unwrap() {
            let is_there = |volume: &Value| volume["name"] == mount["name"];
            assert!(pod["volumes"].as_array().unwrap().iter().any(is_there), "{mount}");
        }
    }

    assert_eq!(pod["containers"][0]["volumeMounts"][0]["readOnly"], true, "the worker reads, and writes not");
    let is_rolled = template["metadata"]["annotations"]["quorate.dev/quorate-configuration"].is_string();
    assert!(is_rolled, "{template}");
}

/// The names are in a file that candidates read again, so other names leave the Pods as they are.
#[test]
fn changing_elections_does_not_restart_pods() {
    let consumer = ParentChart::new("helm-4");
    let [all, changed] = [r#"["shard-{0..3}","reports"]"#, r#"["shard-{0..7}"]"#].map(|names| {
        let elections = format!("quorate.elections={names}");
        objects(&consumer.rendered("helm-4", &["--set-json", &elections]))
    });
    let data = |all| &object(all, "ConfigMap", "-quorate")["data"];
    let pods = |all| &object(all, "Deployment", "")["spec"]["template"];
    let text = data(&all)["quorate.yaml"].as_str().unwrap();
    let pod = &pods(&all)["spec"];
    assert_config_accepted("several elections", text);
    assert_mounted(text, &pod["initContainers"][1], pod);
    assert!(text.contains("electionFile: /etc/quorate/elections\n"), "{text}");
    assert_eq!(data(&all)["elections"], "shard-{0..3}\nreports");
    assert_eq!(data(&changed)["elections"], "shard-{0..7}");
    assert_eq!(pods(&all), pods(&changed));
}

/// Uses the values of the README, for both charts, and the Pods of the example.
#[test]
fn bundled_voters_admit_sidecar() {
    let readme = fs::read_to_string(library_chart().join("README.md")).unwrap();
    let section = readme.split_once("\n## Bundled voters\n").unwrap().1;
    let mut blocks = section.split("```yaml\n").skip(1).map(|block| block.split_once("```").unwrap().0);
    let mut block = || serde_yaml::from_str::<Value>(blocks.next().unwrap()).unwrap();
    let voters = render_validated("helm-4", &block());
    let sidecar = block();

    assert_eq!(object(&voters, "Deployment", "")["spec"]["replicas"], 0);
    let rules = &object(&voters, "NetworkPolicy", "-voters")["spec"]["ingress"];
    let wanted = rules[1]["from"][0]["podSelector"]["matchLabels"].as_object().unwrap();

    let values = format!("quorate={}", sidecar["quorate"]);
    let all = objects(&ParentChart::new("helm-4").rendered("helm-4", &["--set-json", &values]));
    let labels = &object(&all, "Deployment", "")["spec"]["template"]["metadata"]["labels"];
    assert!(!wanted.is_empty() && wanted.iter().all(|(key, value)| labels[key] == *value), "{wanted:?}");

    let configuration = |all: &[Value]| -> Value {
        let text = all.iter().find_map(|one| one["data"]["quorate.yaml"].as_str()).unwrap();
        serde_yaml::from_str(text).unwrap()
    };
    let own = configuration(&all);
    let theirs = configuration(&voters);
    assert_eq!((&own["voters"], &own["auth"]), (&theirs["voters"], &theirs["auth"]));

    let secrets = |pod: &Value| {
        let volumes = pod["volumes"].as_array().unwrap().iter();
        volumes.filter_map(|one| one["secret"]["secretName"].as_str().map(str::to_owned)).collect::<Vec<_>>()
    };
    let pod = |all: &[Value]| object(all, "Deployment", "")["spec"]["template"]["spec"].clone();
    assert_eq!(secrets(&pod(&all)), secrets(&pod(&voters)));
}

#[test]
fn sidecar_alerts_pass_main_chart_cases() {
    let arguments = ["--set", "monitoring=true", "--set", "quorate.election=l", "--namespace=n"];
    let all = objects(&ParentChart::new("helm-4").rendered("helm-4", &arguments));
    assert_standard_cases(&object(&all, "PrometheusRule", "-quorate")["spec"]);
    let port = &object(&all, "PodMonitor", "")["spec"]["podMetricsEndpoints"][0]["port"];
    let pod = &object(&all, "Deployment", "")["spec"]["template"]["spec"];
    assert_eq!(port, &pod["initContainers"][1]["ports"][0]["name"]);
}

#[test]
fn invalid_sidecar_values_are_rejected() {
    for helm in HELMS {
        let consumer = ParentChart::new(helm);
        let render_error = |more: &str| consumer.render_error(helm, &["--set-json", more]);

        let reported = render_error("quorate.voters=[]");
        assert!(
            reported.contains("name 3, 5, 7 or 9 independent Redis servers in quorate.voters"),
            "{reported}"
        );

        let one = r#"{"name":"a","url":"redis://a"}"#;
        let reported = render_error(&format!("quorate.voters=[{one},{one},{one}]"));
        assert!(reported.contains("two voters have the name a"), "{reported}");

        let reported = render_error(r#"quorate.electoin="x""#);
        assert!(reported.contains("electoin"), "{reported}");

        let reported = render_error(r#"quorate.timing.drainTimeout="30s""#);
        assert!(reported.contains("drainTimeout"), "the worker drains, not the sidecar: {reported}");

        let reported = render_error(r#"quorate.extraArgs=["--voter=d=redis://d"]"#);
        assert!(reported.contains("extraArgs has --voter"), "{reported}");

        let reported = render_error(r#"quorate.health={"image": "", "http": "http://127.0.0.1"}"#);
        assert!(reported.contains("image") && reported.contains("http"), "{reported}");

        let reported = render_error(r#"quorate.timing.ttl="20m""#);
        assert!(reported.contains("timing.ttl=20m must be from 1s to 10m"), "{reported}");
        let reported = render_error(r#"quorate.timing.stopGrace="6s""#);
        assert!(reported.contains("timing.stopGrace=6s must be from 0ms to 5s"), "{reported}");

        assert!(render_error(r#"quorate.health.interval="0s""#).contains("interval"));
        let long = render_error(&format!(r#"quorate.election="{}""#, "s".repeat(201)));
        assert!(long.contains("longer than 200 bytes: set quorate.election"), "{long}");
    }
}

/// Old and new Pods run together in a rollout. The guard is called with what the chart rendered before,
/// because only a cluster could look it up.
#[test]
fn upgrade_risking_two_leaders_is_rejected() {
    let guard = "{{- with .Values.installed }}\
                 {{ include \"quorate-sidecar.validateAgainstInstalled\" (list $.Subcharts.quorate .) }}{{ end }}\n";
    for helm in HELMS {
        let consumer =
            ParentChart::changed(helm, |chart| fs::write(chart.join("templates/guard.yaml"), guard).unwrap());

        let before = objects(&consumer.rendered(helm, &[]));
        let notes = &object(&before, "ConfigMap", "-quorate")["metadata"]["annotations"];
        let installed = format!("installed={notes}");
        let same = ["--set-json", installed.as_str()];
        consumer.rendered(helm, &same);

        let others = ["a", "b", "d"].map(|name| json!({"name": name, "url": format!("redis://{name}")}));
        for (more, words) in [
            (
                format!("quorate.voters={}", json!(others)),
                "and would become a=redis://a b=redis://b d=redis://d",
            ),
            (r#"quorate.election="other""#.into(), "is quorate/orders and would become quorate/other"),
            (r#"quorate.timing.ttl="21s""#.into(), "the TTL is 10000 ms and would become 21000 ms"),
        ] {
            let reported = consumer.render_error(helm, &[&same[..], &["--set-json", &more]].concat());
            assert!(reported.contains(words), "{reported}");
        }
    }
}

#[test]
fn global_values_and_dependency_condition_are_accepted() {
    let change = |chart: &Path| {
        let path = chart.join("Chart.yaml");
        let text = fs::read_to_string(&path).unwrap();
        fs::write(&path, text.replace("alias: quorate,", "alias: quorate, condition: quorate.enabled,"))
            .unwrap();
    };
    for helm in HELMS {
        let arguments = ["--set", "global.imageRegistry.host=mirror", "--set", "quorate.enabled=true"];
        let all = objects(&ParentChart::changed(helm, change).rendered(helm, &arguments));
        assert_eq!(all.len(), 3, "{helm}");
    }
}

/// One pod takes part in two elections.
#[test]
fn two_sidecars_can_share_pod() {
    let second = |chart: &Path| {
        let change = |name: &str, change: &dyn Fn(String) -> String| {
            let path = chart.join(name);
            fs::write(&path, change(fs::read_to_string(&path).unwrap())).unwrap();
        };

        change("Chart.yaml", &|text| {
            let line = text.lines().find(|line| line.contains("alias: quorate")).unwrap().to_owned();
            format!("{text}{}\n", line.replace("alias: quorate", "alias: audit"))
        });
        change("values.yaml", &|text| {
            let own = text.split_once("quorate:\n").unwrap().1.to_owned();
            let own = own.replace("election: orders", "election: audit\n  service: {port: 9798}");
            format!("{text}audit:\n{own}")
        });

        let both = |text: &str| {
            let line = |line: &str| {
                let is_ours = line.contains(".Subcharts.quorate") && line.trim_start().starts_with("{{");
                let is_ours = is_ours && !line.contains("{{- if ") && !line.contains(".rollout");
                let again = line.replace(".Subcharts.quorate", ".Subcharts.audit");
                if is_ours { format!("{line}\n---\n{again}\n") } else { format!("{line}\n") }
            };
            text.lines().map(line).collect::<String>()
        };
        change("templates/quorate.yaml", &|text| both(&text));
        change("templates/deployment.yaml", &|text| both(&text).replace("---\n", ""));
    };

    let text = ParentChart::changed("helm-4", second).rendered("helm-4", &[]);
    validate(&text, &[]).unwrap();
    let all = objects(&text);

    let pod = &object(&all, "Deployment", "")["spec"]["template"]["spec"];
    let mut names: Vec<_> = containers(pod).map(|one| one["name"].to_string()).collect();
    names.extend(pod["volumes"].as_array().unwrap().iter().map(|one| one["name"].to_string()));
    let ports = containers(pod).filter_map(|one| one["ports"].as_array()).flatten();
    names.extend(ports.map(|port| port["containerPort"].to_string()));
    let count = names.len();
    names.sort();
    names.dedup();
    assert_eq!(names.len(), count, "{names:?}");
    assert_eq!(all.iter().filter(|one| one["kind"] == "ConfigMap").count(), 2);
}
