//! From the last release to this one, on real servers: clients see one leader at a time and growing
//! terms.

mod all_keys;
mod changed_voters;
mod commands;
mod dump;
mod fixtures;
mod harness;
mod killed_container;
mod lone_voter;
mod notes;
mod pinned;
mod sentinels;
mod side_by_side;
mod steering;
mod stored;
mod trials;
