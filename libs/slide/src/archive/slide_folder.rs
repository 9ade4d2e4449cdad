//! Finds the files of a slide in an archive, by their paths from the slide's main file.

use super::ArchivedFile;
use crate::{ReadAt, SlideError, error::Result, file_part::FilePart};
use std::collections::BTreeMap;

/// Missing files that an error names.
const NAMED_MAX: usize = 5;

pub(crate) struct SlideFolder<'a> {
    source: &'a dyn ReadAt,
    /// The name of the file that lists the others.
    pub(crate) main: &'a str,
    /// By path in lower case. Scanners run on Windows, where the letter case of names does not matter.
    files: BTreeMap<String, &'a ArchivedFile>,
}

impl<'a> SlideFolder<'a> {
    /// Returns the folder of the only file whose name, in lower case, satisfies `is_main`. `format` is for errors.
    pub(crate) fn find(
        source: &'a dyn ReadAt,
        files: &'a [ArchivedFile],
        format: &str,
        is_main: impl Fn(&str) -> bool,
    ) -> Result<Option<Self>> {
        match files.iter().filter(|file| is_main(&file.name().to_lowercase())).collect::<Vec<_>>()[..] {
            [] => Ok(None),
            [main] => Ok(Some(Self::around(source, files, main))),
            ref all => Err(SlideError::Unsupported(format!(
                "an archive of {} {format} slides; upload each by itself",
                all.len()
            ))),
        }
    }

    pub(crate) fn around(source: &'a dyn ReadAt, files: &'a [ArchivedFile], main: &'a ArchivedFile) -> Self {
        let folder = main.path[..main.path.len() - main.name().len()].to_lowercase();
        let inside = |file: &'a ArchivedFile| Some((file.path.to_lowercase().strip_prefix(&folder)?.to_owned(), file));
        Self { source, main: main.name(), files: files.iter().filter_map(inside).collect() }
    }

    /// Returns the paths that begin with `prefix`, in lower case and in order.
    pub(crate) fn paths_from(&self, prefix: &str) -> impl Iterator<Item = &str> {
        let prefix = prefix.to_lowercase();
        self.files
            .range(prefix.clone()..)
            .map(|(path, _)| path.as_str())
            .take_while(move |path| path.starts_with(&prefix))
    }

    /// Fails with the paths of those files that are missing.
    pub(crate) fn require(&self, paths: impl IntoIterator<Item = impl AsRef<str>>) -> Result<()> {
        let lacking: Vec<_> = paths.into_iter().filter(|path| self.get(path.as_ref()).is_none()).collect();
        if lacking.is_empty() {
            Ok(())
        } else {
            Err(SlideError::Damaged(format!("the slide's folder lacks {}", missing(&lacking))))
        }
    }

    pub(crate) fn open(&self, path: &str) -> Result<FilePart<'a>> {
        self.require([path])?;
        let found = self.get(path).and_then(|file| Some((file.bytes.clone()?, file.name())));
        found.map(|(bytes, name)| FilePart::new(self.source, bytes, name)).ok_or_else(compressed)
    }

    fn get(&self, path: &str) -> Option<&'a ArchivedFile> {
        self.files.get(path.to_lowercase().replace('\\', "/").trim_start_matches("./")).copied()
    }
}

/// Lists the first few of the missing files.
pub(crate) fn missing(paths: &[impl AsRef<str>]) -> String {
    let named: Vec<String> = paths.iter().take(NAMED_MAX).map(|path| format!("{:.200}", path.as_ref())).collect();
    match paths.len() - named.len() {
        0 => named.join(", "),
        more => format!("{} and {more} more", named.join(", ")),
    }
}

pub(crate) fn compressed() -> SlideError {
    SlideError::Unsupported("a slide in a compressed ZIP; make it with 'zip -0', or use 'microtome put'".into())
}
