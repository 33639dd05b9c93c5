//! Each feature in each form: `run`, `exec` and the library, for one election and for a set.
//!
//! Intervals of polls are long here, so a feature that only polls does not pass.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use quorate::{Assignment, Election, ElectionBuilder, Elections, Leadership};
use quorate_testkit::candidate::{
    Agent, Launch, Voters, body, boot_time, eventually, log_lines, since, throughout, voter_timeout,
};
use quorate_testkit::process;
use serde_json::Value;
use tokio::runtime::Runtime;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

/// Long enough for a busy machine to renew in, short enough to wait for the balance.
const TTL: Duration = Duration::from_secs(3);
/// Candidates read the notes every [`POLL_INTERVAL`] unless they are notified.
const LONG_TTL: Duration = Duration::from_mins(1);
const POLL_INTERVAL: Duration = Duration::from_secs(10);
const NAMES: [&str; 4] = ["shard-0", "shard-1", "shard-2", "shard-3"];
/// The election that the tests are about.
const NAME: &str = NAMES[1];

#[derive(Clone, Copy, PartialEq)]
enum Program {
    Run,
    Exec,
    Library,
}

#[derive(Clone, Copy)]
struct Form {
    program: Program,
    is_set: bool,
}

/// One test for each feature in each of the forms that follow it.
macro_rules! table {
    ($($feature:ident: $($form:ident)*;)*) => {$(
        mod $feature {$(
            #[test]
            #[ignore = "tier 3"]
            fn $form() {
                super::$feature(form!($form));
            }
        )*}
    )*};
}

macro_rules! form {
    (run_one) => {
        form!(Run, false)
    };
    (run_set) => {
        form!(Run, true)
    };
    (exec_one) => {
        form!(Exec, false)
    };
    (exec_set) => {
        form!(Exec, true)
    };
    (library_one) => {
        form!(Library, false)
    };
    (library_set) => {
        form!(Library, true)
    };
    ($program:ident, $is_set:literal) => {
        super::Form { program: super::Program::$program, is_set: $is_set }
    };
}

table! {
    pause_takes_effect_without_polling: run_one run_set exec_one exec_set library_one library_set;
    switchover_chooses_next_leader: run_one run_set exec_one exec_set library_one library_set;
    higher_priority_takes_over_and_lower_priority_is_fallback: run_one run_set exec_one exec_set library_one library_set;
    history_records_leaders_and_end_reasons: run_one run_set exec_one exec_set library_one library_set;
    unhealthy_work_is_handed_over: run_one run_set exec_one exec_set;
    no_campaign_until_worker_is_healthy: run_one run_set;
    long_pause_preserves_set_balance: run_set exec_set library_set;
    rebalancing_does_not_undo_switchover: run_set exec_set library_set;
}

/// Three voters, and how the candidates at them are started.
struct FormFixture {
    form: Form,
    voters: Voters,
    ttl: Duration,
}

enum Candidate {
    Process(Agent),
    Library(InProcess),
}

/// A program that uses the library.
struct InProcess {
    /// The leaderships that it has not been told to stop.
    led: Leaderships,
    end: CancellationToken,
    task: JoinHandle<()>,
    runtime: Runtime,
}

type Leaderships = Arc<Mutex<BTreeMap<String, Leadership>>>;

impl FormFixture {
    fn new(form: Form, ttl: Duration) -> Self {
        Self { form, voters: Voters::warmed_up(3, ttl), ttl }
    }

    fn names(&self) -> &[&str] {
        if self.form.is_set { &NAMES } else { &[NAME] }
    }

    fn start(&self, identity: &str) -> Candidate {
        self.start_with(identity, 0)
    }

