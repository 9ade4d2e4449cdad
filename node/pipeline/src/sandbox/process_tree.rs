//! Inspects and signals a sandbox's process tree through `/proc`.
//!
//! The root process is either the namespace's init or a subreaper, so orphans are reparented to it. No process can
//! leave the tree, and unrelated processes need not be scanned.

use rustix::process::{Pid, Signal, kill_process};
use std::{
    collections::BTreeSet,
    fs,
    os::unix::fs::{MetadataExt as _, PermissionsExt as _},
};

/// A process and its descendants.
#[derive(Debug)]
pub(super) struct ProcessTree {
    /// Process ids, starting with the root.
    pub(super) pids: Vec<i32>,
    /// Whether the root belongs to the program and counts towards its limits.
    include_root: bool,
    /// Number of threads in the counted processes.
    pub(super) threads: u64,
}

/// An unlinked file that is open for writing.
#[derive(Debug, Clone, Copy)]
pub(super) struct UnlinkedFile {
    pub(super) device: u64,
    pub(super) inode: u64,
    /// Size in bytes.
    pub(super) size: u64,
}

impl ProcessTree {
    /// Walks the tree. Stops early once it has found more than `max_threads` threads.
    pub(super) fn scan(root: i32, include_root: bool, max_threads: u64) -> Self {
        let mut found = Self { pids: vec![root], include_root, threads: 0 };
        let mut visited = BTreeSet::from([root]);
        let mut at = 0;
        while let Some(&pid) = found.pids.get(at) {
            for thread in numbers(&format!("/proc/{pid}/task")) {
                found.threads += u64::from(include_root || pid != root);
                let children = fs::read_to_string(format!("/proc/{pid}/task/{thread}/children")).unwrap_or_default();
                let children = children.split_ascii_whitespace().filter_map(|child| child.parse().ok());
                found.pids.extend(children.filter(|child| visited.insert(*child)));
            }
            at += 1;
            if found.threads > max_threads {
                break;
            }
        }
        found
    }

    /// Returns the processes that count towards the limits.
    pub(super) fn counted(&self) -> &[i32] {
        self.pids.get(usize::from(!self.include_root)..).unwrap_or_default()
    }

    /// Returns the total CPU time in clock ticks, including that of reaped children.
    pub(super) fn ticks(&self) -> u64 {
        self.pids.iter().map(|pid| ticks(&fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default())).sum()
    }

    /// Returns the memory that is not file-backed, in KiB. Shared pages count once per process.
    pub(super) fn memory(&self) -> u64 {
        self.counted().iter().copied().map(memory).sum()
    }

    /// Like `memory`, but counts shared pages once if the kernel reports PSS. Slower, because it walks all pages.
    pub(super) fn proportional_memory(&self) -> u64 {
        let of = |pid: &i32| match fs::read_to_string(format!("/proc/{pid}/smaps_rollup")) {
            Ok(pages) if pages.contains("Pss_Anon:") => fields_of(&pages, &["Pss_Anon:", "Pss_Shmem:", "SwapPss:"]),
            _ => memory(*pid),
        };
        self.counted().iter().map(of).sum()
    }

    /// Returns the unlinked files, once per descriptor.
    pub(super) fn unlinked_files(&self) -> impl Iterator<Item = UnlinkedFile> {
        self.counted().iter().flat_map(|pid| {
            let folder = format!("/proc/{pid}/fd");
            numbers(&folder).into_iter().filter_map(move |number| {
                let path = format!("{folder}/{number}");
                // The symlink's mode reflects the descriptor's access mode.
                let is_written = fs::symlink_metadata(&path).ok()?.permissions().mode() & 0o200 != 0;
                let file = fs::metadata(&path).ok().filter(|file| is_written && file.is_file() && file.nlink() == 0)?;
                Some(UnlinkedFile { device: file.dev(), inode: file.ino(), size: file.blocks() * 512 })
            })
        })
    }
}

/// Stops all descendants of `root`, and `root` itself if `include_root`. Repeats until no new process appears, which
/// terminates because stopped processes cannot fork.
pub(super) fn pause(root: i32, include_root: bool) {
    let mut stopped = BTreeSet::new();
    loop {
        let tree = ProcessTree::scan(root, include_root, u64::MAX);
        let new: Vec<i32> = tree.counted().iter().copied().filter(|pid| stopped.insert(*pid)).collect();
        if new.is_empty() {
            return;
        }
        new.into_iter().for_each(|pid| send(pid, Signal::STOP));
    }
}

pub(super) fn resume(root: i32) {
    ProcessTree::scan(root, true, u64::MAX).pids.into_iter().for_each(|pid| send(pid, Signal::CONT));
}

/// Sends a signal. Ignores a process that has already exited.
pub(super) fn send(pid: i32, signal: Signal) {
    if let Some(pid) = Pid::from_raw(pid) {
        let _ = kill_process(pid, signal);
    }
}

/// The names in a folder that are numbers.
fn numbers(folder: &str) -> Vec<i32> {
    let names = fs::read_dir(folder).into_iter().flatten().flatten();
    names.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect()
}

fn memory(pid: i32) -> u64 {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    fields_of(&status, &["RssAnon:", "RssShmem:", "VmSwap:"])
}

/// Sums `utime`, `stime`, `cutime` and `cstime` of `/proc/PID/stat` (proc(5), fields 14 to 17). The process name before
/// them may contain any character.
fn ticks(stat: &str) -> u64 {
    let after_name = stat.rsplit_once(')').map(|(_, rest)| rest).unwrap_or_default();
    after_name.split_ascii_whitespace().skip(11).take(4).filter_map(|ticks| ticks.parse::<u64>().ok()).sum()
}

/// The sum of some fields in KiB.
fn fields_of(text: &str, fields: &[&str]) -> u64 {
    let number = |line: &str| line.split_ascii_whitespace().nth(1)?.parse::<u64>().ok();
    let matching = text.lines().filter(|line| fields.iter().any(|field| line.starts_with(field)));
    matching.filter_map(number).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stat_is_parsed_regardless_of_the_process_name() {
        let stat = "7 (a) b) 1 2 (c) S 1 7 7 0 -1 4194304 98 0 0 0 10 20 300 4000 20 0 1 0 5 6 7";
        assert_eq!(ticks(stat), 4330);
        assert_eq!(ticks(""), 0);
        let status =
            "Name:\tx\nVmSwap:\t       5 kB\nRssAnon:\t     100 kB\nRssFile:\t    9999 kB\nRssShmem:\t       1 kB\n";
        assert_eq!(fields_of(status, &["RssAnon:", "RssShmem:", "VmSwap:"]), 106);
    }

    #[test]
    fn a_process_tree_includes_grandchildren() {
        let mut child = std::process::Command::new("sh")
            .args(["-c", "sleep 60 & echo; wait"])
            .stdout(std::process::Stdio::piped())
            .spawn()
            .unwrap();
        std::io::Read::read_exact(child.stdout.as_mut().unwrap(), &mut [0]).unwrap();
        let root = child.id().cast_signed();
        let tree = ProcessTree::scan(root, false, u64::MAX);
        assert_eq!((tree.pids.len(), tree.counted().len(), tree.threads), (2, 1, 1));
        pause(root, true);
        resume(root);
        tree.pids.iter().for_each(|pid| send(*pid, Signal::KILL));
        child.wait().unwrap();
        assert_eq!(ProcessTree::scan(root, true, u64::MAX).memory(), 0);
    }
}
