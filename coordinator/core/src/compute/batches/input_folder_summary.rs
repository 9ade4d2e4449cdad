//! Summarises the files under a key prefix in constant memory, for pipelines that take a folder.

use crate::data::records::materials::MaterialRecord;
use microtome_proto::{MaterialId, internal::InputFolder, provenance::RunFolder};

/// The files of an input folder that have been scanned so far.
#[derive(Debug, Default)]
pub struct FolderScan {
    files: usize,
    contents: Box<blake3::Hasher>,
    largest: Option<(u64, MaterialId)>,
}

impl FolderScan {
    /// Adds the next file in key order.
    pub fn add(&mut self, id: MaterialId, record: &MaterialRecord) {
        self.files += 1;
        let hash = record.blake3.clone().unwrap_or_else(|| record.content_tag());
        RunFolder::add_file(&mut self.contents, record.spec.terms.key.as_deref().unwrap_or_default(), &hash);
        self.largest = self.largest.take().max(Some((record.size, id)));
    }

    /// Number of files added.
    pub fn files(&self) -> usize {
        self.files
    }

    /// Returns the folder and its largest file.
    pub fn finish(&self, space: &str, prefix: &str) -> (InputFolder, Option<MaterialId>) {
        let digest = self.contents.finalize().to_hex().to_string();
        let folder = InputFolder { space: space.to_owned(), prefix: prefix.to_owned(), files: self.files, digest };
        (folder, self.largest.clone().map(|(_, id)| id))
    }
}

/// The error for a request that gives single materials to a pipeline that takes a folder.
pub fn folder_required(pipeline: &str) -> String {
    format!("'{pipeline}' takes a folder: give it a space and a prefix instead of single materials")
}
