//! The scripts of the bundled voters, with real servers: who may log in where, and when a voter reports
//! ready.

mod secrets;

use std::fs;
use std::os::unix::fs::symlink;
use std::process::{Child, Command, Output};
use std::time::Duration;

use quorate_local_redis::ReservedPort;
use quorate_testkit::Version;
use quorate_testkit::candidate::{Launch, UNREACHABLE_VOTERS, eventually, throughout};
use serde_json::Value;
use tempfile::TempDir;

use crate::documents::examples::ChildGuard;
use crate::harness::{chart, object, render_with_bundled_voters};

/// Long enough to see that voters are joining, on a busy machine.
const TTL: Duration = Duration::from_secs(5);

const SERVERS: [Version; 3] = [Version::Redis62, Version::Redis70, Version::Valkey81];

/// What a key of the Secret holds, if the key exists.
type SecretValue<'a> = Option<&'a [u8]>;

/// A voter as its Pod starts it.
struct BundledVoter {
    folder: TempDir,
    port: u16,
    _reserved: ReservedPort,
    server: Child,
    program: &'static str,
}

impl BundledVoter {
    fn start(version: Version) -> Self {
        Self::start_on("", version)
    }

    fn start_on(node: &str, version: Version) -> Self {
        let voter = Self::launch_on(node, version, Some(b"sesame"), Some(b"abracadabra"));
        eventually("it answers", || voter.cli("quorate", "sesame", &["ping"]) == "PONG");
        voter
    }

    /// Starts a voter with these keys in the Secret. Does not wait for the server.
    fn launch(version: Version, password: SecretValue, previous: SecretValue) -> Self {
        Self::launch_on("", version, password, previous)
    }

