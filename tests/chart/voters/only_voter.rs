//! A release that runs one voter of a list, with the values of `deploy/examples/two-clusters`.

use std::fs;
use std::process::{Command, Stdio};

use quorate_local_redis::ReservedPort;
use quorate_testkit::candidate::eventually;
use quorate_testkit::process::{outcome, stdout_of};
use serde_json::{Value, json};

use crate::documents::examples::ChildGuard;
use crate::exec_mode::work_release::variable;
use crate::harness::{
    HELMS, assert_restricted, chart, object, objects, pods, repo_root, template, tool, validate,
};
use crate::upgrades::reused_values::{FIRST_CHART, chart_with_values_of};

fn arguments(cluster: &str, set: &str) -> Vec<String> {
    let file = |name| format!("--values={}/deploy/examples/two-clusters/{name}.yaml", repo_root().display());
    vec![file("values"), file(cluster), format!("--set={set}")]
}

fn render_east(set: &str) -> Vec<Value> {
    objects(&template("helm-4", &chart(), &arguments("east", set)).unwrap())
}

fn pod(all: &[Value]) -> &Value {
    &object(all, "StatefulSet", "-voter")["spec"]["template"]["spec"]
}

fn notes(set: &str) -> String {
    let install = ["install", "release", "--dry-run=client"];
    let text = stdout_of(tool("helm-4").args(install).arg(chart()).args(arguments("east", set)));
    text.split_once("\nNOTES:\n").unwrap().1.to_owned()
}

