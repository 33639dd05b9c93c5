//! The commands of docs/operate/pause-and-switchover.md with each form of an election, in which `a` has a
//! higher priority than `b`.

use std::fs;
use std::path::Path;
use std::time::Duration;

use quorate_testkit::candidate::{Agent, Launch, Voters, eventually};
use quorate_testkit::process;
use serde_json::Value;

use super::{CliOutput, LONG_TTL, run_cli};

/// What an operator's commands are configured with.
#[derive(Clone)]
struct Operator {
    voters: Vec<(&'static str, String)>,
    /// The value of `formerVoters`.
    former: Option<String>,
    election: &'static str,
}

impl Operator {
    fn new(voters: &Voters, election: &'static str) -> Self {
        Self { voters: voters.urls(), former: None, election }
    }

    fn for_election(&self, election: &'static str) -> Self {
        Self { election, ..self.clone() }
    }

    fn run(&self, words: &[&str]) -> CliOutput {
        let mut line = process::quorate(words, self.voters.clone());
        line.args(["--election", self.election]).env("QUORATE_TIMING_VOTER_TIMEOUT", "2s");
        line.envs(self.former.iter().map(|former| ("QUORATE_FORMER_VOTERS", former)));
        run_cli(line)
    }

    #[track_caller]
    fn run_expecting(&self, code: i32, words: &[&str]) -> CliOutput {
        let done = self.run(words);
        assert_eq!(done.code, Some(code), "{words:?}: {done:?}");
        done
    }

    #[track_caller]
    fn json(&self, words: &[&str]) -> Value {
        self.run_expecting(0, &[words, &["--output=json"]].concat()).json()
    }

    fn switch_over(&self, to: &str) {
        eventually("it is able", || self.run(&["switchover", "--dry-run", "--to", to]).code == Some(0));
        assert_eq!(self.json(&["switchover", "--to", to])["leader"]["identity"], to);
    }

    /// Waits until the history has a leadership of each of these candidates that ended so.
    #[track_caller]
    fn wait_for_end_reasons(&self, ends: &[(&str, &str)]) {
        eventually("the history has the ends", || {
            let history = self.json(&["history"]);
            ends.iter().all(|(identity, ended)| {
                history
                    .as_array()
                    .unwrap()
                    .iter()
                    .any(|one| one["identity"] == *identity && one["ended"] == *ended)
            })
        });
    }

    /// Runs every row of the table on an election that `a` leads. `works` says whether the work of a
    /// candidate runs for it.
    fn assert_all_commands_work(&self, [a, b]: &[Agent; 2], works: impl Fn(&Agent) -> bool) {
        eventually("the preferred one works", || works(a));
        assert_eq!(self.json(&["status"])["leader"]["identity"], "a");
        assert!(self.run_expecting(0, &["wait", "--timeout=0"]).out.starts_with("a "));

        self.switch_over("b");
        assert!(!works(a));
        eventually("the chosen one works", || works(b));

        for all in [&[][..], &["--all"]] {
            self.run_expecting(0, &[&["pause", "--for=1h"], all].concat());
            assert!(!works(a) && !works(b));
            assert!(self.json(&["status"])["pause"].is_object());
            self.run_expecting(75, &["wait", "--timeout=0"]);
            self.run_expecting(1, &["switchover", "--to=a"]);
            eventually("the voters know that the preferred one is able", || {
                self.all_candidates_are_eligible()
            });
            assert_eq!(self.json(&[&["resume"], all].concat())["leader"].is_object(), all.is_empty());
            eventually("the preferred one works again", || works(a));
        }

        a.resign(&["--for=1h"]);
        assert!(!works(a));
        eventually("the other one works", || works(b));
        self.wait_for_end_reasons(&[("a", "switchover"), ("b", "pause"), ("a", "pause"), ("a", "resigned")]);
    }

    fn all_candidates_are_eligible(&self) -> bool {
        self.json(&["status"])["candidates"].as_array().unwrap().iter().all(|one| one["unable"].is_null())
    }
}

/// Starts `a`, and `b` once `a` leads.
fn candidates(operator: &Operator, launch: impl Fn(&str) -> Launch) -> [Agent; 2] {
    let a = launch("a").environment("QUORATE_PRIORITY", "100").start();
    operator.run_expecting(0, &["wait", "--leader=a", "--timeout=1m"]);
    [a, launch("b").start()]
}

fn leads(election: &str) -> impl Fn(&Agent) -> bool {
    move |agent| agent.code(&format!("/leaderz?election={election}&forMs=0")) == 200
}

/// Replaces a file of names by a rename.
pub(super) fn replace(file: &Path, names: &str) {
    let new = file.with_extension("new");
    fs::write(&new, names).unwrap();
    fs::rename(new, file).unwrap();
}

#[test]
fn commands_work_on_single_election() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let operator = Operator::new(&voters, "orders");
    let both = candidates(&operator, |identity| Launch::new(identity, voters.urls(), LONG_TTL));
    operator.assert_all_commands_work(&both, Agent::leads);
}

