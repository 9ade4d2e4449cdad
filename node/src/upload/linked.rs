//! Opening the folder of an upload whose file was [linked](crate::link) into it. Blocks.
//!
//! The file is somebody else's, too: it becomes a copy as it is, or the link goes and nothing of the file has changed. While
//! [`LINKED`] is there, [`FILE`] is never written to unless it is another file.

use super::{resume, writer::Writer};
use crate::{
    blobs::{FILE, LEAVES, mark_imported, tree},
    disk::{self, Writing},
    incoming::{Incoming, LINKED},
    link::remove,
};
use std::{
    fs::{self, File, Metadata},
    io,
    os::unix::fs::MetadataExt as _,
    path::Path,
};

impl Writer {
    /// A writer that has nothing left to write; `None` where no file is linked here, or not the announced one.
    pub(super) fn of_linked(incoming: &Incoming) -> io::Result<Option<Self>> {
        let (link, path) = (incoming.folder().join(LINKED), incoming.folder().join(FILE));
        let Some(linked) = find(&link)? else { return Ok(None) };
        let is_other = find(&path)?.is_some_and(|file| file.ino() != linked.ino());
        if !is_other {
            // Of an earlier start.
            remove(&path)?;
            disk::sync_folder(incoming.folder())?;
            if let Some(writer) = open_whole(incoming, &link)? {
                mark_imported(incoming.folder())?;
                fs::hard_link(&link, &path)?;
                disk::sync_folder(incoming.folder())?;
                return Ok(Some(writer));
            }
        }
        remove(&link)?;
        disk::sync_folder(incoming.folder())?;
        Ok(None)
    }
}

fn find(path: &Path) -> io::Result<Option<Metadata>> {
    match fs::metadata(path) {
        Ok(found) => Ok(Some(found)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// The writer, if the file has the announced length and its leaves are there. The last of them are proven.
fn open_whole(incoming: &Incoming, link: &Path) -> io::Result<Option<Writer>> {
    let size = incoming.size();
    let file = match File::options().read(true).write(true).open(link) {
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => return Ok(None),
        opened => opened?,
    };
    let leaves_file = incoming.open_file(LEAVES)?;
    let leaves = resume::stored_leaves(&leaves_file, size)?;
    let is_whole = file.metadata()?.len() == size
        && leaves.len() as u64 == tree::group_count(size)
        && resume::sound_prefix(&file, size, &leaves)? == leaves.len();
    // It gets no byte, and so needs no access past the page cache.
    let writing = Writing::new(file, link, 0);
    Ok(is_whole.then(|| Writer::after(incoming, writing, leaves_file, &leaves)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{link::DataFolder, upload::resume::tests::Bench};

    /// An upload's folder, and a file beside the data folder that is linked into it.
    fn linked(data: &[u8]) -> (Bench, std::path::PathBuf) {
        let bench = Bench::new(100_000);
        let source = bench.dir.path().join("source");
        fs::write(&source, data).unwrap();
        let identity = r#"{"version":1,"instance":"a","node":"n-1"}"#;
        fs::write(bench.dir.path().join("node.json"), identity).unwrap();
        let folder = DataFolder::open(bench.dir.path()).unwrap();
        folder.link(&bench.incoming.expected().material, &source, &|_| ()).unwrap();
        (bench, source)
    }

    #[test]
    fn a_linked_file_is_whole_at_once_and_after_a_restart() {
        let data = Bench::new(100_000).data;
        let (bench, source) = linked(&data);
        for _ in 0..2 {
            let writer = bench.resume();
            assert!(writer.is_whole());
            assert_eq!(&tree::root(&writer.finish().unwrap()), blake3::hash(&data).as_bytes());
            let inode = |path: &Path| fs::metadata(path).unwrap().ino();
            assert_eq!(inode(&source), inode(&bench.incoming.folder().join(FILE)));
        }
    }

    #[test]
    fn a_file_that_is_not_the_announced_one_stays_as_it_is_and_the_upload_begins() {
        let data = Bench::new(100_000).data;
        let (bench, source) = linked(&data[..50_000]);
        bench.completes(0);
        assert_eq!(fs::read(source).unwrap(), &data[..50_000]);

        let (bench, source) = linked(&data);
        let changed = [&data[..99_000], &[7; 1000]].concat();
        fs::write(&source, &changed).unwrap();
        bench.completes(0);
        assert_eq!(fs::read(source).unwrap(), changed);
    }
}
