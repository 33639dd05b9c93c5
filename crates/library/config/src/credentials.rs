//! Reads the sections `auth` and `tls`, which apply to all voters or to one voter.
//!
//! A voter's own keys override the common ones one by one, except for those that belong together. Its own
//! password replaces the common password *and* the common previous password, which would otherwise be sent to
//! a server that it is not meant for. Its own certificate replaces the common certificate and key.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use quorate_host::files::{self, FileError};
use quorate_redis::{Credentials, PasswordSource, TlsIdentity, TlsSettings};

use super::environment::Environment;
use super::problem::{Problem, ProblemRecorded, Problems};
use super::validator::validated_file_path;
use super::values::{SourcedValue, SourcedValues};

/// A voter's own credentials, completed by the common ones.
pub(super) fn credentials_with_defaults(own: Credentials, common: &Credentials) -> Credentials {
    let (password, previous_password_file) = match own.password {
        Some(password) => (Some(password), own.previous_password_file),
        None => (common.password.clone(), common.previous_password_file.clone()),
    };
    let username = own.username.or_else(|| common.username.clone());
    let sentinel_username = own.sentinel_username.or_else(|| common.sentinel_username.clone());
    let sentinel_password = own.sentinel_password.or_else(|| common.sentinel_password.clone());
    Credentials { username, password, previous_password_file, sentinel_username, sentinel_password }
}

/// A voter's own TLS settings, completed by the common ones.
pub(super) fn tls_with_defaults(own: TlsSettings, common: &TlsSettings) -> TlsSettings {
    TlsSettings {
        ca_file: own.ca_file.or_else(|| common.ca_file.clone()),
        identity: own.identity.or_else(|| common.identity.clone()),
        server_name: own.server_name.or_else(|| common.server_name.clone()),
    }
}

/// A part of the configuration that may have the keys `auth` and `tls`: the top level, or one voter.
pub(super) struct AuthSection<'a> {
    /// The prefix of this section's keys in messages: empty, or such as `voters[0].`.
    pub(super) label: &'a str,
    pub(super) entries: &'a SourcedValues,
    pub(super) environment: &'a Environment,
}

