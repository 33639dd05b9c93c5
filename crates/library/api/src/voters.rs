//! The voters of a program's elections, and the connections to them.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use quorate_host::files::{self, FileError};
use quorate_host::sync::Mutex;
use quorate_proto::TrustServers;
use quorate_redis::{
    Credentials, Endpoint, Listed, PasswordSource, Secret, TlsIdentity, TlsSettings, Voter, VoterLists,
    VoterSettings, check_voter,
};
use quorate_runtime::admission::Admission;
use quorate_steering::Node;
use quorate_validation::{
    CredentialsError, Duplicate, SINGLE_VOTER_NAME, SINGLE_VOTER_WARNING, check_voter_count, duplicates,
    lacks_password, merge_credentials, with_former_voters,
};

use super::builder::Defaults;
use super::error::Error;
use super::lock::{HeldLocks, LocalQueues, WatchedLockNames};

/// The independent Redis servers that grant leases, and one connection to each.
///
/// Clones share the connections, and any number of elections may use them. Nothing is connected before the
/// first election needs it, and a server that is down at the start is not an error.
#[derive(Clone)]
pub struct Voters {
    all: Arc<[Voter]>,
    /// For each key prefix in use, the `Node` that runs this program's elections and locks.
    nodes: Arc<Mutex<BTreeMap<String, Node>>>,
    /// The limiter of concurrent requests, which all `nodes` share.
    pub(super) admission: Admission,
    /// The locks that this program holds at these voters.
    pub(super) held: Arc<HeldLocks>,
    pub(super) local_queues: Arc<LocalQueues>,
    /// The names that running `lock_all` calls watch before taking them.
    pub(super) watched: Arc<WatchedLockNames>,
    /// The defaults for settings that the builder of an election or a lock leaves unset.
    pub(super) defaults: Arc<Defaults>,
}

impl Voters {
    /// Creates voters from pairs of a name and a URL: `redis://host:port`, `rediss://host:port` or
    /// `unix:///path`, each with `user:password@`, a database and the options of redis-py if needed,
    /// percent-encoded. A primary under Sentinel is `redis+sentinel://s1:26379,s2:26379,s3:26379/NAME`, a
    /// cluster `redis+cluster://n1:6379,n2:6379,n3:6379`.
    ///
    /// There must be one, three, five, seven or nine voters. Their names are written into the voters' records
    /// and must be the same at all candidates. A voter keeps its name for good.
    ///
    /// ```
    /// # use quorate_api as quorate;
    /// let voters = quorate::Voters::new([
    ///     ("a", "redis://redis-a:6379"),
    ///     ("b", "redis://redis-b:6379"),
    ///     ("c", "redis://redis-c:6379"),
    /// ])?;
    /// assert!(voters.names().eq(["a", "b", "c"]));
    /// # Ok::<(), quorate::Error>(())
    /// ```
    ///
    /// # Errors
    ///
    /// [`Error::Setting`] for the first invalid setting.
    pub fn new<N: Into<String>, U: Into<String>>(
        voters: impl IntoIterator<Item = (N, U)>,
    ) -> Result<Self, Error> {
        voters.into_iter().fold(Self::builder(), |builder, (name, url)| builder.voter(name, url)).build()
    }

    /// Creates a single voter, which gets the name `a`, as in the `quorate` program and in Python. For the
    /// URL see [`Self::new`].
    ///
    /// One voter tolerates no fault, so a warning is logged. Nobody leads while the server is down, or for
    /// about one TTL after a failover. A holder survives a restart of up to a third of its TTL. Never use one
    /// voter of a longer list alone: that could elect a second leader.
    ///
    /// ```
    /// # use quorate_api as quorate;
    /// let voters = quorate::Voters::from_url("redis://localhost:6379")?;
    /// # Ok::<(), quorate::Error>(())
    /// ```
    ///
    /// # Errors
    ///
    /// [`Error::Setting`] if the URL is invalid.
    pub fn from_url(url: impl Into<String>) -> Result<Self, Error> {
        Self::new([(SINGLE_VOTER_NAME, url)])
    }