#[test]
fn each_cluster_runs_one_of_three_voters() {
    for (helm, cluster) in HELMS.into_iter().zip(["east", "west"]) {
        let set = "replicas=2,renderedOnly=true,bundledVoters.enabled=true";
        let text = template(helm, &chart(), &arguments(cluster, set)).unwrap();
        let all = objects(&text);

        for one in all.iter().filter(|one| one["metadata"]["name"].as_str().unwrap().contains("-voter")) {
            validate(&one.to_string(), &[]).unwrap();
            assert!(one["kind"] != "Secret" && one["kind"] != "PodDisruptionBudget", "{one}");
        }
        assert_restricted(cluster, pod(&all), &[]);
        assert_eq!(object(&all, "StatefulSet", "-voter")["spec"]["replicas"], 1);
        assert!(
            variable(&pod(&all)["containers"][0], "NODE_NAME").is_null(),
            "both clusters may have a node-1"
        );

        let configurations: Vec<_> =
            all.iter().filter_map(|one| one["data"]["quorate.yaml"].as_str()).collect();
        assert_eq!(configurations.len(), 3, "for its candidates, and for injected pods in two namespaces");
        for text in configurations {
            let configuration: Value = serde_yaml::from_str(text).unwrap();
            assert_eq!(configuration["cluster"], cluster);
            let urls: Vec<_> =
                configuration["voters"].as_array().unwrap().iter().map(|one| one["url"].clone()).collect();
            assert_eq!(urls, [1, 2, 3].map(|site| format!("rediss://10.{site}.0.10:6380")));
        }

        for (name, pod) in pods(&all) {
            let has_key = pod["volumes"].to_string().contains(r#""secretName":"voter""#);
            assert_eq!(has_key, name.contains("StatefulSet"), "{name}");
        }
    }
}

#[test]
fn voter_service_uses_url_port_and_includes_unready_pod() {
    let on_nodes = "bundledVoters.service.type=NodePort,voters[0].url=rediss://east.test:30380";
    for (set, port, node_port) in [
        ("", 6380, None),
        ("voters[0].url=rediss://[fd00::1]", 6379, None),
        (on_nodes, 30380, Some(30380)),
        ("bundledVoters.service.type=NodePort,bundledVoters.service.nodePort=31000", 6380, Some(31000)),
    ] {
        let all = render_east(set);
        let service = &object(&all, "Service", "-voter")["spec"];
        assert_eq!(service["ports"][0]["port"], port, "{set}");
        assert_eq!(service["ports"][0]["nodePort"].as_u64(), node_port, "{set}");
        assert_eq!(service["publishNotReadyAddresses"], true);
        assert_eq!(service["selector"]["statefulset.kubernetes.io/pod-name"], "release-quorate-voter-0");
    }
}

#[test]
fn voter_ingress_is_open_unless_sources_are_listed() {
    for (set, is_open) in
        [("", true), ("bundledVoters.extraIngress[0].from[0].ipBlock.cidr=10.2.0.0/16", false)]
    {
        let all = render_east(set);
        let policy = &object(&all, "NetworkPolicy", "-voters")["spec"];
        assert_eq!(policy["ingress"].as_array().unwrap().iter().any(|rule| rule["from"].is_null()), is_open);
        let reaches_others = |rule: &Value| rule["to"].is_null() && rule["ports"][0]["port"] == 6380;
        assert!(policy["egress"].as_array().unwrap().iter().any(reaches_others), "{policy}");
    }
}

#[test]
fn voter_uses_same_password_as_candidates() {
    let all = render_east("voters[0].auth.existingSecret=own,voters[0].auth.passwordKey=token");
    let volumes = pod(&all)["volumes"].as_array().unwrap();
    let secret = &volumes.iter().find(|volume| volume["name"] == "secrets").unwrap()["secret"];
    assert_eq!(secret["secretName"], "own");
    assert_eq!(secret["items"], json!([{"key": "token", "path": "password"}]));
}

#[test]
fn secret_volume_marks_only_previous_password_as_optional() {
    let all = render_east("auth.previousPasswordKey=old");
    let volumes = pod(&all)["volumes"].as_array().unwrap();
    let volume = volumes.iter().find(|volume| volume["name"] == "secrets").unwrap();
    let sources = json!([
        {"secret": {"name": "quorate", "items": [{"key": "password", "path": "password"}]}},
        {"secret": {"name": "quorate", "items": [{"key": "old", "path": "previousPassword"}], "optional": true}},
    ]);
    assert_eq!(volume["projected"]["sources"], sources);
}

#[test]
fn pre_stop_hook_requires_shared_credentials_and_ca() {
    assert!(pod(&render_east(""))["containers"][0]["lifecycle"]["preStop"].is_object());
    for set in [
        "voters[2].auth.existingSecret=other",
        "voters[2].url=redis://third.test",
        "voters[2].url=rediss+sentinel://third.test/main",
        "tls.existingSecret=",
    ] {
        let all = render_east(set);
        let container = &pod(&all)["containers"][0];
        assert!(container["lifecycle"].is_null() && variable(container, "VOTERS")["value"] == "", "{set}");
    }
}

#[test]
fn notes_name_voter_service_and_warn_about_setup() {
    let usual = notes("");
    assert!(usual.contains("get service release-quorate-voter\n") && !usual.contains("WARNING"), "{usual}");
    let lacking = notes(
        "voters[0].url=redis://east.test,bundledVoters.tlsSecret=,bundledVoters.service.type=ClusterIP,cluster=",
    );
    for warning in
        ["cannot reach that Service", "has no TLS", "does not wait for the others", "cluster is empty"]
    {
        assert!(lacking.contains(warning), "{lacking}");
    }
}

const WITHOUT_VOTER: &str =
    "bundledVoters.only=,bundledVoters.tlsSecret=,bundledVoters.service.type=ClusterIP";

#[test]
fn notes_suggest_cluster_name_for_external_voters() {
    let services = "voters[0].url=rediss://a,voters[1].url=rediss://b.redis.svc,voters[2].url=rediss://c.redis.svc.cluster.local";
    for (set, asks) in [("cluster=", true), ("cluster=east", false), (&format!("cluster=,{services}"), false)]
    {
        assert_eq!(notes(&format!("{WITHOUT_VOTER},{set}")).contains("#several-clusters"), asks, "{set}");
    }
}

#[test]
fn candidates_of_other_release_may_reach_voter() {
    let all = render_east(WITHOUT_VOTER);
    let egress = object(&all, "NetworkPolicy", "release-quorate")["spec"]["egress"].as_array().unwrap();
    let rule = egress.iter().find(|rule| rule["ports"][0]["port"] == 6379).unwrap();
    let voter = object(&render_east(""), "StatefulSet", "-voter")["spec"]["template"]["metadata"].clone();
    for (label, value) in rule["to"][0]["podSelector"]["matchLabels"].as_object().unwrap() {
        assert!(voter["labels"][label] == *value && !label.ends_with("instance"), "{label}");
    }
}

#[test]
fn voter_change_does_not_restart_voter() {
    let former = [(0, "east"), (1, "west"), (2, "third")].map(|(index, name)| {
        format!(
            "formerVoters[{index}].name={name},formerVoters[{index}].url=rediss://10.{}.0.10:6380",
            index + 1
        )
    });
    let before = render_east("");
    for index in [0, 2] {
        let set =
            format!("{},voters[{index}].name=new,voters[{index}].url=rediss://new.test", former.join(","));
        assert_eq!(pod(&render_east(&set)), pod(&before));
    }
}

#[test]
fn reused_old_values_render_same_voter_service() {
    let (reused, _folder) = chart_with_values_of(FIRST_CHART);
    let all =
        objects(&template("helm-3", &reused, &arguments("east", "bundledVoters.enabled=true")).unwrap());
    assert_eq!(object(&all, "Service", "-voter"), object(&render_east(""), "Service", "-voter"));
}

#[test]
fn invalid_voter_values_are_rejected() {
    let cases = [
        ("bundledVoters.only=East", "no entry of that name"),
        ("bundledVoters.only=west", "is the address of voter east"),
        ("bundledVoters.only=", "name it in bundledVoters.only"),
        ("bundledVoters.enabled=false", "set bundledVoters.enabled=true"),
        ("bundledVoters.formerReplicas=3", "a release of its own"),
        ("bundledVoters.existingSecret=other", "leave bundledVoters.existingSecret empty"),
        ("bundledVoters.tlsSecret=", "asks for TLS"),
        ("bundledVoters.service.type=Ingress", "LoadBalancer"),
        ("auth.existingSecret=", "name its Secret in auth.existingSecret"),
        ("auth.username=", "set auth.username=quorate"),
        ("voters[0].url=redis://east.test", "begin its URL with rediss://"),
        (
            "voters[0].url=redis://east.test,bundledVoters.tlsSecret=,bundledVoters.service.loadBalancerSourceRanges=null",
            "plain text from any address",
        ),
        ("voters[0].url=rediss://east.test/2", "without a database"),
        ("voters[0].url=unix:///run/voter", "as a single server"),
        ("voters[0].url=rediss://quorate:sesame@east.test", "not a place for secrets"),
    ];

    for ((set, remedy), helm) in cases.into_iter().zip(HELMS.into_iter().cycle()) {
        let Err(refusal) = template(helm, &chart(), &arguments("east", set)) else {
            panic!("{helm} took {set}")
        };
        assert!(refusal.contains(remedy) && !refusal.contains("sesame"), "{helm} {set}: {refusal}");
    }
}

/// The rendered scripts and variables, with a folder in place of the container's files.
#[test]
fn voter_scripts_work_with_required_tls_and_password() {
    let reserved = ReservedPort::new().unwrap();
    let port = reserved.number().to_string();
    let urls = [0, 1, 2].map(|index| format!("voters[{index}].url=rediss://127.0.0.{}:{port}", index + 1));
    let all = render_east(&format!("{},bundledVoters.image.program=redis,timing.ttl=1s", urls.join(",")));
    let folder = tempfile::tempdir().unwrap();
    let root = folder.path().to_str().unwrap();
    let write = |name: &str, text: &str| fs::write(folder.path().join(name), text).unwrap();

    for (name, text) in object(&all, "ConfigMap", "-voters")["data"].as_object().unwrap() {
        write(name, &text.as_str().unwrap().replace("/tmp", root));
    }

    let mounts = pod(&all)["containers"][0]["volumeMounts"].as_array().unwrap();
    let moved = |value: &str| {
        let rest = mounts.iter().find_map(|mount| value.strip_prefix(mount["mountPath"].as_str().unwrap()));
        rest.map_or_else(|| value.to_owned(), |rest| format!("{root}{rest}"))
    };

    let script = |line: &str| {
        let mut command = Command::new("sh");
        for one in pod(&all)["containers"][0]["env"].as_array().unwrap() {
            command.env(one["name"].as_str().unwrap(), moved(one["value"].as_str().unwrap_or_default()));
        }
        command.env("PORT", &port).current_dir(root).args(line.split(' '));
        command
    };
    let succeeds = |command: &mut Command| command.output().unwrap().status.success();

    write("password", "sesame");
    let refusal = outcome(script("./start.sh").output().unwrap()).unwrap_err();
    assert!(refusal.contains("the key tls.crt of the TLS Secret"), "{refusal}");
    assert!(!succeeds(&mut script("./may-vote.sh responds")));

    let certified = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    write("tls.crt", &certified.cert.pem());
    write("ca.crt", &certified.cert.pem());
    write("tls.key", &certified.signing_key.serialize_pem());
    let _server = ChildGuard(script("./start.sh").stdout(Stdio::null()).spawn().unwrap());
    // All three addresses lead to this server, so it takes a response by TLS to find a majority unused.
    eventually("it is ready", || succeeds(&mut script("./may-vote.sh")));
    let as_other_voter = || succeeds(script("./may-vote.sh unused").env("VOTER_HOST", "127.0.0.2"));
    assert!(as_other_voter());

    let check = |start: &str| {
        let mut command = Command::new(quorate_testkit::program());
        command.args(["check", "--election=ledger", "--allow-single-voter", "--ca-file=tls.crt"]);
        succeeds(command.arg(format!("--voter=east={start}127.0.0.1:{port}")).current_dir(root))
    };
    eventually("nothing is wrong with it", || check("rediss://quorate:sesame@"));
    assert!(!check("rediss://") && !check("redis://quorate:sesame@"));

    let renewed = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    write("tls.crt", &renewed.cert.pem());
    assert!(succeeds(&mut script("./may-vote.sh")) && as_other_voter(), "without its key it is not loaded");
    write("tls.key", &renewed.signing_key.serialize_pem());
    assert!(succeeds(&mut script("./may-vote.sh")) && as_other_voter(), "nor without its authority");
    write("ca.crt", &renewed.cert.pem());
    // As a minute later.
    let refused = fs::read_to_string(folder.path().join("loaded-certificate")).unwrap();
    write("loaded-certificate", &format!("{} 0\n", refused.split_once(' ').unwrap().0));
    assert!(succeeds(&mut script("./may-vote.sh")) && as_other_voter(), "the renewed certificate is loaded");

    write("ca.crt", &rcgen::generate_simple_self_signed(["other".to_owned()]).unwrap().cert.pem());
    assert!(!as_other_voter(), "it trusts only the authority of the candidates");
    write("password", "changed");
    assert!(succeeds(&mut script("./may-vote.sh responds")), "a changed Secret must not restart it");
}
