//! The Unix socket of `quorate agent`.

use std::path::PathBuf;

use super::keys::{SOCKET, SOCKET_MODE};
use super::problem::ProblemRecorded;
use super::validator::Validator;

/// The longest allowed socket path. The kernel accepts at most 107 bytes.
const MAX_PATH_BYTES: usize = 100;
const OWNER_ONLY_MODE: u32 = 0o600;

/// A Unix socket to listen on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Socket {
    /// The path of the socket file.
    pub path: PathBuf,
    /// The permissions of the socket file.
    pub mode: u32,
}

/// Reads the optional settings of the Unix socket. Does not check whether the socket can be bound.
pub(super) fn validate(validator: &mut Validator<'_>) -> Result<Option<Socket>, ProblemRecorded> {
    let mode =
        validator.text(SOCKET_MODE).map_or(Some(OWNER_ONLY_MODE), |entry| parse_socket_mode(&entry.value));
    if mode.is_none() {
        let remedy = "write 0600 for this user alone, 0660 for its group, too; in YAML in quotes";
        validator.refuse(SOCKET_MODE, "must be an octal mode that lets the owner read and write", remedy);
    }
    let Some(entry) = validator.text(SOCKET) else { return mode.map(|_| None).ok_or(ProblemRecorded) };
    let text = &entry.value;
    let path = PathBuf::from(&entry.value);
    let is_file = path.file_name().is_some() && !text.ends_with('/') && !text.contains("://");
    if !is_file || text.len() > MAX_PATH_BYTES || text.contains('\0') {
        let rule = format!("must be the path of a file, of at most {MAX_PATH_BYTES} bytes");
        validator.refuse(SOCKET, rule, "give one such as /run/quorate/agent.sock");
        return Err(ProblemRecorded);
    }
    Ok(Some(Socket { path, mode: mode.ok_or(ProblemRecorded)? }))
}

fn parse_socket_mode(text: &str) -> Option<u32> {
    let mode = u32::from_str_radix(text.trim_prefix("0o"), 8).ok()?;
    (OWNER_ONLY_MODE..=0o777).contains(&mode).then_some(mode)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn socket_mode_accepts_octal_and_rejects_decimal() {
        assert_eq!(["0660", "660", "0o660"].map(parse_socket_mode), [Some(0o660); 3]);
        assert_eq!(["432", "384", "438", "511", "4660", "rw", ""].map(parse_socket_mode), [None; 7]);
    }
}
