//! Defines which signals are forwarded to the command, and which signals shut down a candidate with no
//! running command.

use std::fs::File;
use std::future::poll_fn;
use std::io;
use std::task::Poll;

use nix::sys::signal::{SigSet, Signal};
use tokio::signal::unix::{Signal as SignalStream, SignalKind, signal};

use crate::{guardian, processes};

/// The signals that are forwarded to the command. SIGHUP is included, because most programs reload on it.
/// SIGTERM and SIGINT shut down this process instead. The listed signals must stay blocked until
/// [`ForwardedSignals::new`].
pub const FORWARDED_SIGNALS: [Signal; 6] =
    [Signal::SIGHUP, Signal::SIGQUIT, Signal::SIGUSR1, Signal::SIGUSR2, Signal::SIGALRM, Signal::SIGWINCH];

/// Receives the signals that are forwarded to commands.
pub struct ForwardedSignals(Vec<(Signal, SignalStream)>);

impl ForwardedSignals {
    /// Installs the signal handlers. Must be called within a tokio runtime. Ignored signals (`nohup`) stay
    /// ignored, for the command too.
    ///
    /// # Errors
    ///
    /// The system refuses a signal handler.
    pub fn new() -> io::Result<Self> {
        let handled = FORWARDED_SIGNALS.into_iter().filter(|&kind| !processes::is_ignored(kind));
        let streams = handled.map(|kind| Ok((kind, signal(SignalKind::from_raw(kind as i32))?)));
        let streams = streams.collect::<io::Result<_>>()?;
        FORWARDED_SIGNALS.into_iter().collect::<SigSet>().thread_unblock()?;
        Ok(Self(streams))
    }

    /// Waits for the next signal. Cancel-safe.
    pub async fn next(&mut self) -> Signal {
        poll_fn(|context| {
            let poll_stream = |(kind, stream): &mut (Signal, SignalStream)| {
                matches!(stream.poll_recv(context), Poll::Ready(Some(()))).then_some(*kind)
            };
            self.0.iter_mut().find_map(poll_stream).map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }
}

/// Whether this signal may ask a command to stop, as the STOPSIGNAL of some images does: SIGQUIT for nginx,
/// SIGUSR1 for haproxy, SIGWINCH for httpd. With a terminal, SIGWINCH does not count, because it then reports
/// a change of the window size.
#[must_use]
pub fn may_stop_command(signal: Signal) -> bool {
    signal != Signal::SIGWINCH || !has_terminal()
}

/// Whether this signal ends a candidate that has no command to handle it.
#[must_use]
pub fn stops_standby(signal: Signal) -> bool {
    match signal {
        Signal::SIGHUP | Signal::SIGQUIT => true,
        // These signals can be an image's STOPSIGNAL, which matters only if `quorate` is the container's
        // entry point.
        Signal::SIGWINCH | Signal::SIGUSR1 => guardian::is_process_one() && !has_terminal(),
        _ => false,
    }
}

fn has_terminal() -> bool {
    File::open("/dev/tty").is_ok()
}
