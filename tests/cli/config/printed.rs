//! `--print-config`: its output can be loaded again and hides secrets; the example of the documentation
//! loads.

use rcgen::generate_simple_self_signed;

use super::harness::{ConfigFixture, PASSWORD, VOTERS, line};

/// The example with all keys, and the files that it names.
pub fn example() -> ConfigFixture {
    let yaml = include_str!("../../../docs/reference/all-keys.yaml");
    let fixture = ConfigFixture::file("");
    let directory = fixture.directory().to_str().unwrap();
    let yaml = yaml.replace("/secrets/", &format!("{directory}/")).replace("/tls/", &format!("{directory}/"));
    fixture.write("quorate.yaml", yaml.as_bytes());
    for name in ["password", "previous", "c", "resign"] {
        fixture.write(name, format!("{PASSWORD}\n").as_bytes());
    }
    let certified = generate_simple_self_signed(vec!["redis".to_owned()]).unwrap();
    fixture.write("ca.crt", certified.cert.pem().as_bytes());
    fixture.write("tls.crt", certified.cert.pem().as_bytes());
    fixture.write("tls.key", certified.signing_key.serialize_pem().as_bytes());
    fixture
}

#[test]
fn reference_example_config_loads() {
    let yaml = example().assert_accepted();
    assert_eq!(line(&yaml, "election"), "election: orders-writer");
    assert_eq!(line(&yaml, "serverName"), "serverName: redis");
}

#[test]
fn printed_config_round_trips() {
    for fixture in [
        example(),
        ConfigFixture::valid_with("timing: {ttl: 1001ms}\nonEpochReset: halt\nreadiness: leader\n"),
        ConfigFixture::valid_with("identity: \"yes: #1 'x'\"\ncluster: \"007\"\nadvertise: \"null\"\n"),
        ConfigFixture::file(&format!(
            "election: ['shard-{{8..10}}', orders]\nbalance: none\nweight: 3\n{VOTERS}"
        )),
    ] {
        let first = fixture.assert_accepted();
        fixture.write("quorate.yaml", first.as_bytes());
        assert_eq!(fixture.assert_accepted(), first);
    }
}

/// Covers each configuration source, and the form of the name that Kubernetes accepts for the Lease.
#[test]
#[ignore = "tier 2"]
fn election_names_are_printed_verbatim() {
    for name in [
        "my_resource_lock",
        "Заказ 7",
        "null",
        "007",
        "- a: #1",
        "*x",
        "user:pw@host",
        r#"{"a": [b, 'c'], d\e} %"#,
    ] {
        let quoted = serde_json::to_string(name).unwrap();
        for fixture in [
            ConfigFixture::file(&format!("election: {quoted}\n{VOTERS}")),
            ConfigFixture::file(VOTERS).variable("QUORATE_ELECTION", name),
            ConfigFixture::file(VOTERS).flags(&[&format!("--election={name}")]),
        ] {
            let first = fixture.assert_accepted();
            let printed: serde_json::Value = serde_yaml::from_str(&first).unwrap();
            assert_eq!(printed["election"], name);
            fixture.write("quorate.yaml", first.as_bytes());
            assert_eq!(fixture.assert_accepted(), first);
        }

        let fixture = ConfigFixture::file(&format!("election: {quoted}\n{VOTERS}"));
        let in_a_pod = [
            ("QUORATE_GATES_LEASE_MIRROR_ENABLED", "true"),
            ("KUBERNETES_SERVICE_HOST", "10.0.0.1"),
            ("POD_NAME", "a"),
            ("POD_NAMESPACE", "b"),
        ];
        let fixture = in_a_pod.iter().fold(fixture, |fixture, (name, value)| fixture.variable(name, value));
        let printed: serde_json::Value = serde_yaml::from_str(&fixture.assert_accepted()).unwrap();
        assert_eq!(printed["gates"]["leaseMirror"]["name"], *quorate_redis::object_name(name));
    }
}

#[test]
fn printed_urls_mask_only_passwords() {
    let list = format!("a=redis://:{PASSWORD}@one:1/2,b=rediss://u:{PASSWORD}@two:3,c=redis://three");
    let fixture = ConfigFixture::file("election: orders\n").variable("QUORATE_VOTERS", &list);
    let yaml = fixture.assert_accepted();
    assert!(yaml.contains("redis://:***@one:1/2") && yaml.contains("rediss://:***@two:3"), "{yaml}");
    ConfigFixture::file(&yaml).assert_refused_with(&["voters[0].url", "has `***` in place of its password"]);
}
