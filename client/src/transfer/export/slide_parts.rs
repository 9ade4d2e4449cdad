//! Exports the files of a slide under their own paths, so that a folder comes back as it was put.
//!
//! Each file gets its `.info`. That of the slide itself is written last and lists them, so a later export needs no node.

use super::{
    InfoFile,
    paths::STAGING_DIR,
    writer::{ExportOutcome, ExportWriter, info_of, read},
};
use crate::transfer::context::Context;
use microtome_proto::{
    arrival::{own_path, part_paths},
    material::Material,
    media_type,
};
use microtome_slide::{FileSource, SlideArchive};
use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, Read as _, Seek as _, SeekFrom},
    path::{Path, PathBuf},
};

/// The paths in a slide's archive, by the keys of those files.
pub(super) type SlideKeys = BTreeMap<String, String>;

impl ExportWriter {
    /// Returns none unless every file of the slide has a path of its own.
    pub(super) async fn slide_keys(
        &self,
        context: &Context,
        slide: &Material,
        path: &Path,
    ) -> anyhow::Result<SlideKeys> {
        let written = fs::read(self.dir.join(info_of(path))).unwrap_or_default();
        if let Ok(info) = serde_json::from_slice::<InfoFile>(&written)
            && info.id == slide.id
            && info.key == slide.terms.key
        {
            return Ok(info.files);
        }
        let parts = context.client.material(&slide.id).await?.parts;
        let parts = part_paths(slide.terms.key.as_deref().unwrap_or_default(), &parts);
        if parts.is_empty() {
            return Ok(SlideKeys::default());
        }
        let files = context.client.slide_files(&slide.id).await?.files.into_iter();
        let files: Option<_> = files.map(|file| Some((own_path(&parts, &file.path)?, file.path))).collect();
        Ok(files.unwrap_or_default())
    }

    /// `paths` are those of the slide's files, in the order of their keys.
    pub(super) async fn export_parts(
        &self,
        context: &Context,
        slide: &Material,
        path: &Path,
        info: &InfoFile,
        paths: &[PathBuf],
        progress: &(dyn Fn(u64) + Send + Sync),
    ) -> anyhow::Result<ExportOutcome> {
        let mode = self.ownership.mode_of(false);
        let is_current = |path: &PathBuf| {
            let Some(old) = read(&self.dir.join(info_of(path))) else { return false };
            old.id == slide.id
                && self.dir.join(path).symlink_metadata().is_ok_and(|file| file.is_file() && file.len() == old.size)
        };
        if read(&self.dir.join(info_of(path))).as_ref() == Some(info) && paths.iter().all(is_current) {
            for path in paths {
                self.create_parents(path)?;
                self.ownership.apply(&self.dir.join(path), mode)?;
            }
            return Ok(ExportOutcome::Unchanged);
        }
        let staging = self.dir.join(STAGING_DIR);
        fs::create_dir_all(&staging)?;
        let downloaded = staging.join(slide.id.as_str());
        context.client.download(slide, &downloaded, progress).await?;
        let archive = SlideArchive::open(&FileSource::open(&downloaded)?)?;
        let new = downloaded.with_extension("new");
        let publish = |path: &Path| {
            self.create_parents(path)?;
            self.ownership.apply(&new, mode)?;
            anyhow::Ok(fs::rename(&new, self.dir.join(path))?)
        };
        for ((key, inner), path) in info.files.iter().zip(paths) {
            let bytes = archive.files().get(inner).ok_or_else(|| anyhow::anyhow!("its archive lacks {inner}"))?;
            let size = bytes.end - bytes.start;
            let mut source = File::open(&downloaded)?;
            source.seek(SeekFrom::Start(bytes.start))?;
            let to = new.clone();
            let blake3 = tokio::task::spawn_blocking(move || copy_and_hash(source.take(size), &to)).await??;
            publish(path)?;
            let name = key.rsplit('/').next().unwrap_or_default().to_owned();
            let media_type = media_type::of_name(&name).to_owned();
            let own = InfoFile {
                key: Some(key.clone()),
                name,
                size,
                blake3,
                media_type,
                files: SlideKeys::new(),
                ..info.clone()
            };
            fs::write(&new, serde_json::to_vec_pretty(&own)?)?;
            publish(&info_of(path))?;
        }
        fs::write(&new, serde_json::to_vec_pretty(info)?)?;
        publish(&info_of(path))?;
        fs::remove_file(downloaded)?;
        let _ = fs::remove_dir(staging);
        Ok(ExportOutcome::Copied)
    }
}

fn copy_and_hash(mut source: io::Take<File>, to: &Path) -> io::Result<String> {
    io::copy(&mut source, &mut File::create_new(to)?)?;
    Ok(blake3::Hasher::new().update_reader(File::open(to)?)?.finalize().to_string())
}
