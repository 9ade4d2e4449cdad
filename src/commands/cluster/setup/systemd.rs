//! Prepares and starts the units in `packaging/systemd`.

use super::{Machine, files, readiness_checks::local_url};
use anyhow::Context as _;
use microtome_client::transfer::failure::WrongUsage;
use std::{
    fs,
    os::unix::fs::MetadataExt as _,
    path::Path,
    process::{Command, Stdio},
};

const COORDINATOR: &str = "microtome-coordinator.service";
const NODE: &str = "microtome-node.service";
const BACKUP: &str = "microtome-backup.timer";
/// The file beside the configuration that all units include.
const DROP_IN: &str = "systemd.conf";
/// Folders that the units hide or make read-only.
const PROTECTED: [&str; 8] = ["/home", "/root", "/run/user", "/tmp", "/var/tmp", "/usr", "/etc", "/boot"];

/// The installed units.
pub(super) struct Services {
    /// The user that they run as. `None` for root.
    user: Option<String>,
}

impl Services {
    /// Returns `None` unless systemd runs and has units that read this configuration file.
    pub(super) fn find(config: &Path) -> Option<Self> {
        let property = |name| run(Command::new("systemctl").args(["show", "--value", "--property", name, NODE])).ok();
        let variable = format!("MICROTOME_CONFIG={}", config.display());
        let is_read = property("Environment")?.split(' ').any(|set| set == variable);
        is_read.then(|| Self { user: property("User").filter(|user| !user.is_empty()) })
    }

    pub(super) fn check_data_folder(&self, folder: &Path) -> Result<(), WrongUsage> {
        match PROTECTED.iter().find(|protected| folder.starts_with(protected)) {
            Some(protected) if self.user.is_some() => Err(WrongUsage(format!(
                "the services cannot write below {protected}: choose a data folder such as /srv/microtome"
            ))),
            _ => Ok(()),
        }
    }

    /// Enables and starts this machine's units. Returns whether any of them was not running.
    pub(super) fn start(&self, config: &Path, machine: &Machine) -> anyhow::Result<bool> {
        let of_node = machine.node.data_folders();
        let mut folders: Vec<_> =
            machine.coordinator.iter().map(|own| &own.data_dir).chain(&of_node).map(|folder| &**folder).collect();
        if let Some(user) = &self.user {
            run(Command::new("chgrp").arg(user).arg(config))?;
            let id = run(Command::new("id").args(["-u", user]))?;
            for folder in &folders {
                run(Command::new("install").args(["-d", "-m", "700"]).arg(folder))?;
                // Root may have restored a coordinator's files. A node's are many, and may be hard links to other
                // users' files, so they change only if the whole folder is new or was copied here.
                if of_node.iter().all(|own| own != folder) || fs::metadata(folder)?.uid().to_string() != id {
                    run(Command::new("chown").args(["-R", "-h", &format!("{user}:")]).arg(folder))?;
                }
            }
        }
        if of_node.len() > 1 {
            // systemd would stop the node with any one of its disks.
            folders.truncate(folders.len() - of_node.len());
        }
        let (path, text) = (config.with_file_name(DROP_IN), drop_in(&folders, machine));
        if fs::read_to_string(&path).ok().as_ref() != Some(&text) {
            files::replace(&path, &text, 0o644)?;
        }
        let units: &[&str] = if machine.coordinator.is_some() { &[COORDINATOR, NODE, BACKUP] } else { &[NODE] };
        let is_active = |unit: &&str| run(Command::new("systemctl").args(["is-active", unit])).is_ok();
        let were_running = units.iter().all(is_active);
        // This also reloads the units.
        run(Command::new("systemctl").args(["enable", "--now"]).args(units))?;
        Ok(!were_running)
    }
}

fn drop_in(folders: &[&Path], machine: &Machine) -> String {
    let folders: Vec<_> = folders.iter().map(|folder| format!("\"{}\"", folder.display())).collect();
    let mut text = format!(
        "# Written by 'microtome cluster setup'. Use 'systemctl edit' for your own changes.\n[Unit]\nRequiresMountsFor={}\n",
        folders.join(" ")
    );
    if let Some(own) = &machine.coordinator {
        let local = local_url(&own.listen);
        text += &format!("\n[Service]\n# For backups.\nEnvironment=MICROTOME_SERVER={local}\n");
    }
    text.replace('%', "%%")
}

fn run(command: &mut Command) -> anyhow::Result<String> {
    let output = command.stdin(Stdio::null()).output().with_context(|| format!("cannot run {command:?}"))?;
    anyhow::ensure!(output.status.success(), "{command:?} failed: {}", String::from_utf8_lossy(&output.stderr).trim());
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
