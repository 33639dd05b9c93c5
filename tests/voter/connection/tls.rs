//! The certificates of the server and of the client.

use std::assert_matches;

use quorate_local_redis::{LocalServer, ServerOptions};
use quorate_redis::{Address, TlsIdentity, TlsSettings, Voter, VoterErrorKind};
use quorate_testkit::{Cluster, Sentinels, TEST_TIMEOUT, Version, settings, start};

use super::{SHORT_TIMEOUT, is_observation, poll_error, poll_error_kind, poll_voter, repeat_until};

/// Certificates of one authority: PEM files for a server, for the client, and of another authority.
struct Certificates {
    directory: tempfile::TempDir,
}

impl Certificates {
    fn new() -> Self {
        let certificates = Self { directory: tempfile::tempdir().unwrap() };
        let issuer = certificates.authority("ca.crt");
        certificates.authority("other.crt");
        for (name, subject) in [("server", "redis.test"), ("client", "quorate")] {
            let key = rcgen::KeyPair::generate().unwrap();
            let params = rcgen::CertificateParams::new(vec![subject.to_owned()]).unwrap();
            let signed = params.signed_by(&key, &issuer).unwrap();
            std::fs::write(certificates.path(&format!("{name}.crt")), signed.pem()).unwrap();
            std::fs::write(certificates.path(&format!("{name}.key")), key.serialize_pem()).unwrap();
        }
        certificates
    }

    fn authority(&self, file: &str) -> rcgen::Issuer<'static, rcgen::KeyPair> {
        let key = rcgen::KeyPair::generate().unwrap();
        let mut params = rcgen::CertificateParams::new(Vec::new()).unwrap();
        params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
        params.distinguished_name.push(rcgen::DnType::CommonName, file);
        let certificate = params.self_signed(&key).unwrap();
        std::fs::write(self.path(file), certificate.pem()).unwrap();
        rcgen::Issuer::new(params, key)
    }

    fn path(&self, file: &str) -> std::path::PathBuf {
        self.directory.path().join(file)
    }

    /// The 6.2 and 8.1 that the tests can install are built without TLS.
    fn server(&self, auth_clients: &str) -> LocalServer {
        start(self.options(auth_clients))
    }

    fn options(&self, auth_clients: &str) -> ServerOptions {
        let mut options = Version::Redis70
            .options()
            .line(format!("tls-cert-file {}", self.path("server.crt").display()))
            .line(format!("tls-key-file {}", self.path("server.key").display()))
            .line(format!("tls-ca-cert-file {}", self.path("ca.crt").display()))
            .line(format!("tls-auth-clients {auth_clients}"));
        options.is_tls = true;
        options
    }

    fn trusting(&self, ca: &str, server_name: Option<&str>) -> TlsSettings {
        TlsSettings {
            ca_file: Some(self.path(ca)),
            identity: None,
            server_name: server_name.map(str::to_owned),
        }
    }
}

fn voter_of(server: &LocalServer, with: TlsSettings) -> Voter {
    let mut settings = settings(&server.url().replace("redis://", "rediss://"));
    if let Address::Tls { tls, .. } = &mut settings.endpoint.address {
        *tls = with;
    }
    Voter::new(settings)
}

#[tokio::test]
async fn server_certificate_is_verified_against_configured_ca() {
    let certificates = Certificates::new();
    let server = certificates.server("no");
    let voter = |ca, name| voter_of(&server, certificates.trusting(ca, name));
    let reply = poll_voter(&voter("ca.crt", Some("redis.test")), TEST_TIMEOUT).await;
    assert!(is_observation(&reply), "{:?}", reply.error);
    for (ca, name, expected) in [
        ("other.crt", Some("redis.test"), "UnknownIssuer"),
        ("ca.crt", None, "not valid for name"),
        ("ca.crt", Some("no name"), "not a name for a certificate"),
        ("missing.crt", None, "missing.crt"),
        ("server.key", None, "no certificate"),
    ] {
        let error = poll_error(&voter(ca, name)).await;
        assert_eq!(error.kind, VoterErrorKind::Tls, "{error}");
        assert!(error.to_string().contains(expected), "{error}");
    }
    let of_the_system = voter_of(&server, TlsSettings::default());
    assert_eq!(poll_error_kind(&of_the_system).await, VoterErrorKind::Tls);
}

