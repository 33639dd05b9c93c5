//! Reads files that the configuration names: secrets, certificates, and the configuration itself. Also
//! replaces files.
//!
//! Loading the configuration reads each file once, so that a missing file is reported at startup instead of
//! at the first rotation. Secrets and certificates are read again for every connection to a voter. All
//! functions except [`store`] block.
//!
//! Text may be in UTF-8, or in UTF-16 with a byte-order mark, which Windows PowerShell writes.

use std::fs::File;
use std::fs::{self, OpenOptions};
use std::io::Write;
use std::io::{self, Read};
use std::os::unix::fs::FileTypeExt;
use std::path::{Path, PathBuf};

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

/// The maximum size of a file to read. The largest file in use, a bundle of all public certificate
/// authorities, has about 230 KiB.
pub const FILE_LIMIT_BYTES: u64 = 1024 * 1024;

/// Marks a key in PEM that needs a passphrase.
const ENCRYPTED_KEY_MARKER: &[u8] = b"ENCRYPTED";

/// Why a file cannot be used. Each message is worded to follow the file's name, as in "… is empty".
#[derive(Debug, thiserror::Error)]
pub enum FileError {
    /// The file does not exist, is not a regular file, is too large, or may not be read.
    #[error("cannot be read, {0}")]
    Unreadable(#[source] io::Error),
    /// The file is a pipe. A pipe can be read only once, but the file is needed for every connection.
    #[error("is a pipe, and it is read again at every connection")]
    Pipe,
    /// The password file does not contain valid text.
    #[error("is not text in UTF-8, or in UTF-16 with a byte-order mark")]
    NotText,
    /// The password file is empty.
    #[error("is empty")]
    Empty,
    /// The file contains no certificate, or a malformed certificate.
    #[error("holds no certificate in PEM")]
    NoCertificate,
    /// The file contains no private key in PEM format.
    #[error("holds no private key in PEM")]
    NoPrivateKey,
    /// A private key that needs a passphrase.
    #[error("holds a private key that is encrypted")]
    EncryptedKey,
}

impl FileError {
    /// Advice for the user on how to fix the error.
    #[must_use]
    pub fn remedy(&self) -> &'static str {
        match self {
            Self::Unreadable(_) => "give the path of a file that this process may read",
            Self::Pipe => "write it to a file, and give the path of that",
            Self::NotText => "write the password into it in UTF-8, and nothing else",
            Self::Empty => "write the password into it, and nothing else",
            Self::EncryptedKey => {
                "write the key without its passphrase to another file, by `openssl pkey -in KEY -out NEW`, and name that"
            }
            Self::NoCertificate => {
                "give the path of a PEM file, with a line -----BEGIN CERTIFICATE-----. Convert DER or a TRUSTED CERTIFICATE by \
                 `openssl x509 -in FILE -out NEW`, PKCS #12 by `openssl pkcs12 -in FILE -nodes -out NEW`"
            }
            Self::NoPrivateKey => {
                "give the path of a PEM file, with a line -----BEGIN PRIVATE KEY-----. Convert DER by \
                 `openssl pkey -in FILE -out NEW`, PKCS #12 by `openssl pkcs12 -in FILE -nodes -out NEW`"
            }
        }
    }
}

/// Reads a whole file of at most [`FILE_LIMIT_BYTES`].
///
/// # Errors
///
/// If the file cannot be read, is too large, or is not a regular file.
pub fn read(path: &Path) -> io::Result<Vec<u8>> {
    #[cfg(feature = "simulation")]
    if let Some(process) = crate::simulated::current() {
        return process.read_file(path).ok_or(io::ErrorKind::NotFound.into());
    }
    read_at_most(path, FILE_LIMIT_BYTES)
}

/// Reads a whole file of at most `limit_bytes`.
///
/// # Errors
///
/// As [`read`].
pub fn read_at_most(path: &Path, limit_bytes: u64) -> io::Result<Vec<u8>> {
    if !std::fs::metadata(path)?.is_file() {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, "it is not a regular file"));
    }
    read_to_end(path, limit_bytes)
}