    fn launch_on(node: &str, version: Version, password: SecretValue, previous: SecretValue) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let program = if version == Version::Valkey81 { "valkey" } else { "redis" };
        let programs = folder.path().join("bin");
        fs::create_dir(&programs).unwrap();
        let own = version.binary();
        let own = if own.is_absolute() { own } else { which(&own.display().to_string()) };
        symlink(own, programs.join(format!("{program}-server"))).unwrap();
        // One client speaks to all of them.
        symlink(which("redis-cli"), programs.join(format!("{program}-cli"))).unwrap();
        for (key, content) in [("password", password), ("previousPassword", previous)] {
            if let Some(content) = content {
                fs::write(folder.path().join(key), content).unwrap();
            }
        }
        let reserved = ReservedPort::new().unwrap();
        let port = reserved.number();
        let log = fs::File::options().create(true).append(true).open(folder.path().join("log")).unwrap();
        let mut start = script(&folder, port, program, "voter-start.sh");
        start.env("NODE_NAME", node);
        let server = start.stdout(log.try_clone().unwrap()).stderr(log).spawn().unwrap();
        Self { folder, port, _reserved: reserved, server, program }
    }

    /// Waits until the server listens or exits. Returns whether it listens.
    fn has_started(&mut self) -> bool {
        let mut has_ended = false;
        eventually("it listens or ends", || {
            has_ended = self.server.try_wait().unwrap().is_some();
            has_ended || self.log().contains("Ready to accept connections")
        });
        !has_ended
    }

    fn log(&self) -> String {
        String::from_utf8_lossy(&fs::read(self.folder.path().join("log")).unwrap()).into_owned()
    }

    fn accepts(&self, user: &str, password: &str) -> bool {
        let client = redis::Client::open(format!("redis://127.0.0.1:{}", self.port)).unwrap();
        let mut connection = client.get_connection().unwrap();
        redis::cmd("AUTH").arg(user).arg(password).exec(&mut connection).is_ok()
    }

    /// Waits until a candidate that mounts the same Secret has logged in.
    fn wait_for_candidate_login(&self) {
        let file = |key: &str| self.folder.path().join(key).display().to_string();
        let own = format!("redis://127.0.0.1:{}", self.port);
        let agent = Launch::new("candidate", [("a", own)], TTL)
            .flag("--allow-single-voter", "true")
            .environment("QUORATE_AUTH_USERNAME", "quorate")
            .environment("QUORATE_AUTH_PASSWORD_FILE", &file("password"))
            .environment("QUORATE_AUTH_PREVIOUS_PASSWORD_FILE", &file("previousPassword"))
            .start();
        eventually("the candidate has logged in", || agent.metric(r#"quorate_voter_up{voter="a"}"#) > 0.0);
    }

    fn cli(&self, user: &str, password: &str, command: &[&str]) -> String {
        let port = self.port.to_string();
        let output = Command::new("redis-cli")
            .args(["-p", &port, "--user", user, "--no-auth-warning", "--pass", password])
            .args(command)
            .output()
            .unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap().trim().to_owned()
    }

    /// Whether the probe finds that the voter may vote, and the probe's output.
    fn may_vote(&self, forgotten_after: u64) -> (bool, String) {
        let mut probe = script(&self.folder, self.port, self.program, "voter-may-vote.sh");
        let Output { status, stdout, stderr } =
            probe.env("FORGOTTEN_AFTER", forgotten_after.to_string()).output().unwrap();
        (status.success(), String::from_utf8([stdout, stderr].concat()).unwrap())
    }
}

impl Drop for BundledVoter {
    fn drop(&mut self) {
        let _ = self.server.kill();
        let _ = self.server.wait();
    }
}

/// The script with the environment that the `StatefulSet` gives it, but for the places of this machine.
fn script(folder: &TempDir, port: u16, program: &str, name: &str) -> Command {
    let path = std::env::var("PATH").unwrap();
    // One of them runs another one.
    for name in ["voter-start.sh", "voter-may-vote.sh", "voter-before-stop.sh"] {
        let text = fs::read_to_string(chart().join("files").join(name)).unwrap();
        // Pods have a /tmp of their own.
        let mut text = text.replace("/tmp", folder.path().to_str().unwrap());
        let clock = folder.path().join("uptime");
        if clock.exists() {
            text = text.replace("/proc/uptime", clock.to_str().unwrap());
        }
        fs::write(folder.path().join(name), text).unwrap();
    }
    let mut command = Command::new("sh");
    command
        .arg(folder.path().join(name))
        .env_clear()
        .env("PATH", format!("{}/bin:{path}", folder.path().display()));
    command.env("PROGRAM", program).env("SECRETS", folder.path()).env("KEY_PREFIX", "quorate");
    command.env("PORT", port.to_string());
    command.stdout(std::process::Stdio::piped());
    command
}

fn which(program: &str) -> std::path::PathBuf {
    let paths = std::env::var_os("PATH").unwrap();
    std::env::split_paths(&paths)
        .map(|path| path.join(program))
        .find(|path| path.exists())
        .unwrap_or_else(|| panic!("no {program}"))
}

#[test]
fn acl_users_have_minimal_permissions() {
    for version in SERVERS {
        let voter = BundledVoter::start(version);

        // A backup or a replica would make the voter count as having lost its data.
        for user in ["quorate", "probe"] {
            assert!(
                voter.cli(user, "sesame", &["--rdb", "/dev/null"]).contains("NOPERM"),
                "{version:?}: {user}"
            );
        }

        assert!(
            voter.cli("default", "", &["ping"]).contains("NOAUTH")
                || voter.cli("default", "", &["ping"]).contains("WRONGPASS"),
            "{version:?}"
        );
        assert_eq!(
            voter.cli("quorate", "abracadabra", &["ping"]),
            "PONG",
            "{version:?}: the previous password"
        );

        assert!(voter.cli("quorate", "wrong", &["ping"]).contains("WRONGPASS"), "{version:?}");
        assert!(voter.cli("quorate", "sesame", &["set", "other", "1"]).contains("NOPERM"), "{version:?}");
        assert!(voter.cli("quorate", "sesame", &["config", "get", "*"]).contains("NOPERM"), "{version:?}");
        assert!(
            voter.cli("probe", "sesame", &["hset", "quorate:memory", "a", "b"]).contains("NOPERM"),
            "{version:?}"
        );
        assert!(
            voter.cli("probe", "sesame", &["get", "quorate:{x}:lease"]).contains("NOPERM"),
            "{version:?}"
        );
    }
}

#[test]
fn empty_or_missing_previous_password_is_ignored() {
    let nothing: [SecretValue; 5] = [None, Some(b""), Some(b"\n"), Some(b"\r\n"), Some(b"\xEF\xBB\xBF")];
    for (version, previous) in SERVERS.into_iter().flat_map(|version| nothing.map(|key| (version, key))) {
        let mut voter = BundledVoter::launch(version, Some(b"sesame"), previous);
        assert!(voter.has_started(), "{version:?} {previous:?}: {}", voter.log());
        for user in ["quorate", "probe"] {
            assert!(voter.accepts(user, "sesame"), "{version:?} {previous:?}: {user}");
            for wrong in ["", "\n", "\r", "\u{FEFF}"] {
                assert!(!voter.accepts(user, wrong), "{version:?} {previous:?}: {user} has {wrong:?}");
            }
        }
        assert_eq!(voter.may_vote(0), (true, String::new()));
        if previous.is_some() {
            voter.wait_for_candidate_login();
        }
    }
}

#[test]
fn voter_probe_and_candidate_read_the_same_password() {
    let long = "sesame".repeat(2000);
    let cases = [
        ("sesame\n", "sesame"),
        ("sesame\r\n", "sesame"),
        ("sesame\n\n", "sesame\n"),
        ("\u{FEFF}sesame", "sesame"),
        (" open sesame\t ", " open sesame\t "),
        ("sesame nopass", "sesame nopass"),
        ("sesame\nsecond line", "sesame\nsecond line"),
        (r#"-n "sesame' \n\x41 %s $HOME `id` *.\"#, r#"-n "sesame' \n\x41 %s $HOME `id` *.\"#),
        ("sesame-Сезам-é-अ-한-€-🔑", "sesame-Сезам-é-अ-한-€-🔑"),
        (long.as_str(), long.as_str()),
    ];

    for (version, (content, password)) in
        SERVERS.into_iter().flat_map(|version| cases.map(|case| (version, case)))
    {
        let mut voter = BundledVoter::launch(version, Some(content.as_bytes()), Some(b"abra cadabra\r\n"));
        assert!(voter.has_started(), "{version:?} {content:?}: {}", voter.log());

        assert!(voter.accepts("quorate", "abra cadabra"), "{version:?}");
        for user in ["quorate", "probe"] {
            for tried in [password, content, "", "sesame", "open", "abra"] {
                let is_accepted = voter.accepts(user, tried);
                assert_eq!(is_accepted, tried == password, "{version:?} {content:?}: {user} with {tried:?}");
            }
        }
        assert_eq!(voter.may_vote(0), (true, String::new()), "{version:?} {content:?}");

        // A rotation.
        fs::write(voter.folder.path().join("previousPassword"), content).unwrap();
        fs::write(voter.folder.path().join("password"), "next").unwrap();
        assert_eq!(voter.may_vote(0), (true, String::new()), "{version:?} {content:?}");

        voter.wait_for_candidate_login();
        assert!(!voter.log().contains("sesame") && !voter.log().contains("cadabra"), "{}", voter.log());
    }
}

#[test]
fn invalid_password_fails_startup_and_names_key() {
    let refused = |password: SecretValue, previous: SecretValue, reason: &str| {
        let mut voter = BundledVoter::launch(Version::Valkey81, password, previous);
        assert!(!voter.has_started(), "{password:?} {previous:?}");
        let log = voter.log();
        assert!(
            log.contains(reason) && log.lines().count() == 1 && !log.contains("sesame"),
            "{reason}: {log}"
        );
        assert_eq!(voter.server.wait().unwrap().code(), Some(1));
    };

    let nothing: [SecretValue; 4] = [None, Some(b""), Some(b"\n"), Some(b"\r\n")];
    for password in nothing {
        refused(password, Some(b"sesame"), "the key password of the Secret is empty or missing");
    }

    let long = "sesame".repeat(3000);
    let unusable: [(&[u8], &str); 11] = [
        (b" ", "has nothing but blanks"),
        (b"\t\n\n", "has nothing but blanks"),
        (b"\0", "has NUL bytes"),
        (b"sesame\0more", "has NUL bytes"),
        (b"\xFF\xFEsesame", "has NUL bytes or is in UTF-16"),
        (b"sesame caf\xE9", "is not text in UTF-8"),
        (b"sesame\x80", "is not text in UTF-8"),
        (b"sesame\xC0\xAF", "is not text in UTF-8"),
        (b"sesame\xED\xA0\x80", "is not text in UTF-8"),
        (b"sesame\xF4\x90\x80\x80", "is not text in UTF-8"),
        (long.as_bytes(), "is longer than 16384 bytes"),
    ];
    for (content, reason) in unusable {
        refused(Some(content), Some(b"sesame"), &format!("the key password of the Secret {reason}"));
        refused(Some(b"sesame"), Some(content), &format!("the key previousPassword of the Secret {reason}"));
    }
    refused(Some(b"sesame"), Some(b" "), "; leave it empty, or write the previous password");
}

#[test]
fn voter_is_ready_once_able_to_vote() {
    /// New voters are joining for so long: enough for six probes on a busy machine.
    const TTL: Duration = Duration::from_secs(15);
    let voters = [Version::Redis70, Version::Redis62, Version::Valkey81].map(BundledVoter::start);

    for voter in &voters {
        let (ready, reported) = voter.may_vote(3600);
        assert!(!ready && reported.contains("no data yet"), "{reported}");
        assert!(voter.may_vote(0).0, "up for long enough, and knows no election");
    }

    let urls = ["a", "b", "c"]
        .into_iter()
        .zip(&voters)
        .map(|(name, voter)| (name, format!("redis://quorate:sesame@127.0.0.1:{}", voter.port)));
    let agent = Launch::new("candidate", urls, TTL).start();
    eventually("all three are joining", || {
        voters.iter().all(|voter| voter.may_vote(0).1.contains("joining"))
    });
    assert!(
        voters.iter().all(|voter| !voter.may_vote(0).0),
        "a candidate that runs counts more than the time"
    );

    eventually("it leads", || agent.leads());
    eventually("all three may vote", || voters.iter().all(|voter| voter.may_vote(3600).0));

    assert_eq!(agent.terminate().0, Some(0));
    assert!(voters.iter().all(|voter| voter.may_vote(3600).0), "nobody needs to run for that");
}

#[test]
fn abandoned_election_does_not_block_readiness() {
    let voter = BundledVoter::start(Version::Redis70);
    let write = |fields: &[&str]| voter.cli("quorate", "sesame", &[&["hset"], fields].concat());
    let began = |seconds_ago: u64| {
        let time = voter.cli("quorate", "sesame", &["time"]);
        let seconds: u64 = time.lines().next().unwrap().parse().unwrap();
        format!("00 {}000000 run", seconds - seconds_ago)
    };
    // Nobody counts any more how old the memory is.
    write(&["quorate:memory", ":instance", &began(1), ":floor", "7", ":waited", "500", ":told", "10000"]);
    let (ready, told) = voter.may_vote(3600);
    assert!(!ready && told.contains("the memory is 500 ms old, and the longest ttl is 10000 ms"), "{told}");
    assert!(voter.may_vote(0).0, "up for long enough, and no candidate is connected");
    write(&["quorate:memory", ":instance", &began(20)]);
    assert!(voter.may_vote(3600).0, "old enough by the server's clock");
}

/// Such as after a first installation with an image that two of them cannot pull: the `StatefulSet` replaces
/// those only when the third is Ready.
#[test]
fn voter_without_quorum_eventually_becomes_ready() {
    let voter = BundledVoter::start(Version::Redis70);
    let own = format!("redis://quorate:sesame@127.0.0.1:{}", voter.port);
    let urls = [("a", own.as_str()), UNREACHABLE_VOTERS[1], UNREACHABLE_VOTERS[2]];
    let _agent = Launch::new("candidate", urls, TTL).start();
    eventually("it has begun to join", || voter.may_vote(3600).1.contains("no floor yet"));
    eventually("it is given up", || voter.may_vote(1).0);
    assert!(!voter.may_vote(3600).0);
}

/// A candidate's connection, as a voter sees it.
fn start_subscriber(voter: &BundledVoter) -> ChildGuard {
    let arguments = ["--user", "quorate", "--pass", "sesame", "--no-auth-warning", "subscribe", "quorate:x"];
    let mut command = Command::new("redis-cli");
    command.args(["-p", &voter.port.to_string()]).args(arguments).stdout(std::process::Stdio::null());
    let running = ChildGuard(command.spawn().unwrap());
    eventually("it listens", || {
        !voter.cli("probe", "sesame", &["info", "stats"]).contains("pubsub_channels:0")
    });
    running
}

#[test]
fn new_voter_is_unready_while_candidates_use_only_other_voters() {
    let [used, hanging] = [(); 2].map(|()| BundledVoter::start(Version::Redis70));
    let pid = nix::unistd::Pid::from_raw(hanging.server.id().try_into().unwrap());
    nix::sys::signal::kill(pid, nix::sys::signal::Signal::SIGSTOP).unwrap();

    let store =
        |list| used.cli("quorate", "sesame", &["hset", "quorate:memory", ":voter", "a", ":voters", list]);
    let probe = |new: &BundledVoter, ports: &[u16]| {
        let addresses: Vec<_> = ports.iter().map(|port| format!("127.0.0.1:{port}")).collect();
        let mut probe = script(&new.folder, new.port, new.program, "voter-may-vote.sh");
        probe
            .env("FORGOTTEN_AFTER", "0")
            .env("VOTERS", addresses.join(" "))
            .env("SELF", addresses.last().unwrap());
        let output = probe.output().unwrap();
        (output.status.success(), String::from_utf8(output.stdout).unwrap())
    };
    let as_third = |new: &BundledVoter| probe(new, &[used.port, hanging.port, new.port]);

    let candidate = start_subscriber(&used);
    let new = BundledVoter::start(Version::Valkey81);
    store("1 a,b,c");
    let (is_ready, said) = as_third(&new);
    assert!(!is_ready && said.contains("candidates use a"), "{said}");

    let (is_ready, said) = probe(&BundledVoter::start(Version::Redis70), &[hanging.port]);
    assert!(!is_ready && said.contains("check the cluster's DNS"), "{said}");

    let unheard = BundledVoter::start(Version::Redis70);
    let (is_ready, said) = probe(&unheard, &[hanging.port, hanging.port, unheard.port]);
    assert!(!is_ready, "silence does not show that no candidate runs: {said}");

    for retired in ["3 a", "3 x,y,z"] {
        store(retired);
        let other = BundledVoter::start(Version::Redis62);
        eventually("a retired voter is ready", || as_third(&other).0);
    }

    store("1 a,b,c");
    drop(candidate);
    eventually("nobody misses it", || as_third(&new).0);
}

fn write(voter: &BundledVoter, fields: &[&str]) {
    voter.cli("quorate", "sesame", &[&["hset", "quorate:memory"], fields].concat());
}

/// Three voters that may vote.
fn start_joined_voters() -> [BundledVoter; 3] {
    let voters = SERVERS.map(BundledVoter::start);
    for voter in &voters {
        let time = voter.cli("quorate", "sesame", &["time"]);
        let instance = format!("00 {}000000 run", time.lines().next().unwrap());
        write(voter, &[":instance", &instance, ":floor", "7", ":waited", "700000", ":told", "600000"]);
    }
    voters
}

/// Starting processes is most of the CPU time of a probe, which runs every 2 s.
#[test]
fn probe_of_joined_voter_spawns_only_redis_cli_and_checksum() {
    for voter in start_joined_voters() {
        let client = format!("{}-cli", voter.program);

        // The probe finds no other program.
        let only = voter.folder.path().join("only");
        fs::create_dir(&only).unwrap();
        for (name, real) in [("sh", "sh"), ("sha256sum", "sha256sum"), (&client, "redis-cli")] {
            symlink(which(real), only.join(name)).unwrap();
        }

        let connections = || -> u64 {
            let stats = voter.cli("probe", "sesame", &["info", "stats"]);
            stats
                .lines()
                .find_map(|line| line.strip_prefix("total_connections_received:"))
                .unwrap()
                .parse()
                .unwrap()
        };

        let before = connections();
        let mut probe = script(&voter.folder, voter.port, voter.program, "voter-may-vote.sh");
        let output = probe.env("PATH", only).env("FORGOTTEN_AFTER", "3600").output().unwrap();

        assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
        assert_eq!(connections() - before, 2, "one of the probe, and one to count them");
    }
}

fn stop_hook(voters: &[BundledVoter; 3], number: usize, timeout: u64) -> ChildGuard {
    let addresses = voters.each_ref().map(|voter| format!("127.0.0.1:{}", voter.port));
    let BundledVoter { folder, port, program, .. } = &voters[number];
    let mut hook = script(folder, *port, program, "voter-before-stop.sh");
    hook.env("VOTERS", addresses.join(" ")).env("SELF", &addresses[number]);
    hook.env("FORGOTTEN_AFTER", "3600").env("PATIENCE", timeout.to_string());
    ChildGuard(hook.spawn().unwrap())
}

fn has_succeeded(hook: &mut ChildGuard) -> bool {
    hook.0.try_wait().unwrap().is_some_and(|status| status.success())
}

#[test]
fn simultaneously_evicted_voters_stop_sequentially() {
    let voters = start_joined_voters();
    let _listeners = voters.each_ref().map(start_subscriber);
    let mut hooks: Vec<_> = (0..3).map(|number| (number, stop_hook(&voters, number, 600))).collect();
    while !hooks.is_empty() {
        eventually("one may go", || hooks.iter_mut().any(|(_, hook)| has_succeeded(hook)));
        let first = hooks.iter_mut().position(|(_, hook)| has_succeeded(hook)).unwrap();
        let (gone, _) = hooks.remove(first);
        // Its server still responds, as it does until the kubelet sends the signal.
        throughout(Duration::from_secs(5), || {
            assert!(
                !hooks.iter_mut().any(|(_, hook)| has_succeeded(hook)),
                "another one goes with voter {gone}"
            );
        });
        // As its successor shows it, once that has rejoined.
        voters[gone].cli("quorate", "sesame", &["del", "quorate:stopping"]);
    }
}

#[test]
fn voter_majority_on_one_node_is_reported() {
    for (nodes, shared) in
        [(["n1", "n2.example", "n2.example"], Some("n2.example")), (["n1", "n2", "n3"], None)]
    {
        let voters = [0, 1, 2].map(|number| BundledVoter::start_on(nodes[number], SERVERS[number]));

        let url = |voter: &BundledVoter| format!("redis://quorate:sesame@127.0.0.1:{}", voter.port);
        let urls = || ["a", "b", "c"].into_iter().zip(voters.iter().map(url));
        let printed = |words: &[&str]| {
            let mut command = Command::new(quorate_testkit::program());
            command.args(words).arg("--election=orders");
            command.args(urls().map(|(name, url)| format!("--voter={name}={url}")));
            String::from_utf8(command.output().unwrap().stdout).unwrap()
        };

        let agent = Launch::new("candidate", urls(), TTL).start();
        let margin = match shared {
            Some(node) => format!("1 more may fail, but not the node {node}\n"),
            None => "1 more may fail\n".to_owned(),
        };
        eventually("status shows the margin", || printed(&["status"]).contains(&margin));

        assert_eq!(agent.metric("quorate_voters_share_node") > 0.0, shared.is_some());
        let status: Value = serde_json::from_str(&printed(&["status", "--output=json"])).unwrap();
        assert_eq!(status["sharedNode"]["node"].as_str(), shared);
        assert_eq!(status["voter"][0]["node"], "n1");

        for words in [&["status"][..], &["status", "--all"], &["check"]] {
            let text = printed(words);
            for part in ["b, c share the node n2.example", "bundledVoters.separateNodes=true"] {
                assert_eq!(text.contains(part), shared.is_some(), "{text}");
            }
        }
    }
}

#[test]
fn required_voter_anti_affinity_is_opt_in() {
    let required = |more: &[&str]| {
        let all = render_with_bundled_voters("helm-4", more);
        let affinity = &object(&all, "StatefulSet", "-voter")["spec"]["template"]["spec"]["affinity"];
        affinity["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"].clone()
    };
    assert_eq!(required(&[]), Value::Null);
    let own = r#"bundledVoters.affinity={"podAntiAffinity":
        {"requiredDuringSchedulingIgnoredDuringExecution": [{"topologyKey": "rack"}]}}"#;
    let terms = required(&["--set=bundledVoters.separateNodes=true", "--set-json", own]);
    assert_eq!(terms[0]["topologyKey"], "rack");
    assert_eq!(terms[1]["topologyKey"], "kubernetes.io/hostname");
    assert_eq!(terms[1]["labelSelector"]["matchLabels"]["app.kubernetes.io/component"], "voter");
}

#[test]
fn pre_stop_hook_waits_for_other_voters() {
    let voters = start_joined_voters();
    let stop = |timeout| stop_hook(&voters, 0, timeout);
    let listener = start_subscriber(&voters[0]);
    let mut hook = stop(60);
    eventually("both others may vote", || has_succeeded(&mut hook));

    write(&voters[1], &[":waited", "0"]);
    let mut hook = stop(60);
    std::thread::sleep(Duration::from_secs(3));
    assert!(!has_succeeded(&mut hook), "one of the others is rejoining");
    write(&voters[1], &[":waited", "700000"]);
    eventually("it has rejoined", || has_succeeded(&mut hook));

    write(&voters[1], &[":waited", "0"]);
    let mut hook = stop(2);
    eventually("it has waited for long enough", || has_succeeded(&mut hook));
    let mut hook = stop(60);
    drop(listener);
    eventually("no candidate runs", || has_succeeded(&mut hook));
}

/// An update by the `StatefulSet` asks for the next voter whatever the state of those with lower numbers.
#[test]
fn voter_gets_peer_addresses_and_sufficient_grace_period() {
    for (ttl, timeout) in [("10s", 114), ("5m", 704)] {
        let ttl = format!("timing.ttl={ttl}");
        let more = ["--set", &ttl, "--set", "bundledVoters.replicas=5"];
        let all = render_with_bundled_voters("helm-4", &more);
        let pod = &object(&all, "StatefulSet", "-voter")["spec"]["template"]["spec"];
        let voter = &pod["containers"][0];
        let environment = voter["env"].as_array().unwrap();
        let value = |name: &str| {
            environment.iter().find(|one| one["name"] == name).unwrap()["value"].as_str().unwrap_or_default()
        };

        assert_eq!(
            pod["shareProcessNamespace"], true,
            "so that orphans of the hook and the probe are reaped"
        );
        assert_eq!(value("PATIENCE"), timeout.to_string());
        assert!(pod["terminationGracePeriodSeconds"].as_u64().unwrap() > timeout + 5, "and then it ends");

        let voters: Vec<_> = value("VOTERS").split(' ').collect();
        assert_eq!(voters.len(), 5);
        for (number, known) in voters.iter().enumerate() {
            assert_eq!(
                value("SELF").replace("$(POD_NAME)", &format!("release-quorate-voter-{number}")),
                **known
            );
        }
        let place = |name| environment.iter().position(|one| one["name"] == name).unwrap();
        assert!(place("POD_NAME") < place("SELF"), "Kubernetes expands earlier variables only");

        let hook = voter["lifecycle"]["preStop"]["exec"]["command"][1].as_str().unwrap();
        let scripts = object(&all, "ConfigMap", "-voters")["data"].as_object().unwrap();
        assert!(scripts.contains_key(hook.rsplit('/').next().unwrap()), "{hook}");

        let policy = &object(&all, "NetworkPolicy", "-voters")["spec"];
        let voter =
            &policy["egress"][1]["to"][0]["podSelector"]["matchLabels"]["app.kubernetes.io/component"];
        assert_eq!(voter, "voter");
        let let_in = &policy["ingress"][0]["from"][0]["podSelector"]["matchExpressions"][0]["values"];
        assert!(let_in.as_array().unwrap().contains(voter));
    }
}

#[test]
fn probe_checks_voter_age_like_candidates() {
    let voter = BundledVoter::start(Version::Redis70);
    let _listener = start_subscriber(&voter);
    let time = voter.cli("quorate", "sesame", &["time"]);
    // Begun in an hour, so that the server's clock decides nothing.
    let seconds: u64 = time.lines().next().unwrap().parse().unwrap();
    let instance = format!("00 {}000000 run", seconds + 3600);

    let is_ready = |fields: &[&str]| {
        voter.cli("quorate", "sesame", &[&["hset", "quorate:memory"], fields].concat());
        // That of a ttl of 10 s.
        voter.may_vote(12).0
    };

    assert!(!is_ready(&[":instance", &instance, ":floor", "7", ":waited", "500", ":told", "10000"]));
    voter.cli("quorate", "sesame", &["hset", "quorate:{x}:record", "standing", "member"]);
    assert!(!is_ready(&[":unused", "60000"]), "that counts for locks only");
    assert!(is_ready(&[":age", "13000"]), "marks prove it");
    assert!(!is_ready(&[":told", "600000"]), "the version before gave the floor");
    assert!(is_ready(&[":lost", "10000"]), "a longer ttl came after the floor");
    assert!(!is_ready(&[":lost", "1000", ":age", "2000"]), "the ttl of this release counts");
    assert!(is_ready(&[":lost", "600000", ":age", "25000"]), "at most twice that ttl counts");

    assert!(!is_ready(&[":lost", "60000"]), "but all of a ttl that a lock has used");
    assert!(voter.may_vote(12).1.contains("give long TTLs a release of their own"));
    assert!(voter.may_vote(62).1.ends_with(" ms\n"), "the ttl of this release needs no remedy");
    assert!(is_ready(&[":age", "61000"]));
}

/// An upgrade brings the new scripts to running pods, too.
#[test]
fn probe_uses_previous_password_for_legacy_server() {
    let voter = BundledVoter::start(Version::Redis70);
    fs::remove_file(voter.folder.path().join("pod-login")).unwrap();
    fs::write(voter.folder.path().join("previousPassword"), "sesame").unwrap();
    fs::write(voter.folder.path().join("password"), "open").unwrap();
    assert_eq!(voter.may_vote(0), (true, String::new()));
    fs::write(voter.folder.path().join("previousPassword"), "forgotten").unwrap();
    let (ready, reported) = voter.may_vote(0);
    assert!(!ready && reported.contains("cannot log in") && reported.contains("WRONGPASS"), "{reported}");
    assert!(!reported.contains("forgotten") && !reported.contains("open"), "{reported}");
}

/// An empty voter must wait until no leader can still rely on a lease that it granted.
#[test]
fn empty_voter_readiness_wait_exceeds_ttl() {
    for (ttl, seconds) in [("2s", 4), ("10s", 12), ("30s", 32), ("5m", 307)] {
        let ttl = format!("timing.ttl={ttl}");
        let all = render_with_bundled_voters("helm-4", &["--set", &ttl]);
        let container = &object(&all, "StatefulSet", "-voter")["spec"]["template"]["spec"]["containers"][0];
        let is_it = |one: &&Value| one["name"] == "FORGOTTEN_AFTER";
        let reported = container["env"].as_array().unwrap().iter().find(is_it).unwrap();
        assert_eq!(reported["value"], seconds.to_string(), "{ttl}");
    }
}
