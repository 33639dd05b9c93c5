//! Certificates as people make them with `openssl`, and the remedies for those that are refused.

use std::fs;
use std::process::Command;
use std::time::Duration;

use quorate_local_redis::LocalServer;
use quorate_testkit::{Version, start};
use serde_json::Value;

use super::{assert_finding, command, find_finding};

const NEW_KEY: &str = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";
const NAME: &str = "subjectAltName=DNS:localhost";

/// A folder with an authority, `ca.crt`.
struct CertificateFixture(tempfile::TempDir);

impl CertificateFixture {
    fn new() -> Self {
        let folder = Self(tempfile::tempdir().unwrap());
        folder.run(&format!("openssl req -x509 {NEW_KEY} -keyout ca.key -out ca.crt -subj /CN=ca"));
        folder
    }

    fn run(&self, line: &str) {
        let output = Command::new("sh").args(["-ec", line]).current_dir(self.0.path()).output().unwrap();
        assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    }

    fn sign(&self, name: &str, issuer: &str, extension: &str) {
        self.run(&format!(
            "echo {extension} >ext; openssl req -new {NEW_KEY} -keyout {name}.key -subj /CN={name} |
             openssl x509 -req -CA {issuer}.crt -CAkey {issuer}.key -extfile ext -out {name}.crt"
        ));
    }

    fn server(&self, certificate: &str, key: &str, auth_clients: &str) -> LocalServer {
        let file = |name: &str| self.0.path().join(name).display().to_string();
        let mut options = Version::Redis70
            .options()
            .line(format!("tls-cert-file {}", file(certificate)))
            .line(format!("tls-key-file {}", file(key)))
            .line(format!("tls-ca-cert-file {}", file("ca.crt")))
            .line(format!("tls-auth-clients {auth_clients}"));
        options.is_tls = true;
        start(options)
    }

    /// `settings` are names of variables after `QUORATE_TLS_`, and their values.
    fn check(&self, url: &str, settings: &[(&str, &str)]) -> Value {
        let mut command = command(&[url.to_owned()], &["--allow-single-voter", "-o", "json"]);
        command.envs(settings.iter().map(|(name, value)| (format!("QUORATE_TLS_{name}"), value)));
        let output = command.current_dir(self.0.path()).output().unwrap();
        serde_json::from_slice(&output.stdout)
            .unwrap_or_else(|_| String::from_utf8_lossy(&output.stderr).into())
    }
}

fn url(server: &LocalServer) -> String {
    format!("rediss://localhost:{}", server.port())
}

fn assert_no_failures(report: &Value) {
    assert_eq!(report["failures"], 0, "{report:#}");
}

fn assert_connection_failure(report: &Value, words: &str) {
    assert_finding(report, "a", "connection", "failure", words);
}

/// The first command in backticks that begins with these words.
fn suggested_command<'a>(text: &'a str, beginning: &str) -> &'a str {
    text.split('`')
        .find(|part| part.starts_with(beginning))
        .unwrap_or_else(|| panic!("no {beginning} in {text}"))
}

/// Redis's `gen-test-certs.sh` makes `server.crt` without a subjectAltName, and `redis.crt` without any
/// extension.
#[test]
#[ignore = "tier 3: needs openssl"]
fn redis_test_certificates_work_after_suggested_command() {
    let folder = CertificateFixture::new();
    folder.sign("server", "ca", "keyUsage=digitalSignature");
    let server = folder.server("server.crt", "server.key", "no");
    assert_connection_failure(
        &folder.check(&url(&server), &[("CA_FILE", "ca.crt")]),
        "has no subjectAltName",
    );
    assert_no_failures(&folder.check(&url(&server), &[("CA_FILE", "server.crt")]));

    // OpenSSL 3.2 and later make version 3 even so, except with this option.
    folder.run(&format!(
        "v1=$(openssl req -help 2>&1 | grep -o -e -x509v1 | head -n 1); touch empty
         openssl req -config empty -x509 $v1 {NEW_KEY} -keyout server.key -CA ca.crt -CAkey ca.key -subj /CN=any -out server.crt"
    ));
    let server = folder.server("server.crt", "server.key", "no");
    let report = folder.check(&url(&server), &[("CA_FILE", "ca.crt")]);
    assert_connection_failure(&report, "X.509 version 1");

    folder.run(
        &suggested_command(&find_finding(&report, Some("a"), "connection").1, "echo")
            .replace("NAME", "localhost"),
    );
    let server = folder.server("new.crt", "server.key", "yes");
    // A client may keep its certificate of version 1.
    let ours = [("CA_FILE", "ca.crt"), ("CERT_FILE", "server.crt"), ("KEY_FILE", "server.key")];
    assert_no_failures(&folder.check(&url(&server), &ours));
}

