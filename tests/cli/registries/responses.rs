//! Token services, redirects, and registries that are slow, absent or broken.

use std::assert_matches;
use std::net::{Ipv4Addr, TcpListener};
use std::time::Duration;

use quorate_local_redis::ReservedPort;
use quorate_registry::{Credentials, Error};
use quorate_testkit::TEST_TIMEOUT;
use quorate_testkit::registry::{Image, digest_of};
use serde_json::json;

use super::mock::{BASIC_AUTH, MockServer, Request, Response, image_response, ok, status};
use super::{pull_secret, registries, wrapped_command, write_docker_config};

/// A registry that wants the token `granted` from this service.
fn registry_with_token_service(
    tokens: &MockServer,
    respond: impl Fn(&Request) -> Response + Send + 'static,
) -> MockServer {
    let challenge =
        format!(r#"www-authenticate: Bearer realm="http://{}/token",service="mock""#, tokens.host);
    MockServer::new(move |request| {
        if request.authorization == "Bearer granted" { respond(request) } else { status(401, &challenge) }
    })
}

fn token_if(is_granted: bool) -> Response {
    if is_granted { ok(r#"{"access_token": "granted"}"#) } else { status(401, "") }
}

#[tokio::test]
async fn login_reaches_token_service_but_not_redirect_target() {
    let tokens = MockServer::new(|request| token_if(request.authorization == BASIC_AUTH));
    let storage = MockServer::new(|request| image_response(request, "/work"));
    let redirect = format!("location: http://{}/signed", storage.host);
    let registry = registry_with_token_service(&tokens, move |request| {
        if request.path.contains("/blobs/") {
            status(307, &redirect)
        } else {
            image_response(request, "/work")
        }
    });
    let read = async |credentials| registries(TEST_TIMEOUT).read(&registry.image(), &credentials).await;
    assert_eq!(read(pull_secret(&registry.host, "sesame")).await.unwrap().entrypoint, ["/work"]);
    assert_eq!(tokens.requests()[0].path, "/token?service=mock&scope=repository%3Ateam%2Fwork%3Apull");
    assert_eq!(storage.requests()[0].authorization, "");

    assert_eq!(read(pull_secret(&registry.host, "wrong")).await, Err(Error::Denied));
    assert_matches!(read(pull_secret(&storage.host, "sesame")).await, Err(Error::NoLogin(_)));
}

#[tokio::test]
async fn redirect_target_cannot_request_login() {
    let tokens = MockServer::new(|request| token_if(request.authorization == BASIC_AUTH));
    let other = registry_with_token_service(&tokens, |request| image_response(request, "/work"));
    let redirect = format!("location: http://{}/v2/team/work/manifests/1", other.host);
    let registry = MockServer::new(move |_| status(302, &redirect));
    let read = registries(TEST_TIMEOUT).read(&registry.image(), &pull_secret(&registry.host, "sesame")).await;
    assert_eq!(read, Err(Error::Status { host: other.host, status: 401 }));
    assert!(
        tokens.requests().iter().all(|request| request.authorization.is_empty() && request.body.is_empty())
    );
}

#[tokio::test]
async fn redirect_target_gets_only_anonymous_token() {
    for gateway_login in ["", BASIC_AUTH] {
        let tokens = MockServer::new(|request| token_if(request.path.contains("%3Amoved%3A")));
        let storage = MockServer::new(|request| image_response(request, "/work"));
        let signed = format!("location: http://{}/signed", storage.host);
        let challenge = format!(
            r#"www-authenticate: Bearer realm="http://{}/",scope="repository:moved:pull""#,
            tokens.host
        );
        let moved = MockServer::new(move |request| match request.authorization.as_str() {
            "Bearer granted" if request.path.contains("/blobs/") => status(307, &signed),
            "Bearer granted" => image_response(request, "/work"),
            _ => status(401, &challenge),
        });
        let host = moved.host.clone();
        let gateway = MockServer::new(move |request| {
            if request.authorization == gateway_login {
                status(307, &format!("location: http://{host}{}", request.path.replace("team/work", "moved")))
            } else {
                status(401, "")
            }
        });

        let read =
            registries(TEST_TIMEOUT).read(&gateway.image(), &pull_secret(&gateway.host, "sesame")).await;
        assert_eq!(read.unwrap().entrypoint, ["/work"]);

        let sent = |to: &MockServer| {
            to.requests().into_iter().map(|request| request.authorization).collect::<Vec<_>>()
        };
        assert_eq!([sent(&tokens), sent(&storage)], [[""], [""]]);
        assert_eq!(sent(&moved), ["", "Bearer granted", "", "Bearer granted"]);
    }
}

#[tokio::test]
async fn expired_login_does_not_hide_public_image() {
    let tokens = MockServer::new(|request| token_if(request.authorization.is_empty()));
    let registry = registry_with_token_service(&tokens, |request| image_response(request, "/work"));
    let read =
        registries(TEST_TIMEOUT).read(&registry.image(), &pull_secret(&registry.host, "expired")).await;
    assert_eq!(read.unwrap().entrypoint, ["/work"]);
}

#[test]
fn identity_token_is_exchanged_unless_lookups_are_disabled() {
    let tokens = MockServer::new(|request| token_if(request.body.contains("refresh_token=a%2Bb")));
    let registry = registry_with_token_service(&tokens, |request| image_response(request, "/work"));
    let home = tempfile::tempdir().unwrap();
    write_docker_config(
        home.path(),
        &json!({"auths": {&registry.host: {"identitytoken": "a+b"}}}).to_string(),
    );
    let insecure = format!("--insecure-registry=HTTP://{}/", registry.host);

    let refusal = wrapped_command(&registry.image(), home.path(), &[&insecure, "--no-registry"]).unwrap_err();
    assert!(refusal.contains("--command") && registry.requests().is_empty(), "{refusal}");
    assert_eq!(wrapped_command(&registry.image(), home.path(), &[&insecure]).unwrap(), ["/work"]);
}

#[tokio::test]
async fn invalid_response_is_refused_without_quoting_body() {
    type Respond = fn(&Request) -> Response;
    let broken: [(Respond, &str); 8] = [
        (|_| status(503, ""), "status 503"),
        (|_| status(404, ""), "does not have the image"),
        (|_| status(302, "location: /again"), "redirects too often"),
        (|_| ok(r#"{"config": "hunter2"}"#), "a response that is not the JSON"),
        (|_| ok(vec![b' '; 5 << 20]), "more than 4 MiB"),
        (|_| ok(r#"{"config": {"digest": "../../hunter2"}}"#), "invalid digest"),
        (|request| image_response(request, &request.path), "does not match its digest"),
        (|request| image_response(request, &"hunter2".repeat(5000)), "more than 32 KiB"),
    ];

    let registries = registries(TEST_TIMEOUT);
    let refusal =
        async |image: String| registries.read(&image, &Credentials::default()).await.unwrap_err().to_string();
    for (respond, expected_text) in broken {
        let message = refusal(MockServer::new(respond).image()).await;
        assert!(
            message.contains(expected_text) && !message.contains("hunter2"),
            "{expected_text}: {message}"
        );
    }

    let registry = MockServer::new(|request| image_response(request, "/work"));
    let message = refusal(format!("{}@{}", registry.image(), digest_of(b"another"))).await;
    assert!(message.contains("does not match its digest"), "{message}");

    let wide =
        MockServer::new(|_| ok(json!({"manifests": vec![json!({"digest": "sha256:0"}); 65]}).to_string()));
    assert!(refusal(wide.image()).await.contains("more than 64") && wide.requests().len() == 1);
}

#[tokio::test]
async fn unresponsive_registry_times_out() {
    let silent = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let image = format!("{}/work", silent.local_addr().unwrap());
    let timeout = Duration::from_millis(200);
    assert_eq!(registries(timeout).read(&image, &Credentials::default()).await, Err(Error::Timeout(timeout)));
}

#[test]
fn unreachable_registry_is_reported_with_remedy() {
    let port = ReservedPort::new().unwrap();
    let home = tempfile::tempdir().unwrap();
    let refusal = wrapped_command(&format!("{}/work", port.address()), home.path(), &[]).unwrap_err();
    let cause = format!("{} cannot be reached: Connection refused", port.address());
    assert!(refusal.contains(&cause) && refusal.contains("--command"), "{refusal}");
}

#[tokio::test]
async fn unknown_index_fields_and_entries_are_skipped() {
    let image = digest_of(&Image::new(json!({"Entrypoint": ["/work"]})).manifest());
    let linux = json!({"os": "linux", "later": 1});
    let index = json!({"later": {}, "manifests": [
        {"digest": "later:1", "mediaType": "application/vnd.later+json"},
        {"digest": "later:2", "artifactType": "application/vnd.later+json", "platform": linux},
        {"digest": image, "artifactType": "application/vnd.oci.image.config.v1+json", "platform": linux, "later": []},
    ]});
    let registry = MockServer::new(move |request| {
        if request.path.ends_with("/manifests/1") {
            ok(index.to_string())
        } else {
            image_response(request, "/work")
        }
    });
    let read = registries(TEST_TIMEOUT).read(&registry.image(), &Credentials::default()).await;
    assert_eq!(read.unwrap().entrypoint, ["/work"]);
}

#[tokio::test]
async fn forbidden_platform_is_skipped_if_another_is_readable() {
    let image = digest_of(&Image::new(json!({"Entrypoint": ["/work"]})).manifest());
    for (code, second, is_read) in
        [(403, image.as_str(), true), (403, "sha256:0", false), (503, &image, false)]
    {
        let index = json!({"manifests": [{"digest": "sha256:0"}, {"digest": second}]});
        let registry = MockServer::new(move |request| match request.path.rsplit('/').next() {
            Some("1") => ok(index.to_string()),
            Some("sha256:0") => status(code, ""),
            _ => image_response(request, "/work"),
        });
        let read = registries(TEST_TIMEOUT).read(&registry.image(), &Credentials::default()).await;
        assert_eq!(read.err(), (!is_read).then_some(Error::Status { host: registry.host, status: code }));
    }
}