    /// With a priority, and a failback if that is not 0.
    fn start_with(&self, identity: &str, priority: u16) -> Candidate {
        if self.form.program != Program::Library {
            let launch = self.launch(identity, &[]).environment("QUORATE_PRIORITY", &priority.to_string());
            return Candidate::Process(launch.environment("QUORATE_FAILBACK", "after 1s").start());
        }

        let describe = |builder: ElectionBuilder| {
            let builder = builder.ttl(self.ttl).voter_timeout(voter_timeout(self.ttl)).identity(identity);
            builder.priority(priority).failback_after(Duration::from_secs(1))
        };

        let runtime =
            tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let led = Leaderships::default();
        let end = CancellationToken::new();
        let voters = quorate::Voters::new(self.voters.urls()).unwrap();

        let inside = runtime.enter();
        let task = if self.form.is_set {
            let elections = Elections::builder(NAMES).each(describe).start(&voters).unwrap();
            tokio::spawn(lead_set(elections, Arc::clone(&led), end.clone()))
        } else {
            let election = describe(Election::builder(NAME)).start(&voters).unwrap();
            tokio::spawn(lead_one(election, Arc::clone(&led), end.clone()))
        };
        drop(inside);

        Candidate::Library(InProcess { led, end, task, runtime })
    }

    fn launch(&self, identity: &str, options: &[&str]) -> Launch {
        let launch = if self.form.program == Program::Exec {
            Launch::exec(identity, self.voters.urls(), self.ttl, options, &["sleep", "1000"])
        } else {
            let launch = Launch::new(identity, self.voters.urls(), self.ttl);
            options.chunks(2).fold(launch, |launch, option| launch.flag(option[0], option[1]))
        };
        // The work stops at once. A longer grace would only shorten the stall that a leader bears.
        let launch = launch.environment("QUORATE_TIMING_STOP_GRACE", "100ms");
        launch.election(if self.form.is_set { "shard-{0..3}" } else { NAME })
    }

    /// A candidate that is healthy while the file exists.
    fn start_with_health_check(&self, identity: &str, file: &std::path::Path) -> Candidate {
        let check = format!("test -e {}", file.display());
        let options = [
            ["--health-cmd", &check],
            ["--health-interval", "100ms"],
            ["--health-timeout", "10s"],
            ["--health-start-period", "0s"],
            ["--health-backoff", "2s"],
        ];
        Candidate::Process(self.launch(identity, options.as_flattened()).start())
    }

    /// Starts a leader of all elections, and a standby that the voters know.
    fn pair(&self) -> [Candidate; 2] {
        let first = self.start("first");
        self.wait_until_leads_all(&first);
        let second = self.start("second");
        eventually("it could lead", || self.command(&["switchover", "--dry-run", "--to=second"]).is_ok());
        [first, second]
    }

    fn led_by(&self, candidate: &Candidate) -> Vec<&str> {
        self.names().iter().copied().filter(|name| candidate.leads(name)).collect()
    }

    fn wait_until_leads_all(&self, candidate: &Candidate) {
        eventually("it leads all", || self.led_by(candidate).len() == self.names().len());
    }

    /// What a command about [`NAME`] prints.
    fn command(&self, words: &[&str]) -> Result<String, String> {
        self.command_about(NAME, words)
    }

    fn command_about(&self, name: &str, words: &[&str]) -> Result<String, String> {
        let mut line = process::quorate(words, self.voters.urls());
        // Whatever the ttl of the team, for a voter timeout that a busy machine keeps.
        line.arg(format!("--election={name}")).arg(format!("--ttl={}s", LONG_TTL.as_secs()));
        process::outcome(line.output().unwrap())
    }

    /// Who led [`NAME`], and why that ended.
    fn history(&self) -> Vec<String> {
        let history: Vec<Value> =
            serde_json::from_str(&self.command(&["history", "-o", "json"]).unwrap()).unwrap();
        let text = |tenure: &Value, field: &str| tenure[field].as_str().unwrap_or("-").to_owned();
        history
            .iter()
            .map(|tenure| format!("{} {}", text(tenure, "identity"), text(tenure, "ended")))
            .collect()
    }
}

