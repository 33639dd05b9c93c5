//! Temporary directories for the files of child processes.

use std::io;
use std::path::{Path, PathBuf};

use super::LocalServerError;

/// A temporary directory that is removed with its contents on drop.
#[derive(Debug)]
pub struct TemporaryDirectory(PathBuf);

impl TemporaryDirectory {
    /// Creates an empty directory with a random name in the system's temporary directory.
    ///
    /// # Errors
    ///
    /// If the directory cannot be created.
    pub fn new() -> Result<Self, LocalServerError> {
        let system_error = |source| LocalServerError::System { what: "cannot make a directory", source };
        let number = getrandom::u64().map_err(|error| system_error(io::Error::other(error.to_string())))?;
        let path = std::env::temp_dir().join(format!("quorate-{number:016x}"));
        let named = |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", path.display()));
        std::fs::create_dir(&path).map_err(|error| system_error(named(error)))?;
        Ok(Self(path))
    }

    /// The directory's path, valid until this value is dropped.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for TemporaryDirectory {
    fn drop(&mut self) {
        // Ignore errors: a leftover directory is harmless.
        let _ = std::fs::remove_dir_all(&self.0);
    }
}