    pub(super) fn from_connections(voters: impl Iterator<Item = Voter>) -> Self {
        Self {
            all: voters.collect(),
            nodes: Arc::default(),
            admission: Admission::default(),
            held: Arc::default(),
            local_queues: Arc::default(),
            watched: Arc::default(),
            defaults: Arc::default(),
        }
    }

    /// Creates voters that reuse an existing node and its admission control.
    pub(super) fn from_node(voters: &[Voter], key_prefix: &str, node: Node) -> Self {
        let admission = node.admission().clone();
        let nodes = Arc::new(Mutex::new(BTreeMap::from([(key_prefix.to_owned(), node)])));
        Self { nodes, admission, ..Self::from_connections(voters.iter().cloned()) }
    }

    /// Creates a builder for voters with more settings: credentials, certificates, or former voters.
    pub fn builder() -> VotersBuilder {
        VotersBuilder::default()
    }

    /// The voters' names, in the order in which they were given, without voters that are only
    /// [former](VotersBuilder::former_voter).
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.all.iter().filter(|voter| voter.listed() != Listed::Former).map(Voter::name)
    }

    pub(super) fn trust(&self) -> TrustServers {
        self.all.first().map_or_default(Voter::trust)
    }

    /// The node that runs this program's elections under `key_prefix`, created on first use.
    pub(super) fn node(&self, key_prefix: &str) -> Node {
        let mut nodes = self.nodes.lock();
        if let Some(node) = nodes.get(key_prefix) {
            return node.clone();
        }
        let node =
            Node::new(&self.all, VoterLists::from_voters(&self.all), key_prefix, self.admission.clone());
        nodes.insert(key_prefix.to_owned(), node.clone());
        node
    }
}

impl fmt::Debug for Voters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map()
            .entries(self.all.iter().map(|voter| (voter.name(), voter.address().to_string())))
            .finish()
    }
}

/// Builds [`Voters`]. Credentials and certificates apply to all voters. A URL may bring a user and a password
/// of its own, unless the builder also sets them.
///
/// ```
/// # use quorate_api as quorate;
/// # let password = "secret";
/// let voters = quorate::Voters::builder()
///     .voter("a", "rediss://redis-a")
///     .voter("b", "rediss://redis-b")
///     .voter("c", "rediss://redis-c")
///     .username("quorate")
///     .password(password)
///     .build()?;
/// # Ok::<(), quorate::Error>(())
/// ```
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct VotersBuilder {
    voters: Vec<(String, Url)>,
    former_voters: Vec<(String, Url)>,
    credentials: Credentials,
    tls: TlsSettings,
    is_single_allowed: bool,
    trust: TrustServers,
}

/// A URL, which may contain a password.
#[derive(Clone)]
struct Url(String);

impl fmt::Debug for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a URL")
    }
}

impl VotersBuilder {
    /// Adds a voter. See [`Voters::new`] for names and URLs.
    pub fn voter(mut self, name: impl Into<String>, url: impl Into<String>) -> Self {
        self.voters.push((name.into(), Url(url.into())));
        self
    }

    /// Adds a voter to the list that is being replaced. Give that whole list: a name in both lists is one
    /// server. A lease needs a majority of each list until all programs have both lists and
    /// `quorate change-voters` has run.
    ///
    /// ```
    /// # use quorate_api as quorate;
    /// // From one server to three.
    /// let voters = quorate::Voters::builder()
    ///     .voter("a", "redis://redis-a")
    ///     .voter("b", "redis://redis-b")
    ///     .voter("c", "redis://redis-c")
    ///     .former_voter("a", "redis://redis-a")
    ///     .build()?;
    /// # Ok::<(), quorate::Error>(())
    /// ```
    pub fn former_voter(mut self, name: impl Into<String>, url: impl Into<String>) -> Self {
        self.former_voters.push((name.into(), Url(url.into())));
        self
    }