async fn lead_one(mut election: Election, led: Leaderships, end: CancellationToken) {
    while let Some(won) = end.run_until_cancelled(election.campaign()).await {
        let leadership = won.unwrap();
        led.lock().unwrap().insert(NAME.to_owned(), leadership.clone());
        end.run_until_cancelled(leadership.wait()).await;
        led.lock().unwrap().clear();
        leadership.resign().await;
    }
    election.end().await;
}

/// Stops only when it is told to by an assignment.
async fn lead_set(mut elections: Elections, led: Leaderships, end: CancellationToken) {
    while let Some(assignment) = end.run_until_cancelled(elections.next()).await {
        match assignment.unwrap() {
            Assignment::Lead(leadership) => {
                drop(led.lock().unwrap().insert(leadership.election().to_owned(), leadership));
            }
            Assignment::Stop { election, .. } => {
                let leadership = led.lock().unwrap().remove(&election).unwrap();
                tokio::spawn(leadership.resign());
            }
            _ => {}
        }
    }
    for leadership in std::mem::take(&mut *led.lock().unwrap()).into_values() {
        tokio::spawn(async move {
            leadership.wait().await;
            leadership.resign().await;
        });
    }
    elections.end().await;
}

impl Candidate {
    fn leads(&self, name: &str) -> bool {
        match self {
            Self::Process(agent) => agent.code(&format!("/leaderz?election={name}&forMs=0")) == 200,
            Self::Library(program) => program.led.lock().unwrap().get(name).is_some_and(Leadership::holds),
        }
    }

    fn terminate(self) {
        match self {
            Self::Process(agent) => drop(agent.terminate()),
            Self::Library(InProcess { end, task, runtime, .. }) => {
                end.cancel();
                runtime.block_on(task).unwrap();
            }
        }
    }
}

fn pause_takes_effect_without_polling(form: Form) {
    let fixture = FormFixture::new(form, LONG_TTL);
    let both = fixture.pair();
    let led = || both.iter().flat_map(|candidate| fixture.led_by(candidate)).count();
    // First one name, then all.
    for (more, left) in [(None, fixture.names().len() - 1), (Some("--all"), 0)] {
        let begun = boot_time();
        fixture.command(&[&["pause", "--for=1h"], more.as_slice()].concat()).unwrap();
        assert!(since(begun) < POLL_INTERVAL, "somebody has waited for a poll");
        assert_eq!(led(), left);
        fixture.command(&[&["resume"], more.as_slice()].concat()).unwrap();
        eventually("all are led again", || led() == fixture.names().len());
    }
    eventually("nobody has led in between", || {
        let history = fixture.history();
        println!("{history:?}");
        let ends: Vec<_> = history.iter().map(|line| line.split_once(' ').unwrap().1).collect();
        ends == ["pause", "pause", "-"]
    });
}

fn switchover_chooses_next_leader(form: Form) {
    let fixture = FormFixture::new(form, LONG_TTL);
    let [first, second] = fixture.pair();
    let third = fixture.start("third");
    eventually("it could lead", || fixture.command(&["switchover", "--dry-run", "--to=third"]).is_ok());
    let status = fixture.command(&["status"]).unwrap();
    assert!(status.contains("first, second, third"), "{status}");

    fixture.command(&["switchover", "--to=third"]).unwrap();
    eventually("its program knows", || third.leads(NAME));
    assert_eq!(
        (fixture.led_by(&third), fixture.led_by(&first).len()),
        (vec![NAME], fixture.names().len() - 1)
    );

    if let Candidate::Process(agent) = &first {
        eventually("it knows who leads", || {
            body(&agent.send_request(&format!("/status?election={NAME}")).1)["leader"]["identity"] == "third"
        });
        let url = format!("http://{}/switchover?to=second&election={NAME}", agent.address);
        ureq::post(url).send_empty().unwrap();
    } else {
        fixture.command(&["switchover", "--to=second"]).unwrap();
    }
    eventually("its program knows", || second.leads(NAME));
    eventually("it is in the history", || {
        fixture.history() == ["first switchover", "third switchover", "second -"]
    });

    let refused = fixture.command(&["switchover", "--to=nobody"]).unwrap_err();
    assert!(refused.contains("the candidates are first, second, third"), "{refused}");
}

