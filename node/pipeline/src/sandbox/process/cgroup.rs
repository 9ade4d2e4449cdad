//! Has the kernel limit a program's processes and memory, where the node may create cgroups.
//!
//! `RLIMIT_NPROC` does not apply to root, and a program can exhaust the memory between two checks of the watchdog.

use parking_lot::Mutex;
use rustix::process::getuid;
use std::{
    collections::BTreeSet,
    fs, io,
    panic::resume_unwind,
    path::{Path, PathBuf},
    process,
    sync::{
        LazyLock,
        atomic::{AtomicU64, Ordering},
    },
    thread,
};
use tokio::{
    process::{Child, Command},
    runtime::Handle,
};

const CGROUP_ROOT: &str = "/sys/fs/cgroup";
/// Prefix of our cgroup names. The node's pid and a counter follow.
const PREFIX: &str = "microtome-";

const NO_PROCESS_LIMIT: &str = "this node runs as root and cannot create control groups, so a program can start thousands of processes before it is terminated";
/// The node's own cgroup of version 2, if it is the node's to divide.
static DELEGATED: LazyLock<Option<PathBuf>> = LazyLock::new(|| take_over_own().ok());

/// The kernel refuses a higher limit.
const PIDS_MAX: u64 = 4 << 20;
/// Counter for cgroup names.
static COUNTER: AtomicU64 = AtomicU64::new(0);
/// This node's cgroups that have not been dropped. A new, empty one would otherwise look stale.
static IN_USE: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());

/// Removed on drop if it is empty, otherwise when the next one is created.
struct Cgroup {
    folder: PathBuf,
}

impl Drop for Cgroup {
    fn drop(&mut self) {
        let _ = fs::remove_dir(&self.folder);
        IN_USE.lock().remove(&self.folder);
    }
}

impl Cgroup {
    fn create(parent: &Path) -> io::Result<Self> {
        remove_stale(parent)?;
        let folder = parent.join(format!("{PREFIX}{}-{}", process::id(), COUNTER.fetch_add(1, Ordering::Relaxed)));
        IN_USE.lock().insert(folder.clone());
        let group = Self { folder };
        fs::create_dir(&group.folder).map(|()| group)
    }

    fn set(&self, file: &str, value: impl std::fmt::Display) -> io::Result<()> {
        fs::write(self.folder.join(file), value.to_string())
    }

    /// Moves this thread into a new cgroup that limits processes.
    fn enter_for_processes(max: u64) -> io::Result<Self> {
        let parent = own("pids")?;
        let (group, is_of_version_2) = (Self::create(&parent)?, parent.join("cgroup.subtree_control").exists());
        if is_of_version_2 {
            fs::write(parent.join("cgroup.subtree_control"), "+pids")?;
            // The parent cgroup contains the node, so it can only have threaded children.
            group.set("cgroup.type", "threaded")?;
        }
        group.set("pids.max", max)?;
        group.set(if is_of_version_2 { "cgroup.threads" } else { "tasks" }, 0).map(|()| group)
    }

    /// Moves this thread into a new cgroup of version 1 that limits memory.
    fn enter_for_memory(bytes: u64) -> io::Result<Self> {
        let group = Self::create(&own("memory")?)?;
        group.set("memory.limit_in_bytes", bytes)?;
        // Missing if the kernel does not count swap.
        let _ = group.set("memory.memsw.limit_in_bytes", bytes);
        group.set("tasks", 0).map(|()| group)
    }
}

/// The cgroups of one program.
#[derive(Default)]
pub(super) struct KernelLimits {
    processes: Option<io::Result<Cgroup>>,
    memory: Option<Cgroup>,
}

