//! `Voters::from_env`. A process cannot safely set its own variables, so a test runs itself again with them.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use quorate::{Assignment, Election, Elections, Voters};
use quorate_testkit::candidate::{UNREACHABLE_VOTERS, Voters as Servers};
use quorate_testkit::process::outcome;
use serde_json::Value;

use crate::example::{program, voters_variable};
use crate::{LONG_TTL, block_on, elected, with_timeout};

const IS_CHILD: &str = "IS_CHILD_OF_TEST";

fn is_child() -> bool {
    std::env::var_os(IS_CHILD).is_some()
}

fn rerun_with_env(test: &str, variables: &[(&str, &str)]) {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(["--exact", &format!("from_env::{test}")]);
    let output = command.env_clear().env(IS_CHILD, "yes").envs(variables.iter().copied()).output().unwrap();
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(printed.contains("ok. 1 passed"), "{printed}");
}

/// With keys that only the program acts on, and that it would refuse here.
const FILE: &str = "
electionFile: /no/such/file
gates: {podLabel: {enabled: true}}
keyPrefix: shop
cluster: east
priority: 7
trustServers: all
timing: {ttl: 30s, stopGrace: 1s}
";

async fn assert_env_defaults() {
    let voters = Voters::from_env().unwrap();
    let mut election = Election::builder("orders").start(&voters).unwrap();
    let _leadership = elected(&mut election).await;
    assert_eq!((election.status().ttl_ms, election.status().identity.as_str()), (40_000, "pod-1"));
    let mut set = Elections::builder(["shard"]).balance(quorate::Balance::None).start(&voters).unwrap();
    let Assignment::Lead(_shard) = with_timeout(set.next()).await.unwrap() else {
        panic!("nothing to stop yet")
    };
    let lock = with_timeout(voters.lock("invoice").take()).await.unwrap();
    assert!(lock.remaining() > Duration::from_secs(10));
    for name in ["orders", "shard", "invoice"] {
        let holder = with_timeout(voters.lock(name).key_prefix("shop").holder()).await.unwrap().unwrap();
        assert_eq!((holder.identity.as_deref(), holder.cluster.as_deref()), (Some("pod-1"), Some("east")));
    }
    assert!(format!("{:?}", voters.lock("any")).contains("priority: Some(7)"));

    // The same name is free at another prefix.
    let own = Election::builder("orders").key_prefix("own").ttl(LONG_TTL).identity("code");
    let mut own = own.start(&voters).unwrap();
    let _leadership = elected(&mut own).await;
    assert_eq!((own.status().ttl_ms, own.status().identity.as_str()), (120_000, "code"));
}

#[test]
fn config_and_variables_set_defaults_that_builders_override() {
    if is_child() {
        return block_on(assert_env_defaults());
    }
    let servers = Servers::new(3);
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, FILE).unwrap();
    let variables = [
        ("QUORATE_CONFIG", file.path().to_str().unwrap()),
        // One a line, as in a block of YAML.
        ("QUORATE_VOTERS", &(voters_variable(servers.urls()).replace(',', "\n") + "\n")),
        ("QUORATE_TIMING_TTL", "40s"),
        ("POD_NAME", "pod-1"),
    ];
    rerun_with_env("config_and_variables_set_defaults_that_builders_override", &variables);
}

fn read(path: &str) -> String {
    fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(path)).unwrap()
}

/// Writes what the volumes of the page's pod have in a release of the chart, below `root`.
fn mount_documented_volumes(root: &Path) {
    let page = read("docs/libraries/rust.md");
    let pod = page.split("```yaml\n").nth(1).unwrap().split("```").next().unwrap();
    let pod = serde_yaml::from_str::<Value>(pod).unwrap()["template"].take();

    let manifests = read("deploy/manifests/in-the-box.yaml");
    let release = pod["metadata"]["labels"]["quorate.dev/release"].as_str().unwrap();
    assert!(manifests.contains(&format!("quorate.dev/release: {release}\n")));
    let documents = manifests.split("\n---\n").filter_map(|text| serde_yaml::from_str::<Value>(text).ok());
    let maps: Vec<_> = documents.filter(|object| object["kind"] == "ConfigMap").collect();

    let mounts = pod["spec"]["containers"][0]["volumeMounts"].as_array().unwrap();
    for (mount, volume) in mounts.iter().zip(pod["spec"]["volumes"].as_array().unwrap()) {
        assert_eq!(mount["name"], volume["name"]);
        let folder = root.join(&mount["mountPath"].as_str().unwrap()[1..]);
        fs::create_dir_all(&folder).unwrap();
        if let Some(secret) = volume["secret"]["secretName"].as_str() {
            assert!(manifests.contains(&format!("secretName: {secret},")));
            fs::write(folder.join("password"), "sesame\n").unwrap();
        } else {
            let map = maps.iter().find(|map| map["metadata"]["name"] == volume["configMap"]["name"]).unwrap();
            let text = map["data"]["quorate.yaml"].as_str().unwrap();
            fs::write(
                folder.join("quorate.yaml"),
                text.replace("/etc/", &format!("{}/etc/", root.display())),
            )
            .unwrap();
        }
    }
}

#[test]
fn pod_from_guide_authenticates_to_bundled_voters() {
    if is_child() {
        return block_on(async {
            with_timeout(Voters::from_env().unwrap().lock("orders").take()).await.unwrap().release().await;
        });
    }
    let servers = Servers::warmed_up(3, LONG_TTL);
    for server in &servers.servers {
        let user = ["ACL", "SETUSER", "quorate", "on", ">sesame", "~*", "&*", "+@all"];
        server.commands(&[&user, &["ACL", "SETUSER", "default", "-@scripting"]]).unwrap();
    }
    let root = tempfile::tempdir().unwrap();
    mount_documented_volumes(root.path());
    let file = root.path().join("etc/quorate/quorate.yaml");
    let variables = [
        ("QUORATE_CONFIG", file.to_str().unwrap()),
        ("QUORATE_VOTERS", &voters_variable(servers.urls())),
        // Kubernetes sets this for the release's Service.
        ("QUORATE_PORT", "tcp://10.0.0.1:9797"),
    ];
    rerun_with_env("pod_from_guide_authenticates_to_bundled_voters", &variables);
}

#[test]
fn from_env_errors_name_variables_and_hide_passwords() {
    let refusal = |variables: &[(&str, &str)]| {
        let mut command = Command::new(program("lead"));
        outcome(command.env_clear().envs(variables.iter().copied()).output().unwrap()).unwrap_err()
    };
    let message = refusal(&[]);
    assert!(message.contains("set QUORATE_VOTERS=") && !message.contains("--"), "{message}");
    let voters = voters_variable(UNREACHABLE_VOTERS).replace("a=redis://", "a=http://:sesame@");
    let message = refusal(&[("QUORATE_VOTERS", &voters), ("QUORATE_TIMING_TTL", "soon")]);
    assert!(message.contains("QUORATE_VOTERS ") && message.contains("QUORATE_TIMING_TTL = "), "{message}");
    assert!(!message.contains("sesame"), "{message}");
}
