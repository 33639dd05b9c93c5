//! A voter's address and credentials: parsed, so that every value is valid, and masked when shown.
//!
//! The settings store only the paths of files, because passwords and certificates are read again at every
//! connection.

pub(crate) mod file_reader;
pub(crate) mod naming;
pub(crate) mod secret;
pub(crate) mod url;

use std::path::{Path, PathBuf};

use quorate_host::files;
use quorate_proto::TrustServers;

use self::file_reader::read;
use self::naming::InvalidText;
use self::secret::Secret;
use crate::error::{VoterError, VoterErrorKind};

/// The configuration of one voter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VoterSettings {
    /// The voter's name in the configuration.
    pub name: String,
    /// The server's address and database.
    pub endpoint: Endpoint,
    /// The user and password.
    pub credentials: Credentials,
    /// The setting `trustServers`: which guarantees of the server are assumed without a check. All voters of
    /// an election use the same value.
    pub trust: TrustServers,
    /// Whether the voter is listed in `voters`, in `formerVoters`, or in both.
    pub listed: Listed,
}

impl VoterSettings {
    /// The user that logs in.
    pub(super) fn username(&self) -> &str {
        self.credentials.username.as_deref().unwrap_or("default")
    }
}

/// Whether the voter is listed in `voters`, in `formerVoters`, or in both.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Listed {
    /// The voter is only in `voters`.
    #[default]
    Present,
    /// The voter is only in `formerVoters`.
    Former,
    /// The voter is in both `voters` and `formerVoters`.
    Both,
}

/// The address of a voter and the database to use. Displays as a URL without user and password.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    /// Where to connect: a server, or the Sentinels or cluster nodes that name the server.
    pub address: Address,
    /// The database number; any other than 0 needs the right `+select`.
    pub database: u32,
}

/// The address of a server. Displays as a URL.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Address {
    /// A plain TCP address, from a `redis://` URL.
    Tcp {
        /// A host name or an IP address, IPv6 without brackets.
        host: String,
        /// The server's TCP port; 6379 unless the URL names another port.
        port: u16,
    },
    /// A TCP address with TLS, from a `rediss://` URL.
    Tls {
        /// A host name or an IP address, IPv6 without brackets.
        host: String,
        /// The server's TCP port; 6379 unless the URL names another port.
        port: u16,
        /// The certificates with which server and client authenticate each other.
        tls: TlsSettings,
    },
    /// A Unix socket, from a `unix://` URL.
    Unix {
        /// The absolute path of the socket.
        path: PathBuf,
    },
    /// Sentinels or cluster nodes, from a `redis+sentinel://` or `redis+cluster://` URL.
    Group(Box<Group>),
}

impl Address {
    pub(super) fn network(host: &str, port: u16, tls: Option<&TlsSettings>) -> Self {
        let host = host.to_owned();
        match tls {
            Some(tls) => Self::Tls { host, port, tls: tls.clone() },
            None => Self::Tcp { host, port },
        }
    }

    /// The settings for TLS, if any connection of this voter uses it.
    #[must_use]
    pub fn tls(&self) -> Option<&TlsSettings> {
        match self {
            Self::Tls { tls, .. } => Some(tls),
            Self::Group(group) => (group.servers_use_tls || group.members_use_tls).then_some(&group.tls),
            Self::Tcp { .. } | Self::Unix { .. } => None,
        }
    }
}

/// Sentinels or nodes of a cluster, which say where the voter's server is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Group {
    /// The name of the primary at the Sentinels; `None` for a cluster.
    pub primary_name: Option<String>,
    pub(super) members: Vec<(String, u16)>,
    pub(super) members_use_tls: bool,
    pub(super) servers_use_tls: bool,
    pub(super) tls: TlsSettings,
}

impl Group {
    /// How many Sentinels or nodes a URL must name for their majority to confirm the primary. With fewer, the
    /// loss of one would make the voter unusable.
    const MIN_WITNESSES: usize = 3;

    /// The addresses of the Sentinels or nodes that the URL names.
    pub fn members(&self) -> impl Iterator<Item = Address> {
        self.members.iter().map(|(host, port)| self.member(host, *port))
    }

    /// Whether a response of the server counts only if a majority of the Sentinels or nodes confirms that
    /// server as the primary.
    #[must_use]
    pub fn has_witnesses(&self) -> bool {
        self.primary_name.is_some() || self.members.len() >= Self::MIN_WITNESSES
    }

    /// Whether Sentinels that the URL does not name are queried, too. In a URL with fewer than three
    /// Sentinels, an address may be a balancer for all of them.
    #[must_use]
    pub fn discovers_sentinels(&self) -> bool {
        self.primary_name.is_some() && self.members.len() < Self::MIN_WITNESSES
    }

    /// The address of a Sentinel that another Sentinel has listed.
    pub(super) fn member(&self, host: &str, port: u16) -> Address {
        Address::network(host, port, self.members_use_tls.then_some(&self.tls))
    }

    /// The address of a server that a Sentinel or cluster node has reported.
    pub(super) fn server(&self, host: &str, port: u16) -> Address {
        Address::network(host, port, self.servers_use_tls.then_some(&self.tls))
    }

