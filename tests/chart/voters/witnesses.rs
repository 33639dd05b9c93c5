//! Sentinels and a Redis Cluster as voters, and `trustServers`: in both charts, and for injected pods.

use serde_json::{Value, json};

use crate::harness::{HELMS, chart, object, objects, template, validate};
use crate::injection::injected;
use crate::library::sidecar::ParentChart;
use crate::manifests::configuration::{assert_config_accepted, assert_mounted};

const SENTINELS: &str = "rediss+sentinel://s1,s2:26380,s3/shop/2";

fn values() -> Value {
    json!({
        "trustServers": "data",
        "auth": {"existingSecret": "tokens", "username": ""},
        "voters": [
            {"name": "a", "url": SENTINELS, "sentinelAuth": {"existingSecret": "of-sentinels", "username": "asks", "passwordKey": "word"}},
            {"name": "b", "url": "redis+sentinel://s1,s2:26380,s3/other"},
            {"name": "c", "url": "redis+cluster://n1:7001,n2:7002,[::2]:7003"},
        ],
    })
}

fn render_chart(helm: &str, values: &Value) -> Result<String, String> {
    let each = values.as_object().unwrap().iter().map(|(key, value)| format!("--set-json={key}={value}"));
    template(helm, &chart(), &each.collect::<Vec<_>>())
}

/// Kubernetes renews the files of a Secret only if its whole volume is mounted.
fn assert_whole_secret_mounted(secret: &str, file: &Value, container: &Value, pod: &Value) {
    let (directory, _) = file.as_str().unwrap().rsplit_once('/').unwrap();
    let mount =
        container["volumeMounts"].as_array().unwrap().iter().find(|it| it["mountPath"] == directory).unwrap();
    assert!(mount["subPath"].is_null(), "{mount}");
    let volume = pod["volumes"].as_array().unwrap().iter().find(|it| it["name"] == mount["name"]).unwrap();
    assert_eq!(volume["secret"]["secretName"], secret);
}

#[test]
fn candidates_get_urls_trust_mode_and_reloadable_passwords() {
    let text = render_chart("helm-3", &values()).unwrap();
    validate(&text, &[]).unwrap();
    let own = objects(&text);

    let beside =
        ParentChart::new("helm-4").rendered("helm-4", &[&format!("--set-json=quorate={}", values())]);
    let beside = objects(&beside);
    let pod_of = |all: &[Value]| object(all, "Deployment", "")["spec"]["template"]["spec"].clone();
    let of_injected = injected::template(&injected::injected(&own, &[]))["spec"].clone();

    for (map, pod, container) in [
        (object(&own, "ConfigMap", "-quorate"), pod_of(&own), "/containers/0"),
        (object(&own, "ConfigMap", "-injected"), of_injected, "/containers/0"),
        (object(&beside, "ConfigMap", ""), pod_of(&beside), "/initContainers/1"),
    ] {
        let text = map["data"]["quorate.yaml"].as_str().unwrap();
        let container = pod.pointer(container).unwrap();
        let mut config: Value = serde_yaml::from_str(text).unwrap();
        assert_mounted(text, container, &pod);

        assert_eq!(
            (&config["trustServers"], &config["voters"][0]["url"]),
            (&json!("data"), &json!(SENTINELS))
        );
        assert_whole_secret_mounted("tokens", &config["auth"]["passwordFile"], container, &pod);
        assert_whole_secret_mounted(
            "of-sentinels",
            &config["voters"][0]["auth"]["sentinelPasswordFile"],
            container,
            &pod,
        );

        config["election"] = "orders".into();
        assert_config_accepted(
            &map["metadata"]["name"].to_string(),
            &serde_yaml::to_string(&config).unwrap(),
        );
    }
}

#[test]
fn network_policy_allows_url_and_announced_ports() {
    let mut values = values();
    for (announced, wanted) in [(None, 6379), (Some(6380), 6380)] {
        values["networkPolicy"] =
            announced.map_or(json!({"enabled": true}), |port| json!({"announcedPorts": [port]}));
        let all = objects(&render_chart("helm-4", &values).unwrap());
        let rule = &object(&all, "NetworkPolicy", "")["spec"]["egress"][1]["ports"];
        let ports: Vec<_> = rule.as_array().unwrap().iter().map(|port| &port["port"]).collect();
        assert_eq!(ports, [26379, 26380, wanted, 7001, 7002, 7003]);
    }
}

#[test]
fn duplicate_voters_and_url_credentials_are_rejected() {
    for (number, (url, expected)) in [
        ("redis+sentinel://S3:26379,s4,s5/shop", "a and b are the same server, s3:26379/shop"),
        ("redis://n2:7002", "b and c are the same server, n2:7002"),
        ("redis+sentinel://:sesame@s4,s5,s6/shop", "has a user or a password"),
        ("redis+sentinel://s4,s5,s6/shop?sentinel_password=sesame", "sentinelAuth.existingSecret"),
    ]
    .into_iter()
    .enumerate()
    {
        let mut values = values();
        values["voters"][1]["url"] = url.into();
        let error = render_chart(HELMS[number % 2], &values).unwrap_err();
        assert!(error.contains(expected) && !error.contains("sesame"), "{error}");
    }
    let mut values = values();
    values["voters"][0]["url"] = "redis://a".into();
    assert!(render_chart("helm-4", &values).unwrap_err().contains("has sentinelAuth and no Sentinels"));
}
