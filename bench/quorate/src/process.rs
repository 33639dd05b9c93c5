//! What a process costs and does, from `/proc`.

use std::fs;

use anyhow::{Context, Result};

pub fn resident_mb(pid: u32) -> Result<f64> {
    let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).context("no VmRSS")?;
    let kb: f64 = line.trim().trim_end_matches(" kB").parse()?;
    Ok(kb / 1024.0)
}

/// One line for each thread of a process and of its descendants: its name, its state, and where it waits in the kernel.
pub fn tree(pid: u32) -> Vec<String> {
    let mut lines = Vec::new();
    let mut children = Vec::new();
    // A process or a thread may end meanwhile.
    for thread in fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten() {
        let read = |name: &str| fs::read_to_string(thread.path().join(name)).unwrap_or_default();
        let status = read("status");
        let state = status.lines().find_map(|line| line.strip_prefix("State:")).unwrap_or_default();
        lines.push(format!("{pid} {}: {} {}", read("comm").trim(), state.trim(), read("wchan")));
        children.extend(read("children").split_whitespace().filter_map(|child| child.parse::<u32>().ok()));
    }
    lines.extend(children.into_iter().flat_map(tree).map(|line| format!("  {line}")));
    lines
}