#[test]
#[ignore = "tier 3"]
fn commands_work_on_set() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let operator = Operator::new(&voters, "shard-1");
    let of_set = operator.for_election("shard-{0..2}");
    let both = candidates(&operator, |identity| {
        Launch::new(identity, voters.urls(), LONG_TTL).election(of_set.election)
    });
    assert_eq!(of_set.run_expecting(0, &["wait", "--timeout=1m"]).out, "3 elections have a leader\n");
    assert_eq!(of_set.json(&["status"])["leaders"][0]["elections"].as_array().unwrap().len(), 3);
    for words in [&["pause", "--for=1h"][..], &["resume"], &["switchover", "--to=b"]] {
        assert!(of_set.run_expecting(64, words).err.contains("name one by --election"));
    }
    eventually("the history has all elections of the set", || {
        let history = of_set.run_expecting(0, &["history"]).out;
        ["shard-0", "shard-1", "shard-2"].iter().all(|election| history.contains(election))
    });
    let term = || operator.for_election("shard-0").json(&["status"])["term"].clone();
    let before = term();
    operator.json(&["pause", "--for=1h"]);
    operator.json(&["resume"]);
    assert_eq!(term(), before, "the other names go on");
    operator.assert_all_commands_work(&both, leads("shard-1"));
}

/// The set needs more than one batch of polls.
#[test]
#[ignore = "tier 3"]
fn pause_all_waits_for_every_election_of_large_set() {
    const TTL: Duration = Duration::from_secs(30);
    let voters = Voters::warmed_up(3, TTL);
    let operator = Operator::new(&voters, "shard-{0..449}");
    let _set = Launch::new("a", voters.urls(), TTL).election(operator.election).start();
    operator.run_expecting(0, &["wait", "--timeout=1m"]);
    let work = ["sh", "-c", "trap '' TERM; exec sleep 1000"];
    let slow = Launch::exec("slow", voters.urls(), TTL, &[], &work).election("tail");
    let slow = slow.environment("QUORATE_TIMING_DRAIN_TIMEOUT", "5s").start();
    slow.wait_for_log("command started");
    operator.run_expecting(0, &["pause", "--all", "--for=1h"]);
    assert!(
        voters
            .servers
            .iter()
            .filter(|server| server.command(&["KEYS", "*:lease"]).unwrap().contains("lease"))
            .count()
            < 2
    );
}

#[test]
#[ignore = "tier 3"]
fn commands_work_on_set_with_changing_names() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let directory = tempfile::tempdir().unwrap();
    let names = directory.path().join("names");
    replace(&names, "removed\nkept");
    let removed = Operator::new(&voters, "removed");
    let both = candidates(&removed, |identity| {
        let launch = Launch::new(identity, voters.urls(), LONG_TTL).without("--election=orders");
        launch.environment("QUORATE_ELECTION_FILE", names.to_str().unwrap())
    });
    let added = removed.for_election("added");
    assert!(
        added
            .run_expecting(0, &["pause", "--for=1h", "--allow-unused"])
            .err
            .contains("nobody leads this election now")
    );
    replace(&names, "kept\nadded");
    for agent in &both {
        eventually("it starts paused", || {
            agent.send_request("/leaderz?election=added").1.contains("paused by")
        });
    }
    removed.run_expecting(75, &["wait", "--timeout=0"]);
    removed.run_expecting(1, &["switchover", "--to=b"]);
    eventually("its history stays", || removed.json(&["history"])[0]["to"].is_string());
    assert!(added.json(&["resume"])["leader"].is_object());
    added.assert_all_commands_work(&both, leads("added"));
}

