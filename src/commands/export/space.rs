//! Export of one space: a full synchronisation, then per-file updates.

use super::{
    Export, Info, Layout, Report,
    place::{Placed, Placing},
    tree::{Leaf, tree},
    tusd,
};
use crate::{
    commands::{Context, every, materials::every_file},
    failure::{NotFound, Refused},
    progress::Total,
};
use anyhow::Context as _;
use microtome_proto::{
    Code, MaterialId, Timestamp,
    material::{Material, MaterialState},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    sync::Arc,
};

/// The fields that determine a file's path.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Placement {
    key: Option<String>,
    name: String,
    created_at: Timestamp,
}

/// The exported folder of a space.
pub(super) struct SpaceTree<'a> {
    context: &'a Context,
    options: &'a Export,
    pub(super) space: String,
    placing: Placing,
    /// The shared folder of the tusd layout.
    store: Option<PathBuf>,
    files: BTreeMap<MaterialId, Placement>,
    paths: BTreeMap<MaterialId, PathBuf>,
}

impl<'a> SpaceTree<'a> {
    pub(super) fn new(
        context: &'a Context,
        options: &'a Export,
        space: &str,
        placing: Placing,
        store: Option<PathBuf>,
    ) -> Self {
        let (files, paths) = (BTreeMap::new(), BTreeMap::new());
        Self { context, options, space: space.to_owned(), placing, store, files, paths }
    }

    /// Compares the whole folder with the space and applies the differences.
    pub(super) async fn make(&mut self) -> anyhow::Result<Report> {
        let (space, options) = (&self.space, self.options);
        let wanted = match find_files(self.context, space).await? {
            Some(files) => files,
            // An implicit space disappears with its last file.
            None if self.placing.dir.is_dir() && !self.placing.find_written(space)?.is_empty() => Vec::new(),
            None => {
                let what =
                    format!("there is no space '{space}': 'microtome spaces list' lists them. Nothing was changed");
                return Err(NotFound(what).into());
            }
        };
        self.files =
            wanted.iter().map(|(key, material)| (material.id.clone(), placement(key.clone(), material))).collect();
        self.paths = self.find_paths();
        self.placing.begin()?;
        if let Some(store) = &self.store {
            std::fs::create_dir_all(store).with_context(|| format!("cannot create {}", store.display()))?;
            self.placing.own_folder(store)?;
        }
        let written = self.placing.find_written(space)?;
        let is_wanted: BTreeSet<&Path> = self.paths.values().map(PathBuf::as_path).collect();
        let left_over: Vec<_> = written.iter().filter(|path| !is_wanted.contains(path.as_path())).collect();
        if options.delete && !options.force && left_over.len() * 2 > written.len() {
            // Checked before any change, because a wrong name or an empty cluster would empty the folder.
            let (removed, written, dir) = (left_over.len(), written.len(), self.placing.dir.display());
            let what = format!(
                "--delete would remove {removed} of the {written} files exported from '{space}' to {dir}: add \
                 --force to confirm. Nothing was changed"
            );
            return Err(Refused(what).into());
        }
        let mut report = Report::default();
        // Delete first: the path may be needed by a name that differs only in case, or by a folder.
        for path in left_over {
            if options.delete {
                self.remove(path)?;
                report.removed += 1;
            } else {
                report.gone += 1;
            }
        }
        let total = Arc::new(Total::new(space));
        total.expect(wanted.len() as u64, wanted.iter().map(|(_, material)| material.size).sum());
        for (_, material) in &wanted {
            let share = total.begin(material.size);
            match self.place(material, &|done| share.set(done)).await? {
                Placed::Copied => {
                    report.copied += 1;
                    share.finish();
                    continue;
                }
                Placed::Linked => report.linked += 1,
                Placed::Unchanged => report.unchanged += 1,
            }
            share.skip();
        }
        Ok(report)
    }

