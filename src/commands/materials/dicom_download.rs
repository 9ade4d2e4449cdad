//! `get --as dicom`: saves a slide as a folder of DICOM files.

use crate::{commands::Context, progress::Progress, terminal::note};
use anyhow::{Context as _, anyhow, bail};
use microtome_client::{ClientError, transfer::failure::WrongUsage};
use microtome_proto::material::Material;
use std::{fs, path::Path};
use tokio::{
    fs::File,
    io::{AsyncWriteExt as _, BufWriter},
};

/// The folder appears once it is complete, because a series that lacks a level still opens.
pub(super) async fn save(context: &Context, material: &Material, to: &Path) -> anyhow::Result<()> {
    let is_empty_folder = to.read_dir().is_ok_and(|mut entries| entries.next().is_none());
    if to == Path::new("-") || to.file_name().is_none() || (to.exists() && !is_empty_folder) {
        bail!(WrongUsage(format!("a DICOM slide cannot be saved to '{}': name a new folder with -o", to.display())));
    }
    let listed = context.client.dicom_instances(&material.id).await?;
    if listed.is_partial {
        note("only the default image, focal plane and time point are saved, with their channels blended");
    }
    let failed = || format!("cannot save {} as DICOM to {}", material.id, to.display());
    let partial =
        tempfile::Builder::new().suffix(".part").tempdir_in(to.parent().unwrap_or(to)).with_context(failed)?;
    let (progress, mut size) = (Progress::of_bytes(&material.name, material.size), 0);
    for (index, uid) in listed.instances.iter().enumerate() {
        let mut download = context.client.dicom_instance(&material.id, uid).await.with_context(failed)?;
        let mut file =
            BufWriter::with_capacity(1 << 20, File::create(partial.path().join(format!("{index}.dcm"))).await?);
        while let Some(chunk) = download.chunk().await.map_err(broke_off).with_context(failed)? {
            file.write_all(&chunk).await.with_context(failed)?;
            size += chunk.len() as u64;
            progress.set(size.min(material.size));
        }
        file.flush().await.with_context(failed)?;
        file.get_ref().sync_all().await.with_context(failed)?;
    }
    drop(progress);
    if is_empty_folder {
        fs::remove_dir(to).with_context(failed)?;
    }
    fs::rename(partial.path(), to).with_context(failed)?;
    if context.terminal.json {
        return context.terminal.document(
            &serde_json::json!({ "id": material.id, "path": to, "size": size, "instances": listed.instances }),
        );
    }
    context.terminal.data(&to.display().to_string())
}

/// A node that meets a damaged tile can only end its response.
fn broke_off(error: ClientError) -> anyhow::Error {
    match error {
        ClientError::Unreachable { servers, cause } => anyhow!(
            "the transfer from {servers} broke off ({cause}). Try again; if a tile is damaged, the node's log says so"
        ),
        error => error.into(),
    }
}
