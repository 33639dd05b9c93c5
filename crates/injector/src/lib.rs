//! The webhook that adds a candidate to labelled pods.
