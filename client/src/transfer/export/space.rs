//! Export of one space: a full synchronisation, then per-file updates.

use super::{
    ExportLayout, ExportOptions, ExportReport, InfoFile,
    paths::{ExportEntry, TakenPaths, of_key, tree},
    slide_parts::SlideKeys,
    tusd,
    writer::{ExportOutcome, ExportWriter},
};
use crate::transfer::{
    context::Context,
    failure::{NotFound, Refused},
    progress::TotalProgress,
    source_restore::SourceRestore,
    space_file_listing::{awaits_hash, is_offline, list_space},
};
use anyhow::Context as _;
use microtome_proto::{
    Code, MaterialId, Timestamp,
    material::{Material, MaterialState},
    media_type,
    provenance::Provenance,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

/// The fields that determine a file's path.
#[derive(Debug, Clone, PartialEq, Eq)]
struct PathInputs {
    key: Option<String>,
    name: String,
    created_at: Timestamp,
    is_folder: bool,
    slide_keys: SlideKeys,
}

/// The exported folder of a space.
pub(super) struct SpaceTree<'a> {
    context: &'a Context,
    options: &'a ExportOptions,
    pub(super) space: String,
    writer: ExportWriter,
    /// The shared folder of the tusd layout.
    store: Option<PathBuf>,
    files: BTreeMap<MaterialId, PathInputs>,
    paths: BTreeMap<MaterialId, PathBuf>,
    /// For the slides whose files lie under their own paths.
    part_paths: BTreeMap<MaterialId, Vec<PathBuf>>,
    /// Files in a source that the last comparison has left out, because they are offline or have no hash yet.
    pub(super) left_out: usize,
}

impl<'a> SpaceTree<'a> {
    pub(super) fn new(
        context: &'a Context,
        options: &'a ExportOptions,
        space: &str,
        writer: ExportWriter,
        store: Option<PathBuf>,
    ) -> Self {
        let (files, paths) = (BTreeMap::new(), BTreeMap::new());
        Self {
            context,
            options,
            space: space.to_owned(),
            writer,
            store,
            files,
            paths,
            part_paths: BTreeMap::new(),
            left_out: 0,
        }
    }

    /// Compares the whole folder with the space and applies the differences.
    pub(super) async fn sync(&mut self) -> anyhow::Result<ExportReport> {
        let space = &self.space.clone();
        let options = self.options;
        let mut materials = match list_space(self.context, space).await? {
            Some(contents) => {
                self.left_out = contents.uploads.iter().filter(|file| awaits_hash(file)).count();
                contents.files
            }
            // An implicit space disappears with its last file.
            None if self.writer.dir.is_dir() && !self.writer.find_written(space)?.is_empty() => Vec::new(),
            None => {
                let message =
                    format!("there is no space '{space}': 'microtome spaces ls' lists them. Nothing was changed");
                return Err(NotFound(message).into());
            }
        };
        self.files.clear();
        for material in &materials {
            self.files.insert(material.id.clone(), self.path_inputs(material).await?);
        }
        self.assign_paths();
        for (id, file) in &self.files {
            if !file.slide_keys.is_empty() && !self.part_paths.contains_key(id) {
                self.context.note(&format!(
                    "other files have paths inside {} ({id}), so it gets a folder of its own",
                    file.name
                ));
            }
        }
        self.writer.prepare()?;
        if let Some(store) = &self.store {
            std::fs::create_dir_all(store).with_context(|| format!("cannot create {}", store.display()))?;
            self.writer.set_shared_folder_ownership(store, options)?;
        }
        let written = self.writer.find_written(space)?;
        let current_paths: BTreeSet<&Path> = self.all_paths().collect();
        let mut stale: Vec<_> = written.iter().filter(|path| !current_paths.contains(path.as_path())).collect();
        let refusal = self.withhold_after_restore(&mut materials, &mut stale).await?;
        if options.delete && !options.force && stale.len() * 2 > written.len() {
            // Checked before any change, because a wrong name or an empty cluster would empty the folder.
            let (removed, written, dir) = (stale.len(), written.len(), self.writer.dir.display());
            let message = format!(
                "--delete would remove {removed} of the {written} files exported from '{space}' to {dir}: add \
                 --force to confirm. Nothing was changed"
            );
            return Err(Refused(message).into());
        }
        let mut report = ExportReport::default();
        // Delete first: the path may be needed by a name that differs only in case, or by a folder.
        for path in stale {
            if options.delete {
                self.remove(path)?;
                report.removed += 1;
            } else {
                report.gone += 1;
            }
        }
        for offline in materials.extract_if(.., |file| is_offline(file)) {
            self.context.note(&format!("left out, because it is offline: {} ({})", offline.name, offline.id));
            self.left_out += 1;
        }
        let total = TotalProgress::new(self.context, space);
        total.expect(materials.len() as u64, materials.iter().map(|material| material.size).sum());
        for material in &materials {
            let file_progress = total.start_file(material.size);
            match self.export_file(material, &|done| file_progress.set(done)).await? {
                ExportOutcome::Copied => {
                    report.copied += 1;
                    file_progress.finish();
                    continue;
                }
                ExportOutcome::Linked => report.linked += 1,
                ExportOutcome::Unchanged => report.unchanged += 1,
            }
            file_progress.skip();
        }
        refusal.map_or(Ok(report), Err)
    }

