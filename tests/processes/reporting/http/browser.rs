//! Chromium without a window, controlled through a pair of pipes (the `DevTools` protocol).

use std::fs::{File, OpenOptions};
use std::io::{BufRead, BufReader, Write};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};

use nix::sys::signal::{Signal, killpg};
use nix::sys::stat::Mode;
use nix::unistd::{Pid, mkfifo};
use quorate_testkit::candidate::eventually;
use serde_json::{Value, json};
use tempfile::TempDir;

/// Each browser has some hundred threads.
static BROWSER_LOCK: Mutex<()> = Mutex::new(());

/// A browser with one page; stopped when dropped.
pub struct Browser {
    child: Child,
    commands: File,
    responses: BufReader<File>,
    last: u64,
    page: Option<String>,
    /// What the browser found wrong with the page: exceptions, refused requests, violations of its policy.
    pub page_errors: Vec<Value>,
    _home: TempDir,
    _alone: MutexGuard<'static, ()>,
}

impl Browser {
    pub fn open(url: &str) -> Self {
        let alone = BROWSER_LOCK.lock().unwrap_or_else(PoisonError::into_inner);
        let home = tempfile::tempdir().unwrap();
        for name in ["commands", "answers"] {
            mkfifo(&home.path().join(name), Mode::S_IRWXU).unwrap();
        }

        // It reads commands from descriptor 3, and answers to 4. The second name is Fedora's.
        let start =
            r#"exec "$(command -v chromium || command -v chromium-browser)" "$@" 3<commands 4>answers"#;
        let child = without_cap_sys_nice("sh")
            .args(["-c", start, "chromium", "--headless", "--no-sandbox"])
            .args([
                "--remote-debugging-pipe",
                "--disable-gpu",
                "--disable-dev-shm-usage",
                // It reaches nobody but the agent.
                "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
                "--user-data-dir=data",
            ])
            .current_dir(home.path())
            .env("HOME", home.path())
            .process_group(0)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();

        let commands = OpenOptions::new().write(true).open(home.path().join("commands")).unwrap();
        let responses = BufReader::new(File::open(home.path().join("answers")).unwrap());
        let mut browser = Self {
            child,
            commands,
            responses,
            last: 0,
            page: None,
            page_errors: Vec::new(),
            _home: home,
            _alone: alone,
        };

        let target = browser.send_command("Target.createTarget", &json!({"url": "about:blank"}));
        let attach = json!({"targetId": target["targetId"], "flatten": true});
        let session = browser.send_command("Target.attachToTarget", &attach);
        browser.page = Some(session["sessionId"].as_str().unwrap().to_owned());
        for domain in ["Log.enable", "Runtime.enable", "Page.enable"] {
            browser.send_command(domain, &json!({}));
        }

        browser.send_command("Page.navigate", &json!({"url": url}));
        browser
    }

    /// Sends a command to the browser, and returns its result.
    pub fn send_command(&mut self, method: &str, parameters: &Value) -> Value {
        self.last += 1;
        let mut command = json!({"id": self.last, "method": method, "params": parameters});
        if let Some(page) = &self.page {
            command["sessionId"] = page.as_str().into();
        }
        self.commands.write_all(format!("{command}\0").as_bytes()).unwrap();

        loop {
            let mut message = Vec::new();
            let read = self.responses.read_until(0, &mut message).unwrap();
            assert!(
                read > 0,
                "the browser has ended; is chromium installed? `scripts/tools.sh browser` does it"
            );
            message.pop();
            let message: Value = serde_json::from_slice(&message).unwrap();

            if message["id"] == self.last {
                assert!(message["error"].is_null(), "{method}: {message}");
                return message["result"].clone();
            }
            if ["Runtime.exceptionThrown", "Log.entryAdded"].iter().any(|event| message["method"] == *event) {
                self.page_errors.push(message["params"].clone());
            }
        }
    }

    /// The value of an expression in the page.
    pub fn evaluate(&mut self, expression: &str) -> Value {
        let result =
            self.send_command("Runtime.evaluate", &json!({"expression": expression, "returnByValue": true}));
        assert!(result["exceptionDetails"].is_null(), "{expression}: {result}");
        result["result"]["value"].clone()
    }

    /// Everything that can be read on the page.
    pub fn text(&mut self) -> String {
        self.evaluate("document.body?.innerText ?? ''").as_str().unwrap().to_owned()
    }

    pub fn wait_for_text(&mut self, text: &str) {
        eventually(text, || self.text().contains(text));
    }

    /// What a screen reader finds: the role and the name of each thing.
    pub fn accessibility_nodes(&mut self) -> Vec<(String, String)> {
        let tree = self.send_command("Accessibility.getFullAXTree", &json!({}));
        let word = |node: &Value, key: &str| node[key]["value"].as_str().unwrap_or_default().to_owned();
        tree["nodes"]
            .as_array()
            .unwrap()
            .iter()
            .map(|node| (word(node, "role"), word(node, "name")))
            .collect()
    }

    /// Sets the window's width, and its light or dark colour scheme.
    pub fn resize(&mut self, width: u32, scheme: &str) {
        let size = json!({"width": width, "height": 900, "deviceScaleFactor": 1, "mobile": width < 600});
        self.send_command("Emulation.setDeviceMetricsOverride", &size);
        let media = json!({"features": [{"name": "prefers-color-scheme", "value": scheme}]});
        self.send_command("Emulation.setEmulatedMedia", &media);
        self.send_command("Emulation.setScrollbarsHidden", &json!({"hidden": true}));
    }

    pub fn screenshot(&mut self, file: &Path) {
        let shot = self.send_command("Page.captureScreenshot", &json!({"captureBeyondViewport": true}));
        let mut decoder = Command::new("base64")
            .arg("--decode")
            .stdin(Stdio::piped())
            .stdout(File::create(file).unwrap())
            .spawn()
            .unwrap();
        decoder.stdin.take().unwrap().write_all(shot["data"].as_str().unwrap().as_bytes()).unwrap();
        assert!(decoder.wait().unwrap().success());
    }
}

/// As root, Chromium raises its own priority, and takes the processors from the candidates of other tests.
fn without_cap_sys_nice(program: &str) -> Command {
    if !rustix::process::geteuid().is_root() {
        return Command::new(program);
    }
    let mut command = Command::new("setpriv");
    command.args(["--bounding-set", "-sys_nice", "--inh-caps", "-sys_nice", program]);
    command
}

impl Drop for Browser {
    fn drop(&mut self) {
        // With all processes that it has started.
        let _ = killpg(Pid::from_raw(self.child.id().cast_signed()), Signal::SIGKILL);
        let _ = self.child.wait();
    }
}
