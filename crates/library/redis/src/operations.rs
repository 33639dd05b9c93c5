//! What a process asks of a voter. Each module turns one kind of call into commands, and parses the replies.

pub(crate) mod admin;
pub(crate) mod inspection;
pub(crate) mod moved_address;
pub(crate) mod notes;
pub(crate) mod queue;
pub(crate) mod request;
