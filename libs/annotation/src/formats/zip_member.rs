//! Finds the annotation file in a ZIP archive.

use crate::{
    SeekRead,
    error::{ReadError, Result},
};
use std::{
    cell::Cell,
    io::{self, Read, Seek, SeekFrom},
    rc::Rc,
};
use zip::ZipArchive;

/// The library keeps the whole list of files in memory, at several times its size.
const LIST_LEN_MAX: usize = 2 << 20;
const EXTENSIONS: [&str; 6] = ["geojson", "json", "geojsonl", "ndjson", "xml", "ndpa"];

/// Returns the archive and the file's name.
pub(super) fn find(file: &mut dyn SeekRead) -> Result<(ZipArchive<impl SeekRead>, String)> {
    let left = Rc::new(Cell::new(LIST_LEN_MAX));
    let archive = ZipArchive::new(Rationed { file, left: Rc::clone(&left) }).map_err(|_| {
        ReadError::invalid("the ZIP archive is cut short, or its list of files is damaged or above 2 MiB")
    })?;
    left.set(usize::MAX);
    let name = only_annotation_file(archive.file_names())?;
    Ok((archive, name))
}

/// Several files usually belong to several slides.
fn only_annotation_file<'a>(names: impl Iterator<Item = &'a str>) -> Result<String> {
    let mut files: Vec<_> = names
        .filter(|name| name.rsplit(['/', '\\']).next().is_some_and(|last| !last.is_empty() && !last.starts_with('.')))
        .collect();
    if files.len() > 1 {
        files.retain(|name| {
            name.rsplit_once('.').is_some_and(|(_, end)| EXTENSIONS.contains(&end.to_lowercase().as_str()))
        });
    }
    match files[..] {
        [] => Err(ReadError::invalid("the ZIP archive has no GeoJSON or XML file")),
        [only] => Ok(only.to_owned()),
        [first, second, ..] => Err(ReadError::invalid(format!(
            "the ZIP archive has several files, such as '{first}' and '{second}': unpack it, and import those of this slide"
        ))),
    }
}

/// Ends after `left` bytes, wherever they are read.
struct Rationed<'a> {
    file: &'a mut dyn SeekRead,
    left: Rc<Cell<usize>>,
}

impl Read for Rationed<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let allowed = buffer.len().min(self.left.get());
        self.file.read(&mut buffer[..allowed]).inspect(|len| self.left.update(|left| left - len))
    }
}

impl Seek for Rationed<'_> {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.file.seek(to)
    }
}