/// Like [`read`], but also accepts a pipe (`/dev/stdin`, or `<(…)` in a shell), and blocks until the writer
/// closes the pipe. Use this function only for files that are read once.
///
/// # Errors
///
/// As [`read`].
pub fn read_once(path: &Path) -> io::Result<Vec<u8>> {
    if is_pipe(path) { read_to_end(path, FILE_LIMIT_BYTES) } else { read(path) }
}

/// Puts a text back into the pipe that it was read from, for a child that opens the same path.
///
/// # Errors
///
/// If the pipe cannot be written to, or has no room for all of the text.
pub fn refill_pipe(path: &Path, text: &[u8]) -> io::Result<()> {
    use std::os::unix::fs::OpenOptionsExt;
    let flags = nix::fcntl::OFlag::O_NONBLOCK.bits();
    OpenOptions::new().write(true).custom_flags(flags).open(path)?.write_all(text)
}

/// Whether `path` refers to a pipe.
#[must_use]
pub fn is_pipe(path: &Path) -> bool {
    std::fs::metadata(path).is_ok_and(|metadata| metadata.file_type().is_fifo())
}

fn read_to_end(path: &Path, limit_bytes: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    File::open(path)?.take(limit_bytes + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > limit_bytes {
        let message = format!("it is longer than {} KiB", limit_bytes / 1024);
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, message));
    }
    Ok(bytes)
}

/// Replaces a file atomically. Readers see either the complete old file or the complete new file, and an
/// error leaves the old file in place. `fill` writes to a temporary file in the same directory. The temporary
/// name is random, so nobody can plant a link there, and two processes never write to one file.
///
/// # Errors
///
/// The system's error.
pub fn replace(path: &Path, fill: impl FnOnce(&mut File) -> io::Result<()>) -> io::Result<()> {
    let name = path.file_name().ok_or(io::ErrorKind::InvalidInput)?.to_string_lossy();
    let number = getrandom::u64().map_err(|error| io::Error::other(error.to_string()))?;
    let fresh = path.with_file_name(format!(".{name}.{number:016x}"));
    let mut new = OpenOptions::new().write(true).create_new(true).open(&fresh)?;
    fill(&mut new).and_then(|()| fs::rename(&fresh, path)).inspect_err(|_| {
        // Ignore a failed cleanup, so that the original error is reported.
        let _ = fs::remove_file(&fresh);
    })
}

/// Atomically replaces a file with `bytes`, by running [`replace`] on tokio's blocking pool.
///
/// # Errors
///
/// The system's error.
pub async fn store(path: PathBuf, bytes: Vec<u8>) -> io::Result<()> {
    #[cfg(feature = "simulation")]
    if let Some(process) = crate::simulated::current() {
        process.replace_file(path, bytes);
        return Ok(());
    }
    tokio::task::spawn_blocking(move || replace(&path, |file| file.write_all(&bytes))).await?
}

/// The password in a file: its text without the line end that editors add.
///
/// # Errors
///
/// If the file cannot be read, is not text, or is empty.
pub fn read_password(path: &Path) -> Result<String, FileError> {
    let text = text(&read_reusable_file(path)?).ok_or(FileError::NotText)?;
    let password = without_line_end(&text);
    if password.is_empty() { Err(FileError::Empty) } else { Ok(password.to_owned()) }
}

/// The bearer token in a file: its text without trailing blanks and line ends, which an HTTP header cannot
/// carry.
///
/// # Errors
///
/// If the file cannot be read, is not text, or has nothing but blanks and line ends.
pub fn read_token(path: &Path) -> Result<String, FileError> {
    let text = read_password(path)?;
    let token = text.trim_ascii_end();
    if token.is_empty() { Err(FileError::Empty) } else { Ok(token.to_owned()) }
}

/// A value without the one line end that editors, `echo` and many Kubernetes Secrets add.
#[must_use]
pub fn without_line_end(value: &str) -> &str {
    value.trim_suffix('\n').trim_suffix('\r')
}