    /// Takes out what must not be replaced or deleted because the cluster was restored, and returns the error for it.
    async fn withhold_after_restore(
        &self,
        materials: &mut Vec<Material>,
        stale: &mut Vec<&PathBuf>,
    ) -> anyhow::Result<Option<anyhow::Error>> {
        let Some(restore) = self.unaccepted(SourceRestore::fetch(&self.context.client).await?) else { return Ok(None) };
        let replaced = |file: &Material| self.paths.get(&file.id).filter(|path| self.writer.would_replace(path, file));
        let mut withheld: Vec<_> = materials.iter().filter_map(replaced).collect();
        if !restore.awaits_review && (self.options.accept_restore || (withheld.is_empty() && stale.is_empty())) {
            let mark = self.writer.restore_mark(restore.at);
            std::fs::File::create_new(&mark).with_context(|| format!("cannot create {}", mark.display()))?;
            return Ok(None);
        }
        materials.retain(|file| replaced(file).is_none());
        if self.options.delete {
            withheld.extend(std::mem::take(stale));
        }
        for path in &withheld {
            self.context.note(&format!("not replaced or deleted: {}", self.writer.dir.join(path).display()));
        }
        Ok((!withheld.is_empty()).then(|| restore.refusal(withheld.len())))
    }

    /// Returns the restore unless the folder has accepted it.
    pub(super) fn unaccepted(&self, restore: Option<SourceRestore>) -> Option<SourceRestore> {
        restore.filter(|restore| restore.awaits_review || !self.writer.restore_mark(restore.at).exists())
    }

    /// Handles a new or changed material. Returns its path if the file was written.
    pub(super) async fn update(&mut self, material: &Material) -> anyhow::Result<Option<PathBuf>> {
        if material.blake3.is_none() || material.state == MaterialState::Deleting {
            return Ok(None);
        }
        let key = material.terms.key.clone();
        let path_inputs = self.path_inputs(material).await?;
        if self.files.get(&material.id) == Some(&path_inputs) {
            return Ok(None);
        }
        if let Some(key) = &key {
            let present = self.context.client.file_under(&self.space, key).await?;
            if present.is_none_or(|present| present.material != material.id) {
                return Ok(None);
            }
            self.files.retain(|_, other| other.key.as_ref() != Some(key));
        }
        self.files.insert(material.id.clone(), path_inputs);
        let before = std::mem::take(&mut self.paths);
        let old_parts = self.part_paths.remove(&material.id).unwrap_or_default();
        self.assign_paths();
        self.remove_unused(old_parts.iter().chain(before.get(&material.id)))?;
        self.export_file(material, &|_| {}).await?;
        // The new file may have displaced others.
        for (id, path) in &before {
            if *id != material.id && self.paths.get(id).is_some_and(|now| now != path) {
                let other = self.context.client.material(id).await?;
                self.export_file(&other, &|_| {}).await?;
            }
        }
        Ok(self.paths.get(&material.id).map(|path| self.writer.dir.join(path)))
    }

    /// Handles a material that has left the space. Returns its path if the file was removed.
    pub(super) fn forget(&mut self, id: &MaterialId) -> anyhow::Result<Option<PathBuf>> {
        self.files.remove(id);
        let parts = self.part_paths.remove(id).unwrap_or_default();
        self.remove_unused(parts.iter())?;
        let Some(path) = self.paths.remove(id).filter(|_| self.options.delete) else { return Ok(None) };
        if self.paths.values().any(|other| *other == path) {
            return Ok(None);
        }
        self.remove(&path)?;
        Ok(Some(self.writer.dir.join(path)))
    }

    fn all_paths(&self) -> impl Iterator<Item = &Path> {
        self.paths.values().chain(self.part_paths.values().flatten()).map(PathBuf::as_path)
    }

