//! Keeps a voter connected: finds its server, opens one connection for all elections of the process, and replaces
//! that connection after an error.

pub(crate) mod cache;
pub(crate) mod connector;
pub(crate) mod group;
pub(crate) mod shared_connection;
pub(crate) mod shared_log;
pub(crate) mod subscriptions;
