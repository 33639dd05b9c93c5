//! Opens a connection with the right password, and sends the password again when its file changes.

use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::Duration;

use quorate_host::sync::Mutex;
use quorate_host::task;

use super::{Login, VoterConnection};
use crate::error::{VoterError, VoterErrorKind};
use crate::settings::secret::Secret;
use crate::settings::{Address, PasswordSource, Passwords, VoterSettings, read_secret};
use crate::transport::{self, ConnectTimeouts, Dialer};

const RELOAD_INTERVAL: Duration = Duration::from_secs(1);
/// The delay before retrying a new password that the server has refused. The file may be updated before the
/// server is.
const PAUSE_AFTER_REFUSAL: Duration = Duration::from_secs(10);

/// Receives the channel and the text of each message that the server publishes to a connection.
pub(crate) type PushHandler = Arc<dyn Fn(&[u8], &[u8]) + Send + Sync>;

/// Logs in to one voter, and remembers its password in case the password's source becomes unreadable.
#[derive(Default)]
pub(crate) struct Authenticator {
    /// The last password that could be read.
    password: Arc<Mutex<Option<Secret>>>,
    unreadable: Mutex<Option<VoterError>>,
}

impl Authenticator {
    /// An authenticator that shares the last readable password with this one, and keeps its errors to itself.
    pub(crate) fn with_same_password(&self) -> Self {
        Self { password: Arc::clone(&self.password), unreadable: Mutex::default() }
    }

    /// Why the configured password could not be read for the last connection.
    pub(crate) fn password_error(&self) -> Option<VoterError> {
        self.unreadable.lock().clone()
    }

    /// Connects and logs in, with the previous password as a fallback. Returns the connection and the
    /// accepted password.
    pub(crate) async fn log_in(
        &self,
        settings: &VoterSettings,
        dialer: &Dialer,
        address: &Address,
        timeouts: ConnectTimeouts,
        on_push: &PushHandler,
    ) -> Result<(VoterConnection, Option<Secret>), VoterError> {
        let credentials = &settings.credentials;
        let last = self.password.lock().clone();
        let Passwords { current, previous, unreadable } = credentials.passwords(last).await?;
        self.password.lock().clone_from(&current);
        *self.unreadable.lock() = unreadable;

        let mut passwords = current.into_iter().chain(previous);
        let mut password = passwords.next();
        loop {
            let stream = transport::dial(address, dialer, timeouts).await?;
            let login = Login {
                username: credentials.username.as_deref(),
                password: password.as_ref(),
                trust: settings.trust,
            };

            let on_push = Arc::clone(on_push);
            let on_message = move |channel: &[u8], message: &[u8]| on_push(channel, message);
            match VoterConnection::open(stream, login, timeouts.command, on_message).await {
                Err(error) if error.kind == VoterErrorKind::WrongPass => match passwords.next() {
                    Some(previous) => password = Some(previous),
                    None if password.as_ref().is_some_and(Secret::has_surrounding_whitespace) => {
                        return Err(
                            error.and("the password that was sent begins or ends with a blank or line end")
                        );
                    }
                    None => return Err(error),
                },
                other => return other.map(|connection| (connection, password)),
            }
        }
    }

    /// Logs in again whenever the password file changes. Managed services close a connection when its latest
    /// login token expires.
    pub(crate) fn keep_logged_in(
        &self,
        settings: &VoterSettings,
        connection: &Arc<VoterConnection>,
        sent: Option<Secret>,
        command_timeout: Duration,
    ) {
        if let (Some(PasswordSource::File(file)), Some(sent)) = (&settings.credentials.password, sent) {
            let watcher = PasswordFileWatcher {
                voter: settings.name.clone(),
                user: settings.username().to_owned(),
                file: file.clone(),
                last_read: Arc::clone(&self.password),
                command_timeout,
            };
            task::spawn(watcher.reauthenticate_on_change(Arc::downgrade(connection), sent));
        }
    }
}

struct PasswordFileWatcher {
    voter: String,
    user: String,
    file: PathBuf,
    last_read: Arc<Mutex<Option<Secret>>>,
    command_timeout: Duration,
}

impl PasswordFileWatcher {
    /// Sends `AUTH` whenever the file changes, until the connection is dropped. A refused `AUTH` leaves the
    /// connection logged in as it was.
    async fn reauthenticate_on_change(self, connection: Weak<VoterConnection>, mut sent: Secret) {
        let mut pause = RELOAD_INTERVAL;
        let mut refused = None;
        while connection.strong_count() > 0 {
            tokio::time::sleep(std::mem::replace(&mut pause, RELOAD_INTERVAL)).await;

            let Some(password) = read_secret(&self.file).await.ok().filter(|password| *password != sent)
            else {
                continue;
            };
            *self.last_read.lock() = Some(password.clone());
            let Some(connection) = connection.upgrade() else { return };

            let voter = &self.voter;
            let file = self.file.display();
            match tokio::time::timeout(self.command_timeout, connection.log_in_again(&self.user, &password))
                .await
            {
                Ok(Ok(())) => {
                    tracing::info!(%voter, %file, "logged in with the new password");
                    sent = password;
                }
                Ok(Err(error)) if error.kind == VoterErrorKind::WrongPass => {
                    pause = PAUSE_AFTER_REFUSAL;
                    if refused.replace(password.clone()) != Some(password) {
                        tracing::warn!(%voter, %file, "the server refuses the new password, and the connection goes on \
                            with the old one; set it on the server, or correct the file");
                    }
                }
                _ => {}
            }
        }
    }
}
