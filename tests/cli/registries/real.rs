//! `quorate inject` with Debian's registry.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use quorate_testkit::registry::{Image, PASSWORD, Registry, RegistryOptions, USER, digest_of};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use serde_json::json;

use super::{wrapped_command, write_docker_config};

fn image_with_entrypoint(program: &str) -> Image {
    Image::new(json!({"Entrypoint": [program], "Cmd": ["serve"]}))
}

#[tokio::test]
#[ignore = "tier 3: needs docker-registry"]
async fn private_image_is_read_with_docker_login_or_helper() {
    let mut authority = CertificateParams::default();
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    authority.distinguished_name.push(DnType::CommonName, "authority");
    let authority = CertifiedIssuer::self_signed(authority, KeyPair::generate().unwrap()).unwrap();
    let key = KeyPair::generate().unwrap();
    let certificate =
        CertificateParams::new(["127.0.0.1".to_owned()]).unwrap().signed_by(&key, &authority).unwrap();
    let tls = Some((certificate.pem(), key.serialize_pem()));
    let registry = Registry::start(RegistryOptions { has_password: true, tls, address: None }).await;
    let image = registry.push("team/work:1", &image_with_entrypoint("/work"));

    let home = tempfile::tempdir().unwrap();
    let home = home.path();
    fs::write(home.join("ca.crt"), authority.pem()).unwrap();
    let trust = format!("--registry-ca={}", home.join("ca.crt").display());

    let is_refused = |flags: &[&str], expected_text: &str| {
        let refusal = wrapped_command(&image, home, flags).unwrap_err();
        assert!(
            refusal.contains(expected_text) && refusal.contains("--command") && !refusal.contains("hunter2"),
            "{refusal}"
        );
    };

    is_refused(
        &[],
        "its certificate authority is unknown. Give the registry's CA certificate as --registry-ca",
    );
    is_refused(&[&trust], "there is no login for 127.0.0.1");
    write_docker_config(home, "{\"auths\": hunter2");
    is_refused(&[&trust], "config.json is not valid JSON in line 1");
    write_docker_config(home, &registry.docker_config("hunter2"));
    is_refused(&[&trust], "refuses the login");
    write_docker_config(home, &registry.docker_config(PASSWORD));
    assert_eq!(wrapped_command(&image, home, &[&trust]).unwrap(), ["/work", "serve"]);

    write_docker_config(home, &json!({"credHelpers": {registry.host(): "own"}}).to_string());
    is_refused(&[&trust], "helper in Docker's config.json is missing");

    let helper = |script: &str| {
        let path = home.join("docker-credential-own");
        fs::write(&path, format!("#!/bin/sh\nread -r server\n{script}\n")).unwrap();
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
    };
    helper("echo hunter2; exit 1");
    is_refused(&[&trust], "docker-credential-own has failed");
    helper(&format!("echo '{}'", json!({"Username": USER, "Secret": PASSWORD})));
    assert_eq!(wrapped_command(&image, home, &[&trust]).unwrap(), ["/work", "serve"]);
}

#[tokio::test]
#[ignore = "tier 3: needs docker-registry"]
async fn multi_platform_image_needs_matching_linux_commands() {
    let registry = Registry::start(RegistryOptions::default()).await;
    let home = tempfile::tempdir().unwrap();
    let read = |image: String| wrapped_command(&image, home.path(), &[]);
    let windows = image_with_entrypoint("work.exe").on("windows/amd64");
    let mut images = vec![windows.clone(), Image::new(json!({})).on("unknown/unknown")];
    let architectures = ["amd64", "arm64", "386", "s390x", "ppc64le"];
    images.extend(
        architectures.map(|architecture| image_with_entrypoint("/work").on(&format!("linux/{architecture}"))),
    );
    assert_eq!(read(registry.push_index("work:same", &images)).unwrap(), ["/work", "serve"]);

    let other = image_with_entrypoint("/other").on("linux/riscv64");
    images.push(other.clone());
    let differing = registry.push_index("work:differing", &images);
    let refusal = read(differing.clone()).unwrap_err();
    assert!(
        refusal.contains("for linux/riscv64 than for linux/amd64") && refusal.contains("--command"),
        "{refusal}"
    );
    assert_eq!(read(format!("{differing}@{}", digest_of(&other.manifest()))).unwrap(), ["/other", "serve"]);

    assert!(read(registry.push("work:windows", &windows)).unwrap_err().contains("not for Linux"));
    assert!(
        read(format!("{}/work:missing", registry.host())).unwrap_err().contains("does not have the image")
    );
}

/// The certificate is of the kind that `openssl req -x509` creates.
#[tokio::test]
#[ignore = "tier 3: needs docker-registry"]
async fn self_signed_certificate_must_be_trusted_and_valid() {
    let home = tempfile::tempdir().unwrap();
    let file = home.path().join("ca.crt");
    let trust = format!("--registry-ca={}", file.display());

    let self_signed = |name: &str, last_year| {
        let mut own = CertificateParams::new([name.to_owned()]).unwrap();
        own.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        own.not_after = rcgen::date_time_ymd(last_year, 1, 1);
        let key = KeyPair::generate().unwrap();
        (own.self_signed(&key).unwrap().pem(), key.serialize_pem())
    };

    for (name, last_year, is_given, expected_text) in [
        ("127.0.0.1", 4000, true, "/work"),
        ("127.0.0.1", 4000, false, "--registry-ca"),
        ("other.test", 4000, true, "not valid for name"),
        ("127.0.0.1", 2000, true, "expired"),
    ] {
        let tls = self_signed(name, last_year);
        fs::write(&file, if is_given { tls.0.clone() } else { self_signed(name, last_year).0 }).unwrap();
        let registry =
            Registry::start(RegistryOptions { tls: Some(tls), ..RegistryOptions::default() }).await;
        let read = wrapped_command(
            &registry.push("work:1", &image_with_entrypoint("/work")),
            home.path(),
            &[&trust],
        );
        let result = read.map_or_else(|refusal| refusal.replace("/work", ""), |words| words.concat());
        assert!(result.contains(expected_text), "{expected_text}: {result}");
    }
}
