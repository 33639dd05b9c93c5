//! Notes are short texts with a ttl, which every voter stores: how they are read and written, and what candidates say in
//! them about themselves.

pub(crate) mod cluster_mark;
pub(crate) mod digest;
pub(crate) mod local_candidate;
mod obstacle;
pub(crate) mod roster;
pub(crate) mod store;
pub(crate) mod unknown;
pub(crate) mod work;