#[test]
#[ignore = "tier 2"]
fn commands_work_on_slots() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let operator = Operator::new(&voters, "orders");
    let directory = tempfile::tempdir().unwrap();
    let file = |identity: &str| directory.path().join(identity);
    let work = format!(
        "cd {} || exit 99; trap 'rm $QUORATE_IDENTITY; exit' TERM; echo $QUORATE_SLOT > $QUORATE_IDENTITY; \
         while :; do sleep 0.05; done",
        directory.path().display()
    );
    let start = |identity| {
        Launch::exec(identity, voters.urls(), LONG_TTL, &["--limit=2"], &["sh", "-c", &work]).start()
    };
    let slot =
        |identity: &str| fs::read_to_string(file(identity)).unwrap_or_default().trim().parse::<u8>().ok();

    let a = start("a");
    eventually("it has the first slot", || slot("a") == Some(0));
    let b = start("b");
    eventually("it has the second slot", || slot("b") == Some(1));
    assert_eq!(operator.json(&["status"])["leader"]["identity"], "a");
    assert!(operator.run_expecting(0, &["wait", "--timeout=0"]).out.starts_with("a "));

    assert!(operator.run_expecting(1, &["switchover", "--to=b"]).err.contains("it holds slot 1"));
    let c = start("c");
    operator.switch_over("c");
    eventually("it has the first slot", || slot("c") == Some(0));
    assert_eq!((slot("a"), slot("b")), (None, Some(1)));
    a.terminate();

    operator.run_expecting(0, &["pause", "--for=1h"]);
    assert_eq!((slot("b"), slot("c")), (None, None));
    // The other one campaigns only for the slot that it had.
    c.terminate();
    assert_eq!(operator.json(&["resume"])["leader"]["identity"], "b");
    eventually("it works again", || slot("b").is_some());

    b.resign(&["--for=1h"]);
    assert_eq!(slot("b"), None);
    operator.wait_for_end_reasons(&[("a", "switchover"), ("b", "pause"), ("c", "pause"), ("b", "resigned")]);
}

#[test]
#[ignore = "tier 3"]
fn commands_work_with_roles() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let operator = Operator::new(&voters, "orders");
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().display();
    let promote = format!("--promote=sleep 0.3; touch {path}/$QUORATE_IDENTITY");
    let demote = format!("--demote=sleep 0.3; rm -f {path}/$QUORATE_IDENTITY");
    let server = format!("echo started >> {path}/starts; exec sleep 1000");
    let both = candidates(&operator, |identity| {
        Launch::exec(identity, voters.urls(), LONG_TTL, &[&promote, &demote], &["sh", "-c", &server])
    });
    let is_promoted = |agent: &Agent| directory.path().join(&agent.identity).exists();
    for next in [&both[1], &both[0]] {
        operator.switch_over(&next.identity);
        assert!(is_promoted(next), "a switchover waits for the promotion");
    }
    operator.assert_all_commands_work(&both, is_promoted);
    assert_eq!(
        fs::read_to_string(directory.path().join("starts")).unwrap().lines().count(),
        2,
        "the servers run on"
    );
}

#[test]
#[ignore = "tier 3"]
fn commands_work_during_voter_change() {
    let former = Voters::warmed_up(3, LONG_TTL);
    let present = Voters::new(3);
    let old = Operator::new(&former, "orders");
    let urls = ["d", "e", "f"].into_iter().zip(present.urls()).map(|(name, (_, url))| (name, url));
    let new = Operator { voters: urls.collect(), ..old.clone() };
    let list = old.voters.iter().map(|(name, url)| format!("{name}={url}")).collect::<Vec<_>>().join(",");
    let with_both = Operator { former: Some(list.clone()), ..new.clone() };
    let launch = |identity: &str| {
        Launch::new(identity, new.voters.clone(), LONG_TTL).environment("QUORATE_FORMER_VOTERS", &list)
    };

    // No candidate of this election runs during the change.
    let job = Launch::new("job", former.urls(), LONG_TTL).election("backup").start();
    eventually("it is recorded", || old.for_election("backup").json(&["history"])[0]["identity"] == "job");
    job.terminate();

    let both = candidates(&with_both, launch);
    with_both.assert_all_commands_work(&both, Agent::leads);
    with_both.run_expecting(0, &["pause", "--for=1h"]);
    with_both.run_expecting(0, &["change-voters", "--yes", "--timeout=1m"]);
    assert_eq!(new.for_election("backup").json(&["history"])[0]["identity"], "job");

    for words in [
        &["resume"][..],
        &["resume", "--all"],
        &["pause", "--for=1h"],
        &["switchover", "--to=a"],
        &["history"],
    ] {
        assert!(old.run_expecting(69, words).err.contains("the voters have been changed to d,e,f"));
    }
    old.run_expecting(69, &["status"]);
    old.run_expecting(69, &["wait", "--timeout=0"]);

    for agent in both {
        agent.terminate();
    }
    drop(former);
    let a = launch("a").environment("QUORATE_PRIORITY", "100").start();
    assert!(new.json(&["resume"])["pause"].is_object(), "the pause has outlasted the change");
    eventually("it leads", || a.leads());
    with_both.assert_all_commands_work(&[a, launch("b").start()], Agent::leads);
}
