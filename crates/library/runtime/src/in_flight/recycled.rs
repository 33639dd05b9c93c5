//! The futures of requests, in boxes that are used again.
//!
//! Hundreds of renewals begin and end together. The allocator would give each memory that is in no cache of the processor.

use std::cell::RefCell;
use std::pin::Pin;
use std::task::{Context, Poll};

use quorate_redis::Reply;
use tokio_util::sync::ReusableBoxFuture;

/// The requests of two batches of renewals at three voters. Each takes about 1 kB.
const MAX_SPARE: usize = 300;

thread_local! {
    /// Their futures have ended, so they own nothing.
    static SPARE: RefCell<Vec<ReusableBoxFuture<'static, Reply>>> = const { RefCell::new(Vec::new()) };
}

pub(super) struct Recycled(ReusableBoxFuture<'static, Reply>);

impl Recycled {
    /// Allocates unless the last spare box has the size of this future.
    pub(super) fn new(future: impl Future<Output = Reply> + Send + 'static) -> Self {
        let Some(mut spare) = SPARE.with_borrow_mut(Vec::pop) else {
            return Self(ReusableBoxFuture::new(future));
        };
        spare.set(future);
        Self(spare)
    }

    /// To be called once the future has ended.
    pub(super) fn recycle(self) {
        SPARE.with_borrow_mut(|spare| {
            if spare.len() < MAX_SPARE {
                spare.push(self.0);
            }
        });
    }
}

impl Future for Recycled {
    type Output = Reply;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Reply> {
        self.0.poll(context)
    }
}
