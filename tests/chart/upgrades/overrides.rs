//! Flags and variables that would override the election, the key prefix or the voters. The charts of 0.9.0
//! accept most of them, and record the values in their place.
//!
//! The guard gets what those charts have rendered, because only a cluster could look it up.
//! tests/cluster/releases/overrides.rs has the same under a real `helm upgrade`.

use std::fs;
use std::path::{Path, PathBuf};

use quorate_testkit::charts_with_overrides;
use serde_json::{Value, json};
use tempfile::{NamedTempFile, TempDir};

use super::guard::write_parent_chart;
use crate::harness::{HELMS, containers, copy_dir, object, objects, repo_root, template};

/// The flags that the charts refuse.
pub const OVERRIDE_FLAGS: [&str; 9] = [
    "--election",
    "--election-file",
    "--key-prefix",
    "--voter",
    "--former-voter",
    "--trust-servers",
    "--ttl",
    "--preset",
    "--config",
];

#[derive(Clone, Copy, Debug, PartialEq)]
enum Mode {
    Standalone,
    Exec,
    ManyElections,
    Sidecar,
    Agent,
}

impl Mode {
    fn is_library(self) -> bool {
        matches!(self, Self::Sidecar | Self::Agent)
    }

    fn has_work(self) -> bool {
        matches!(self, Self::Exec | Self::ManyElections)
    }

    fn values(self) -> Value {
        let mut values = json!({"election": "a", "voters": voters("abc")});
        if self.is_library() {
            values["health"] = json!({"command": "", "image": ""});
        } else {
            values["bundledVoters"] = json!({"enabled": false});
        }
        if self.has_work() {
            values["mode"] = "exec".into();
            values["work"] = json!({"image": {"repository": "orders", "tag": "v1"}, "command": ["orders"]});
        }
        match self {
            Self::ManyElections => values["elections"] = json!(["x", "y"]),
            Self::Agent => values["mode"] = "agent".into(),
            _ => {}
        }
        values
    }
}

fn voters(names: &str) -> Value {
    names.chars().map(|name| json!({"name": name, "url": format!("redis://{name}")})).collect()
}

/// A parent chart that has the chart of a mode as its dependency `quorate`.
struct Parent {
    mode: Mode,
    chart: PathBuf,
    _folder: TempDir,
}

impl Parent {
    /// With the charts of a checkout. The parent runs the guard on its value `installed`, if it has one.
    fn new(checkout: &Path, mode: Mode) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let chart = folder.path().join("sidecar-chart");
        let name = if mode.is_library() { "quorate-sidecar" } else { "quorate" };
        if mode.is_library() {
            copy_dir(&checkout.join("deploy/examples/sidecar-chart"), folder.path());
        } else {
            write_parent_chart(&chart, "");
        }
        let _ = fs::remove_dir_all(chart.join("charts"));
        copy_dir(&checkout.join("charts").join(name), &chart.join("charts"));
        let guard = format!(
            r#"{{{{ with .Values.installed }}}}{{{{ include "{name}.validateAgainstInstalled"
                (list $.Subcharts.quorate (include "{name}.effectiveAnnotations" . | fromJson)) }}}}{{{{ end }}}}"#
        );
        fs::write(chart.join("templates/guard.yaml"), guard).unwrap();
        Self { mode, chart, _folder: folder }
    }

    /// Renders the mode's values, with `more` over them.
    fn render(&self, helm: &str, more: &Value, installed: &Value) -> Result<String, String> {
        let files =
            [json!({"quorate": self.mode.values()}), json!({"quorate": more, "installed": installed})];
        let files = files.map(|values| {
            let file = NamedTempFile::new().unwrap();
            fs::write(&file, values.to_string()).unwrap();
            file
        });
        template(
            helm,
            &self.chart,
            &files.each_ref().map(|file| format!("--values={}", file.path().display())),
        )
    }

    /// The `ConfigMap` and the candidate's container of a release with these values.
    fn install(&self, more: &Value) -> Value {
        let all = objects(&self.render("helm-4", more, &Value::Null).unwrap());
        let pod = &object(&all, "Deployment", "")["spec"]["template"]["spec"];
        let candidate = containers(pod).find(|one| one["name"] == "quorate" || one["name"] == "work");
        json!([object(&all, "ConfigMap", "release-quorate"), candidate.unwrap()])
    }

    fn refusal(&self, more: &Value, installed: &Value) -> String {
        let refusal = self.render("helm-4", more, installed).err();
        refusal.unwrap_or_else(|| panic!("{:?} accepts {more} after {installed}", self.mode))
    }

    fn assert_accepts(&self, more: &Value, installed: &Value) {
        assert_eq!(self.render("helm-4", more, installed).err(), None, "{:?}: {more}", self.mode);
    }
}

