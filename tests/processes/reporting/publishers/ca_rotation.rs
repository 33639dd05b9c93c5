//! The certificate authority of the API server is replaced while a candidate runs.

use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use quorate_testkit::candidate::{Launch, Voters, count, eventually};
use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};
use rustls::ServerConfig;
use rustls::pki_types::PrivatePkcs8KeyDer;
use serde_json::json;
use tokio::net::TcpStream;
use tokio::runtime::Runtime;
use tokio::task::JoinHandle;
use tokio_rustls::TlsAcceptor;

use crate::reporting::publishers::mock_api_server::{MockApiServer, pod_handler};

const TTL: Duration = Duration::from_secs(5);
const FAILURES: &str = r#"quorate_gate_failures_total{gate="pod_label",kind="unreachable"}"#;

/// Terminates TLS for a plain server, with a certificate from its own CA.
struct TlsProxy {
    port: u16,
    acceptor: Arc<Mutex<TlsAcceptor>>,
    open: Arc<Mutex<Vec<JoinHandle<()>>>>,
    runtime: Runtime,
}

impl TlsProxy {
    fn before(port: u16, authority: &Path) -> Self {
        let runtime =
            tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        listener.set_nonblocking(true).unwrap();
        let own = listener.local_addr().unwrap().port();

        let acceptor = Arc::new(Mutex::new(acceptor_with_new_ca(authority)));
        let open = Arc::default();
        let proxy = Self { port: own, acceptor, open, runtime };

        let acceptor = Arc::clone(&proxy.acceptor);
        let open = Arc::clone(&proxy.open);
        drop(proxy.runtime.spawn(async move {
            let listener = tokio::net::TcpListener::from_std(listener).unwrap();
            while let Ok((stream, _)) = listener.accept().await {
                // Held until the connection is in the list, so that none outlives its authority.
                let current = acceptor.lock().unwrap();
                let acceptor = current.clone();
                open.lock().unwrap().push(tokio::spawn(async move {
                    let Ok(mut stream) = acceptor.accept(stream).await else { return };
                    let mut behind = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await.unwrap();
                    let _ = tokio::io::copy_bidirectional(&mut stream, &mut behind).await;
                }));
            }
        }));

        proxy
    }

    /// Also closes open connections, as a restarting API server does.
    fn rotate_ca(&self, authority: &Path) {
        *self.acceptor.lock().unwrap() = acceptor_with_new_ca(authority);
        self.open.lock().unwrap().drain(..).for_each(|connection| connection.abort());
    }
}

/// Writes the authority to a file.
fn acceptor_with_new_ca(authority: &Path) -> TlsAcceptor {
    let mut params = CertificateParams::new(Vec::new()).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let key = KeyPair::generate().unwrap();
    std::fs::write(authority, params.self_signed(&key).unwrap().pem()).unwrap();
    let issuer = Issuer::new(params, key);
    let key = KeyPair::generate().unwrap();
    let certificate =
        CertificateParams::new(vec!["127.0.0.1".to_owned()]).unwrap().signed_by(&key, &issuer).unwrap();
    let provider = Arc::new(quorate_host::crypto::provider());
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(
            vec![certificate.der().clone()],
            PrivatePkcs8KeyDer::from(key.serialize_der()).into(),
        )
        .unwrap();
    TlsAcceptor::from(Arc::new(config))
}

#[test]
fn rotated_api_server_ca_is_reloaded() {
    let voters = Voters::warmed_up(3, TTL);
    let api_server = MockApiServer::new(pod_handler());
    let folder = tempfile::tempdir().unwrap();
    let file = |name: &str| folder.path().join(name);
    let proxy = TlsProxy::before(api_server.port, &file("ca.crt"));

    let config = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "x",
        "clusters": [{"name": "x", "cluster": {"server": format!("https://127.0.0.1:{}", proxy.port),
            "certificate-authority": file("ca.crt")}}],
        "users": [{"name": "x", "user": {"token": "x"}}],
        "contexts": [{"name": "x", "context": {"cluster": "x", "user": "x"}}],
    });
    std::fs::write(file("kubeconfig"), config.to_string()).unwrap();

    let launch = api_server
        .launch(Launch::new("a", voters.urls(), TTL), &[("QUORATE_GATES_POD_LABEL_ENABLED", "true")]);
    let candidate = launch.environment("KUBECONFIG", file("kubeconfig").to_str().unwrap()).start();
    let shown = || {
        let labels = api_server.writes().into_iter().map(|write| write.body["metadata"]["labels"].clone());
        labels.filter(|labels| labels["quorate.dev/role"] == "leader").count()
    };
    eventually("the label is there", || shown() == 1);

    proxy.rotate_ca(&file("next.crt"));
    candidate.resign(&["--for=1s"]);
    eventually("it leads again", || candidate.leads());
    eventually("nobody is taken for the API server who is not known", || candidate.metric(FAILURES) >= 2.0);
    assert_eq!(shown(), 1);

    std::fs::rename(file("next.crt"), file("ca.crt")).unwrap();
    eventually("the label is there again", || shown() == 2);
    // The end would cancel a request whose response it has not read yet.
    candidate.wait_for_log("the Kubernetes object is up to date again");
    let (code, log) = candidate.terminate();
    assert_eq!((code, count(&log, "the Kubernetes object is up to date again")), (Some(0), 1), "{log}");
}
