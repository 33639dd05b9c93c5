//! Releases of 0.9.0 whose flags or variables override the election, and rollbacks across a change of the election.
//! Only the last test has candidates, because the guards need only the API server.

use std::path::Path;

use quorate_testkit::charts_with_overrides;
use quorate_testkit::process::outcome;
use tempfile::TempDir;

use crate::harness::kubernetes::{TEST_TIMEOUT, TestNamespace, eventually, repo_root};
use crate::harness::release::HELMS;
use crate::installation::documented::Terminal;
use crate::workloads::work::WorkerFixture;

const WORKER: &str = "--values tests/cluster/manifests/wrapped.yaml";
const CONFIRMED: &str = "votersChanged=iStoppedEverything";

/// The release `leader`, which upgrades and rollbacks take between two versions of a chart.
struct TwoCharts<'a> {
    namespace: &'a TestNamespace,
    terminal: Terminal,
    /// The paths of the chart of 0.9.0 and of the present one, each followed by the values of all revisions.
    charts: [String; 2],
    /// What the keys of Quorate's values begin with.
    path: &'static str,
    _copy: Option<TempDir>,
}

impl<'a> TwoCharts<'a> {
    fn of_chart(namespace: &'a TestNamespace, helm: &str, released: &Path) -> Self {
        let charts = [released, repo_root()]
            .map(|root| format!("{}/charts/quorate {WORKER} --set replicas=0", root.display()));
        Self { namespace, terminal: Terminal::with_helm(namespace, helm), charts, path: "", _copy: None }
    }

    fn of_library(namespace: &'a TestNamespace, helm: &str, released: &Path) -> Self {
        let terminal = Terminal::with_helm(namespace, helm);
        let copy = tempfile::tempdir().unwrap();
        terminal.run(&format!("cp --recursive charts deploy {}", copy.path().display()));
        let charts = [released, copy.path()].map(|root| {
            let chart = format!("{}/deploy/examples/sidecar-chart", root.display());
            terminal.run(&format!("helm dependency update {chart}"));
            format!("{chart} --set replicas=0")
        });
        Self { namespace, terminal, charts, path: "quorate.", _copy: Some(copy) }
    }

    fn upgrade_command(&self, chart: &str, values: &[&str]) -> String {
        let values: Vec<_> = values.iter().map(|value| format!("--set '{}{value}'", self.path)).collect();
        format!(
            "helm upgrade --install leader {chart} --reset-values --history-max=0 {} >/dev/null",
            values.join(" ")
        )
    }

    fn install_released(&self, values: &[&str]) {
        self.terminal.run(&self.upgrade_command(&self.charts[0], values));
    }

    fn upgrade(&self, values: &[&str]) {
        self.terminal.run(&self.upgrade_command(&self.charts[1], values));
    }

    fn error(&self, command: &str) -> String {
        let error = outcome(self.terminal.command(command).output().unwrap()).unwrap_err();
        println!("$ {command}\n{error}");
        error
    }

    fn assert_upgrade_refused(&self, values: &[&str], words: &str) {
        assert!(self.error(&self.upgrade_command(&self.charts[1], values)).contains(words));
    }

    fn roll_back(&self, revision: u8) {
        self.terminal.run(&format!("helm rollback leader {revision} --history-max=0"));
    }

    fn assert_rollback_refused(&self, revision: u8) {
        let installed = || self.namespace.get(&["configmap", "leader-quorate"]);
        let before = installed();
        let error = self.error(&format!("helm rollback leader {revision} --history-max=0"));
        assert!(error.contains("voters-have-changed-since-this-revision"), "{error}");
        assert_eq!(installed(), before);
    }

    /// The numbers in the comments are the revisions.
    fn assert_override_moves_and_rollbacks_keep_election(&self, election_override: &[&str]) {
        let advice = format!("set {}election to \"b\"", self.path);
        self.install_released(election_override); // 1
        self.assert_upgrade_refused(election_override, &advice);
        self.assert_upgrade_refused(&[], &advice);
        self.upgrade(&["election=b"]); // 2
        self.roll_back(1); // 3
        self.assert_upgrade_refused(&[], &advice);

        self.upgrade(&["election=c", CONFIRMED]); // 4
        self.assert_rollback_refused(1); // 5
        self.assert_rollback_refused(2); // 6
        self.roll_back(4); // 7, as the error says
        self.upgrade(&["election=c"]); // 8
        self.upgrade(&["election=c", "keyPrefix=shop", CONFIRMED]); // 9
        self.assert_rollback_refused(8); // 10
        self.roll_back(9); // 11
        self.upgrade(&["election=c", "keyPrefix=shop"]); // 12

        self.upgrade(&["election=b", CONFIRMED]); // 13
        self.roll_back(2); // 14: the same election again
        self.install_released(&["election=b"]); // 15: a downgrade
        self.roll_back(2); // 16
        self.roll_back(1);
        self.upgrade(&["election=b"]);
    }
}

fn variable(name: &str, value: &str) -> [String; 2] {
    [format!("extraEnv[0].name={name}"), format!("extraEnv[0].value={value}")]
}

