//! The objects in one folder or bucket, encrypted if the archive has keys.

use super::{
    age::{FileCipher, HEADER_LEN_MAX, SecretKeys},
    error::ArchiveError,
};
use crate::spawn_helpers::blocking;
use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _};
use microtome_proto::{MaterialId, archive::Preview};
use object_store::{ObjectStore, ObjectStoreExt as _, multipart::MultipartStore, path::Path};
use rustix::fs::{Advice, fadvise};
use std::{fs, future::ready, io, ops::Range, path::PathBuf, sync::Arc};

pub(super) const FILE: &str = "file";
pub(super) const LEAVES: &str = "leaves";
pub(super) const MANIFEST: &str = "manifest.json";
pub(super) const ENCRYPTED_SUFFIX: &str = ".age";
/// Maximum size of a manifest or a preview.
const SMALL_OBJECT_LEN_MAX: u64 = 64 << 20;
/// Materials per page of a listing.
pub(super) const LISTED_MAX: usize = 500;

#[derive(Clone)]
pub(super) struct Location {
    /// The path or URL, for messages.
    pub(super) address: String,
    pub(super) objects: Arc<dyn ObjectStore>,
    pub(super) storage: Storage,
    pub(super) keys: Option<Arc<SecretKeys>>,
}

#[derive(Clone)]
pub(super) enum Storage {
    Folder(PathBuf),
    Bucket(Arc<dyn MultipartStore>),
}

/// An object that is open for reading.
#[derive(Clone)]
pub(super) struct StoredObject {
    pub(super) address: String,
    /// Of the contents, after decryption.
    pub(super) len: u64,
    objects: Arc<dyn ObjectStore>,
    path: Path,
    cipher: Option<Arc<FileCipher>>,
}

pub(super) fn object(id: &MaterialId, name: &str) -> String {
    format!("{id}/{name}")
}

pub(super) fn preview_object(id: &MaterialId, preview: Preview) -> String {
    format!("{id}/{}.jpg", preview.as_str())
}

impl Location {
    /// The same location, for the objects that are not encrypted.
    pub(super) fn plain(&self) -> Self {
        Self { keys: None, ..self.clone() }
    }

    /// Where an object can be: as configured, or as it was written before the archive got keys.
    pub(super) fn forms(&self) -> Vec<Self> {
        [self.clone()].into_iter().chain(self.keys.as_ref().map(|_| self.plain())).collect()
    }

    pub(super) fn path(&self, name: &str) -> Path {
        format!("{name}{}", if self.keys.is_some() { ENCRYPTED_SUFFIX } else { "" }).into()
    }

    /// Lists a page of the materials that have a manifest.
    pub(super) async fn materials(&self, after: Option<MaterialId>) -> Result<Vec<MaterialId>, ArchiveError> {
        if let Storage::Folder(folder) = self.storage.clone() {
            // The library would walk the whole tree for each page, and not sort it.
            return Ok(blocking(move || list_folder(&folder, after.as_ref())).await?);
        }
        let objects = match &after {
            Some(after) => self.objects.list_with_offset(None, &(object(after, MANIFEST) + ENCRYPTED_SUFFIX).into()),
            None => self.objects.list(None),
        };
        let mut previous = None;
        let mut material = |path: &Path| {
            let folder = path.as_ref().trim_end_matches(ENCRYPTED_SUFFIX).strip_suffix(MANIFEST)?;
            let id: MaterialId = folder.strip_suffix('/')?.parse().ok()?;
            (previous.replace(id.clone()).as_ref() != Some(&id)).then_some(id)
        };
        Ok(objects.try_filter_map(|found| ready(Ok(material(&found.location)))).take(LISTED_MAX).try_collect().await?)
    }

    pub(super) async fn open(&self, name: &str) -> Result<StoredObject, ArchiveError> {
        let (path, objects) = (self.path(name), Arc::clone(&self.objects));
        let (address, len) = (format!("{}/{path}", self.address), objects.head(&path).await?.size);
        let stored = StoredObject { address, len, objects, path, cipher: None };
        let Some(keys) = &self.keys else { return Ok(stored) };
        let start = stored.read(0..len.min(HEADER_LEN_MAX)).await?;
        let cipher = FileCipher::open(&start, keys).map_err(|error| stored.damaged(error))?;
        let len = cipher.plain_len(len).map_err(|error| stored.damaged(error))?;
        Ok(StoredObject { len, cipher: Some(Arc::new(cipher)), ..stored })
    }

    pub(super) async fn open_any_form(&self, name: &str) -> Result<StoredObject, ArchiveError> {
        match self.open(name).await {
            Err(ArchiveError::Missing(_)) if self.keys.is_some() => self.plain().open(name).await,
            opened => opened,
        }
    }