impl KernelLimits {
    /// Starts `command` under the limits that can be had.
    ///
    /// A new thread enters the cgroups and starts the process. Moving a process waits 10 ms for a lock of the kernel, but
    /// for memory, version 2 has no other way: see [`adopt`](Self::adopt).
    pub(super) fn spawn(&mut self, command: &mut Command, processes: u64, memory_mb: u64) -> io::Result<Child> {
        let (runtime, bytes) = (Handle::current(), memory_mb.saturating_mul(1 << 20));
        if let Some(parent) = &*DELEGATED {
            let group = self.memory.insert(Cgroup::create(parent)?);
            group.set("pids.max", processes.min(PIDS_MAX))?;
            group.set("memory.max", bytes)?;
            let _ = group.set("memory.swap.max", 0);
            return command.spawn();
        }
        let enter_and_spawn = || {
            let _runtime = runtime.enter();
            self.processes = getuid().is_root().then(|| Cgroup::enter_for_processes(processes));
            self.memory = Cgroup::enter_for_memory(bytes).ok();
            command.spawn()
        };
        thread::scope(|scope| {
            thread::Builder::new()
                .spawn_scoped(scope, enter_and_spawn)?
                .join()
                .unwrap_or_else(|panic| resume_unwind(panic))
        })
    }

    /// Takes the launcher, before it starts the program.
    pub(super) async fn adopt(&self, launcher: i32) -> io::Result<()> {
        let Some(group) = self.memory.as_ref().filter(|_| DELEGATED.is_some()) else { return Ok(()) };
        tokio::fs::write(group.folder.join("cgroup.procs"), launcher.to_string()).await
    }

    pub(super) fn has_killed_for_memory(&self) -> bool {
        let files = self
            .memory
            .iter()
            .flat_map(|group| ["memory.events", "memory.oom_control"].map(|name| group.folder.join(name)));
        let counters: String = files.filter_map(|file| fs::read_to_string(file).ok()).collect();
        counters.lines().any(|line| line.strip_prefix("oom_kill ").is_some_and(|count| count != "0"))
    }

    pub(super) fn warning(&self) -> Option<String> {
        self.processes.as_ref()?.as_ref().err().map(|error| format!("{NO_PROCESS_LIMIT}: {error}"))
    }
}

/// Version 2 limits memory only below a cgroup without processes, so the node moves into a child of its own.
fn take_over_own() -> io::Result<PathBuf> {
    let own = own("memory")?;
    let (controllers, members) =
        (fs::read_to_string(own.join("cgroup.controllers"))?, fs::read_to_string(own.join("cgroup.procs"))?);
    let is_service = own.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"microtome-node"));
    if !controllers.contains("memory") || (!is_service && members.lines().count() > 1) {
        return Err(io::ErrorKind::Unsupported.into());
    }
    fs::create_dir_all(own.join("node"))?;
    for member in members.lines() {
        // It may have exited.
        let _ = fs::write(own.join("node/cgroup.procs"), member);
    }
    fs::write(own.join("cgroup.subtree_control"), "+memory +pids").map(|()| own)
}

/// Returns the bytes that this process's cgroup and those above it allow, such as systemd's `MemoryMax`.
#[must_use]
pub fn own_memory_limit() -> Option<u64> {
    lowest_memory_limit(&own("memory").ok()?)
}

fn lowest_memory_limit(group: &Path) -> Option<u64> {
    let files =
        group.ancestors().flat_map(|folder| ["memory.max", "memory.limit_in_bytes"].map(|name| folder.join(name)));
    files.filter_map(|file| fs::read_to_string(file).ok()?.trim().parse().ok()).min()
}

/// A cgroup's share of the processors.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct ProcessorQuota {
    /// How many processors it may keep busy.
    pub processors: f64,
    /// The processor time that it has used so far.
    pub used: std::time::Duration,
}

/// Returns the lowest quota of this process's cgroup and those above it, such as a container's `--cpus`.
#[must_use]
pub fn own_processor_quota() -> Option<ProcessorQuota> {
    lowest_processor_quota(&own("cpu").ok()?)
}

fn lowest_processor_quota(group: &Path) -> Option<ProcessorQuota> {
    group.ancestors().filter_map(processor_quota).min_by(|one, other| one.processors.total_cmp(&other.processors))
}