/// Decodes UTF-8, or the encoding that a byte-order mark names, and removes the mark. Returns `None` for
/// malformed text, and for text with a NUL. UTF-32, and UTF-16 without a mark, decode to such text, which
/// would be a wrong password.
#[must_use]
pub fn text(bytes: &[u8]) -> Option<String> {
    let (text, _, is_malformed) = encoding_rs::UTF_8.decode(bytes);
    (!is_malformed && !text.contains('\0')).then(|| text.into_owned())
}

/// Reads a file that is needed again for every connection, and therefore must not be a pipe.
fn read_reusable_file(path: &Path) -> Result<Vec<u8>, FileError> {
    if is_pipe(path) { Err(FileError::Pipe) } else { read(path).map_err(FileError::Unreadable) }
}

/// Reads a PEM file, and converts it to UTF-8 if possible. PEM allows arbitrary bytes between sections, so a
/// file that is not valid text is returned unchanged.
fn read_pem(path: &Path) -> Result<Vec<u8>, FileError> {
    let bytes = read_reusable_file(path)?;
    Ok(text(&bytes).map_or(bytes, String::into_bytes))
}

/// All certificates in a PEM file, at least one.
///
/// # Errors
///
/// If the file cannot be read, or has no certificate or a broken one.
pub fn read_certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, FileError> {
    let bytes = read_pem(path)?;
    match CertificateDer::pem_slice_iter(&bytes).collect::<Result<Vec<_>, _>>() {
        Ok(certificates) if !certificates.is_empty() => Ok(certificates),
        Ok(_) | Err(_) => Err(FileError::NoCertificate),
    }
}

/// The first private key in a PEM file.
///
/// # Errors
///
/// If the file cannot be read, or has no private key or an encrypted one.
pub fn read_private_key(path: &Path) -> Result<PrivateKeyDer<'static>, FileError> {
    let bytes = read_pem(path)?;
    // `BEGIN ENCRYPTED PRIVATE KEY` of PKCS #8, and `Proc-Type: 4,ENCRYPTED` of older formats.
    let is_encrypted = || bytes.windows(ENCRYPTED_KEY_MARKER.len()).any(|word| word == ENCRYPTED_KEY_MARKER);
    PrivateKeyDer::from_pem_slice(&bytes)
        .map_err(|_| if is_encrypted() { FileError::EncryptedKey } else { FileError::NoPrivateKey })
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use std::assert_matches;

    use super::*;

    fn password_in(bytes: &[u8]) -> Result<String, FileError> {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, bytes).unwrap();
        read_password(file.path())
    }

    fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn password_may_have_byte_order_mark_and_crlf() {
        let text = "\u{feff}s\u{e9}same\u{1F600}\r\n";
        for bytes in [text.into(), utf16(text, u16::to_le_bytes), utf16(text, u16::to_be_bytes)] {
            assert_eq!(password_in(&bytes).unwrap(), "s\u{e9}same\u{1F600}", "{bytes:?}");
        }
    }

    #[test]
    fn password_in_other_encoding_is_refused() {
        let utf32: Vec<u8> = "\u{feff}sesame".chars().flat_map(|c| u32::from(c).to_le_bytes()).collect();
        let without_mark = utf16("sesame", u16::to_le_bytes);
        for bytes in [&utf32[..], &without_mark, b"s\xE9same", b"\xFF\xFEa", b"\xFF\xFE\0\xD8"] {
            assert_matches!(password_in(bytes), Err(FileError::NotText), "{bytes:?}");
        }
    }

    #[test]
    fn failed_replace_keeps_original_and_removes_temp_file() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file");
        replace(&path, |file| file.write_all(b"old")).unwrap();
        let full = |file: &mut File| {
            file.write_all(b"ne")?;
            Err(io::ErrorKind::StorageFull.into())
        };
        assert_eq!(replace(&path, full).unwrap_err().kind(), io::ErrorKind::StorageFull);
        assert_eq!(fs::read(&path).unwrap(), b"old");
        let names: Vec<_> =
            fs::read_dir(folder.path()).unwrap().map(|entry| entry.unwrap().file_name()).collect();
        assert_eq!(names, ["file"]);
    }
}