    /// The cluster that this address names, or to which its server belongs.
    pub(super) fn from_cluster_address(address: &Address) -> Option<Self> {
        if let Address::Group(group) = address {
            return Some(Self::clone(group));
        }
        let (Address::Tcp { host, port } | Address::Tls { host, port, .. }) = address else { return None };
        let tls = address.tls();
        Some(Self {
            primary_name: None,
            members: vec![(host.clone(), *port)],
            members_use_tls: tls.is_some(),
            servers_use_tls: tls.is_some(),
            tls: tls.cloned().unwrap_or_default(),
        })
    }
}

/// User and password. If all fields are absent, the login uses the server's default user without a password.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Credentials {
    /// The ACL user; `None` for `default`.
    pub username: Option<String>,
    /// The source of the password.
    pub password: Option<PasswordSource>,
    /// A file with the password to try if the current password is refused, for password rotation. The file
    /// may be absent.
    pub previous_password_file: Option<PathBuf>,
    /// The ACL user at the Sentinels.
    pub sentinel_username: Option<String>,
    /// The password for the Sentinels. The servers' password is never sent to a Sentinel.
    pub sentinel_password: Option<PasswordSource>,
}

/// The source of a password.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PasswordSource {
    /// A password that is given directly, as in the URL.
    Literal(Secret),
    /// An environment variable; a line end after the password is ignored.
    Env(String),
    /// A file; a line end after the password is ignored.
    File(PathBuf),
}

/// How the server's certificate is verified, and which certificate the client presents.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TlsSettings {
    /// A file with the only trusted certificate authorities; `None` uses the operating system's store.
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
    /// The file with the private key of the client's certificate.
    pub key_file: PathBuf,
}

/// The passwords to log in with.
pub(super) struct Passwords {
    pub(super) current: Option<Secret>,
    /// The password to try if `current` is refused.
    pub(super) previous: Option<Secret>,
    /// Why the password's file cannot be read; `current` is then the last known password.
    pub(super) unreadable: Option<VoterError>,
}

impl Credentials {
    /// Takes the Sentinels' user and password from a voter's URL.
    ///
    /// # Errors
    ///
    /// The Sentinels' user or password is set both in the URL and in `self`, or a user has no password.
    pub fn add_for_sentinels(&mut self, from_url: &Self) -> Result<(), InvalidText> {
        let refuse = |rule: &str, remedy| Err(InvalidText { rule: rule.to_owned(), remedy });
        if self.sentinel_username.is_some() && from_url.sentinel_username.is_some()
            || self.sentinel_password.is_some() && from_url.sentinel_password.is_some()
        {
            let rule = "has a user or password for the Sentinels, and the settings have one, too";
            return refuse(rule, "remove one of the two");
        }
        self.sentinel_username = self.sentinel_username.take().or_else(|| from_url.sentinel_username.clone());
        self.sentinel_password = self.sentinel_password.take().or_else(|| from_url.sentinel_password.clone());
        if self.sentinel_username.is_some() && self.sentinel_password.is_none() {
            let remedy =
                "give auth.sentinelPasswordFile (sentinel_password_file), or ?sentinel_password= in the URL";
            return refuse("has a user for the Sentinels, but no password", remedy);
        }
        Ok(())
    }

    pub(super) fn for_sentinels(&self) -> Self {
        Self {
            username: self.sentinel_username.clone(),
            password: self.sentinel_password.clone(),
            ..Self::default()
        }
    }

    /// Reads the passwords to try; if there are none, the login has no password. If the file can no longer be
    /// read, the `last` known password is used. The error is [`VoterErrorKind::Credentials`]; a missing
    /// previous password counts as absent.
    pub(super) async fn passwords(&self, last: Option<Secret>) -> Result<Passwords, VoterError> {
        let mut unreadable = None;
        let Self { password, previous_password_file, .. } = self;
        let current = match password {
            None => None,
            Some(PasswordSource::Literal(secret)) => Some(secret.clone()),
            Some(PasswordSource::Env(name)) => Some(
                std::env::var(name).map(|password| Secret::new(files::without_line_end(&password))).map_err(
                    |_| unreadable_password_error(format!("the variable {name} is not set, or not text")),
                )?,
            ),
            Some(PasswordSource::File(file)) => match (read_secret(file).await, last) {
                (Ok(secret), _) => Some(secret),
                (Err(error), None) => return Err(error),
                (Err(error), Some(last)) => {
                    unreadable = Some(error);
                    Some(last)
                }
            },
        };

        let previous = match previous_password_file {
            Some(file) => read_secret(file).await.ok(),
            None => None,
        };
        let previous = previous.filter(|previous| Some(previous) != current.as_ref());

        Ok(Passwords { current, previous, unreadable })
    }
}

pub(super) async fn read_secret(file: &Path) -> Result<Secret, VoterError> {
    read(file, files::read_password).await.map(Secret::new).map_err(unreadable_password_error)
}

fn unreadable_password_error(what: String) -> VoterError {
    VoterError::with(VoterErrorKind::Credentials, what)
}