#[test]
#[ignore = "tier 3: needs openssl"]
fn ca_file_accepts_intermediate_or_server_certificate() {
    let folder = CertificateFixture::new();
    folder.sign("middle", "ca", "basicConstraints=CA:TRUE");
    folder.sign("server", "middle", NAME);
    folder.sign("sibling", "middle", NAME);
    let server = folder.server("server.crt", "server.key", "no");
    let by_address = url(&server).replace("localhost", "127.0.0.1");

    for file in ["middle.crt", "server.crt"] {
        assert_no_failures(&folder.check(&url(&server), &[("CA_FILE", file)]));
        assert_connection_failure(
            &folder.check(&by_address, &[("CA_FILE", file)]),
            "give it as tls.serverName",
        );
    }
    assert_no_failures(
        &folder.check(&by_address, &[("CA_FILE", "server.crt"), ("SERVER_NAME", "localhost")]),
    );
    assert_connection_failure(
        &folder.check(&url(&server), &[("CA_FILE", "ca.crt")]),
        "any intermediate certificate",
    );
    assert_connection_failure(
        &folder.check(&url(&server), &[("CA_FILE", "sibling.crt")]),
        "no trusted authority",
    );

    folder.run("openssl x509 -in middle.crt -outform der -out FILE");
    let refusal = folder.check(&url(&server), &[("CA_FILE", "FILE")]);
    folder.run(suggested_command(refusal.as_str().unwrap(), "openssl x509"));
    assert_no_failures(&folder.check(&url(&server), &[("CA_FILE", "NEW")]));
}

#[test]
#[ignore = "tier 3: needs openssl"]
fn wrong_scheme_error_suggests_url() {
    let folder = CertificateFixture::new();
    folder.sign("server", "ca", NAME);
    let secure = folder.server("server.crt", "server.key", "no");
    let plain = Version::Redis70.start();
    let report = folder.check(&url(&secure).replace("rediss", "redis"), &[]);
    assert_connection_failure(
        &report,
        &format!("the server speaks TLS at this port, and the url does not | write {}", url(&secure)),
    );
    let report = folder.check(&url(&plain), &[("CA_FILE", "ca.crt")]);
    assert_connection_failure(&report, &format!("without TLS, write redis://localhost:{}", plain.port()));
}

#[test]
#[ignore = "tier 2"]
fn expiring_certificate_gets_warning_unless_short_lived() {
    let folder = CertificateFixture(tempfile::tempdir().unwrap());
    let now = rcgen::date_time_ymd(1970, 1, 1) + Duration::from_micros(quorate_host::clock::now().wall_us);
    for (days_old, days_left, severity) in [(360, 5, Some("warning")), (2, 5, Some("note")), (360, 31, None)]
    {
        let key = rcgen::KeyPair::generate().unwrap();
        let mut params = rcgen::CertificateParams::new(["localhost".to_owned()]).unwrap();
        params.not_before = now - Duration::from_hours(24 * days_old);
        params.not_after = now + Duration::from_hours(24 * days_left + 1);
        fs::write(folder.0.path().join("ca.crt"), params.self_signed(&key).unwrap().pem()).unwrap();
        fs::write(folder.0.path().join("ca.key"), key.serialize_pem()).unwrap();
        let server = folder.server("ca.crt", "ca.key", "yes");
        let ours = [("CA_FILE", "ca.crt"), ("CERT_FILE", "ca.crt"), ("KEY_FILE", "ca.key")];
        let report = folder.check(&url(&server), &ours);
        assert_no_failures(&report);
        for name in ["the server's certificate", "the certificate in tls.certFile"] {
            let what = format!("{name} expires in {days_left} days");
            let finding = report["findings"].as_array().unwrap().iter().find(|one| one["what"] == what);
            assert_eq!(finding.and_then(|one| one["severity"].as_str()), severity, "{report:#}");
        }
    }
}
