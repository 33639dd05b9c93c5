//! A release in mode `exec`, and the parts of what the chart renders for it.

use std::path::Path;

use quorate_testkit::process::stdout_of;
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use crate::harness::{chart, object, objects, template, tool};

pub struct WorkRelease {
    values: NamedTempFile,
}

impl WorkRelease {
    /// Bundled voters and the command `orders`, with these values over them.
    pub fn new(more: &Value) -> Self {
        let mut values = json!({"bundledVoters": {"enabled": true}, "mode": "exec"});
        let mut work = json!({"image": {"repository": "orders", "tag": "v1"}, "command": ["orders"]});
        for (into, from) in [(&mut values, more), (&mut work, &more["work"])] {
            for (key, value) in from.as_object().into_iter().flatten() {
                into[key] = value.clone();
            }
        }
        values["work"] = work;
        let file = NamedTempFile::new().unwrap();
        std::fs::write(&file, values.to_string()).unwrap();
        Self { values: file }
    }

    pub fn rendered_by(&self, helm: &str, chart: &Path) -> Result<String, String> {
        template(helm, chart, &[Path::new("--values"), self.values.path()])
    }

    pub fn objects(&self) -> Vec<Value> {
        objects(&self.rendered_by("helm-4", &chart()).unwrap())
    }

    /// The `spec` of the candidates' Deployment.
    pub fn deployment(&self) -> Value {
        object(&self.objects(), "Deployment", "")["spec"].clone()
    }

    pub fn container(&self) -> Value {
        self.deployment()["template"]["spec"]["containers"][0].clone()
    }

    pub fn options(&self) -> Vec<String> {
        options(&self.container())
    }

    pub fn notes(&self) -> String {
        let install = ["install", "release", "--dry-run=client", "--namespace=space", "--values"];
        let text = stdout_of(tool("helm-4").args(install).arg(self.values.path()).arg(chart()));
        text.split_once("\nNOTES:\n").unwrap().1.to_owned()
    }
}

/// What a container's command has between `quorate exec` and `--`.
pub fn options(container: &Value) -> Vec<String> {
    let words = container["command"].as_array().unwrap().iter().map(|word| word.as_str().unwrap());
    words.skip(2).take_while(|word| *word != "--").map(str::to_owned).collect()
}

/// The value of `FLAG=VALUE` among options.
pub fn option<'a>(options: &'a [String], flag: &str) -> Option<&'a str> {
    options.iter().find_map(|option| option.strip_prefix(flag)?.strip_prefix('='))
}

/// The variable of this name, which a container may have only once; null if it has none.
pub fn variable<'a>(container: &'a Value, name: &str) -> &'a Value {
    let mut found = container["env"].as_array().unwrap().iter().filter(|one| one["name"] == name);
    let first = found.next().unwrap_or(&Value::Null);
    assert!(found.next().is_none(), "two variables {name}");
    first
}
