//! The user's login for a registry, from the files and credential helpers of Docker, or else of Podman.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{env, fs, thread};

use docker_credential::{CredentialRetrievalError, DockerCredential, get_credential, get_podman_credential};
use serde::de::IgnoredAny;
use tokio::sync::oneshot;

use crate::credentials::Login;
use crate::reference::DOCKER_HUB;

/// Under this name `docker login` keeps the login for Docker Hub.
const DOCKER_HUB_SERVER: &str = "https://index.docker.io/v1/";
/// Half the time that the filter has for an image, so that a public one is still read.
const HELPER_TIMEOUT: Duration = Duration::from_secs(10);

/// The error says why a login that may exist cannot be had.
pub(crate) async fn login(registry: &str) -> Result<Option<Login>, String> {
    let registry = registry.to_owned();
    let (sender, receiver) = oneshot::channel();
    // A helper may wait for a person for ever, and tokio would wait for its own threads at the end.
    thread::Builder::new()
        .spawn(move || drop(sender.send(look_up(&registry))))
        .map_err(|error| format!("Docker's logins cannot be read: {error}"))?;
    let found = tokio::time::timeout(HELPER_TIMEOUT, receiver).await;
    found
        .map_err(|_| format!("the credential helper did not answer within {HELPER_TIMEOUT:?}"))?
        .unwrap_or(Ok(None))
}

fn look_up(registry: &str) -> Result<Option<Login>, String> {
    let server = if registry == DOCKER_HUB { DOCKER_HUB_SERVER } else { registry };
    let of_docker = match get_credential(server) {
        Err(CredentialRetrievalError::ConfigReadError) => syntax_error().map_or(Ok(None), Err),
        found => understood(found),
    };
    match of_docker {
        Ok(Some(login)) => Ok(Some(login)),
        of_docker => understood(get_podman_credential(registry))
            .ok()
            .flatten()
            .map_or(of_docker, |login| Ok(Some(login))),
    }
}

/// Where Docker's file is not valid JSON. The library reports that like a file that is missing.
fn syntax_error() -> Option<String> {
    let in_home = || Some(Path::new(&env::var_os("HOME")?).join(".docker"));
    let file = env::var_os("DOCKER_CONFIG").map(PathBuf::from).or_else(in_home)?.join("config.json");
    let error = serde_json::from_slice::<IgnoredAny>(&fs::read(&file).ok()?).err()?;
    Some(format!("{} is not valid JSON in line {}", file.display(), error.line()))
}

/// What a helper has printed may be a secret, and is not repeated.
fn understood(found: Result<DockerCredential, CredentialRetrievalError>) -> Result<Option<Login>, String> {
    use CredentialRetrievalError as Failure;
    match found {
        Ok(DockerCredential::UsernamePassword(_, password)) if password.is_empty() => Ok(None),
        Ok(DockerCredential::UsernamePassword(user, password)) => {
            Ok(Some(Login::Password { user, password }))
        }
        Ok(DockerCredential::IdentityToken(token)) => Ok(Some(Login::IdentityToken(token))),
        Err(Failure::NoCredentialConfigured | Failure::ConfigNotFound | Failure::ConfigReadError) => Ok(None),
        Err(Failure::HelperFailure { stdout, .. }) if stdout.contains("credentials not found") => Ok(None),
        Err(Failure::HelperFailure { helper, .. }) => Err(format!("{helper} has failed")),
        Err(Failure::HelperCommunicationError | Failure::MalformedHelperResponse) => {
            Err("the credential helper in Docker's config.json is missing or does not work; see credsStore and credHelpers there".into())
        }
        Err(Failure::CredentialDecodingError | Failure::CredentialMismatchError) => {
            Err("its entry in Docker's config.json is malformed".into())
        }
    }
}