/// Without a quota, version 2 has `max` in its place, and version 1 has `-1`. Neither parses.
fn processor_quota(group: &Path) -> Option<ProcessorQuota> {
    let read = |name: &str| fs::read_to_string(group.join(name)).ok();
    let number = |text: &str| text.trim().parse::<u64>().ok();
    if let Some(limit) = read("cpu.max") {
        let (quota, period) = limit.split_once(' ')?;
        let processors = number(quota)? as f64 / number(period)? as f64;
        let used_us = read("cpu.stat")?.lines().find_map(|line| number(line.strip_prefix("usage_usec ")?))?;
        return Some(ProcessorQuota { processors, used: std::time::Duration::from_micros(used_us) });
    }
    let processors = number(&read("cpu.cfs_quota_us")?)? as f64 / number(&read("cpu.cfs_period_us")?)? as f64;
    Some(ProcessorQuota { processors, used: std::time::Duration::from_nanos(number(&read("cpuacct.usage")?)?) })
}

fn own(controller: &str) -> io::Result<PathBuf> {
    Ok(parent(&fs::read_to_string("/proc/self/cgroup")?, controller).ok_or(io::ErrorKind::NotFound)?)
}

/// Returns this process's cgroup for a controller. Version 1 has a separate hierarchy for it, version 2 a
/// unified one (cgroups(7), "/proc/PID/cgroup").
fn parent(own: &str, wanted: &str) -> Option<PathBuf> {
    let groups = || own.lines().filter_map(|line| line.split_once(':')?.1.split_once(':'));
    let counted = groups().find(|(controllers, _)| controllers.split(',').any(|controller| controller == wanted));
    let (controllers, path) = counted.or_else(|| groups().find(|(controllers, _)| controllers.is_empty()))?;
    Some(Path::new(CGROUP_ROOT).join(controllers).join(path.trim_start_matches('/')))
}

/// Removes cgroups of nodes that have exited, and those of this node that were still busy when dropped.
fn remove_stale(parent: &Path) -> io::Result<()> {
    for entry in fs::read_dir(parent)? {
        let name = entry?.file_name();
        let node =
            name.to_str().and_then(|name| name.strip_prefix(PREFIX)?.split_once('-')).map(|(node, _)| node.to_owned());
        let is_stale = |node: String| node == process::id().to_string() || !Path::new("/proc").join(node).exists();
        if node.is_some_and(is_stale) && !IN_USE.lock().contains(&parent.join(&name)) {
            // Fails harmlessly if the cgroup still has processes.
            let _ = fs::remove_dir(parent.join(name));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    #[test]
    fn the_memory_limit_of_a_slice_binds_its_services() {
        let root = tempfile::tempdir().unwrap();
        let node = root.path().join("slice/service/node");
        fs::create_dir_all(&node).unwrap();
        assert_eq!(lowest_memory_limit(&node), None);
        for (folder, limit) in node.ancestors().zip(["max\n", "8192\n", "4096\n"]) {
            fs::write(folder.join("memory.max"), limit).unwrap();
        }
        assert_eq!(lowest_memory_limit(&node), Some(4096));
    }

    #[test]
    fn the_lowest_processor_quota_is_found_in_both_versions() {
        let root = tempfile::tempdir().unwrap();
        let node = root.path().join("container/node");
        fs::create_dir_all(&node).unwrap();
        let write =
            |folder: &str, name: &str, text: &str| fs::write(root.path().join(folder).join(name), text).unwrap();
        let found = || lowest_processor_quota(&node).map(|quota| (quota.processors, quota.used.as_secs()));
        write("container/node", "cpu.max", "max 100000\n");
        write("", "cpu.cfs_quota_us", "-1\n");
        assert_eq!(found(), None);
        write("", "cpu.cfs_quota_us", "400000\n");
        write("", "cpu.cfs_period_us", "100000\n");
        write("", "cpuacct.usage", "9000000000\n");
        assert_eq!(found(), Some((4.0, 9)));
        write("container", "cpu.max", "150000 100000\n");
        write("container", "cpu.stat", "usage_usec 7000000\nuser_usec 1\n");
        assert_eq!(found(), Some((1.5, 7)));
    }

    #[test]
    fn the_pids_cgroup_is_found_in_both_versions() {
        let first = "9:name=systemd:/\n8:pids:/a\n4:memory:/b\n0::/c\n";
        assert_eq!(parent(first, "pids"), Some("/sys/fs/cgroup/pids/a".into()));
        let second = "0::/system.slice/microtome.service\n";
        assert_eq!(parent(second, "pids"), Some("/sys/fs/cgroup/system.slice/microtome.service".into()));
        assert_eq!(parent("", "pids"), None);
    }
}