/// One setting, in each of its spellings.
struct Setting {
    key: &'static str,
    value: Value,
    flags: &'static [&'static str],
    variable: [&'static str; 2],
}

fn settings() -> [Setting; 3] {
    let election = ["QUORATE_ELECTION", "b"];
    let prefix = ["QUORATE_KEY_PREFIX", "shop/b"];
    let list = ["QUORATE_VOTERS", "x=redis://x,y=redis://y,z=redis://z"];
    let flags = &["--voter", "x=redis://x", "--voter=y=redis://y", "--voter", "z=redis://z"];
    [
        Setting { key: "election", value: "b".into(), flags: &["--election=b"], variable: election },
        Setting {
            key: "keyPrefix",
            value: "shop/b".into(),
            flags: &["--key-prefix", "shop/b"],
            variable: prefix,
        },
        Setting { key: "voters", value: voters("xyz"), flags, variable: list },
    ]
}

/// The free-form lists of a mode, each with values that have the setting there.
fn lists(mode: Mode, setting: &Setting) -> Vec<(&'static str, Value)> {
    let env = json!([{"name": setting.variable[0], "value": setting.variable[1]}]);
    let mut lists = vec![("extraEnv", json!({"extraEnv": env}))];
    if mode.has_work() {
        lists.push(("work.env", json!({"work": {"env": env}})));
        lists.push(("work.options", json!({"work": {"options": setting.flags}})));
    } else {
        lists.push(("extraArgs", json!({"extraArgs": setting.flags})));
    }
    lists
}

/// Crosses each setting with each way to give it.
fn assert_guard_holds(mode: Mode) {
    let present = Parent::new(repo_root(), mode);
    let released = charts_with_overrides().map(|folder| Parent::new(folder.path(), mode));
    for setting in settings() {
        let as_value = json!({setting.key: setting.value});
        let advice = format!("set quorate.{} to {}", setting.key, setting.value);
        // The clients of an agent name their own elections.
        let has_effect = (mode, setting.key) != (Mode::Agent, "election");
        if has_effect {
            assert!(present.refusal(&as_value, &present.install(&json!({}))).contains("would become"));
        }

        for (list, values) in lists(mode, &setting) {
            let refusal = present.refusal(&values, &Value::Null);
            assert!(refusal.contains(&format!("quorate.{list} has ")), "{refusal}");
            assert_eq!(refusal.contains(&advice), has_effect, "{refusal}");

            // 0.9.0 refuses the flags in `extraArgs` itself.
            let Some(released) = released.as_ref().filter(|_| list != "extraArgs") else { continue };
            let installed = released.install(&values);
            let mut moved = as_value.clone();
            if (mode, setting.key) == (Mode::ManyElections, "election") {
                // The override has replaced the whole list.
                assert!(present.refusal(&moved, &installed).contains("would become quorate/b (several)"));
                moved["elections"] = json!([]);
            }
            present.assert_accepts(&moved, &installed);
            if has_effect {
                let refusal = present.refusal(&json!({}), &installed);
                assert!(refusal.contains("would become") && refusal.contains(&advice), "{refusal}");
            } else {
                present.assert_accepts(&json!({}), &installed);
            }
        }
    }
}

#[test]
fn guard_holds_for_standalone_candidates() {
    assert_guard_holds(Mode::Standalone);
}

#[test]
fn guard_holds_for_worker() {
    assert_guard_holds(Mode::Exec);
}

#[test]
fn guard_holds_for_many_elections() {
    assert_guard_holds(Mode::ManyElections);
}

#[test]
fn guard_holds_for_sidecar() {
    assert_guard_holds(Mode::Sidecar);
}

#[test]
fn guard_holds_for_agent() {
    assert_guard_holds(Mode::Agent);
}

fn options(words: &str) -> Value {
    json!({"work": {"options": words.split(' ').collect::<Vec<_>>()}})
}

fn variable(name: &str, value: &str) -> Value {
    json!({"extraEnv": [{"name": name, "value": value}]})
}

