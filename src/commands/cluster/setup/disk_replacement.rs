//! `microtome nodes replace-disk`: gives this machine's running node a new disk for one that it has had.
//!
//! A node takes a known folder that is suddenly empty for a missing mount. So the command marks the new folder, and the
//! node deletes the mark when it has taken the disk.

use super::{
    Machine, answers::data_folder, configuration::Configuration, encryption, files, running_node::RunningNode,
    systemd::Services,
};
use crate::{
    commands::{local_server::DEFAULT_CONFIG, single_server::is_of_serve},
    config::ConfigLayers,
    terminal::{Terminal, note},
};
use anyhow::Context as _;
use clap::Args;
use microtome_client::transfer::failure::{Refused, WrongUsage};
use microtome_node::{NEW_DISK, missing_mount, resolve_folder};
use std::{
    fs::{self, DirBuilder},
    os::unix::fs::{DirBuilderExt as _, MetadataExt as _, chown},
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::time::sleep;

/// A node needs a few seconds to give up a disk that was only just unmounted, and to start again without its home.
const RELOADS: usize = 30;
const RELOAD_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug, Args)]
pub(crate) struct ReplaceDiskArgs {
    /// Data folder of the old disk, as 'nodes ls' shows it, or the mount point above it
    old: PathBuf,
    /// The same for the new disk [default: it is mounted where the old one was]
    new: Option<PathBuf>,
    /// The node's configuration file
    #[arg(long, value_name = "FILE", env = "MICROTOME_CONFIG", default_value = DEFAULT_CONFIG)]
    config: PathBuf,
}

pub(crate) async fn run(terminal: Terminal, options: ReplaceDiskArgs) -> anyhow::Result<()> {
    let path = std::path::absolute(&options.config)?;
    let machine = Machine::load(&path)?;
    let mut configuration = Configuration::read(&path)?;
    if is_of_serve(&configuration.to_string()) {
        return Err(Refused("'microtome serve' has one data folder: stop it, and move that folder".to_owned()).into());
    }
    let mut folders = configuration.data_folders();
    let (index, below) = find(&folders, &options.old, &path)?;
    let old = resolved(&folders[index]);
    let new = match &options.new {
        Some(new) => resolved(&data_folder(&new.to_string_lossy())?.join(below)),
        None => old.clone(),
    };
    let node = RunningNode::find(&folders)?;
    let services = Services::find(&path);
    services.as_ref().map(|services| services.check_data_folder(&new)).transpose()?;
    check_new_folder(&new, &old, &node, &machine)?;
    let has_moved = new != old;
    if has_moved {
        folders[index].clone_from(&new);
        configuration.set_data_folders(&folders);
        Machine::of(&ConfigLayers::from_text("the new configuration", configuration.to_string())?)?;
    }
    encryption::confirm(terminal, std::slice::from_ref(&new), "before the node stores files there")?;

    let is_drained = has_moved && node.uses(&old);
    prepare(&new, &node).with_context(|| format!("cannot prepare {}: run this command with sudo", new.display()))?;
    if has_moved {
        files::edit_configuration(&path, &configuration.to_string())?;
        // systemd waits for the mount of a node's only folder.
        if let Some(services) = &services
            && folders.len() == 1
        {
            services.start(&path, &Machine::load(&path)?)?;
        }
    }
    wait_until_taken(&new, &node).await?;
    if machine.coordinator.is_some_and(|own| resolved(&own.data_dir).parent() == old.parent()) {
        note("the coordinator's folder lies beside the old one, and has not moved: see 'microtome status'");
    }
    print_result(terminal, &old, &new, is_drained)
}

/// A failed disk may answer with errors.
fn resolved(folder: &Path) -> PathBuf {
    resolve_folder(folder).unwrap_or_else(|_| folder.to_owned())
}

/// Returns which of the folders is meant, and the rest of its path below `given`.
fn find(folders: &[PathBuf], given: &Path, config: &Path) -> Result<(usize, PathBuf), WrongUsage> {
    let given = resolved(given);
    let below = |folder: &PathBuf| Some(resolved(folder).strip_prefix(&given).ok()?.to_owned());
    let mut found = folders.iter().enumerate().filter_map(|(index, folder)| Some((index, below(folder)?)));
    match (found.next(), found.next()) {
        (Some(only), None) => Ok(only),
        _ if folders.is_empty() => {
            Err(WrongUsage(format!("{} has no data_dir under [node]: list the node's folders there", config.display())))
        }
        _ => {
            let names: Vec<_> = folders.iter().map(|folder| folder.display().to_string()).collect();
            Err(WrongUsage(format!("{} is not one of the node's data folders: {}", given.display(), names.join(", "))))
        }
    }
}

fn check_new_folder(new: &Path, old: &Path, node: &RunningNode, machine: &Machine) -> Result<(), Refused> {
    let name = new.display();
    if new.join("node.json").exists() {
        return Err(Refused(if new == old {
            format!(
                "{name} is still the old disk. Mount the new one there, or name its folder too. To use the old one \
                 again, reload the node"
            )
        } else {
            format!("{name} has been a node's data folder: use an empty one")
        }));
    }
    if let Some(missing) = missing_mount(new) {
        return Err(Refused(format!("{missing}: mount the new disk first")));
    }
    if let Some(required) = &machine.node.folder.require_mount {
        required.check(new).map_err(Refused)?;
    }
    let device = |path: &Path| fs::metadata(path).ok().map(|found| found.dev());
    let Some(new_device) = device(new).or_else(|| new.parent().and_then(device)) else {
        return Err(Refused(format!("{name} has no parent folder: correct the path, or mount the new disk first")));
    };
    if device(Path::new("/")) == Some(new_device) && device(&node.folder) != Some(new_device) {
        return Err(Refused(format!("{name} would lie on the system disk: mount the new disk first")));
    }
    Ok(())
}

/// Creates the folder for the node's user, and marks it as a new disk.
fn prepare(new: &Path, node: &RunningNode) -> std::io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(new)?;
    let model = fs::metadata(&node.folder)?;
    chown(new, Some(model.uid()), Some(model.gid()))?;
    fs::write(new.join(NEW_DISK), "")
}

async fn wait_until_taken(new: &Path, node: &RunningNode) -> anyhow::Result<()> {
    for _ in 0..RELOADS {
        node.reload()?;
        sleep(RELOAD_INTERVAL).await;
        if !new.join(NEW_DISK).exists() {
            return Ok(());
        }
    }
    anyhow::bail!(
        "the node has not taken {}: 'microtome nodes ls' or its log says why. Correct that, and reload the node",
        new.display()
    )
}

fn print_result(terminal: Terminal, old: &Path, new: &Path, is_drained: bool) -> anyhow::Result<()> {
    if terminal.json {
        return terminal.document(&serde_json::json!({ "old": old, "new": new, "drains_old": is_drained }));
    }
    terminal.line(&format!("The node uses the new disk at {}.", new.display()))?;
    terminal.line(&if is_drained {
        format!("It moves the replicas off {}. Unmount that when 'microtome nodes ls' calls it drained.", old.display())
    } else {
        "The old disk may still have files: wipe or destroy it.".to_owned()
    })
}
