//! Commands to a server over its Unix socket, with every wait bounded.

use std::io;
use std::path::Path;
use std::time::Duration;

use redis::{Client, Connection, ConnectionAddr, IntoConnectionInfo, RedisConnectionInfo, RedisError, Value};

use super::LocalError;

/// A connection to one server.
pub struct Control(Connection);

impl Control {
    /// Connects; no reply may then take longer than the limit.
    ///
    /// # Errors
    ///
    /// Nobody listens.
    pub fn open(socket: &Path, limit: Duration) -> Result<Self, LocalError> {
        // No handshake: the server may be suspended, and tests count the commands that it gets.
        let settings = RedisConnectionInfo::default().set_skip_set_lib_name();
        let address = ConnectionAddr::Unix(socket.to_owned()).into_connection_info().map_err(system)?;
        let client = Client::open(address.set_redis_settings(settings)).map_err(system)?;
        let connection = client.get_connection().map_err(system)?;
        connection.set_read_timeout(Some(limit)).map_err(system)?;
        connection.set_write_timeout(Some(limit)).map_err(system)?;
        Ok(Self(connection))
    }

    /// Runs one command. Returns the reply as text, with a line for each element of an array.
    ///
    /// # Errors
    ///
    /// The server's error reply, or none within the limit: then the connection is of no more use.
    pub fn ask(&mut self, words: &[&str]) -> Result<String, LocalError> {
        self.0.send_packed_command(&redis::Cmd::new().arg(words).get_packed_command()).map_err(system)?;
        match self.0.recv_response().map_err(system)? {
            error @ Value::ServerError(_) => Err(LocalError::Refused(text(&error))),
            reply => Ok(text(&reply)),
        }
    }
}

fn system(error: RedisError) -> LocalError {
    LocalError::System { what: "cannot speak with the server", source: io::Error::other(error) }
}

fn text(reply: &Value) -> String {
    match reply {
        Value::Nil => String::new(),
        Value::Array(elements) => elements.iter().map(text).collect::<Vec<_>>().join("\n"),
        Value::BulkString(bytes) => String::from_utf8_lossy(bytes).into_owned(),
        Value::ServerError(error) => format!("{} {}", error.code(), error.details().unwrap_or_default()),
        other => redis::from_redis_value_ref(other).unwrap_or_else(|_| format!("{other:?}")),
    }
}
