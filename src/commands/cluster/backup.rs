//! `microtome cluster backup`: writes the cluster state to a file, and tells the cluster whether that can be read.

use super::backup_file::{BackupFile, unnamed_file};
use crate::{
    commands::Context,
    terminal::{DataOutput, note, size, time},
};
use anyhow::Context as _;
use clap::Args;
use microtome_client::ByteStream;
use microtome_coordinator::{CoordinatorError, backup::Backup as File};
use microtome_node::age::{FileCipher, Recipient};
use microtome_proto::backup::BackupCheck;
use rustix::fs::{Advice, fadvise};
use std::{
    io::{self, Seek as _, Write},
    path::{Path, PathBuf},
};

/// Writes a backup.
#[derive(Debug, Args)]
pub(crate) struct BackupArgs {
    /// Output file, replaced only once the backup is complete; '-' for standard output
    file: PathBuf,
    /// Encrypt with age to this public key (age1…); can be repeated
    #[arg(long, value_name = "PUBLIC_KEY")]
    encrypt_to: Vec<Recipient>,
    /// Read an existing backup instead, and record the result for 'microtome status'
    #[arg(long, conflicts_with = "encrypt_to")]
    check: bool,
    /// File with the age key of an encrypted backup
    #[arg(long, value_name = "FILE", requires = "check")]
    key_file: Option<PathBuf>,
}

/// Downloads a backup, verifies it and prints a summary.
pub(crate) async fn run(context: &Context, options: &BackupArgs) -> anyhow::Result<()> {
    let BackupArgs { file, encrypt_to, check, key_file } = options;
    let opened = if *check {
        match BackupFile::open(file, key_file.as_deref()) {
            Err(error) if !error.is::<CoordinatorError>() => return Err(error),
            opened => opened,
        }
    } else {
        let cipher = (!encrypt_to.is_empty()).then(|| FileCipher::create(encrypt_to)).transpose()?;
        let backup = context.client.backup().await?;
        if file == Path::new("-") {
            return print(backup, cipher.as_ref()).await;
        }
        write(backup, cipher.as_ref(), file).await
    };
    let result = match &opened {
        Ok(opened) => readable(opened),
        Err(error) => BackupCheck::Unreadable { cause: format!("{error:#}") },
    };
    let (reported, opened) = (context.client.report_backup_check(&result).await, opened?);
    match reported {
        Ok(()) if *check => note("the backup is intact"),
        Err(error) if *check => return Err(error.into()),
        Err(error) => {
            note(&format!("the backup is complete, but the cluster could not be told: {error}"));
        }
        Ok(()) => {}
    }
    describe(context.terminal, &file.display().to_string(), &opened.backup)
}

pub(crate) fn readable(opened: &BackupFile) -> BackupCheck {
    let header = &opened.backup.header;
    BackupCheck::Readable { cluster: header.cluster.clone(), created_at: header.created_at }
}

/// Replaces the file only with a backup that it has read back.
pub(crate) async fn write(backup: ByteStream, cipher: Option<&FileCipher>, file: &Path) -> anyhow::Result<BackupFile> {
    save(backup, cipher, file).await.with_context(|| format!("cannot write {}", file.display()))
}

async fn print(mut backup: ByteStream, cipher: Option<&FileCipher>) -> anyhow::Result<()> {
    if cipher.is_some() {
        return download(backup, cipher, io::stdout()).await;
    }
    let mut output = DataOutput::new();
    while let Some(bytes) = backup.chunk().await? {
        output.write(&bytes)?;
    }
    Ok(())
}

async fn save(backup: ByteStream, cipher: Option<&FileCipher>, path: &Path) -> anyhow::Result<BackupFile> {
    let folder = path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    // The file has mode 0600 because it contains password hashes.
    let temporary = tempfile::Builder::new().prefix(".microtome-backup-").tempfile_in(folder)?;
    download(backup, cipher, temporary.as_file()).await?;
    temporary.as_file().sync_all()?;
    // So that it is read back from the disk, where the file system allows that.
    let _ = fadvise(temporary.as_file(), 0, None, Advice::DontNeed);
    let verified = BackupFile::open_with(temporary.path(), cipher)?;
    temporary.persist(path)?;
    std::fs::File::open(folder)?.sync_all()?;
    Ok(verified)
}

async fn download(backup: ByteStream, cipher: Option<&FileCipher>, mut to: impl Write) -> anyhow::Result<()> {
    let Some(cipher) = cipher else { return copy(backup, to).await };
    let mut plain = unnamed_file()?;
    copy(backup, &plain).await?;
    plain.rewind()?;
    cipher.encrypt(&plain, plain.metadata()?.len(), &mut to)?;
    Ok(to.flush()?)
}

async fn copy(mut from: ByteStream, mut to: impl Write) -> anyhow::Result<()> {
    while let Some(bytes) = from.chunk().await? {
        to.write_all(&bytes)?;
    }
    Ok(())
}

/// Prints a summary of a backup.
pub(crate) fn describe(terminal: crate::terminal::Terminal, path: &str, backup: &File) -> anyhow::Result<()> {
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
        ("materials", format!("{}, {}", contents.materials, size(contents.bytes))),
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
