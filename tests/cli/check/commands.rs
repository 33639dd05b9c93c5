//! Commands that a hardened server has disabled. Servers log nothing about them.

use quorate_testkit::candidate::VOTER_NAMES;
use quorate_testkit::{Version, start};

use super::{assert_finding, json};

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn disabled_command_is_reported_with_severity_by_impact() {
    let cases = [
        (Version::Redis62, "HELLO", "failure"),
        (Version::Redis70, "SCRIPT", "failure"),
        (Version::Valkey81, "EVALSHA", "failure"),
        (Version::Redis70, "INFO", "failure"),
        (Version::Valkey81, "DEL", "failure"),
        (Version::Redis62, "PUBLISH", "warning"),
        (Version::Redis70, "SUBSCRIBE", "warning"),
        (Version::Redis70, "UNSUBSCRIBE", "warning"),
        (Version::Redis70, "HSCAN", "note"),
    ];
    for cases in cases.chunks(3) {
        let without = |(version, command, _): &(Version, &str, &str)| {
            start(version.options().line(format!("rename-command {command} \"\"")))
        };
        let servers: Vec<_> = cases.iter().map(without).collect();
        let urls: Vec<_> = servers.iter().map(|server| server.url().replace("://", "://:s3cret@")).collect();

        let (report, _) = json(&urls, &[]);
        for (voter, (_, command, severity)) in VOTER_NAMES.iter().zip(cases) {
            assert_finding(
                &report,
                voter,
                "commands",
                severity,
                &format!("the command {command} is disabled or renamed"),
            );
            assert_finding(
                &report,
                voter,
                "commands",
                severity,
                &format!("remove `rename-command {command} "),
            );
        }
        let text = report.to_string();
        assert!(!text.contains("server's log") && !text.contains("s3cret"), "{report:#}");
    }
}