fn higher_priority_takes_over_and_lower_priority_is_fallback(form: Form) {
    let fixture = FormFixture::new(form, TTL);
    let low = fixture.start("low");
    fixture.wait_until_leads_all(&low);
    let high = fixture.start_with("high", 100);
    fixture.wait_until_leads_all(&high);
    // The lower priority gets no share.
    throughout(TTL * 2, || assert!(fixture.led_by(&low).is_empty()));
    high.terminate();
    fixture.wait_until_leads_all(&low);
    assert_eq!(fixture.history()[0], "low failback");
}

fn history_records_leaders_and_end_reasons(form: Form) {
    let fixture = FormFixture::new(form, LONG_TTL);
    let [first, second] = fixture.pair();
    first.terminate();
    fixture.wait_until_leads_all(&second);
    // A program that resigns does not say that it is about to end.
    let why = if form.program == Program::Library && !form.is_set { "resigned" } else { "shutdown" };
    eventually("both are there", || fixture.history() == [format!("first {why}"), "second -".to_owned()]);
    eventually("all elections are there", || {
        fixture.command(&["history", "--all"]).unwrap().lines().count() == 1 + 2 * fixture.names().len()
    });
    second.terminate();
    // The voters may not have noticed yet that its connections are closed.
    eventually("it is reset", || {
        fixture.command(&["reset", "--yes"]).inspect_err(|said| println!("{said}")).is_ok()
    });
    assert_eq!(fixture.history(), [""; 0]);
}

fn unhealthy_work_is_handed_over(form: Form) {
    let fixture = FormFixture::new(form, TTL);
    let file = tempfile::NamedTempFile::new().unwrap();
    let unhealthy = fixture.start_with_health_check("ill", file.path());
    fixture.wait_until_leads_all(&unhealthy);
    drop(file);
    eventually("it has handed over", || fixture.history().first().is_some_and(|line| line == "ill failed"));
    let healthy = fixture.start("sound");
    fixture.wait_until_leads_all(&healthy);
}

fn no_campaign_until_worker_is_healthy(form: Form) {
    let fixture = FormFixture::new(form, TTL);
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("healthy");
    let candidate = fixture.start_with_health_check("slow", &file);
    let Candidate::Process(agent) = &candidate else { return };
    throughout(TTL, || assert!(fixture.led_by(&candidate).is_empty()));
    let (code, response) = agent.send_request("/readyz?role=any");
    assert!(code == 503 && response.contains("the worker is not healthy"), "{response}");
    assert_eq!(fixture.history(), [""; 0]);
    eventually("status says why", || {
        let status = fixture.command_about(if form.is_set { "shard-{0..3}" } else { NAME }, &["status"]);
        status.unwrap_or_else(|said| said).contains("worker is")
    });
    // Again after an illness.
    for _ in 0..2 {
        std::fs::write(&file, "").unwrap();
        fixture.wait_until_leads_all(&candidate);
        assert_eq!(agent.code("/readyz?role=any"), 200);
        std::fs::remove_file(&file).unwrap();
        eventually("it has handed over", || fixture.led_by(&candidate).is_empty());
    }
}

fn await_equal_shares(fixture: &FormFixture, both: &[Candidate; 2]) {
    eventually("each leads two", || both.iter().all(|candidate| fixture.led_by(candidate).len() == 2));
}

