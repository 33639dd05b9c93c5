//! Commands to a server over its Unix socket, with every wait bounded.

use std::io::{self, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

use redis::{Parser, Value};

use super::LocalServerError;

/// A connection to one server. No handshake is sent: the server may be suspended, and tests count the
/// commands that it gets.
pub struct ControlConnection {
    socket: UnixStream,
    parser: Parser,
}

impl ControlConnection {
    /// Connects to the socket. `limit` is the timeout of each later read and write.
    ///
    /// # Errors
    ///
    /// If no server listens on the socket.
    pub fn open(socket: &Path, limit: Duration) -> Result<Self, LocalServerError> {
        let socket = UnixStream::connect(socket).map_err(system_error)?;
        socket.set_read_timeout(Some(limit)).map_err(system_error)?;
        socket.set_write_timeout(Some(limit)).map_err(system_error)?;
        Ok(Self { socket, parser: Parser::new() })
    }

    /// Runs one command. Returns the reply as text, with a line for each element of an array.
    ///
    /// # Errors
    ///
    /// If the server replies with an error, or the reply times out. After a timeout the connection is
    /// unusable.
    pub fn send_request(&mut self, words: &[&str]) -> Result<String, LocalServerError> {
        self.socket.write_all(&redis::Cmd::new().arg(words).get_packed_command()).map_err(system_error)?;
        let reply = self.parser.parse_value(RetryingReader(&self.socket));
        match reply.map_err(|error| system_error(io::Error::other(error)))? {
            error @ Value::ServerError(_) => Err(LocalServerError::Refused(reply_text(&error))),
            reply => Ok(reply_text(&reply)),
        }
    }
}

/// A reader that retries a read interrupted by a signal. Linux does not do that for a socket with a timeout,
/// and neither does the redis crate.
struct RetryingReader<'a>(&'a UnixStream);

impl Read for RetryingReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            match self.0.read(buffer) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                read => return read,
            }
        }
    }
}

fn system_error(source: io::Error) -> LocalServerError {
    LocalServerError::System { what: "cannot speak with the server", source }
}

fn reply_text(reply: &Value) -> String {
    match reply {
        Value::Nil => String::new(),
        Value::Array(elements) => elements.iter().map(reply_text).collect::<Vec<_>>().join("\n"),
        Value::BulkString(bytes) => String::from_utf8_lossy(bytes).into_owned(),
        Value::ServerError(error) => format!("{} {}", error.code(), error.details().unwrap_or_default()),
        other => redis::from_redis_value_ref(other).unwrap_or_else(|_| format!("{other:?}")),
    }
}
