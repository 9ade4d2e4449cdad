//! The bytes of a listed item: a file, or the archive that `put` would make of a slide's files.

use super::{
    block_cache::{BLOCK_LEN, BlockCache},
    place::{Place, Storage, changed},
};
use bytes::Bytes;
use microtome_client::transfer::folder_reading::{FileVersion, FolderEntry, FolderItem};
use microtome_proto::{
    MaterialId,
    internal::sources::{ItemParts, ListedItem, Stamp, path_bytes},
};
use microtome_slide::{ReadAt, ZipOfFiles};
use std::{
    ffi::OsString,
    io,
    ops::Range,
    os::unix::ffi::OsStringExt as _,
    path::{Path, PathBuf},
    sync::{Arc, atomic::Ordering},
};

/// See [`ListedItem::path`].
pub(crate) fn encode_path(path: &Path) -> String {
    let mut text = String::new();
    for chunk in path.as_os_str().as_encoded_bytes().utf8_chunks() {
        text += &chunk.valid().replace('%', "%25");
        text.extend(chunk.invalid().iter().map(|byte| percent_encoding::percent_encode_byte(*byte)));
    }
    text
}

pub(crate) fn decode_path(text: &str) -> PathBuf {
    OsString::from_vec(path_bytes(text)).into()
}

pub(crate) const fn stamp_of(&FileVersion { inode, size, modified, changed }: &FileVersion) -> Stamp {
    Stamp { size, modified, changed, inode }
}

pub(crate) const fn version_of(Stamp { inode, size, modified, changed }: Stamp) -> FileVersion {
    FileVersion { inode, size, modified, changed }
}

/// A way to read the files of a source.
#[derive(Clone)]
pub(crate) struct Reading {
    place: Arc<Place>,
    /// Whether a file must be as it was listed. One with hashes need not.
    checks_stamps: bool,
    cache: Option<(Arc<BlockCache>, MaterialId)>,
}

impl Reading {
    /// For scans and hashes. It waits as long as a folder takes.
    pub(crate) fn direct(place: &Arc<Place>) -> Self {
        Self { place: Arc::clone(place), checks_stamps: true, cache: None }
    }

    pub(super) fn for_readers(
        place: &Arc<Place>,
        checks_stamps: bool,
        cache: Option<(Arc<BlockCache>, MaterialId)>,
    ) -> Self {
        Self { place: Arc::clone(place), checks_stamps, cache }
    }

    pub(crate) fn file(&self, path: PathBuf, version: FileVersion) -> FileReader {
        FileReader { way: self.clone(), path, version }
    }

    /// A slide's archive gets these checksums. Blocks.
    pub(crate) fn item(&self, item: &ListedItem, checksums: &[u32]) -> io::Result<Arc<dyn ReadAt>> {
        Ok(match self.archive(item)? {
            Some(archive) => Arc::new(archive.with_checksums(checksums)),
            None => Arc::new(self.file(decode_path(&item.path), version_of(item.stamp))),
        })
    }

    /// Lists the files of a slide anew, because a Zarr has too many for the cluster state. Blocks.
    pub(super) fn archive(&self, item: &ListedItem) -> io::Result<Option<ZipOfFiles>> {
        let Some(parts) = &item.parts else { return Ok(None) };
        let files = self.parts(item, parts)?.into_iter().map(|(name, file)| (name, Arc::new(file) as _));
        Ok(Some(ZipOfFiles::new(files.collect())))
    }

    /// Returns the files of an item, without the archive around them. Blocks.
    pub(super) fn files(&self, item: &ListedItem) -> io::Result<Vec<FileReader>> {
        match &item.parts {
            Some(parts) => Ok(self.parts(item, parts)?.into_iter().map(|(_, file)| file).collect()),
            None => Ok(vec![self.file(decode_path(&item.path), version_of(item.stamp))]),
        }
    }

    /// With their names in the archive.
    fn parts(&self, item: &ListedItem, parts: &ItemParts) -> io::Result<Vec<(String, FileReader)>> {
        let mut names = Vec::new();
        let mut files = Vec::new();
        for (name, archived_as) in parts.names.iter().zip(&parts.archived_as) {
            let path = decode_path(&item.path).with_file_name(name.trim_end_matches('/'));
            if !name.ends_with('/') {
                names.push(archived_as.clone());
                files.push((path.clone(), self.place.version(&path)?));
                continue;
            }
            for entry in self.place.list(&path)? {
                if let FolderEntry::File(inner, version) = entry
                    && (parts.is_deep || inner.iter().count() == 1)
                {
                    names.push(format!("{archived_as}/{}", inner.display()));
                    files.push((path.join(inner), version));
                }
            }
        }
        let found = FolderItem::of_parts(PathBuf::new(), files);
        if found.version.size != item.stamp.size
            || (self.checks_stamps && !self.place.is_same(&found.version, &version_of(item.stamp)))
        {
            return Err(changed());
        }
        let readers = found.parts.into_iter().map(|(path, version)| self.file(path, version));
        Ok(names.into_iter().zip(readers).collect())
    }
}

/// Opens its file for each read, so that it keeps nobody from renaming the file or unmounting its share.
pub(crate) struct FileReader {
    way: Reading,
    path: PathBuf,
    version: FileVersion,
}

impl FileReader {
    fn check(&self, found: &FileVersion) -> io::Result<()> {
        if self.way.checks_stamps && !self.way.place.is_same(found, &self.version) { Err(changed()) } else { Ok(()) }
    }

    async fn fetch(&self, range: Range<u64>) -> io::Result<Bytes> {
        self.way.place.read(&self.path, range, self.way.checks_stamps.then_some(&self.version)).await
    }

    fn read_blocks(
        &self,
        (cache, material): &(Arc<BlockCache>, MaterialId),
        mut buf: &mut [u8],
        mut offset: u64,
    ) -> io::Result<()> {
        let place = &self.way.place;
        let file = blake3::hash(
            format!("{material} {} {}", place.epoch.load(Ordering::Relaxed), encode_path(&self.path)).as_bytes(),
        );
        while !buf.is_empty() {
            let start = offset / BLOCK_LEN * BLOCK_LEN;
            let end = self.version.size.min(start + BLOCK_LEN);
            let (part, rest) = buf.split_at_mut(buf.len().min((end - offset) as usize));
            place
                .runtime
                .block_on(cache.get((file, start / BLOCK_LEN), self.fetch(start..end)))?
                .read(part, offset - start)?;
            buf = rest;
            offset = end;
        }
        Ok(())
    }
}

impl ReadAt for FileReader {
    fn len(&self) -> u64 {
        self.version.size
    }

    fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        let end = offset.saturating_add(buf.len() as u64);
        let Reading { place, cache, .. } = &self.way;
        match (cache, &place.storage) {
            _ if end > self.len() => Err(io::ErrorKind::UnexpectedEof.into()),
            _ if buf.is_empty() => Ok(()),
            (Some(cache), _) => self.read_blocks(cache, buf, offset),
            (None, Storage::Folder(folder)) => self.check(&folder.read(&self.path, buf, offset)?),
            (None, Storage::Bucket(_)) => place.runtime.block_on(self.fetch(offset..end))?.read_exact_at(buf, 0),
        }
    }
}
