//! Tests share one cluster, except those that break a node or the control plane, and so the pods of all tests.

use std::cell::Cell;
use std::sync::{PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

static NODES: RwLock<()> = RwLock::new(());

thread_local! {
    /// Whether the test of this thread has the nodes alone.
    static IS_ALONE: Cell<bool> = const { Cell::new(false) };
    /// How many shares it has. Only the first takes the lock: a second read would wait behind a test that waits to be alone.
    static SHARES: Cell<u32> = const { Cell::new(0) };
}

/// No other test runs on the nodes until this is dropped. Create it before the test's namespaces, to outlive them.
pub struct Alone {
    _nodes: RwLockWriteGuard<'static, ()>,
}

impl Alone {
    pub fn new() -> Self {
        // nextest gives each test a process of its own, so the lock keeps none of them out.
        if let Ok(group) = std::env::var("NEXTEST_TEST_GROUP") {
            assert_eq!(group, "alone", "add this test to that group in .config/nextest.toml");
        }
        // A test that failed has released them, too.
        let nodes = NODES.write().unwrap_or_else(PoisonError::into_inner);
        IS_ALONE.set(true);
        Self { _nodes: nodes }
    }
}

impl Drop for Alone {
    fn drop(&mut self) {
        IS_ALONE.set(false);
    }
}

/// No test breaks a node until this is dropped.
pub struct Share {
    _nodes: Option<RwLockReadGuard<'static, ()>>,
}

impl Share {
    pub fn new() -> Self {
        let is_shared = !IS_ALONE.get() && SHARES.get() == 0;
        SHARES.set(SHARES.get() + 1);
        Self { _nodes: is_shared.then(|| NODES.read().unwrap_or_else(PoisonError::into_inner)) }
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        SHARES.set(SHARES.get() - 1);
    }
}