    /// Sets the ACL user. Without this setting, the server's default user is used.
    pub fn username(mut self, name: impl Into<String>) -> Self {
        self.credentials.username = Some(name.into());
        self
    }

    /// Sets a fixed password. Use [`Self::password_file`] for a password that changes while the program runs.
    pub fn password(mut self, password: impl Into<String>) -> Self {
        self.credentials.password = Some(PasswordSource::Literal(Secret::new(password)));
        self
    }

    /// Reads the password from a file. When the file changes, open connections log in again.
    pub fn password_file(mut self, file: impl Into<PathBuf>) -> Self {
        self.credentials.password = Some(PasswordSource::File(file.into()));
        self
    }

    /// A file with the previous password, which is tried if the present one is refused: for the rotation of
    /// passwords.
    pub fn previous_password_file(mut self, file: impl Into<PathBuf>) -> Self {
        self.credentials.previous_password_file = Some(file.into());
        self
    }

    /// Sets the ACL user at the Sentinels. Without this setting, the Sentinels' default user is used.
    pub fn sentinel_username(mut self, name: impl Into<String>) -> Self {
        self.credentials.sentinel_username = Some(name.into());
        self
    }

    /// Sets the Sentinels' password. The servers' password is never sent to Sentinels.
    pub fn sentinel_password(mut self, password: impl Into<String>) -> Self {
        self.credentials.sentinel_password = Some(PasswordSource::Literal(Secret::new(password)));
        self
    }

    /// Reads the Sentinels' password from a file, which may change while the program runs.
    pub fn sentinel_password_file(mut self, file: impl Into<PathBuf>) -> Self {
        self.credentials.sentinel_password = Some(PasswordSource::File(file.into()));
        self
    }

    /// A PEM file with the only authorities to trust for `rediss://`; by default those of the operating
    /// system.
    pub fn ca_file(mut self, file: impl Into<PathBuf>) -> Self {
        self.tls.ca_file = Some(file.into());
        self
    }

    /// PEM files with the program's certificate chain and its key, for servers that ask for a client
    /// certificate.
    pub fn client_certificate(mut self, chain: impl Into<PathBuf>, key: impl Into<PathBuf>) -> Self {
        self.tls.identity = Some(TlsIdentity { cert_file: chain.into(), key_file: key.into() });
        self
    }

    /// The name that the servers' certificates must bear, if not the host of the URL.
    pub fn server_name(mut self, name: impl Into<String>) -> Self {
        self.tls.server_name = Some(name.into());
        self
    }

    /// Accepts [one voter](Voters::from_url) without logging a warning.
    pub fn allow_single_voter(mut self) -> Self {
        self.is_single_allowed = true;
        self
    }

    /// Sets how far the servers' data and clocks are trusted: not at all by default. [`TrustServers::Data`]
    /// is for services that hide `INFO` from scripts, [`TrustServers::All`] for tests and for locks that only
    /// save work. Both are less safe, and all clients of a key prefix need the same mode.
    pub fn trust_servers(mut self, trust: TrustServers) -> Self {
        self.trust = trust;
        self
    }

    /// Validates all settings, and creates the voters. Each file is read once, so that a missing file is
    /// reported now.
    ///
    /// # Errors
    ///
    /// [`Error::Setting`] for the first invalid setting.
    pub fn build(self) -> Result<Voters, Error> {
        self.check_count()?;
        self.check_files()?;
        let mut all = Vec::with_capacity(self.voters.len());
        for (name, url) in &self.voters {
            let settings = self.settings(name, url)?;
            if let Some(duplicate) = duplicates(&settings, &all).next() {
                return Err(duplicate_error(duplicate).with_value(name));
            }
            all.push(settings);
        }
        let former = self.former_voters.iter().map(|(name, url)| self.settings(name, url));
        let all = with_former_voters(all, former.collect::<Result<_, _>>()?)
            .map_err(|invalid| Error::setting("former_voters", invalid.rule, invalid.remedy))?;
        if let Some(risk) = quorate_validation::risk_of_trust(self.trust) {
            tracing::warn!(setting = "trust_servers", value = self.trust.word(), "reduced safety: {risk}");
        }
        if self.voters.len() == 1 && !self.is_single_allowed {
            tracing::warn!("reduced safety: {SINGLE_VOTER_WARNING}");
        }
        Ok(Voters::from_connections(all.into_iter().map(Voter::new)))
    }