#[test]
fn each_override_is_refused_in_any_spelling() {
    let present = Parent::new(repo_root(), Mode::Exec);
    let secret = json!({"secretKeyRef": {"name": "redis", "key": "voters"}});
    let flags = OVERRIDE_FLAGS.map(|flag| (options(&format!("{flag} x")), flag));
    let others = [
        (options("-c /x"), "--config"),
        (options("-c/x"), "--config"),
        (options("--election=$(QUORATE_ELECTION)"), "--election"),
        (variable("QUORATE_CONFIG", "/x"), "QUORATE_CONFIG"),
        (variable("QUORATE_TIMING_TTL", "1m"), "QUORATE_TIMING_TTL"),
        (json!({"extraEnv": [{"name": "QUORATE_KEY_PREFIX", "value": 0}]}), "QUORATE_KEY_PREFIX"),
        (json!({"extraEnv": [{"name": "QUORATE_VOTERS", "valueFrom": secret}]}), "QUORATE_VOTERS"),
    ];
    for (index, (values, source)) in flags.into_iter().chain(others).enumerate() {
        let refusal = present.render(HELMS[index % 2], &values, &Value::Null).unwrap_err();
        assert!(refusal.contains(&format!("has {source}, which bypasses")), "{refusal}");
    }
}

#[test]
fn empty_variable_and_words_of_worker_are_no_overrides() {
    let present = Parent::new(repo_root(), Mode::Exec);
    let mut values = variable("QUORATE_ELECTION", "");
    values["work"] = json!({"args": ["--election=b", "-c", "x"]});
    present.assert_accepts(&values, &present.install(&values));
}

#[test]
fn other_installed_overrides_can_be_moved_but_not_deleted() {
    let Some(folder) = charts_with_overrides() else { return };
    let released = Parent::new(folder.path(), Mode::Exec);
    let present = Parent::new(repo_root(), Mode::Exec);
    let sentinel = "redis+sentinel://s1,s2:1/main?db=1";
    let lone = json!({"voters": [{"name": "a", "url": sentinel}], "allowSingleVoter": true});
    let mut weaker_ttl = variable("QUORATE_TIMING_TTL", "10s");
    weaker_ttl["work"] = options("--preset=regions")["work"].take();
    let mut weaker_name = variable("QUORATE_ELECTION", "a");
    weaker_name["work"] = options("--election 7")["work"].take();
    for (values, moved) in [
        (options("--election x --election y"), json!({"elections": ["x", "y"]})),
        (options("--election-file /names"), json!({"elections": ["x"]})),
        (weaker_name, json!({"election": "7"})),
        (options("--ttl 1m --preset=lan"), json!({"timing": {"ttl": "1m"}})),
        (weaker_ttl, json!({"timing": {"preset": "regions"}})),
        (options("--trust-servers=data"), json!({"trustServers": "data"})),
        (options("--former-voter=x=redis://x"), json!({"formerVoters": voters("x")})),
        (variable("QUORATE_VOTERS", sentinel), lone),
        (
            variable("QUORATE_VOTERS", "z=redis://z\nx=redis://x,\ny=redis://y\n"),
            json!({"voters": voters("xyz")}),
        ),
    ] {
        let installed = released.install(&values);
        present.assert_accepts(&moved, &installed);
        present.refusal(&json!({}), &installed);
    }
}

#[test]
fn unreadable_installed_override_needs_confirmation_and_shows_no_password() {
    let Some(folder) = charts_with_overrides() else { return };
    let released = Parent::new(folder.path(), Mode::Exec);
    let present = Parent::new(repo_root(), Mode::Exec);
    let from_map = json!({"configMapKeyRef": {"name": "settings", "key": "prefix"}});
    for values in [
        json!({"extraEnv": [{"name": "QUORATE_KEY_PREFIX", "valueFrom": from_map}]}),
        options("--election=$(POD_NAMESPACE)"),
        options("-c /other.yaml"),
        options("$(OPT)"),
        variable("QUORATE_VOTERS", "a=redis://:hunter2@a,b=redis://b,c=redis://c"),
        variable("QUORATE_VOTERS", "a=redis://a?password=x,hunter2=redis://b"),
    ] {
        let installed = released.install(&values);
        let refusal = present.refusal(&json!({}), &installed);
        assert!(refusal.contains("cannot compare"), "{refusal}");
        assert!(!(refusal + &present.refusal(&values, &Value::Null)).contains("hunter2"));
        present.assert_accepts(&json!({"votersChanged": "iStoppedEverything"}), &installed);
    }
}

