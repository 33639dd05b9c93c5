//! No setting that can hold a secret shows it when it fails.
//!
//! Each case is a line of shell, in which `$S` is the secret, and a text that shows that the setting has
//! failed.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Command, Stdio};

use nix::unistd::Pid;
use quorate_local_redis::ReservedPort;
use quorate_testkit::candidate::{Launch, children, eventually};
use quorate_testkit::process::{Process, stdout_of};

use crate::LONG_TTL;
use crate::harness::ExecFixture;

/// In small letters, because the parser of a URL changes the case of a host.
const SECRET: &str = "marked7secret";
const WORKLOAD: &str = r#"{"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "a"},
    "spec": {"template": {"spec": {"containers": [{"name": "a", "command": ["work", "$S"],
    "livenessProbe": {"httpGet": {"port": 80, "path": "/?$S", "httpHeaders": [{"name": "A", "value": "$S"}]}}}]}}}}"#;

type Case = (String, &'static str);

/// `$REDIS` has no password, and so refuses each. Nothing listens at `$CLOSED`.
fn voter_urls() -> Vec<Case> {
    let mut cases = Vec::new();
    for url in [
        "redis://user:$S@$REDIS",
        "redis://user:$S,$S,$S@$REDIS",
        "redis://:$S,$S=$S,$S/$S#$S@$REDIS",
        "rediss://$CLOSED?password=$S,$S,$S",
        "redis+sentinel://:$S,$S,$S@$CLOSED/main?sentinel_password=$S",
        "redis+cluster://:$S/$S,$S,$S@$CLOSED",
        "unix://$PWD/absent?pass=$S",
        "$CLOSED,password=$S,$S,ssl=True",
    ] {
        for line in [
            format!(r#"quorate check --voter "a={url}""#),
            format!(r#"QUORATE_VOTERS="a={url}" quorate status"#),
            format!(r#"QUORATE_FORMER_VOTERS="z={url}" quorate run --print-config"#),
            format!(
                r#"echo "voters: [{{name: a, url: {url}}}]" >file; QUORATE_VOTERS= quorate status --config file"#
            ),
            format!(r#"echo "voters: [{url}]" >file; QUORATE_VOTERS= quorate status --config file"#),
            format!(r#"quorate inject --voter "a={url}" workload"#),
        ] {
            let is_printing = line.ends_with("--print-config");
            cases
                .push((format!("{line} {} echo finished", if is_printing { ";" } else { "||" }), "finished"));
        }
    }
    cases
}

fn refusals() -> Vec<Case> {
    let lines = [
        "quorate check --username user --password-env S",
        "quorate check --username user --password-file secret",
        "quorate check --voter redis+sentinel://$REDIS/main --sentinel-username user --sentinel-password-env S",
        "quorate check --voter redis+sentinel://$REDIS/main --sentinel-username user --sentinel-password-file secret",
        "quorate check --voter rediss://$CLOSED --ca-file secret --cert-file secret --key-file secret",
        "quorate check --config secret",
        r#"echo "auth: {password: $S}" >file; quorate check --config file"#,
        "quorate check --password=$S",
        "quorate check redis://:$S@$REDIS",
        "quorate resign --address $CLOSED --token-file secret",
        r#"quorate exec -- "work --password $S""#,
        "quorate exec -- PASSWORD=$S work",
        "quorate exec --health-http http://user:$S@$CLOSED/ -- true",
        "quorate exec --health-http $CLOSED/?token=$S -- true",
        "QUORATE_HEALTH_HTTP=https://$CLOSED/$S quorate run",
        "quorate run --health-tcp user:$S@$CLOSED",
        r#"quorate exec --pre-stop '{"exec": {"command": "stop '$S'"}}' -- true"#,
        r#"quorate run --health-probe '{"httpGet": {"port": 1, "httpHeaders": ["A: '$S'"]}}'"#,
        r#"quorate run --health-probe '{"httpGet": {"port": 1, "httpHeaders": [{"name": "A: '$S'"}]}}'"#,
        r#"quorate inject --release a --command "work '$S" workload"#,
        r#"quorate inject --release a --options "--health-cmd 'check $S" workload"#,
        "quorate inject --release a --health-http $CLOSED/?token=$S workload",
        r#"quorate inject --release a --mode sidecar --health-cmd "check $S" workload"#,
        "QUORATE_HTTP_RESIGN_TOKEN_FILE=secret quorate resign --address $CLOSED",
        "HTTPS_PROXY=socks5://user:$S@$CLOSED quorate inject --release a without-command",
        r#"echo '{"auths": {"'$CLOSED'": "'$S'"}}' >config.json; DOCKER_CONFIG=. quorate inject --release a without-command"#,
        r#"echo '{"auths": {"'$CLOSED'": {"auth": "'$S'"}}}' >config.json; DOCKER_CONFIG=. quorate inject --release a without-command"#,
        "quorate inject --release a --registry-mirror a=https://user:$S@$CLOSED workload",
    ];
    let mut cases = Vec::from(lines.map(|line| (format!("{line} || echo finished"), "finished")));

    // Only the manifests may have the secret.
    let injections = r#"quorate inject --release a --health-cmd "check $S" workload |
        quorate inject --release a --mode sidecar >/dev/null && echo finished"#;
    cases.push((injections.to_owned(), "finished"));
    cases
}

fn candidates() -> Vec<Case> {
    const FAST_HEALTH_CHECKS: &str = "--health-interval=50ms --health-start-period=0 --health-failures=1";
    const REQUEST: &str = r#""httpGet": {"port": '$PORT', "path": "/'$S?$S'", "httpHeaders": [{"name": "A", "value": "'$S'"}]}"#;
    let exec = |flags: &str| {
        format!("exec quorate exec --probe-host 127.0.0.1 {flags} -- sh -c 'exec sleep 600' $S")
    };
    let mut cases = vec![
        ("exec quorate exec -- false $S".to_owned(), "the command has ended"),
        ("exec quorate run --voter redis://user:$S@$REDIS".to_owned(), "WARN"),
        (
            exec(r#"--promote "false $S" --demote "test \$QUORATE_TERM = 0 || false $S""#),
            "the demotion failed",
        ),
    ];

    let probe = format!("--health-probe '{{{REQUEST}}}'");
    for check in [r#"--health-cmd "false $S""#, "--health-http http://$CLOSED/$S?token=$S", &probe] {
        cases.push((exec(&format!("{check} {FAST_HEALTH_CHECKS}")), "the work is unhealthy"));
        cases.push((format!("exec quorate run {check}"), "the work is unhealthy"));
    }

    for action in
        [REQUEST, r#""exec": {"command": ["false", "'$S'"]}"#, r#""exec": {"command": ["false '$S'"]}"#]
    {
        for kind in ["startup", "liveness", "readiness", "other-container"] {
            cases.push((
                exec(&format!(r#"--{kind}-probe '{{{action}, "periodSeconds": 1}}'"#)),
                "probed the work",
            ));
        }
        cases.push((
            exec(&format!("--post-start '{{{action}}}' --pre-stop '{{{action}}}'")),
            "the preStop hook failed",
        ));
    }
    cases
}

#[test]
#[ignore = "tier 2"]
fn no_failing_setting_prints_its_secret() {
    let fixture = ExecFixture::new(LONG_TTL);
    let closed = ReservedPort::new().unwrap();
    let programs = Path::new(env!("CARGO_BIN_EXE_quorate")).parent().unwrap();
    let voters: Vec<_> =
        fixture.voters.urls().into_iter().map(|(name, url)| format!("{name}={url}")).collect();

    fs::write(fixture.path("secret"), SECRET).unwrap();
    fs::write(fixture.path("workload"), WORKLOAD.replace("$S", SECRET)).unwrap();
    let image = format!(r#""image": "{}/work", "args""#, closed.address());
    fs::write(fixture.path("without-command"), fixture.read_file("workload").replace(r#""command""#, &image))
        .unwrap();

    let mut cases = [voter_urls(), refusals(), candidates()].concat();
    cases.push((
        "quorate status --all -o json; quorate history --all -o json && echo finished".to_owned(),
        "finished",
    ));

    let mut leaks = Vec::new();
    for (index, (line, expected)) in cases.iter().enumerate() {
        let name = format!("case-{index}");
        let output = File::create(fixture.path(&name)).unwrap();
        let mut shell = Command::new("sh");
        shell.args(["-c", line]).current_dir(fixture.path("")).env_clear().envs([
            ("PATH", format!("{}:/usr/bin:/bin", programs.display()).as_str()),
            ("S", SECRET),
            ("REDIS", voters[0].split('/').nth(2).unwrap()),
            ("CLOSED", &closed.address().to_string()),
            ("PORT", &closed.address().port().to_string()),
            ("QUORATE_VOTERS", &voters.join(",")),
            ("QUORATE_ALLOW_SINGLE_VOTER", "true"),
            ("QUORATE_ELECTION", &name),
            ("QUORATE_HTTP_LISTEN", "127.0.0.1:0"),
            ("QUORATE_LOG_LEVEL", "trace"),
        ]);
        shell.stdin(Stdio::null()).stdout(output.try_clone().unwrap()).stderr(output);
        let mut process = Process(shell.spawn().unwrap());

        eventually(line, || {
            fixture.read_file(&name).contains(expected) || process.0.try_wait().unwrap().is_some()
        });
        drop(process);

        let printed = fixture.read_file(&name);
        assert!(printed.contains(expected), "{line}\n{printed}");
        leaks.extend(
            printed.lines().find(|text| text.contains(SECRET)).map(|text| format!("{line}\n  {text}")),
        );
    }

    assert!(leaks.is_empty(), "{} of {} cases:\n{}", leaks.len(), cases.len(), leaks.join("\n"));
}

fn family(pid: Pid) -> Vec<Pid> {
    std::iter::once(pid).chain(children(pid).into_iter().flat_map(family)).collect()
}

#[test]
#[ignore = "tier 2"]
fn password_of_voter_flag_is_not_in_process_list_or_environment_of_work() {
    let fixture = ExecFixture::new(LONG_TTL);
    for server in &fixture.voters.servers {
        server.command(&["CONFIG", "SET", "requirepass", SECRET]).unwrap();
    }
    let mut urls = fixture.voters.urls();
    urls[0].1 = urls[0].1.replace("://", &format!("://:{SECRET}@"));
    urls[1].1.extend(["?password=", SECRET]);
    let third = urls.pop().map(|(name, url)| format!("--voter={name}={url}?pass={SECRET}")).unwrap();

    let record = format!("env >>{}", fixture.file("variables"));
    let check = format!("--health-cmd={record}; echo checked >>{}", fixture.file("variables"));
    let work =
        ["sh", "-c", &format!("{record}; echo worked >>{}; exec sleep 600", fixture.file("variables"))];
    let exec = || Launch::exec("one", urls.clone(), LONG_TTL, &[&third, &check], &work);
    let run = Launch::new("one", urls.clone(), LONG_TTL).flag(&third, &check);
    let agent = Launch::agent("one", urls.clone(), LONG_TTL).flag(&third, "--max-leases=9");

    for (launch, marks) in [
        (exec(), &["worked", "checked"][..]),
        (fixture.as_ordinary_user(exec().election("shard-{0..1}")), &["worked", "checked"]),
        (run, &["checked"]),
        (agent, &[]),
    ] {
        fs::write(fixture.path("variables"), "").unwrap();
        stdout_of(Command::new("chmod").args(["a+w", &fixture.file("variables")]));
        let process = launch.start();
        eventually("it works", || marks.iter().all(|mark| fixture.read_file("variables").contains(mark)));
        let read = |pid, file| fs::read_to_string(format!("/proc/{pid}/{file}")).unwrap_or_default();
        let lines: String = family(process.pid()).into_iter().map(|pid| read(pid, "cmdline")).collect();
        assert!(lines.contains("redis://***@127.0.0.1") && !lines.contains(SECRET), "{lines}");
        assert!(read(process.pid(), "comm").starts_with("quorate"));
        assert!(!fixture.read_file("variables").contains(SECRET));
        let (_, log) = process.terminate();
        assert!(!log.contains("password"), "{log}");
    }
}
