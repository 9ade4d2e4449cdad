//! Limits a program's process count with a cgroup.
//!
//! `RLIMIT_NPROC` does not apply to root, and a fork bomb can starve the machine so badly that it cannot be killed. A
//! node that runs as root therefore creates a child cgroup if it can.

use parking_lot::Mutex;
use rustix::process::getuid;
use std::{
    collections::BTreeSet,
    fs, io,
    panic::resume_unwind,
    path::{Path, PathBuf},
    process,
    sync::atomic::{AtomicU64, Ordering},
    thread,
};
use tokio::{
    process::{Child, Command},
    runtime::Handle,
};

const CGROUP_ROOT: &str = "/sys/fs/cgroup";
/// Prefix of our cgroup names. The node's pid and a counter follow.
const PREFIX: &str = "microtome-";

/// Warning shown if no cgroup can be created.
pub(super) const NO_CGROUP_WARNING: &str = "this node runs as root and cannot create control groups, so a program can start thousands of processes before \
     it is terminated";

/// Counter for cgroup names.
static COUNTER: AtomicU64 = AtomicU64::new(0);
/// This node's cgroups that have not been dropped. A new, empty one would otherwise look stale.
static IN_USE: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());

/// A cgroup. Removed on drop if it is empty, otherwise when the next one is created.
pub(super) struct Cgroup {
    folder: PathBuf,
    /// A thread enters the cgroup by writing "0" to this file.
    members: PathBuf,
}

impl Drop for Cgroup {
    fn drop(&mut self) {
        let _ = fs::remove_dir(&self.folder);
        IN_USE.lock().remove(&self.folder);
    }
}

/// Whether the node runs as root, whose processes only a cgroup can limit.
pub(super) fn is_needed() -> bool {
    getuid().is_root()
}

impl Cgroup {
    /// Starts `command` in a new cgroup, or without one if cgroups are missing, read-only or owned by another user.
    ///
    /// A new thread enters the cgroup and starts the process. Moving a process would wait 10 ms for a lock of the kernel.
    pub(super) fn spawn_in_new(command: &mut Command, processes: u64) -> io::Result<(Child, io::Result<Self>)> {
        let runtime = Handle::current();
        let enter_and_spawn = || {
            let (group, _runtime) = (Self::new(processes), runtime.enter());
            let group = group.and_then(|group| fs::write(&group.members, "0").map(|()| group));
            Ok((command.spawn()?, group))
        };
        thread::scope(|scope| {
            thread::Builder::new()
                .spawn_scoped(scope, enter_and_spawn)?
                .join()
                .unwrap_or_else(|panic| resume_unwind(panic))
        })
    }

    fn new(processes: u64) -> io::Result<Self> {
        let own = fs::read_to_string("/proc/self/cgroup")?;
        let parent = parent(&own).ok_or(io::ErrorKind::NotFound)?;
        remove_stale(&parent)?;
        let is_of_version_2 = parent.join("cgroup.subtree_control").exists();
        if is_of_version_2 {
            fs::write(parent.join("cgroup.subtree_control"), "+pids")?;
        }
        let folder = parent.join(format!("{PREFIX}{}-{}", process::id(), COUNTER.fetch_add(1, Ordering::Relaxed)));
        IN_USE.lock().insert(folder.clone());
        let group = Self { members: folder.join(if is_of_version_2 { "cgroup.threads" } else { "tasks" }), folder };
        fs::create_dir(&group.folder)?;
        if is_of_version_2 {
            // The parent cgroup contains the node, so it can only have threaded children.
            fs::write(group.folder.join("cgroup.type"), "threaded")?;
        }
        fs::write(group.folder.join("pids.max"), processes.to_string())?;
        Ok(group)
    }
}

/// Returns this process's cgroup for the `pids` controller. Version 1 has a separate hierarchy for it, version 2 a
/// unified one (cgroups(7), "/proc/PID/cgroup").
fn parent(own: &str) -> Option<PathBuf> {
    let groups = || own.lines().filter_map(|line| line.split_once(':')?.1.split_once(':'));
    let counted = groups().find(|(controllers, _)| controllers.split(',').any(|controller| controller == "pids"));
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
    fn the_pids_cgroup_is_found_in_both_versions() {
        let first = "9:name=systemd:/\n8:pids:/a\n4:memory:/b\n0::/c\n";
        assert_eq!(parent(first), Some("/sys/fs/cgroup/pids/a".into()));
        let second = "0::/system.slice/microtome.service\n";
        assert_eq!(parent(second), Some("/sys/fs/cgroup/system.slice/microtome.service".into()));
        assert_eq!(parent(""), None);
    }
}