#[test]
fn slash_cannot_move_between_prefix_and_election() {
    let present = Parent::new(repo_root(), Mode::Standalone);
    let installed = present.install(&json!({"keyPrefix": "shop", "election": "east/orders"}));
    let refusal = present.refusal(&json!({"keyPrefix": "shop/east", "election": "orders"}), &installed);
    assert!(refusal.contains("keyPrefix is shop and would become shop/east"), "{refusal}");
}

/// Does to the values what a refusal says: empties the lists that it names, and sets each value.
fn follow(refusal: &str, mut values: Value) -> Value {
    fn at<'a>(values: &'a mut Value, path: &str) -> &'a mut Value {
        path.split('.').fold(values, |value, key| &mut value[key])
    }
    for list in ["work.options", "work.env", "extraArgs", "extraEnv"] {
        if refusal.contains(&format!("quorate.{list} has ")) {
            *at(&mut values, list) = json!([]);
        }
    }
    for step in refusal.replace(".\n", "\n").split(" set quorate.").skip(1) {
        let (path, rest) = step.split_once(" to ").unwrap();
        let value = serde_json::Deserializer::from_str(rest).into_iter().next().unwrap();
        *at(&mut values, path) = value.unwrap_or_else(|_| panic!("{refusal}"));
    }
    values
}

#[test]
fn following_the_advice_renders_what_has_run() {
    let preset = variable("QUORATE_TIMING_PRESET", "fast")["extraEnv"].take();
    let ttl = variable("QUORATE_TIMING_TTL", "20s")["extraEnv"].take();
    let name = variable("QUORATE_ELECTION", "b")["extraEnv"].take();
    let list = variable("QUORATE_VOTERS", "x=redis://x,y=redis://y,z=redis://z")["extraEnv"].take();
    let bundled = json!({"enabled": true, "existingSecret": "login"});
    let auth =
        json!({"existingSecret": "login", "username": "quorate", "previousPasswordKey": "previousPassword"});
    let fast = json!({"timing": {"preset": "fast"}});
    for (mode, mut values, has_run) in [
        (Mode::Exec, json!({"timing": {"ttl": "20s"}, "work": {"options": ["--preset", "fast"]}}), &fast),
        (Mode::Sidecar, json!({"timing": {"ttl": "20s"}, "extraEnv": preset}), &fast),
        (Mode::Exec, json!({"extraEnv": ttl, "work": {"options": ["--preset=fast"]}}), &fast),
        (Mode::Exec, json!({"elections": ["x", "y"], "extraEnv": name}), &json!({"election": "b"})),
        (
            Mode::Exec,
            json!({"extraEnv": name, "work": {"options": ["--election=c"]}}),
            &json!({"election": "c"}),
        ),
        (
            Mode::Exec,
            json!({"extraEnv": name, "work": {"env": [{"name": "QUORATE_ELECTION", "value": ""}]}}),
            &json!({}),
        ),
        (
            Mode::Standalone,
            json!({"voters": [], "bundledVoters": bundled, "extraEnv": list}),
            &json!({"voters": voters("xyz"), "auth": auth}),
        ),
        (
            Mode::Exec,
            options("--voter=x=redis://x --allow-single-voter"),
            &json!({"voters": voters("x"), "allowSingleVoter": true}),
        ),
    ] {
        let current = Parent::new(repo_root(), mode);
        values["renderedOnly"] = true.into();
        let refusal = current.refusal(&values, &Value::Null);
        let followed = current.install(&follow(&refusal, values));
        assert_eq!(followed[0]["data"], current.install(has_run)[0]["data"], "{refusal}");
    }
}

#[test]
fn flag_cannot_take_its_name_from_variable() {
    for mode in [Mode::Exec, Mode::Standalone, Mode::Sidecar] {
        let current = Parent::new(repo_root(), mode);
        let with = |words: &str| {
            let values = options(words);
            if mode.has_work() { values } else { json!({"extraArgs": values["work"]["options"]}) }
        };
        for words in [
            "$(OPT)",
            "--$(OPT)=hunter2",
            "--identity=x $(OPT)",
            "--once $(OPT)",
            "--allow-single-voter $(OPT)",
        ] {
            let refusal = current.refusal(&with(words), &Value::Null);
            assert!(refusal.contains("$(OPT), which bypasses") && !refusal.contains("hunter2"), "{refusal}");
        }
        current.assert_accepts(&with("--identity $(POD_NAME) --cluster=$(ZONE)"), &Value::Null);
    }
}
