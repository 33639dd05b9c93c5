//! A voter's address and credentials: parsed, so that every value is valid, and masked when shown.
//!
//! Files are named here, not read: passwords and certificates are read again at every connection.

use std::path::{Path, PathBuf};

use quorate_host::files;

use super::error::{VoterError, VoterErrorKind};
use super::reading::read;
use super::secret::Secret;

/// One configured server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VoterSettings {
    /// The voter's name in the configuration.
    pub name: String,
    /// The server's address and database.
    pub endpoint: Endpoint,
    /// The user and password.
    pub credentials: Credentials,
}

impl VoterSettings {
    /// The user that logs in.
    pub(super) fn username(&self) -> &str {
        self.credentials.username.as_deref().unwrap_or("default")
    }
}

/// The address of a voter and the database to use. Displays as a URL without user and password.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    /// The address.
    pub address: Address,
    /// The database number; any other than 0 needs the right `+select`.
    pub database: u32,
}

/// The address of a server. Displays as a URL.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Address {
    /// `redis://`
    Tcp {
        /// A host name or an IP address, IPv6 without brackets.
        host: String,
        /// The port.
        port: u16,
    },
    /// `rediss://`
    Tls {
        /// A host name or an IP address, IPv6 without brackets.
        host: String,
        /// The port.
        port: u16,
        /// How server and client prove who they are.
        tls: TlsSettings,
    },
    /// `unix://`
    Unix {
        /// The absolute path of the socket.
        path: PathBuf,
    },
}

/// User and password. If all fields are absent, the server's default user without a password.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Credentials {
    /// The ACL user; `None` for `default`.
    pub username: Option<String>,
    /// The source of the password.
    pub password: Option<PasswordSource>,
    /// The password to try when the first one is refused, for password rotation. The file may be absent.
    pub previous_password_file: Option<PathBuf>,
}

/// The source of a password.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PasswordSource {
    /// In the URL.
    Literal(Secret),
    /// An environment variable; a line end after the password is ignored.
    Env(String),
    /// A file; a line end after the password is ignored.
    File(PathBuf),
}

/// How the server's certificate is checked, and the client's own.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TlsSettings {
    /// The only trusted authorities; `None` for those of the operating system.
    pub ca_file: Option<PathBuf>,
    /// The client's certificate, for servers that demand one.
    pub identity: Option<TlsIdentity>,
    /// The name that the server's certificate must have, if not the URL's host.
    pub server_name: Option<String>,
}

/// The client's certificate chain and its private key, both PEM.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsIdentity {
    /// The chain, beginning with the client's certificate.
    pub cert_file: PathBuf,
    /// The private key.
    pub key_file: PathBuf,
}

/// The passwords to log in with.
pub(super) struct Passwords {
    pub(super) current: Option<Secret>,
    /// Tried if the current one is refused.
    pub(super) previous: Option<Secret>,
    /// Why the password's file cannot be read; `current` is then the last known password.
    pub(super) unreadable: Option<VoterError>,
}

impl Credentials {
    /// Reads the passwords to try; if there are none, the login has no password. If the file can no longer be read, the
    /// `last` known password is used. The error is [`VoterErrorKind::Credentials`]; a missing previous password is
    /// none.
    pub(super) async fn passwords(&self, last: Option<Secret>) -> Result<Passwords, VoterError> {
        let mut unreadable = None;
        let Self { username: _, password, previous_password_file } = self;
        let current = match password {
            None => None,
            Some(PasswordSource::Literal(secret)) => Some(secret.clone()),
            Some(PasswordSource::Env(name)) => Some(
                std::env::var(name)
                    .map(|password| Secret::new(files::without_line_end(&password)))
                    .map_err(|_| no_password(format!("the variable {name} is not set, or not text")))?,
            ),
            Some(PasswordSource::File(file)) => match (secret_in(file).await, last) {
                (Ok(secret), _) => Some(secret),
                (Err(error), None) => return Err(error),
                (Err(error), Some(last)) => {
                    unreadable = Some(error);
                    Some(last)
                }
            },
        };
        let previous = match previous_password_file {
            Some(file) => secret_in(file).await.ok(),
            None => None,
        };
        let previous = previous.filter(|previous| Some(previous) != current.as_ref());
        Ok(Passwords { current, previous, unreadable })
    }
}

async fn secret_in(file: &Path) -> Result<Secret, VoterError> {
    read(file, files::read_password).await.map(Secret::new).map_err(no_password)
}

fn no_password(what: String) -> VoterError {
    VoterError::with(VoterErrorKind::Credentials, what)
}
