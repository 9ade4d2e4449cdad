//! `microtome cluster restore`: recreates a coordinator's data folder after all or most coordinators were lost.

use super::{backup::describe, backup_file::BackupFile};
use crate::{
    commands::single_server,
    config::{ConfigFlags, ConfigLayers},
    terminal::{Terminal, note},
};
use anyhow::Context as _;
use clap::{ArgGroup, Args};
use microtome_coordinator::backup::{RestoreTarget, keep_only, restore, restore_from_nodes};
use microtome_proto::{ClusterId, CoordinatorId};
use std::{
    fs,
    io::Write as _,
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
};

/// Initialises the data folder of a cluster's first coordinator. The coordinator must be stopped.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("source").required(true).args(["file", "cluster", "survivor"]))]
pub(crate) struct RestoreArgs {
    /// Backup file written by 'microtome cluster backup'
    file: Option<PathBuf>,
    /// File with the age key of an encrypted backup
    #[arg(long, value_name = "FILE", requires = "file")]
    key_file: Option<PathBuf>,
    /// Restore without a backup, using this cluster ID (c-…) from the nodes' logs or node.json
    #[arg(long, value_name = "ID")]
    cluster: Option<ClusterId>,
    /// Make this coordinator the only member and keep its data, after a majority was lost permanently
    #[arg(long)]
    survivor: bool,
    /// Configuration file that the coordinator will run with
    #[arg(long, value_name = "FILE", env = "MICROTOME_CONFIG")]
    config: Option<PathBuf>,
    /// Numeric ID of the coordinator
    #[arg(long, value_name = "N")]
    id: Option<CoordinatorId>,
    /// Data folder of the coordinator; must be empty unless --survivor is given
    #[arg(long, value_name = "FOLDER")]
    data_dir: Option<String>,
    /// Extract the configuration from the backup to this file, which must not exist
    #[arg(long, value_name = "PATH", requires = "file")]
    write_config: Option<PathBuf>,
    /// Verify the backup and show its contents without changing anything
    #[arg(long, requires = "file")]
    dry_run: bool,
}

/// Initialises the data folder and prints the next steps.
pub(crate) fn run(terminal: Terminal, options: RestoreArgs) -> anyhow::Result<()> {
    let RestoreArgs { file, key_file, cluster, config: path, id, data_dir, write_config, dry_run, .. } = options;
    let opened = file.as_deref().map(|file| BackupFile::open(file, key_file.as_deref())).transpose()?;
    let backup = opened.as_ref().map(|opened| &opened.backup);
    if let Some((backup, file)) = backup.zip(file) {
        // With `--json`, print exactly one document: this summary or the result.
        if dry_run || !terminal.json {
            describe(terminal, &file.display().to_string(), backup)?;
        }
        if dry_run {
            note("the backup is intact, and nothing was changed");
            return Ok(());
        }
        if let Some(path) = &write_config {
            write_configuration(path, &backup.header.configuration)?;
        }
    }
    let is_configured = path.is_some();
    // The configuration in the backup also specifies the data folder.
    let path = path.or(write_config);
    let mut folder = ConfigLayers::load(path.as_deref())?.coordinator_folder(&ConfigFlags {
        id,
        data_dir,
        ..ConfigFlags::default()
    })?;
    let done = match (&backup, &cluster) {
        (Some(backup), _) => {
            if is_configured && folder.cluster_name != backup.header.name {
                anyhow::bail!(
                    "the backup is from the cluster '{}', but the configuration names '{}': correct the cluster name",
                    backup.header.name,
                    folder.cluster_name
                );
            }
            folder.cluster_name.clone_from(&backup.header.name);
            restore(&folder, backup)?;
            "has the cluster state of the backup".to_owned()
        }
        (None, Some(cluster)) => {
            restore_from_nodes(&folder, cluster)?;
            format!("has an empty state of cluster {cluster}")
        }
        (None, None) => {
            let replaced = keep_only(&folder)?;
            format!(
                "has the state at the end of its log, as the only coordinator; the old log is in {}",
                replaced.display()
            )
        }
    };
    if terminal.json {
        let RestoreTarget { path, id, .. } = &folder;
        return terminal.record(&serde_json::json!({ "coordinator": id, "data_dir": path, "done": done }));
    }
    let RestoreTarget { path, id, .. } = &folder;
    if single_server::owns_coordinator(path) {
        note(&format!(
            "{} {done}. Start 'microtome serve' as before. Then run 'microtome cluster recover' to recover files \
             missing from the cluster state, and 'microtome cluster review' to see what is suspended",
            path.display()
        ));
        return Ok(());
    }
    note(&format!(
        "{} {done}. Start coordinator {id} with this folder and the cluster's secret. Nodes whose credentials it has will rejoin, \
         and the others need the secret or a key from 'microtome nodes keys add'. Then \
         run 'microtome cluster recover' to recover files missing from the cluster state, 'microtome cluster review' \
         to see what is suspended, and 'microtome coordinators add' to add more coordinators",
        path.display()
    ));
    Ok(())
}

fn write_configuration(path: &Path, text: &str) -> anyhow::Result<()> {
    // An earlier attempt may have written it and failed afterwards.
    if fs::read_to_string(path).is_ok_and(|existing| existing == text) {
        return Ok(());
    }
    let failed = || format!("cannot write the configuration to {}", path.display());
    path.parent().map(fs::create_dir_all).transpose().with_context(failed)?;
    let file = fs::OpenOptions::new().write(true).create_new(true).mode(0o600).open(path);
    file.and_then(|mut file| file.write_all(text.as_bytes())).with_context(failed)
}
