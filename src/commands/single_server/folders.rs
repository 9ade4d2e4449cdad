//! Adds a folder to those that `serve` serves, or notices that it has moved.

use super::settings::{Settings, resolved, unicode};
use crate::terminal::note;
use anyhow::{Context as _, bail, ensure};
use microtome_proto::{pipeline::DATABASES, space::PUBLIC};
use std::{
    fs, io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    time::UNIX_EPOCH,
};
use toml_edit::{Table, value};
use unicode_normalization::UnicodeNormalization as _;

impl Settings {
    /// Returns the folders that are served, with their spaces.
    pub(super) fn served_folders(&self) -> anyhow::Result<Vec<(PathBuf, String)>> {
        let roots = self.layers()?.source_roots()?.into_iter().filter(|root| root.location.starts_with('/'));
        Ok(roots.filter_map(|root| Some((root.location.into(), root.space?))).collect())
    }

    /// Returns the folder's space.
    pub(super) fn add_folder(&mut self, moved_from: Option<&Path>) -> anyhow::Result<Option<String>> {
        let Some(folder) = self.folder.clone() else { return Ok(None) };
        if let Some(old) = moved_from
            && self.move_share(&resolved(old)?, &folder)?
        {
            return Ok(None);
        }
        let folder = &folder;
        let roots = self.layers()?.source_roots()?;
        let served = || roots.iter().filter(|root| root.space.is_some());
        if let Some(old) = moved_from
            && let Some(current) = served().find(|root| folder.starts_with(&root.location))
        {
            let old = resolved(old)?;
            if let Some(former) = served().find(|root| Path::new(&root.location) == old)
                && let Some(space) = &former.space
                && old != *folder
            {
                bail!(
                    "{0} is served already, so --moved-from cannot move '{space}' there. Start without it, and run: microtome spaces attach '{space}' '{0}'",
                    folder.display()
                );
            }
            // The command that made the move may be repeated.
            note(&format!("--moved-from changes nothing, because {} is served already", current.location));
        }
        // A known folder that is missing is an alert, and no reason not to start.
        if let Some(root) = served().find(|root| Path::new(&root.location) == folder) {
            return Ok(root.space.clone());
        }
        fs::read_dir(folder).with_context(|| format!("cannot read the folder {}", folder.display()))?;
        if let Some(root) = served().find(|root| folder.starts_with(&root.location)) {
            note(&format!(
                "{0} is a part of {1}, which is served already. To share only this part, give it a space of its own: \
                 microtome spaces attach NAME '{0}'",
                folder.display(),
                root.location
            ));
            return Ok(root.space.clone());
        }
        let marked = self.mark_of(folder).and_then(|mark| fs::read_to_string(mark).ok());
        let gone = || served().filter(|root| root.location.starts_with('/') && !Path::new(&root.location).exists());
        let mut former = gone().find(|root| Some(&root.name) == marked.as_ref());
        if let Some(old) = moved_from {
            let old = resolved(old)?;
            former = served().find(|root| Path::new(&root.location) == old);
            ensure!(
                former.is_some(),
                "{} was never served: give --moved-from one of the folders listed in {}",
                old.display(),
                self.file().display()
            );
        }
        if let Some(root) = former {
            note(&format!("{} has moved to {}", root.location, folder.display()));
            self.document["sources"][&root.name]["location"] = value(unicode(folder)?);
            self.mark(folder, &root.name)?;
            return Ok(root.space.clone());
        }
        // A wrong guess would give these files to the members and links of the other's space.
        if let Some(root) = gone().find(|root| Path::new(&root.location).file_name() == folder.file_name()) {
            bail!(
                "a folder of this name was served at {0}, which is gone. If this is the same, add --moved-from '{0}'. If not, give --data another folder",
                root.location
            );
        }
        self.add_new_folder(folder).map(Some)
    }

    /// Returns its space, which is named after it.
    fn add_new_folder(&mut self, folder: &Path) -> anyhow::Result<String> {
        let roots = self.layers()?.source_roots()?;
        let served = || roots.iter().filter(|root| root.space.is_some());
        let name: String = folder
            .file_name()
            .map_or("slides".into(), |name| name.to_string_lossy().replace(char::is_control, "_"))
            .nfc()
            .collect();
        let is_taken = |name: &String| {
            [PUBLIC, DATABASES].contains(&name.as_str())
                || roots.iter().any(|root| root.name == *name || root.space.as_ref() == Some(name))
        };
        let mut space = name.clone();
        for number in 2.. {
            if !is_taken(&space) {
                break;
            }
            space = format!("{name}-{number}");
        }
        for inner in served().filter(|root| Path::new(&root.location).starts_with(folder)) {
            let other = inner.space.as_deref().unwrap_or_default();
            note(&format!(
                "{} stays in the space '{other}', and '{space}' leaves it out. To bring its slides and their work into \
                 '{space}', run: microtome spaces detach '{other}'",
                inner.location
            ));
        }
        if let Some(namesake) = served().find(|root| Path::new(&root.location).file_name() == folder.file_name()) {
            note(&format!(
                "{} is served too. If this is a copy of it, give '{space}' the same members, and bring the work over with: microtome spaces detach '{}'",
                namesake.location,
                namesake.space.as_deref().unwrap_or_default()
            ));
        }
        let mut all = Table::new();
        all.set_implicit(true);
        let section = Table::from_iter([("location", unicode(folder)?), ("space", &space)]);
        self.document.entry("sources").or_insert(all.into())[&space] = section.into();
        self.mark(folder, &space)?;
        Ok(space)
    }

    /// Moves the served folders within `old`, if it is not served itself. Returns whether there are any.
    fn move_share(&mut self, old: &Path, new: &Path) -> anyhow::Result<bool> {
        let mut roots = self.layers()?.source_roots()?;
        roots.retain(|root| root.space.is_some());
        if roots.iter().any(|root| [old, new].contains(&Path::new(&root.location))) {
            return Ok(false);
        }
        let mut has_any = false;
        for root in roots {
            let location = Path::new(&root.location);
            // The command may be repeated. One of the two folders may lie within the other.
            let is_there = location.starts_with(new) && (new.starts_with(old) || !location.starts_with(old));
            if is_there {
                note(&format!("--moved-from changes nothing for {}, which is served already", root.location));
            } else if let Ok(within) = location.strip_prefix(old) {
                let moved = new.join(within);
                fs::read_dir(&moved).with_context(|| format!("cannot read the folder {}", moved.display()))?;
                note(&format!("{} has moved to {}", root.location, moved.display()));
                self.document["sources"][&root.name]["location"] = value(unicode(&moved)?);
                self.mark(&moved, &root.name)?;
            } else {
                continue;
            }
            has_any = true;
        }
        Ok(has_any)
    }

    fn mark(&self, folder: &Path, source: &str) -> io::Result<()> {
        match self.mark_of(folder) {
            Some(mark) => fs::write(mark, source),
            None => Ok(()),
        }
    }

    /// The file with the name of a folder's source. It is found again after a renaming. An inode alone may be reused.
    fn mark_of(&self, folder: &Path) -> Option<PathBuf> {
        let metadata = fs::metadata(folder).ok()?;
        let born = metadata.created().ok()?.duration_since(UNIX_EPOCH).ok().filter(|born| !born.is_zero())?;
        Some(self.data.join(format!(".folder-{}-{}", metadata.ino(), born.as_nanos())))
    }
}
