//! The state of one election. Other threads read and change it through a [`handle`], and a [`view`] is the
//! whole state at one moment.

pub(crate) mod ballot_store;
pub(crate) mod candidate_info;
pub(crate) mod handle;
pub(crate) mod observed;
pub(crate) mod view;

#[cfg(test)]
mod tests;