impl AuthSection<'_> {
    fn entry(&self, key: &str) -> Option<&SourcedValue> {
        self.entries.get(key).filter(|entry| !entry.value.is_empty())
    }

    fn name(&self, key: &str) -> String {
        format!("{}{key}", self.label)
    }

    /// Whether this section sets any key that begins with `mapping`.
    pub(super) fn has_keys_under(&self, mapping: &str) -> bool {
        self.entries.iter().any(|(key, entry)| key.starts_with(mapping) && !entry.value.is_empty())
    }

    /// The password that this section gives by a file or a variable. If both keys are set, the source with
    /// the higher precedence wins.
    fn password(&self, keys: [&str; 2]) -> Result<Option<PasswordSource>, Problem> {
        let [file_key, variable_key] = keys;
        let in_file = |file| {
            let path = self.password_file(file_key, file, files::read_password)?;
            Ok(Some(PasswordSource::File(path)))
        };
        match (self.entry(file_key), self.entry(variable_key)) {
            (None, None) => Ok(None),
            (Some(file), Some(variable)) if file.origin.overrides(&variable.origin) => in_file(file),
            (Some(file), Some(variable)) if variable.origin.overrides(&file.origin) => {
                self.password_in_variable(keys, variable)
            }
            (Some(file), Some(_)) => {
                let rule = format!("cannot be combined with {variable_key}");
                Err(Problem::new(self.name(file_key), rule, "keep one of the two").at(&file.origin))
            }
            (Some(file), None) => in_file(file),
            (None, Some(variable)) => self.password_in_variable(keys, variable),
        }
    }

    fn password_file<T>(
        &self,
        key: &str,
        entry: &SourcedValue,
        read: fn(&Path) -> Result<T, FileError>,
    ) -> Result<PathBuf, Problem> {
        let checked = validated_file_path(&self.name(key), entry, read);
        // Omit a value without a slash from the message, because it may be the password itself.
        checked.map_err(|problem| if entry.value.contains('/') { problem } else { problem.without_value() })
    }

    fn password_in_variable(
        &self,
        [file_key, key]: [&str; 2],
        entry: &SourcedValue,
    ) -> Result<Option<PasswordSource>, Problem> {
        // Omit the value from the messages, because it may be the password itself.
        let problem = |rule, remedy: &str| Problem::new(self.name(key), rule, remedy).at(&entry.origin);
        let is_name = |c: char| c.is_ascii_uppercase() || c.is_ascii_digit() || c == '_';
        if !entry.value.chars().all(is_name) {
            let rule = "must be the name of an environment variable, of A to Z, 0 to 9 and `_`";
            return Err(problem(rule, "put the password into a variable and give its name here"));
        }
        let name = &entry.value;
        let (rule, remedy) = if self.environment.text(name).is_some() {
            return Ok(Some(PasswordSource::Env(name.clone())));
        } else if self.environment.raw(name).is_some() {
            ("names a variable that is not text in UTF-8", "put the password into it in UTF-8")
        } else if self.environment.has(name) {
            ("names a variable that is empty", "put the password into it")
        } else {
            ("names a variable that is not set", "set it")
        };
        Err(problem(rule, &format!("{remedy}, or use {file_key}")))
    }

    pub(super) fn auth(&self, problems: &mut Problems) -> Option<Credentials> {
        let password = problems.record(self.password(["auth.passwordFile", "auth.passwordEnv"]));
        let sentinel_password =
            problems.record(self.password(["auth.sentinelPasswordFile", "auth.sentinelPasswordEnv"]));

        let previous = self.entry("auth.previousPasswordFile");
        // The file of the previous password is empty or missing before the first rotation, and after the old
        // password was revoked. A value that names no existing directory is a mistake, and may be the
        // password itself.
        let may_be_absent = |path: &Path| match files::read_password(path) {
            Ok(_) | Err(FileError::Empty) => Ok(()),
            Err(FileError::Unreadable(error))
                if error.kind() == ErrorKind::NotFound && path.parent().is_some_and(Path::is_dir) =>
            {
                Ok(())
            }
            Err(error) => Err(error),
        };
        let previous = previous
            .map(|entry| self.password_file("auth.previousPasswordFile", entry, may_be_absent))
            .transpose();
        let previous = problems.record(previous);

        let [username, sentinel_username] = ["auth.username", "auth.sentinelUsername"].map(|key| {
            let rule = "must not contain blanks or line ends, because Redis allows none in a username";
            let is_name = |name: &str| !name.contains(char::is_whitespace);
            problems.record(self.text(key, is_name, [rule, "write the name alone"]))
        });

        let auth = Credentials {
            username: username?,
            password: password?,
            previous_password_file: previous?,
            sentinel_username: sentinel_username?,
            sentinel_password: sentinel_password?,
        };

        if let (Some(_), None) = (&auth.previous_password_file, &auth.password) {
            let remedy = "give auth.passwordFile or auth.passwordEnv too";
            let key = self.name("auth.previousPasswordFile");
            problems.push(Problem::new(key, "needs the current password, too", remedy));
            return None;
        }

        Some(auth)
    }

    pub(super) fn tls(&self, problems: &mut Problems) -> Option<TlsSettings> {
        let ca_file = self.readable_path("tls.caFile", files::read_certificates, problems);
        let cert_file = self.readable_path("tls.certFile", files::read_certificates, problems);
        let key_file = self.readable_path("tls.keyFile", files::read_private_key, problems);

        let identity = match (cert_file.ok()?, key_file.ok()?) {
            (None, None) => None,
            (Some(cert_file), Some(key_file)) => Some(TlsIdentity { cert_file, key_file }),
            (cert_file, _) => {
                let (given, missing) = if cert_file.is_some() {
                    ("tls.certFile", "tls.keyFile")
                } else {
                    ("tls.keyFile", "tls.certFile")
                };
                let rule = format!("needs {missing}, too");
                problems.push(Problem::new(self.name(given), rule, "give both, or neither"));
                return None;
            }
        };

        let server_name = problems.record(self.text(
            "tls.serverName",
            |name| rustls::pki_types::ServerName::try_from(name).is_ok(),
            ["must be a DNS name or an IP address", "give the name that is in the voters' certificates"],
        ))?;

        Some(TlsSettings { ca_file: ca_file.ok()?, identity, server_name })
    }

    /// Returns the value of `key`, or a problem with `rule` and `remedy` if `is_allowed` rejects the value.
    fn text(
        &self,
        key: &str,
        is_allowed: impl Fn(&str) -> bool,
        [rule, remedy]: [&str; 2],
    ) -> Result<Option<String>, Problem> {
        match self.entry(key) {
            Some(entry) if !is_allowed(&entry.value) => {
                Err(Problem::new(self.name(key), rule, remedy).with_value(&entry.value).at(&entry.origin))
            }
            entry => Ok(entry.map(|entry| entry.value.clone())),
        }
    }

    /// The path, if the key is given and `read` accepts its file.
    fn readable_path<T>(
        &self,
        key: &str,
        read: fn(&Path) -> Result<T, FileError>,
        problems: &mut Problems,
    ) -> Result<Option<PathBuf>, ProblemRecorded> {
        let Some(entry) = self.entry(key) else { return Ok(None) };
        problems.record(validated_file_path(&self.name(key), entry, read)).map(Some).ok_or(ProblemRecorded)
    }
}
