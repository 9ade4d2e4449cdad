//! Finds the process of this machine's node by the lock that it holds on a data folder.

use anyhow::Context as _;
use microtome_client::transfer::failure::Refused;
use rustix::process::{Pid, Signal, kill_process};
use std::{
    fs,
    path::{Path, PathBuf},
};

/// It has the id of the process that holds it.
const LOCK: &str = "LOCK";

pub(super) struct RunningNode {
    process: Pid,
    /// One of the folders that it uses.
    pub(super) folder: PathBuf,
}

impl RunningNode {
    pub(super) fn find(folders: &[PathBuf]) -> Result<Self, Refused> {
        let found = folders.iter().find_map(|folder| Some(Self { process: holder(folder)?, folder: folder.clone() }));
        let Some(node) = found else {
            return Err(Refused(
                "no node runs on any of the data folders: start it, and run this command with sudo. A node that has \
                 lost its only disk is replaced like a dead server"
                    .to_owned(),
            ));
        };
        if !node.takes_reloads() {
            return Err(Refused("the node was started without a configuration file: start it with one".to_owned()));
        }
        Ok(node)
    }

    pub(super) fn uses(&self, folder: &Path) -> bool {
        holder(folder) == Some(self.process)
    }

    pub(super) fn reload(&self) -> anyhow::Result<()> {
        kill_process(self.process, Signal::HUP).context("cannot reload the node")
    }

    /// The signal would end a process that does not catch it.
    fn takes_reloads(&self) -> bool {
        let status = fs::read_to_string(format!("/proc/{}/status", self.process.as_raw_nonzero())).unwrap_or_default();
        let caught = status.lines().find_map(|line| line.strip_prefix("SigCgt:")).unwrap_or_default();
        u64::from_str_radix(caught.trim(), 16).is_ok_and(|mask| mask & (1 << (Signal::HUP.as_raw() - 1)) != 0)
    }
}

/// The id may be that of an earlier boot or of a container, so its process must have the file open.
fn holder(folder: &Path) -> Option<Pid> {
    let lock = folder.join(LOCK).canonicalize().ok()?;
    let id = fs::read_to_string(&lock).ok()?.trim().parse().ok()?;
    let mut open_files = fs::read_dir(format!("/proc/{id}/fd")).ok()?.flatten();
    let is_held = open_files.any(|file| fs::read_link(file.path()).is_ok_and(|target| target == lock));
    if is_held { Pid::from_raw(id) } else { None }
}