    fn check_count(&self) -> Result<(), Error> {
        check_voter_count(self.voters.len()).map_err(|_| {
            let rule = format!("must be 1, 3, 5, 7 or 9, and {} given", plural(self.voters.len()));
            let remedy = "an even number tolerates no more failures than the odd one below it, and more than 9 are slow";
            Error::setting("voters", rule, remedy)
        })
    }

    fn check_files(&self) -> Result<(), Error> {
        let unreadable = |setting: &str, file: &PathBuf, error: FileError| {
            Error::setting(setting, error.to_string(), error.remedy()).with_value(&file.display().to_string())
        };
        if let Some(PasswordSource::File(file)) = &self.credentials.password {
            files::read_password(file).map_err(|error| unreadable("password_file", file, error))?;
        }
        if let Some(PasswordSource::File(file)) = &self.credentials.sentinel_password {
            files::read_password(file).map_err(|error| unreadable("sentinel_password_file", file, error))?;
        }
        if let Some(file) = &self.tls.ca_file {
            files::read_certificates(file).map_err(|error| unreadable("ca_file", file, error))?;
        }
        if let Some(TlsIdentity { cert_file, key_file }) = &self.tls.identity {
            let setting = "client_certificate";
            files::read_certificates(cert_file).map_err(|error| unreadable(setting, cert_file, error))?;
            files::read_private_key(key_file).map_err(|error| unreadable(setting, key_file, error))?;
        }
        Ok(())
    }

    fn settings(&self, name: &str, url: &Url) -> Result<VoterSettings, Error> {
        check_voter(name).map_err(|invalid| {
            // Hide a name that contains `@`: it may be a misplaced URL with a password.
            let shown = if name.contains('@') { "…" } else { name };
            Error::invalid("voter", shown, invalid)
        })?;

        let (mut endpoint, from_url) = Endpoint::parse(&url.0).map_err(|error| Error::url(name, error))?;
        endpoint.add_tls(&self.tls).map_err(|error| Error::url(name, error))?;

        let given_twice = |part: &str| {
            let rule = format!("has a {part}, and one is given for all voters");
            Error::setting(format!("the URL of voter {name}"), rule, "remove one of the two")
        };
        let credentials =
            merge_credentials(self.credentials.clone(), from_url).map_err(|error| match error {
                CredentialsError::TwoUsernames => given_twice("username"),
                CredentialsError::TwoPasswords => given_twice("password"),
                CredentialsError::Sentinels(invalid) => Error::url(name, invalid),
            })?;

        if lacks_password(&credentials) {
            return Err(Error::setting(
                "username",
                "needs a password",
                "give password_file or password; in a URL it follows a colon: redis://:PASSWORD@HOST",
            ));
        }

        Ok(VoterSettings {
            name: name.to_owned(),
            endpoint,
            credentials,
            trust: self.trust,
            listed: Listed::Present,
        })
    }
}

fn duplicate_error(duplicate: Duplicate<'_>) -> Error {
    match duplicate {
        Duplicate::Name => Error::setting("voter", "must have a name of its own", "rename one of the two"),
        Duplicate::Server(first) => {
            let server = first.endpoint.address.server();
            let rule = format!("must be a server of its own, and {} is {server} already", first.name);
            let remedy =
                "give each voter its own server: another database or scheme is still the same server";
            Error::setting("voter", rule, remedy)
        }
    }
}

fn plural(count: usize) -> String {
    match count {
        0 => "none is".to_owned(),
        count => format!("{count} are"),
    }
}
