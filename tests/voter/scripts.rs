//! The five operations and every rule of their prelude, on every supported server version.

mod damaged;
mod fast_path;
mod marks;
mod migration;
mod operations;
mod prelude;
mod renaming;
mod sightings;
mod unused;
