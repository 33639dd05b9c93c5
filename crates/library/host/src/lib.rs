//! Quorate's access to the operating system: clocks, timers, tasks, random bits, connections, files and the
//! terminal.

#[cfg(not(any(target_os = "linux", target_os = "macos")))]
compile_error!("Quorate needs Linux, or macOS for its libraries: it knows the clocks of no other system");

// This crate compiles before the program's crates, so users see this message instead of an error about a
// missing system call.
#[cfg(all(feature = "program", target_os = "macos"))]
compile_error!(
    "the program `quorate` runs on Linux only: use its image, or a virtual machine. The Rust library builds for macOS \
     with `default-features = false` (--no-default-features), and so does the Python package"
);

pub mod clock;
pub mod cpu;
pub mod crypto;
pub mod deadline_timer;
pub mod files;
pub mod kernel_files;
pub mod memory;
pub mod net;
pub mod output;
pub mod pinned;
pub mod process_local;
pub mod random;
#[cfg(feature = "simulation")]
pub mod simulated;
pub mod stopwatch;
pub mod style;
pub mod sync;
pub mod task;