#[test]
#[ignore = "tier 3"]
fn chart_moves_overridden_election_and_guards_rollbacks() {
    let Some(released) = charts_with_overrides() else { return };
    for helm in HELMS {
        let namespace = TestNamespace::new("override");
        TwoCharts::of_chart(&namespace, helm, released.path())
            .assert_override_moves_and_rollbacks_keep_election(&["work.options={--election,b}"]);
    }
}

#[test]
#[ignore = "tier 3"]
fn library_chart_moves_overridden_election_and_guards_rollbacks() {
    let Some(released) = charts_with_overrides() else { return };
    let [name, value] = variable("QUORATE_ELECTION", "b");
    for helm in HELMS {
        let namespace = TestNamespace::new("override-library");
        TwoCharts::of_library(&namespace, helm, released.path())
            .assert_override_moves_and_rollbacks_keep_election(&[&name, &value]);
    }
}

/// The hook of the first revision is named after the voters that it has recorded, which are not those that it uses.
#[test]
#[ignore = "tier 3"]
fn rollback_to_overridden_voters_works_until_they_change() {
    let Some(released) = charts_with_overrides() else { return };
    let [name, value] = variable("QUORATE_VOTERS", "redis://other");
    for helm in HELMS {
        let namespace = TestNamespace::new("override-voters");
        let release = TwoCharts::of_library(&namespace, helm, released.path());
        let moved = format!(
            r#"{} --set-json 'quorate.voters=[{{"name":"a","url":"redis://other"}}]'"#,
            release.upgrade_command(&release.charts[1], &["allowSingleVoter=true"])
        );
        release.install_released(&[&name, &value]);
        release.assert_upgrade_refused(&[], r#"set quorate.voters to [{"name":"a","url":"redis://other"}]"#);
        release.terminal.run(&moved);
        release.roll_back(1);
        release.upgrade(&[CONFIRMED]);
        release.assert_rollback_refused(1);
        release.roll_back(4);
        release.terminal.run("helm uninstall leader");
        assert!(!namespace.kubectl_stdout(&["get", "configmaps"]).contains("leader"));
    }
}

#[test]
#[ignore = "tier 3"]
fn prefix_does_not_move_under_injected_pods() {
    let Some(released) = charts_with_overrides() else { return };
    let [name, value] = variable("QUORATE_KEY_PREFIX", "shop");
    for helm in HELMS {
        let namespace = TestNamespace::new("override-prefix");
        let release = TwoCharts::of_chart(&namespace, helm, released.path());
        release.install_released(&[&name, &value]);
        release
            .terminal
            .run("kubectl run billing --image=quorate.test/pause:1 --labels=quorate.dev/release=leader");
        release.assert_upgrade_refused(&["keyPrefix=shop"], ": billing. Their successors");
        release.terminal.run("kubectl delete pod billing --grace-period=1");
        release.upgrade(&["keyPrefix=shop"]);
        // Injected pods would get the default prefix again.
        release.assert_rollback_refused(1);
    }
}

/// The steps of docs/appendix/kubernetes.md, for `kubectl apply`.
#[test]
#[ignore = "tier 3"]
fn documented_steps_move_override_in_rendered_manifests() {
    let Some(released) = charts_with_overrides() else { return };
    let namespace = TestNamespace::new("override-rendered");
    let release = TwoCharts::of_chart(&namespace, HELMS[1], released.path());
    let sync = |version: usize, values: &str| {
        let chart = &release.charts[version];
        format!(
            "helm template leader {chart} --skip-tests --set 'renderedOnly=true,{values}' | kubectl apply -f -"
        )
    };
    release.terminal.run(&sync(0, "work.options={--election=b}"));
    let guide = "platforms.md#move-a-setting-into-its-value";
    assert!(release.error(&sync(1, "work.options={--election=b}")).contains(guide));
    release.terminal.run(&sync(1, &format!("election=b,{CONFIRMED}")));
    release.terminal.run("kubectl delete configmap leader-quorate-fixed");
    release.terminal.run(&sync(1, "election=b"));
    assert!(release.error(&sync(1, "election=c")).contains("immutable"));
}

#[test]
#[ignore = "tier 3"]
fn one_worker_runs_while_override_moves_and_is_rolled_back() {
    let Some(released) = charts_with_overrides() else { return };
    let values = format!("{WORKER} --set replicas=2 --wait --timeout=5m");
    let fixture = WorkerFixture::of("override-live", |namespace| {
        Terminal::with_helm(namespace, HELMS[0]).run(&format!(
            "helm install leader {}/charts/quorate {values} --set 'work.options={{--election=b}}' --set image.tag={}",
            released.path().display(),
            // The cluster has no image of 0.9.0.
            env!("CARGO_PKG_VERSION")
        ));
    });
    let terminal = Terminal::with_helm(&fixture.namespace, HELMS[0]);
    let upgrade = format!("helm upgrade leader charts/quorate {values} --set election=b");
    for command in [&upgrade, "helm rollback leader 1 --wait --timeout=5m"] {
        let former = fixture.last().unwrap();
        terminal.run(command);
        eventually("a new pod works", TEST_TIMEOUT, || {
            fixture.last().is_some_and(|last| last.pod != former.pod)
        });
    }
    assert_eq!(fixture.stale_records(), []);
}