    pub(super) async fn read_small(&self, name: &str) -> Result<Bytes, ArchiveError> {
        let stored = self.open(name).await?;
        if stored.len > SMALL_OBJECT_LEN_MAX {
            return Err(stored.damaged(format!("it is larger than {SMALL_OBJECT_LEN_MAX} bytes")));
        }
        // In one request, because the object may be replaced at any time.
        let bytes = self.objects.get(&stored.path).await?.bytes().await?;
        let Some(keys) = &self.keys else { return Ok(bytes) };
        let mut plain = Vec::new();
        let decrypted =
            FileCipher::open(&bytes, keys).and_then(|cipher| cipher.decrypt(&*bytes, bytes.len() as u64, &mut plain));
        decrypted.map(|()| plain.into()).map_err(|error| stored.damaged(error))
    }

    pub(super) async fn put_small(&self, name: &str, bytes: &[u8]) -> Result<(), ArchiveError> {
        let mut stored = Vec::new();
        match &self.keys {
            Some(keys) => FileCipher::create(&[keys.recipient])?.encrypt(bytes, bytes.len() as u64, &mut stored)?,
            None => stored.extend_from_slice(bytes),
        }
        self.objects.put(&self.path(name), stored.into()).await?;
        Ok(())
    }

    /// Evicts an object from the page cache, so that reads reach the storage.
    pub(super) async fn evict(&self, name: &str) -> io::Result<()> {
        let Storage::Folder(folder) = &self.storage else { return Ok(()) };
        let path = folder.join(self.path(name).as_ref());
        blocking(move || Ok(fadvise(fs::File::open(path)?, 0, None, Advice::DontNeed)?)).await
    }

    /// Deletes an object if it exists. A bucket with versions would keep a record of each needless deletion.
    pub(super) async fn delete(&self, name: &str) -> Result<(), ArchiveError> {
        let path = self.path(name);
        let delete = async {
            self.objects.head(&path).await?;
            self.objects.delete(&path).await
        };
        match delete.await {
            Ok(()) | Err(object_store::Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    /// Deletes a material's objects. The manifest goes first, so that a partly deleted copy is never recovered.
    pub(super) async fn delete_copy(&self, id: &MaterialId) -> Result<(), ArchiveError> {
        let previews = Preview::ALL.map(|preview| preview_object(id, preview));
        for name in [MANIFEST, FILE, LEAVES].map(|name| object(id, name)).iter().chain(&previews) {
            self.delete(name).await?;
        }
        Ok(())
    }

    /// Deletes the temporary files, such as `file#1`, that a killed node has left in a folder.
    pub(super) async fn delete_temporary_files(&self, id: &MaterialId) -> Result<(), ArchiveError> {
        let Storage::Folder(folder) = &self.storage else { return Ok(()) };
        let folder = folder.join(id.as_str());
        let delete = move || {
            let entries = fs::read_dir(folder).into_iter().flatten().flatten();
            let mut temporary = entries.filter(|entry| entry.file_name().to_string_lossy().contains('#'));
            temporary.try_for_each(|entry| fs::remove_file(entry.path()))
        };
        Ok(blocking(delete).await?)
    }
}

impl StoredObject {
    pub(super) async fn read(&self, range: Range<u64>) -> Result<Bytes, ArchiveError> {
        if range.end > self.len {
            return Err(self.damaged("it is truncated"));
        }
        let Some(cipher) = self.cipher.clone() else {
            return Ok(if range.is_empty() { Bytes::new() } else { self.objects.get_range(&self.path, range).await? });
        };
        let (len, mut plain) = (self.len, Vec::with_capacity((range.end - range.start) as usize));
        let sealed = self.objects.get_range(&self.path, cipher.sealed_range(&range, len)).await?;
        let decrypt = move || cipher.decrypt_range(&*sealed, &range, len, &mut plain).map(|()| plain.into());
        blocking(decrypt).await.map_err(|error| self.damaged(error))
    }

    pub(super) fn damaged(&self, cause: impl std::fmt::Display) -> ArchiveError {
        ArchiveError::Damaged(format!("{}: {cause}", self.address))
    }
}

fn list_folder(folder: &std::path::Path, after: Option<&MaterialId>) -> io::Result<Vec<MaterialId>> {
    let mut ids = Vec::<MaterialId>::new();
    for entry in fs::read_dir(folder)? {
        let id = entry?.file_name().to_str().and_then(|name| name.parse().ok());
        ids.extend(id.filter(|id| Some(id) > after));
    }
    ids.sort_unstable();
    let has_manifest = |id: &MaterialId| {
        ["", ENCRYPTED_SUFFIX].iter().any(|suffix| folder.join(object(id, MANIFEST) + suffix).exists())
    };
    Ok(ids.into_iter().filter(has_manifest).take(LISTED_MAX).collect())
}
