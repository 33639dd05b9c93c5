//! The user's login for a registry, from the files and credential helpers of Docker, or else of Podman.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{env, fs, thread};

use docker_credential::{CredentialRetrievalError, DockerCredential, get_credential, get_podman_credential};
use serde::de::IgnoredAny;
use tokio::sync::oneshot;

use crate::credentials::Login;
use crate::reference::DOCKER_HUB;

/// The server name under which `docker login` stores the login for Docker Hub.
const DOCKER_HUB_SERVER: &str = "https://index.docker.io/v1/";
/// The timeout for a credential helper: half of the time that `quorate inject` allows per image, so that a
/// public image can still be read.
const HELPER_TIMEOUT: Duration = Duration::from_secs(10);

/// Looks up the user's login for a registry. An error means that a login may exist, but could not be
/// retrieved.
pub(crate) async fn login(registry: &str) -> Result<Option<Login>, String> {
    let registry = registry.to_owned();
    let (sender, receiver) = oneshot::channel();
    // Use a detached thread: a helper may wait for user input for ever, and tokio joins its blocking threads
    // at shutdown.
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
        found => login_from_lookup(found),
    };
    match of_docker {
        Ok(Some(login)) => Ok(Some(login)),
        of_docker => login_from_lookup(get_podman_credential(registry))
            .ok()
            .flatten()
            .map_or(of_docker, |login| Ok(Some(login))),
    }
}

/// Describes a syntax error in Docker's `config.json`. The `docker_credential` crate does not distinguish
/// invalid JSON from a missing file.
fn syntax_error() -> Option<String> {
    let in_home = || Some(Path::new(&env::var_os("HOME")?).join(".docker"));
    let file = env::var_os("DOCKER_CONFIG").map(PathBuf::from).or_else(in_home)?.join("config.json");
    let error = serde_json::from_slice::<IgnoredAny>(&fs::read(&file).ok()?).err()?;
    Some(format!("{} is not valid JSON in line {}", file.display(), error.line()))
}

/// Converts the result of a credential lookup. Errors omit a helper's output, which may contain a secret.
fn login_from_lookup(
    found: Result<DockerCredential, CredentialRetrievalError>,
) -> Result<Option<Login>, String> {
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
