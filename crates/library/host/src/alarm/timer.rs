//! One timer on the boot clock, of whichever kind the system has.

use std::io;

#[cfg(target_os = "linux")]
use super::kernel_timer::KernelTimer;
use super::polling_timer::PollingTimer;
use crate::clock;

pub(super) enum Timer {
    #[cfg(target_os = "linux")]
    Kernel(KernelTimer),
    Polling(PollingTimer),
}

#[cfg_attr(
    not(target_os = "linux"),
    expect(clippy::unnecessary_wraps, reason = "only the kernel's timer fails")
)]
impl Timer {
    /// The most exact one.
    pub(super) fn new() -> io::Result<Self> {
        #[cfg(feature = "simulation")]
        if crate::simulated::current().is_some() {
            return Ok(Self::polling());
        }
        #[cfg(target_os = "linux")]
        return KernelTimer::new().map(Self::Kernel);
        #[cfg(not(target_os = "linux"))]
        Ok(Self::polling())
    }

    pub(super) fn polling() -> Self {
        Self::Polling(PollingTimer::new(|| clock::now().at.boot_ns()))
    }

    /// Replaces the time at which it expires, in nanoseconds of the boot clock.
    pub(super) fn set(&self, boot_ns: u64) -> io::Result<()> {
        match self {
            #[cfg(target_os = "linux")]
            Self::Kernel(timer) => timer.set(boot_ns)?,
            Self::Polling(timer) => timer.set(boot_ns),
        }
        Ok(())
    }

    /// Returns once for each time that it expires. Fails when the runtime shuts down.
    pub(super) async fn expired(&self) -> io::Result<()> {
        match self {
            #[cfg(target_os = "linux")]
            Self::Kernel(timer) => timer.expired().await?,
            Self::Polling(timer) => timer.expired().await,
        }
        Ok(())
    }
}
