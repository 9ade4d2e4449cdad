//! Prepares and starts the units in `packaging/systemd`.

use super::{Machine, files, readiness_checks::local_url};
use anyhow::Context as _;
use microtome_client::transfer::failure::WrongUsage;
use std::{
    ffi::OsStr,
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
/// The one that only the node includes.
const NODE_DROP_IN: &str = "systemd-node.conf";
const NODE_USER: &str = "microtome-node";
/// Folders that the units hide or make read-only.
const PROTECTED: [&str; 8] = ["/home", "/root", "/run/user", "/tmp", "/var/tmp", "/usr", "/etc", "/boot"];

/// The installed units.
pub(super) struct Services {
    /// The user of the coordinator, and the group of all. `None` for root.
    user: Option<String>,
}

impl Services {
    /// Returns `None` unless systemd runs and has units that read this configuration file.
    pub(super) fn find(config: &Path) -> Option<Self> {
        let property =
            |name| run(Command::new("systemctl").args(["show", "--value", "--property", name, COORDINATOR])).ok();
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

    pub(super) fn stop_node() -> anyhow::Result<()> {
        run(Command::new("systemctl").args(["stop", NODE])).map(drop)
    }

    /// Enables and starts this machine's units. Returns whether any of them was not running.
    pub(super) fn start(&self, config: &Path, machine: &Machine) -> anyhow::Result<bool> {
        let of_node = machine.node.data_folders();
        let mut folders: Vec<_> =
            machine.coordinator.iter().map(|own| &own.data_dir).chain(&of_node).map(|folder| &**folder).collect();
        if let Some(user) = &self.user {
            run(Command::new("chgrp").arg(user).arg(config))?;
            let key_file = machine.node.folder.admission_key_file.as_ref();
            if let Some(file) = key_file
                && file.exists()
            {
                run(Command::new("chgrp").arg(user).arg(file))?;
            }
            // An upgrade from the archive has not created it.
            if key_file.is_some() && run(Command::new("id").arg(NODE_USER)).is_err() {
                run(Command::new("systemd-sysusers").arg("microtome.conf"))?;
            }
            let settings = if key_file.is_some() { node_drop_in(config)? } else { String::new() };
            files::replace(&config.with_file_name(NODE_DROP_IN), &settings, 0o644)?;
            for folder in &folders {
                run(Command::new("install").args(["-d", "-m", "700"]).arg(folder))?;
            }
            if let Some(own) = &machine.coordinator {
                // Root may have restored its files.
                run(Command::new("chown").args(["-R", "-h", &format!("{user}:")]).arg(&own.data_dir))?;
            }
            for folder in &of_node {
                give_to_node(folder, if key_file.is_some() { NODE_USER } else { user }, user)?;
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

/// A node's files are many, and may be hard links to other users' files, so they change only with their whole folder.
fn give_to_node(folder: &Path, user: &str, shared_user: &str) -> anyhow::Result<()> {
    let owner = fs::metadata(folder)?.uid().to_string();
    let id_of = |name| run(Command::new("id").args(["-u", name]));
    if owner == id_of(user)? {
        return Ok(());
    }
    let mut chown = Command::new("chown");
    if owner == id_of(shared_user)? {
        chown.arg(format!("--from={shared_user}"));
    }
    run(chown.args(["-R", "-h", &format!("{user}:{shared_user}")]).arg(folder)).map(drop)
}

/// Gives the node its own user, and of all secrets only those that its own settings name.
fn node_drop_in(config: &Path) -> anyhow::Result<String> {
    let configuration = super::configuration::Configuration::read(config)?;
    let mut text = format!("# Written by 'microtome cluster setup'.\n[Service]\nUser={NODE_USER}\nLoadCredential=\n");
    for entry in fs::read_dir(config.with_file_name(files::SECRETS)).into_iter().flatten() {
        let entry = entry?;
        if configuration.node_needs(&entry.path()) {
            text += &format!(
                "LoadCredential={}_{}:{}\n",
                files::SECRETS,
                entry.file_name().display(),
                entry.path().display()
            );
        }
    }
    Ok(text.replace('%', "%%"))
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

pub(crate) fn run(command: &mut Command) -> anyhow::Result<String> {
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    let line = words.map(OsStr::to_string_lossy).collect::<Vec<_>>().join(" ");
    let output = command.stdin(Stdio::null()).output().with_context(|| format!("cannot run '{line}'"))?;
    anyhow::ensure!(output.status.success(), "'{line}' failed: {}", String::from_utf8_lossy(&output.stderr).trim());
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