#[tokio::test]
async fn client_certificate_is_reloaded_from_files() {
    let certificates = Certificates::new();
    let server = certificates.server("yes");
    let mut tls = certificates.trusting("ca.crt", Some("redis.test"));
    assert_eq!(poll_error_kind(&voter_of(&server, tls.clone())).await, VoterErrorKind::Tls, "without one");
    let cert_file = certificates.path("own.crt");
    let key_file = certificates.path("own.key");
    tls.identity = Some(TlsIdentity { cert_file: cert_file.clone(), key_file: key_file.clone() });
    let voter = voter_of(&server, tls);
    assert_eq!(poll_error_kind(&voter).await, VoterErrorKind::Tls, "before it is mounted");
    std::fs::copy(certificates.path("client.crt"), cert_file).unwrap();
    std::fs::copy(certificates.path("client.key"), key_file).unwrap();
    let reply = poll_voter(&voter, TEST_TIMEOUT).await;
    assert!(is_observation(&reply), "{:?}", reply.error);
}

#[tokio::test]
async fn tls_scheme_mismatch_is_reported() {
    let certificates = Certificates::new();
    let plain = Version::Redis70.start();
    let voter = voter_of(&plain, certificates.trusting("ca.crt", None));
    // A plain server waits for the end of a line that a handshake need not have.
    let kind = poll_voter(&voter, SHORT_TIMEOUT).await.error.unwrap().kind;
    assert_matches!(kind, VoterErrorKind::Tls | VoterErrorKind::Timeout);
    let is_named =
        async || poll_voter(&voter, SHORT_TIMEOUT).await.error.unwrap().to_string().contains("scheme");
    repeat_until("the scheme is named", is_named).await;
    let encrypted = certificates.server("no");
    let voter = Voter::new(settings(&encrypted.url().replace("rediss://", "redis://")));
    let kind = poll_error(&voter).await.kind;
    assert_matches!(kind, VoterErrorKind::Garbage | VoterErrorKind::Unreachable);
    assert!(poll_error(&voter).await.to_string().contains("scheme"));
}

/// What one `openssl req -x509` makes: an authority that signs itself.
fn self_signed(directory: &std::path::Path, name: &str, change: impl FnOnce(&mut rcgen::CertificateParams)) {
    let key = rcgen::KeyPair::generate().unwrap();
    let mut params = rcgen::CertificateParams::new(vec!["redis.test".to_owned()]).unwrap();
    params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    change(&mut params);
    std::fs::write(directory.join(format!("{name}.crt")), params.self_signed(&key).unwrap().pem()).unwrap();
    std::fs::write(directory.join(format!("{name}.key")), key.serialize_pem()).unwrap();
}

#[tokio::test]
async fn trusted_self_signed_certificate_is_accepted() {
    let certificates = Certificates::new();
    let folder = certificates.directory.path();
    self_signed(folder, "server", |_| {});
    let server = certificates.server("no");
    let voter = |ca, name| voter_of(&server, certificates.trusting(ca, Some(name)));
    let reply = poll_voter(&voter("server.crt", "redis.test"), TEST_TIMEOUT).await;
    assert!(is_observation(&reply), "{:?}", reply.error);
    let another = poll_error(&voter("server.crt", "other.test")).await;
    assert!(another.to_string().contains("tls.serverName"), "its name counts as ever: {another}");
    let stranger = poll_error(&voter("other.crt", "redis.test")).await;
    assert!(stranger.to_string().contains("CA:FALSE"), "another authority does not vouch for it: {stranger}");
}

#[tokio::test]
async fn expired_trusted_certificate_is_rejected() {
    let certificates = Certificates::new();
    self_signed(certificates.directory.path(), "server", |params| {
        params.not_before = rcgen::date_time_ymd(2020, 1, 1);
        params.not_after = rcgen::date_time_ymd(2021, 1, 1);
    });
    let server = certificates.server("no");
    let expired =
        poll_error(&voter_of(&server, certificates.trusting("server.crt", Some("redis.test")))).await;
    assert!(expired.kind == VoterErrorKind::Tls && expired.to_string().contains("renew"), "{expired}");
}

#[tokio::test]
#[ignore = "tier 2"]
async fn sentinel_and_cluster_support_tls() {
    let certificates = Certificates::new();
    let options = certificates.options("no").line("tls-replication yes");
    let sentinels = Sentinels::of(&options);
    let cluster = Cluster::of(options.line("tls-cluster yes"));
    for url in [sentinels.url(), cluster.url(), cluster.nodes[1].url()] {
        let voter = |authority| {
            let mut settings = settings(&url.replace("redis+", "rediss+"));
            settings.endpoint.add_tls(&certificates.trusting(authority, Some("redis.test"))).unwrap();
            Voter::new(settings)
        };
        let reply = poll_voter(&voter("ca.crt"), TEST_TIMEOUT).await;
        assert!(is_observation(&reply), "{url}: {:?}", reply.error);
        assert_eq!(poll_error_kind(&voter("other.crt")).await, VoterErrorKind::Tls, "{url}");
    }
}
