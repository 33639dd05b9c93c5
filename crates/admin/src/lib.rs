//! What operators do with elections.