    /// Handles a new or changed material. Returns its path if the file was written.
    pub(super) async fn update(&mut self, material: &Material) -> anyhow::Result<Option<PathBuf>> {
        if material.blake3.is_none() || material.state == MaterialState::Deleting {
            return Ok(None);
        }
        let key = material.terms.key.clone();
        let placement = placement(key.clone(), material);
        if self.files.get(&material.id) == Some(&placement) {
            return Ok(None);
        }
        if let Some(key) = &key {
            let present = self.context.cluster.file_under(&self.space, key).await?;
            if present.is_none_or(|present| present.material != material.id) {
                return Ok(None);
            }
            self.files.retain(|_, other| other.key.as_ref() != Some(key));
        }
        self.files.insert(material.id.clone(), placement);
        let paths = self.find_paths();
        let before = std::mem::replace(&mut self.paths, paths);
        self.place(material, &|_| {}).await?;
        // The new file may have displaced others.
        for (id, path) in &before {
            if *id != material.id && self.paths.get(id).is_some_and(|now| now != path) {
                let other = self.context.cluster.material(id).await?;
                self.place(&other, &|_| {}).await?;
            }
        }
        Ok(self.paths.get(&material.id).map(|path| self.placing.dir.join(path)))
    }

    /// Handles a deleted material. Returns its path if the file was removed.
    pub(super) fn forget(&mut self, id: &MaterialId) -> anyhow::Result<Option<PathBuf>> {
        self.files.remove(id);
        let Some(path) = self.paths.remove(id).filter(|_| self.options.delete) else { return Ok(None) };
        if self.paths.values().any(|other| *other == path) {
            return Ok(None);
        }
        self.remove(&path)?;
        Ok(Some(self.placing.dir.join(path)))
    }

    fn find_paths(&self) -> BTreeMap<MaterialId, PathBuf> {
        match self.options.layout {
            Layout::Names => tree(self.files.iter().map(|(id, file)| Leaf {
                id,
                key: file.key.as_deref(),
                name: &file.name,
                created_at: file.created_at,
            })),
            Layout::Tusd => {
                let named = self.files.keys().map(|id| (id.clone(), PathBuf::from(format!("{id}.{}", tusd::ENDING))));
                named.collect()
            }
        }
    }

    async fn place(&self, material: &Material, progress: &(dyn Fn(u64) + Send + Sync)) -> anyhow::Result<Placed> {
        let Some(path) = self.paths.get(&material.id) else { return Ok(Placed::Unchanged) };
        let key = self.files.get(&material.id).and_then(|file| file.key.clone());
        let info = info(&self.space, key, material);
        let placed = self.placing.place(self.context, material, path, &info, progress).await;
        let placed = placed.with_context(|| format!("cannot export {} to {}", material.id, path.display()))?;
        if let Some(store) = &self.store {
            tusd::link(&self.placing.dir, store, path)?;
        }
        Ok(placed)
    }

    fn remove(&self, path: &Path) -> anyhow::Result<()> {
        self.placing.remove(path)?;
        self.store.as_ref().map_or(Ok(()), |store| tusd::unlink(store, path))
    }
}

fn placement(key: Option<String>, material: &Material) -> Placement {
    Placement { key, name: material.name.clone(), created_at: material.created_at }
}

/// The visible files of a space with their keys; `None` if there is no such space.
async fn find_files(context: &Context, space: &str) -> anyhow::Result<Option<Vec<(Option<String>, Material)>>> {
    match context.cluster.space(space).await {
        Err(error) if error.code() == Some(Code::NotFound) => return Ok(None),
        other => drop(other?),
    }
    let files = every_file(context, space, "").await?;
    let mut keys: BTreeMap<_, _> = files.into_iter().map(|file| (file.material, file.key)).collect();
    let mut shown = Vec::new();
    for material in every(async |query| context.cluster.materials_in(space, &query).await).await? {
        let key = keys.remove(&material.id);
        // A material that has a key but is not listed under it was overwritten.
        let is_shown = key.is_some() || material.terms.key.is_none();
        if is_shown && material.blake3.is_some() && material.state != MaterialState::Deleting {
            shown.push((key, material));
        }
    }
    Ok(Some(shown))
}

fn info(space: &str, key: Option<String>, material: &Material) -> Info {
    Info {
        id: material.id.clone(),
        space: space.to_owned(),
        key,
        name: material.name.clone(),
        size: material.size,
        blake3: material.blake3.clone().unwrap_or_default(),
        media_type: material.media_type.clone(),
        created_at: material.created_at,
        metadata: material.terms.metadata.clone(),
    }
}
