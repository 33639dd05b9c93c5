//! The address under which others reach this process.

use std::net::{IpAddr, SocketAddr};

use crate::Environment;

/// The address of the HTTP API that this process advertises to other processes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Advertise {
    /// The address that the key `advertise` gives.
    Given(String),
    /// A host name or IP address, to be combined with the port of the HTTP server.
    Host(String),
}

impl Advertise {
    /// The address to advertise, given the port that the HTTP server has actually bound.
    #[must_use]
    pub fn address(&self, port: u16) -> String {
        match self {
            Self::Given(address) => address.clone(),
            Self::Host(host) => match host.parse::<IpAddr>() {
                Ok(ip) => SocketAddr::new(ip, port).to_string(),
                Err(_) => format!("{host}:{port}"),
            },
        }
    }
}

pub(crate) fn default_advertise(environment: &Environment) -> Advertise {
    let host = environment.text("POD_IP").or(environment.host_name()).unwrap_or("localhost");
    Advertise::Host(host.to_owned())
}
