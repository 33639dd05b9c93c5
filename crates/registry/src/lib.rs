//! Reads the command and the stop signal of an image from its registry.
