//! What Quorate uses of the machine that it runs on: clocks, timers, files and the terminal.

#[cfg(not(target_os = "linux"))]
compile_error!("Quorate runs on Linux only: its validity rests on CLOCK_BOOTTIME and CLOCK_MONOTONIC_RAW");

pub mod alarm;
pub mod clock;
pub mod files;
pub mod memory;
pub mod output;
pub mod style;
