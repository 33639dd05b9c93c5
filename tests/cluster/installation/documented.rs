//! The commands of the pages for Kubernetes, as a new user types them.

use std::env;
use std::ffi::OsString;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;

use quorate_testkit::manual::{DocumentedOutput, blocks};
use quorate_testkit::process::outcome;
use tempfile::TempDir;

use crate::harness::kubernetes::{TEST_TIMEOUT, TestNamespace, eventually, kubectl, repo_root, stdout_of};

/// A shell that finds helm, kubectl and quorate, and whose namespace is that of the test.
pub struct Terminal {
    folder: TempDir,
    /// The page of the manual that its user reads.
    page: &'static str,
}

impl Terminal {
    pub fn new(namespace: &TestNamespace) -> Self {
        Self::with_helm(namespace, "helm-4")
    }

    pub fn with_helm(namespace: &TestNamespace, helm: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        symlink(repo_root().join(".tools/chart/bin").join(helm), folder.path().join("helm")).unwrap();
        symlink(env!("CARGO_BIN_EXE_quorate"), folder.path().join("quorate")).unwrap();
        let program = kubectl().get_program().to_owned();
        if Path::new(&program).is_absolute() {
            symlink(program, folder.path().join("kubectl")).unwrap();
        }
        fs::copy(env::var_os("KUBECONFIG").unwrap(), folder.path().join("kubeconfig")).unwrap();
        let terminal = Self { folder, page: "kubernetes/install.md" };
        terminal.run(&format!("kubectl config set-context --current --namespace={}", namespace.name));
        terminal
    }

    pub fn at_page(self, page: &'static str) -> Self {
        Self { page, ..self }
    }

    /// A folder that lasts as long as the terminal.
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    pub fn command(&self, line: &str) -> Command {
        let folder = self.folder.path();
        let path: OsString = [folder.as_os_str(), &env::var_os("PATH").unwrap()].join(&OsString::from(":"));
        let mut shell = Command::new("bash");
        shell.args(["-o", "pipefail", "-c", line]).current_dir(repo_root());
        shell.env("PATH", path).env("KUBECONFIG", folder.join("kubeconfig"));
        shell
    }

    pub fn run(&self, line: &str) -> String {
        let printed = stdout_of(&mut self.command(line));
        println!("$ {line}\n{printed}");
        printed
    }

    /// Runs a command that must fail, and returns what it has printed.
    #[track_caller]
    pub fn refusal(&self, line: &str) -> String {
        let printed = outcome(self.command(line).output().unwrap()).unwrap_err();
        println!("$ {line}\n{printed}");
        printed
    }

    /// Runs each command of the block that has these words, and returns what the last one has printed.
    pub fn run_block(&self, words: &str) -> String {
        let mut printed = String::new();
        // A line that continues a command is indented.
        for line in self.block_with(words).replace("\\\n", "").replace("\n ", " ").lines() {
            if line.contains("quorate status") {
                // It asks each voter once, and on a busy machine a response may be late.
                eventually(line, TEST_TIMEOUT, || {
                    outcome(self.command(line).output().unwrap()).map(|text| printed = text).is_ok()
                });
                println!("$ {line}\n{printed}");
            } else {
                printed = self.run(line);
            }
        }
        printed
    }

    /// The first block of commands on the page that has these words.
    pub fn block_with(&self, words: &str) -> String {
        blocks(self.page, "sh").into_iter().find(|block| block.contains(words)).unwrap()
    }

    /// Repeats the last command before an example of output, until it prints that. The pages' own namespace is `default`.
    pub fn compare(&self, shown: &DocumentedOutput, namespace: &TestNamespace) {
        let line = shown.commands().lines().last().unwrap();
        shown.assert_eventually_matches(|| {
            let (Ok(printed) | Err(printed)) = outcome(self.command(line).output().unwrap());
            if line.contains(" -n ") { printed } else { printed.replace(&namespace.name, "default") }
        });
    }
}

#[test]
#[ignore = "tier 3"]
fn chart_readme_commands_install_standalone_candidates() {
    let namespace = TestNamespace::new("documented");
    Terminal::new(&namespace).at_page("../charts/quorate/README.md").run_block("helm test");
}
