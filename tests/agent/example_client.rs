//! The client of docs/leases.md, as it stands there, against real agents.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Command, ExitStatus};
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{Launch, Voters, eventually};
use quorate_testkit::process::Process;

const TTL: Duration = Duration::from_secs(5);
/// Like the page's program, but once there is a file `hang`, its step goes on working for ever. As process 1 of a
/// container does, it ignores the signal of a timer.
const HANGING: &str = r#"
import os, signal, time
from lease import lead

signal.signal(signal.SIGALRM, signal.SIG_IGN)

def step(term):
    while True:
        os.write(1, f"{'hanging' if os.path.exists('hang') else 'working'} in term {term}\n".encode())
        time.sleep(0.02)
        if not os.path.exists("hang"):
            return

lead("orders", step)
"#;

/// All clients append to one file, so its lines are in the order of their acts.
fn start(folder: &Path, program: &str, socket: &str) -> Process {
    let acts = File::options().create(true).append(true).open(folder.join("acts")).unwrap();
    let mut python = Command::new("python3");
    python
        .args(["-c", program])
        .current_dir(folder)
        .env("QUORATE_SOCKET", socket)
        .env_remove("PYTHONUNBUFFERED");
    Process(
        python
            .stdout(acts)
            .stderr(File::create(folder.join(format!("{socket}.errors"))).unwrap())
            .spawn()
            .unwrap(),
    )
}

fn ended(mut client: Process) -> ExitStatus {
    eventually("the client ends", || client.try_wait().unwrap().is_some());
    client.wait().unwrap()
}

#[test]
fn the_client_of_the_page_never_works_next_to_another_whether_its_agent_hangs_is_killed_or_ends() {
    let page = fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/docs/leases.md")).unwrap();
    let blocks: Vec<_> =
        page.split("```python\n").skip(1).filter_map(|rest| rest.split("```").next()).collect();
    let [client, program] = blocks[..] else { panic!("{blocks:?}") };
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    fs::write(folder.join("lease.py"), client).unwrap();
    let voters = Voters::experienced(3, TTL);
    let agent = |name: &str| {
        Launch::agent(name, voters.urls(), TTL).flag("--socket", folder.join(name).to_str().unwrap()).start()
    };
    let acts = || fs::read_to_string(folder.join("acts")).unwrap();
    let terms = || {
        let acts = acts();
        let whole_lines = acts.rsplit_once('\n').unwrap_or_default().0.lines();
        let mut terms: Vec<u64> =
            whole_lines.map(|act| act.rsplit(' ').next().unwrap().parse().unwrap()).collect();
        terms.dedup();
        assert!(terms.is_sorted(), "an act came after one of a later term: {terms:?}");
        terms.len()
    };
    let one = agent("one");
    let two = agent("two");

    let first = start(folder, program, "one");
    eventually("the first works", || terms() == 1);
    let second = start(folder, HANGING, "two");
    one.signal(Signal::SIGSTOP);
    eventually("the second follows a hung agent", || terms() == 2);
    one.signal(Signal::SIGCONT);
    ended(first);

    fs::write(folder.join("hang"), "").unwrap();
    eventually("its step hangs", || acts().contains("hanging"));
    two.crash();
    let two = agent("two");
    let third = start(folder, program, "two");
    eventually("the third follows a killed agent", || terms() == 3);
    assert_eq!(ended(second).code(), Some(1));

    let _fourth = start(folder, program, "one");
    assert_eq!(two.end().0, Some(0));
    assert!(ended(third).success(), "{}", fs::read_to_string(folder.join("two.errors")).unwrap());
    eventually("the fourth follows an agent that ended", || terms() == 4);
}