fn long_pause_preserves_set_balance(form: Form) {
    let fixture = FormFixture::new(form, TTL);
    let both = fixture.pair();
    await_equal_shares(&fixture, &both);
    fixture.command(&["pause", "--all", "--for=1h"]).unwrap();
    // Longer than a member waits before it takes what another one neglects.
    throughout(TTL * 2, || assert!(both.iter().all(|candidate| fixture.led_by(candidate).is_empty())));
    fixture.command(&["resume", "--all"]).unwrap();
    eventually("all are led", || {
        both.iter().map(|candidate| fixture.led_by(candidate).len()).sum::<usize>() == 4
    });
    assert_eq!(fixture.led_by(&both[0]).len(), 2);
}

fn rebalancing_does_not_undo_switchover(form: Form) {
    let fixture = FormFixture::new(form, TTL);
    let both = fixture.pair();
    await_equal_shares(&fixture, &both);
    // The last name is the first to be handed over by a member that has too many.
    let name = NAMES[3];
    let to = usize::from(both[0].leads(NAMES[3]));
    fixture.command_about(name, &["switchover", ["--to=first", "--to=second"][to]]).unwrap();
    eventually("its program knows", || both[to].leads(name));
    throughout(TTL * 3, || assert!(both[to].leads(name)));
}

#[test]
#[ignore = "tier 3"]
fn candidate_with_failing_commands_retakes_shards_with_growing_backoff() {
    let fixture = FormFixture::new(Form { program: Program::Exec, is_set: true }, Duration::from_secs(2));
    let healthy = fixture.launch("sound", &[]).start();
    eventually("it runs all", || log_lines(&healthy.log(), "command started").len() >= NAMES.len());
    let broken = Launch::exec("broken", fixture.voters.urls(), fixture.ttl, &[], &["false"])
        .election("shard-{0..3}")
        .start();
    let pauses = || {
        let logged = log_lines(
            &broken.log(),
            "all work of this process has failed: leaving its share to the others for a while",
        );
        logged.iter().map(|line| line["pause_ms"].as_u64().unwrap()).collect::<Vec<_>>()
    };
    eventually("it has tried", || pauses() == [12_000]);
    let healthy = Candidate::Process(healthy);
    fixture.wait_until_leads_all(&healthy);
    throughout(fixture.ttl * 3, || assert_eq!(fixture.led_by(&healthy), NAMES));
    eventually("it has tried again", || pauses() == [12_000, 24_000]);
}

#[test]
#[ignore = "tier 3"]
fn set_rebalances_promptly_after_all_commands_fail() {
    let fixture = FormFixture::new(Form { program: Program::Exec, is_set: true }, TTL * 2);
    let database = tempfile::NamedTempFile::new().unwrap();
    let work = format!("while test -e {}; do sleep 0.1; done; exit 1", database.path().display());
    let both = ["first", "second"].map(|identity| {
        let launch = Launch::exec(identity, fixture.voters.urls(), fixture.ttl, &[], &["sh", "-c", &work]);
        Candidate::Process(launch.election("shard-{0..3}").start())
    });
    await_equal_shares(&fixture, &both);
    std::fs::remove_file(database.path()).unwrap();
    std::thread::sleep(TTL);
    std::fs::write(database.path(), "").unwrap();
    let begun = boot_time();
    await_equal_shares(&fixture, &both);
    assert!(since(begun) < fixture.ttl * 4, "one has done without its share for six ttls");
}

#[test]
#[ignore = "tier 3"]
fn run_rejects_per_election_health_check() {
    let launch =
        Launch::new("one", quorate_testkit::candidate::UNREACHABLE_VOTERS, TTL).election("shard-{0..3}");
    let refused = launch.flag("--health-http", "http://worker.invalid/shards/{election}").assert_refused(64);
    assert!(refused.contains("checks one worker for all its elections"), "{refused}");
}

#[test]
#[ignore = "tier 3"]
fn empty_set_is_ready() {
    let voters = Voters::new(3);
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), "# none\n").unwrap();
    let launch = Launch::new("one", voters.urls(), TTL).without("--election=orders");
    let agent = launch.flag("--election-file", file.path().to_str().unwrap()).start();
    assert_eq!(agent.code("/readyz?role=any"), 200);
}
