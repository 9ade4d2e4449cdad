//! `microtome backup`: writes the cluster state to a file.

use super::Context;
use crate::terminal::{DataOutput, note, size, time};
use anyhow::Context as _;
use clap::Args;
use microtome_coordinator::backup::Backup as File;
use std::{
    io::Write as _,
    path::{Path, PathBuf},
};

/// Writes a backup.
#[derive(Debug, Args)]
pub(crate) struct BackupArgs {
    /// Output file, replaced only once the backup is complete; '-' for standard output
    file: PathBuf,
}

/// Downloads a backup, verifies it and prints a summary.
pub(crate) async fn run(context: &Context, options: &BackupArgs) -> anyhow::Result<()> {
    let mut backup = context.client.backup().await?;
    if options.file == Path::new("-") {
        let mut output = DataOutput::new();
        while let Some(bytes) = backup.chunk().await? {
            output.write(&bytes)?;
        }
        return Ok(());
    }
    let display_path = options.file.display().to_string();
    let failed = || format!("cannot write {display_path}");
    let folder = options.file.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    // The file has mode 0600 because it contains password hashes.
    let mut temporary =
        tempfile::Builder::new().prefix(".microtome-backup-").tempfile_in(folder).with_context(failed)?;
    while let Some(bytes) = backup.chunk().await? {
        temporary.write_all(&bytes).with_context(failed)?;
    }
    temporary.as_file().sync_all().with_context(failed)?;
    let verified = File::open(temporary.path())?;
    temporary.persist(&options.file).with_context(failed)?;
    std::fs::File::open(folder).and_then(|folder| folder.sync_all()).with_context(failed)?;
    describe(context.terminal, &display_path, &verified)
}

/// Prints a summary of a backup.
pub(super) fn describe(terminal: crate::terminal::Terminal, path: &str, backup: &File) -> anyhow::Result<()> {
    let File { header, contents, .. } = backup;
    if terminal.json {
        let summary = serde_json::json!({
            "file": path, "cluster": header.cluster, "name": header.name, "created_at": header.created_at,
            "coordinator": header.coordinator, "version": header.program, "materials": contents.materials,
            "bytes": contents.bytes, "users": contents.users, "nodes": contents.nodes, "left_out": header.left_out,
        });
        return terminal.document(&summary);
    }
    terminal.pairs(&[
        ("backup", path.to_owned()),
        ("cluster", format!("{} ({})", header.name, header.cluster)),
        (
            "made",
            format!("{} by coordinator {}, version {}", time(header.created_at), header.coordinator, header.program),
        ),
        ("materials", format!("{}, {} on {} nodes", contents.materials, size(contents.bytes), contents.nodes)),
        ("users", contents.users.to_string()),
    ])?;
    if !header.left_out.is_empty() {
        note(&format!(
            "not included, back up separately: {}. The contents of materials are not included either; they stay on \
             the nodes",
            header.left_out.join(", ")
        ));
    }
    Ok(())
}
