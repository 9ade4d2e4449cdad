//! Opens an upload whose file was imported by a [hard link](crate::storage::hard_link_import). Blocks.
//!
//! The inode is shared with the user's file. Either it becomes a replica unchanged, or the link is removed. While
//! [`LINKED`] exists, [`FILE`] is never written unless it is a different inode.

use super::{resume, writer::UploadWriter};
use crate::storage::{
    blobs::{FILE, LEAVES, hash_tree, mark_imported},
    disk::{self, BulkWriter},
    hard_link_import::remove,
    incoming::{IncomingReplica, LINKED},
};
use std::{
    fs::{self, File, Metadata},
    io,
    os::unix::fs::MetadataExt as _,
    path::Path,
};

impl UploadWriter {
    /// Returns a complete writer, or `None` if there is no linked file or it does not match the upload.
    pub(super) fn from_linked(incoming: &IncomingReplica) -> io::Result<Option<Self>> {
        let (link, path) = (incoming.folder().join(LINKED), incoming.folder().join(FILE));
        let Some(linked) = find(&link)? else { return Ok(None) };
        let is_other = find(&path)?.is_some_and(|file| file.ino() != linked.ino());
        if !is_other {
            // Left over from before a restart.
            remove(&path)?;
            disk::sync_folder(incoming.folder())?;
            if let Some(writer) = open_complete(incoming, &link)? {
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

/// Returns a writer if the file has the declared size and all its leaves. Verifies only the last leaves.
fn open_complete(incoming: &IncomingReplica, link: &Path) -> io::Result<Option<UploadWriter>> {
    let size = incoming.size();
    let file = match File::options().read(true).write(true).open(link) {
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => return Ok(None),
        opened => opened?,
    };
    let leaves_file = incoming.open_file(LEAVES)?;
    let leaves = resume::stored_leaves(&leaves_file, size)?;
    let is_complete = file.metadata()?.len() == size
        && leaves.len() as u64 == hash_tree::group_count(size)
        && resume::valid_prefix(&file, size, &leaves)? == leaves.len();
    // Nothing will be written, so direct I/O is not needed.
    let writing = BulkWriter::new(file, link, 0);
    Ok(is_complete.then(|| UploadWriter::after(incoming, writing, leaves_file, &leaves)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{storage::hard_link_import::DataFolder, transfers::upload::resume::tests::UploadFixture};
    use microtome_client::transfer::put::NodeFolder as _;

    /// Creates an upload and links a file containing `data` into it.
    fn linked(data: &[u8]) -> (UploadFixture, std::path::PathBuf) {
        let fixture = UploadFixture::new(100_000);
        let source = fixture.dir.path().join("source");
        fs::write(&source, data).unwrap();
        let identity = r#"{"version":1,"instance":"a","node":"n-1"}"#;
        fs::write(fixture.dir.path().join("node.json"), identity).unwrap();
        let folder = DataFolder::open(fixture.dir.path()).unwrap();
        folder.link(&fixture.incoming.spec().replica.material, &source, &|_| ()).unwrap();
        (fixture, source)
    }

    #[test]
    fn a_linked_file_is_complete_immediately_and_after_a_restart() {
        let data = UploadFixture::new(100_000).data;
        let (fixture, source) = linked(&data);
        for _ in 0..2 {
            let writer = fixture.resume();
            assert!(writer.is_complete());
            assert_eq!(&hash_tree::root(&writer.finish().unwrap()), blake3::hash(&data).as_bytes());
            let inode = |path: &Path| fs::metadata(path).unwrap().ino();
            assert_eq!(inode(&source), inode(&fixture.incoming.folder().join(FILE)));
        }
    }

    #[test]
    fn a_mismatching_file_is_untouched_and_the_upload_starts_at_zero() {
        let data = UploadFixture::new(100_000).data;
        let (fixture, source) = linked(&data[..50_000]);
        fixture.completes(0);
        assert_eq!(fs::read(source).unwrap(), &data[..50_000]);

        let (fixture, source) = linked(&data);
        let changed = [&data[..99_000], &[7; 1000]].concat();
        fs::write(&source, &changed).unwrap();
        fixture.completes(0);
        assert_eq!(fs::read(source).unwrap(), changed);
    }
}
