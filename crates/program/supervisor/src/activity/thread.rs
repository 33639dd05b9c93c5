//! Starts dedicated threads for activities, so that an activity keeps running if the election's task hangs.

use std::io;
use std::sync::mpsc;

use tokio::runtime::{self, Runtime};

/// Starts a thread with a tokio runtime, and returns once `prepare` has run on that thread. The thread then
/// calls `run` with the result.
///
/// # Errors
///
/// The system refuses a thread or a file descriptor, or `prepare` has failed.
pub fn start<T: 'static>(
    name: &str,
    prepare: impl FnOnce() -> io::Result<T> + Send + 'static,
    run: impl FnOnce(Runtime, T) + Send + 'static,
) -> io::Result<()> {
    let (ready, is_ready) = mpsc::sync_channel(1);
    let work = move || {
        let setup = runtime::Builder::new_current_thread().enable_all().build().and_then(|runtime| {
            let runtime_guard = runtime.enter();
            let prepared = prepare()?;
            drop(runtime_guard);
            Ok((runtime, prepared))
        });

        // Sending cannot fail, because the caller is waiting for the result.
        match setup {
            Ok((runtime, prepared)) => {
                let _ = ready.send(Ok(()));
                run(runtime, prepared);
            }
            Err(error) => drop(ready.send(Err(error))),
        }
    };

    std::thread::Builder::new().name(name.to_owned()).spawn(work)?;
    is_ready.recv().unwrap_or_else(|_| Err(io::Error::other(format!("the thread {name} failed"))))
}
