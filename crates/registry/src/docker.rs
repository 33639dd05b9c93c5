//! The user's login for a registry, from the files and credential helpers of Docker, or else of Podman.

use std::thread;
use std::time::Duration;

use docker_credential::{CredentialRetrievalError, DockerCredential, get_credential, get_podman_credential};
use tokio::sync::oneshot;

use crate::credentials::{DOCKER_HUB, Login};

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
    match understood(get_credential(server)) {
        Ok(Some(login)) => Ok(Some(login)),
        of_docker => understood(get_podman_credential(registry))
            .ok()
            .flatten()
            .map_or(of_docker, |login| Ok(Some(login))),
    }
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
        // The library has one error for a file that is missing and for one that is malformed.
        Err(Failure::NoCredentialConfigured | Failure::ConfigNotFound | Failure::ConfigReadError) => Ok(None),
        Err(Failure::HelperFailure { stdout, .. }) if stdout.contains("credentials not found") => Ok(None),
        Err(Failure::HelperFailure { helper, .. }) => Err(format!("{helper} has failed")),
        Err(Failure::HelperCommunicationError | Failure::MalformedHelperResponse) => {
            Err("the credential helper in Docker's config.json is missing or does not work".into())
        }
        Err(Failure::CredentialDecodingError | Failure::CredentialMismatchError) => {
            Err("its entry in Docker's config.json is malformed".into())
        }
    }
}
