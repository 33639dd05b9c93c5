//! The address under which others reach this process.

use std::net::{IpAddr, SocketAddr};

use crate::Environment;

/// The address of the HTTP API that others see.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Advertise {
    /// As configured.
    Given(String),
    /// This host with the port that HTTP listens on.
    Host(String),
}

impl Advertise {
    /// The address, given the port that HTTP listens on in the end.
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