    fn remove_unused<'p>(&self, paths: impl Iterator<Item = &'p PathBuf>) -> anyhow::Result<()> {
        let mut unused: BTreeSet<_> = paths.map(PathBuf::as_path).collect();
        if !self.options.delete || unused.is_empty() {
            return Ok(());
        }
        for path in self.all_paths() {
            unused.remove(path);
        }
        unused.into_iter().try_for_each(|path| self.remove(path))
    }

    /// A slide whose files would collide with others gets a folder of its own instead.
    fn assign_paths(&mut self) {
        self.part_paths.clear();
        for (id, file) in self.files.iter().filter(|(_, file)| !file.slide_keys.is_empty()) {
            self.part_paths.insert(id.clone(), file.slide_keys.keys().map(|key| of_key(id, key)).collect());
        }
        loop {
            self.paths = self.find_paths();
            let count = self.part_paths.len();
            if count == 0 {
                return;
            }
            let mut taken = TakenPaths::default();
            for path in self.paths.values() {
                taken.take(path);
            }
            self.part_paths.retain(|_, paths| paths.iter().all(|path| taken.take(path)));
            if self.part_paths.len() == count {
                return;
            }
        }
    }

    async fn path_inputs(&self, material: &Material) -> anyhow::Result<PathInputs> {
        let is_folder = media_type::is_slide_archive(&material.media_type);
        let key = material.terms.key.clone();
        let mut slide_keys = SlideKeys::default();
        if let Some(key) = &key
            && is_folder
            && matches!(self.options.layout, ExportLayout::Names)
        {
            let listed = self.writer.slide_keys(self.context, material, &of_key(&material.id, key)).await;
            slide_keys = listed.with_context(|| format!("cannot list the files of {key}"))?;
        }
        Ok(PathInputs { key, name: material.name.clone(), created_at: material.created_at, is_folder, slide_keys })
    }

    fn find_paths(&self) -> BTreeMap<MaterialId, PathBuf> {
        match self.options.layout {
            ExportLayout::Names => tree(self.files.iter().map(|(id, file)| ExportEntry {
                id,
                key: file.key.as_deref(),
                name: &file.name,
                created_at: file.created_at,
                is_folder: file.is_folder && !self.part_paths.contains_key(id),
            })),
            ExportLayout::Tusd => {
                let named =
                    self.files.keys().map(|id| (id.clone(), PathBuf::from(format!("{id}.{}", tusd::EXTENSION))));
                named.collect()
            }
        }
    }

    async fn export_file(
        &self,
        material: &Material,
        progress: &(dyn Fn(u64) + Send + Sync),
    ) -> anyhow::Result<ExportOutcome> {
        let Some(path) = self.paths.get(&material.id) else { return Ok(ExportOutcome::Unchanged) };
        let key = self.files.get(&material.id).and_then(|file| file.key.clone());
        let mut info = info(&self.space, key, material, self.provenance(material).await?);
        if !info.metadata.is_empty() {
            // Whoever reads the folder gets no attached attributes.
            info.metadata = self.context.client.material(&material.id).await?.without_attached().terms.metadata;
        }
        let outcome = match self.part_paths.get(&material.id).zip(self.files.get(&material.id)) {
            Some((paths, file)) => {
                info.files.clone_from(&file.slide_keys);
                self.writer.export_parts(self.context, material, path, &info, paths, progress).await
            }
            None => self.writer.export_file(self.context, material, path, &info, progress).await,
        };
        let outcome = outcome.with_context(|| format!("cannot export {} to {}", material.id, path.display()))?;
        if let Some(store) = &self.store {
            tusd::link(&self.writer.dir, store, path)?;
        }
        Ok(outcome)
    }

    async fn provenance(&self, material: &Material) -> anyhow::Result<Option<Provenance>> {
        let Some(origin) = &material.origin else { return Ok(None) };
        match self.context.client.provenance(&origin.run).await {
            // The caller may read the output but not its run.
            Err(error) if matches!(error.code(), Some(Code::NotFound | Code::Forbidden | Code::Unauthorized)) => {
                Ok(None)
            }
            found => Ok(Some(found?)),
        }
    }

    fn remove(&self, path: &Path) -> anyhow::Result<()> {
        self.writer.remove(path)?;
        self.store.as_ref().map_or(Ok(()), |store| tusd::unlink(store, path))
    }
}

fn info(space: &str, key: Option<String>, material: &Material, provenance: Option<Provenance>) -> InfoFile {
    InfoFile {
        id: material.id.clone(),
        space: space.to_owned(),
        key,
        name: material.name.clone(),
        size: material.size,
        blake3: material.blake3.clone().unwrap_or_default(),
        media_type: material.media_type.clone(),
        created_at: material.created_at,
        metadata: material.terms.metadata.clone(),
        provenance: provenance.map(Box::new),
        files: SlideKeys::new(),
    }
}
