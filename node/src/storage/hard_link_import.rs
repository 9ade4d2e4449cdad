//! Imports a local file into the data folder by hard link, without copying it.
//!
//! A process with access to the data folder is trusted like the node. It writes the file's hash tree into the upload's
//! folder and then links the file. The node picks up both on the next request for the upload's offset.

use super::{
    blobs::{
        FILE, LEAVES,
        hash_tree::{self, LeafHasher},
    },
    disk::{self, DataLayout, LARGE_FILE_MIN},
    identity,
    incoming::{LINK_PENDING, LINKED},
};
use microtome_client::transfer::put::NodeFolder;
use microtome_proto::{MaterialId, NodeId};
use rustix::fs::{Advice, fadvise};
use std::{
    fs::{self, File},
    io::{self, BufWriter, Read as _, Write as _},
    num::NonZeroU64,
    path::Path,
};

/// Size of the read buffer.
const BUFFER_LEN: usize = 1 << 20;

/// A local node's data folder, opened by another process.
#[derive(Debug)]
pub struct DataFolder {
    layout: DataLayout,
    node: NodeId,
}

impl DataFolder {
    /// Opens a node's `--data-dir`.
    ///
    /// # Errors
    /// Fails if the folder cannot be read or the node has not joined a cluster yet.
    pub fn open(path: &Path) -> io::Result<Self> {
        let layout = DataLayout::existing(path)?;
        let node = identity::read_node_id(&layout.identity())?;
        Ok(Self { layout, node })
    }
}

impl NodeFolder for DataFolder {
    fn node(&self) -> &NodeId {
        &self.node
    }

    fn link(&self, upload: &MaterialId, source: &Path, progress: &dyn Fn(u64)) -> io::Result<()> {
        let folder = self.layout.incoming_of(upload);
        if !folder.is_dir() {
            return Err(io::Error::other("the upload is assigned to another node or disk"));
        }
        if folder.join(FILE).exists() {
            return Err(io::Error::other("the upload has already started"));
        }
        // `hard_link` does not follow symbolic links.
        let source = source.canonicalize()?;
        let pending_link = folder.join(LINK_PENDING);
        for earlier in [&pending_link, &folder.join(LINKED)] {
            remove(earlier)?;
        }
        fs::hard_link(&source, &pending_link)?;
        let hashed = hash(&pending_link, &folder.join(LEAVES), progress);
        match hashed.and_then(|()| disk::rename(&pending_link, &folder.join(LINKED))) {
            Ok(()) => Ok(()),
            Err(error) => {
                let _ = fs::remove_file(&pending_link);
                Err(error)
            }
        }
    }
}

/// Writes the leaves of the file at `path`, and makes both durable.
fn hash(path: &Path, leaves: &Path, progress: &dyn Fn(u64)) -> io::Result<()> {
    // The node needs write access to repair damaged groups.
    let mut file = File::options().read(true).write(true).open(path)?;
    let before = file.metadata()?;
    let size = before.len();
    let mut leaves = BufWriter::new(File::create(leaves)?);
    let (mut hasher, mut buffer) = (LeafHasher::new(size, 0), vec![0; BUFFER_LEN]);
    let mut offset = 0;
    loop {
        let read = file.read(&mut buffer)?;
        let Some(len) = NonZeroU64::new(read as u64) else { break };
        let mut written = Ok(());
        hasher.update(&buffer[..read], |leaf| {
            if written.is_ok() {
                written = leaves.write_all(&hash_tree::to_bytes(&[leaf]));
            }
        });
        written?;
        if size >= LARGE_FILE_MIN {
            // Avoid evicting tiles from the page cache.
            let _ = fadvise(&file, offset, Some(len), Advice::DontNeed);
        }
        offset += len.get();
        progress(offset);
    }
    leaves.into_inner().map_err(io::IntoInnerError::into_error)?.sync_all()?;
    file.sync_all()?;
    let after = file.metadata()?;
    if offset != size || after.len() != size || after.modified()? != before.modified()? {
        return Err(io::Error::other("the file changed while it was being read"));
    }
    Ok(())
}

/// Removes a file if it exists.
pub(crate) fn remove(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}
