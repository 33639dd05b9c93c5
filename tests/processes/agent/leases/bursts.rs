//! More requests at once than an agent has room for.

use std::fs;

use quorate_testkit::lease_client::Pending;
use quorate_testkit::not_tested;

use super::*;

/// Enough for 314 leases.
const MEMORY: u64 = 32 << 20;
/// No lease ends during the burst, however busy the machine is.
const LONG_TTL: Duration = Duration::from_mins(5);

/// A control group with a limit of memory, which is removed when dropped.
struct MemoryLimit(PathBuf);

impl MemoryLimit {
    fn new(bytes: u64) -> Option<Self> {
        let groups = fs::read_to_string("/proc/self/cgroup").unwrap();
        // In version 2 a group with processes cannot have limited ones below it.
        let (above, file) = match groups.lines().find_map(|line| line.split_once(":memory:")) {
            Some((_, own)) => (format!("/sys/fs/cgroup/memory{own}"), "memory.limit_in_bytes"),
            None => ("/sys/fs/cgroup".to_owned(), "memory.max"),
        };
        let group = Self(Path::new(&above).join(format!("quorate-burst-{}", std::process::id())));
        fs::create_dir(&group.0).and_then(|()| fs::write(group.0.join(file), bytes.to_string())).ok()?;
        Some(group)
    }
}

impl Drop for MemoryLimit {
    fn drop(&mut self) {
        // It may never have been made.
        let _ = fs::remove_dir(&self.0);
    }
}

#[test]
#[ignore = "tier 2"]
fn agent_refuses_leases_beyond_memory_limit() {
    let Some(limit) = MemoryLimit::new(MEMORY) else {
        return not_tested("a limit of memory: run as root on a host with the memory controller of cgroups");
    };
    let voters = Voters::warmed_up(3, LONG_TTL);
    let enter = format!(r#"echo $$ >{}/cgroup.procs && exec "$0" "$@""#, limit.0.display());
    let a = Host::of(Launch::agent("a", voters.urls(), LONG_TTL).wrapped_in("sh", &["-c", &enter]));
    let mut first = a.take(&lock());
    let request = |number| a.request(&json!({ "name": format!("name-{number}"), "waitMs": 50_000 }));
    let pending: Vec<Pending> = (0..400).map(request).collect();
    let codes: Vec<_> = pending.into_iter().map(|one| one.response().unwrap().code).collect();
    let count = |code| codes.iter().filter(|&&other| other == code).count();
    assert_eq!((count(200), count(429)), (313, 87));
    assert_eq!(first.keep(Duration::ZERO).code, 200);
    assert!(a.agent.log().contains("--max-leases is lowered to fit the limit of memory"));
    assert_eq!(a.failures("lost"), 0);
}

#[test]
fn waiters_for_one_name_cannot_exhaust_max_waiting() {
    let voters = Voters::warmed_up(3, TTL);
    let a = Host::of(Launch::agent("a", voters.urls(), TTL).flag("--max-waiting", "4"));
    let _held = a.take(&lock());
    let _waiting: Vec<_> = (0..3).map(|_| a.request(&lock())).collect();
    eventually("they wait", || a.waiting() == 3);
    let refused = a.try_take(&json!({ "name": "orders", "waitMs": 1 }));
    assert!(refused.refusal() == (429, "too-many-waiting") && refused.text.contains("for this name"));
    a.take(&json!({ "name": "another", "waitMs": 50_000 }));
}
