//! Threads for gates, which then run even if the election's task does not.

use std::io;
use std::sync::mpsc;

use tokio::runtime::{self, Runtime};

/// Starts a thread with a runtime. Returns when `prepare` has run there; then `keep` continues with its result.
///
/// # Errors
///
/// The system gives no thread or no descriptor, or `prepare` has failed.
pub fn start<T: 'static>(
    name: &str,
    prepare: impl FnOnce() -> io::Result<T> + Send + 'static,
    keep: impl FnOnce(Runtime, T) + Send + 'static,
) -> io::Result<()> {
    let (ready, is_ready) = mpsc::sync_channel(1);
    let work = move || {
        let made = runtime::Builder::new_current_thread().enable_all().build().and_then(|runtime| {
            let inside = runtime.enter();
            let prepared = prepare()?;
            drop(inside);
            Ok((runtime, prepared))
        });
        // The caller waits for this.
        match made {
            Ok((runtime, prepared)) => {
                let _ = ready.send(Ok(()));
                keep(runtime, prepared);
            }
            Err(error) => drop(ready.send(Err(error))),
        }
    };
    std::thread::Builder::new().name(name.to_owned()).spawn(work)?;
    is_ready.recv().unwrap_or_else(|_| Err(io::Error::other(format!("the thread {name} broke"))))
}
