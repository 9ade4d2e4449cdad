//! `manifest.json`. It has a checksum, because a flipped bit could otherwise pass for a newer description.

use super::{
    error::ArchiveError,
    location::{Location, MANIFEST, object},
};
use microtome_proto::{MaterialId, internal::VersionedManifest};
use serde_json::Value;
use std::io;

const CHECKSUM: &str = "checksum";

impl Location {
    pub(super) async fn manifest(&self, id: &MaterialId) -> Result<VersionedManifest, ArchiveError> {
        let name = object(id, MANIFEST);
        let manifest = parse(&self.read_small(&name).await?).filter(|found| found.material == *id);
        manifest.ok_or_else(|| ArchiveError::Damaged(format!("{}/{name} is damaged", self.address)))
    }

    pub(super) async fn put_manifest(&self, manifest: &VersionedManifest) -> Result<(), ArchiveError> {
        let mut json = serde_json::to_value(manifest).map_err(io::Error::other)?;
        json[CHECKSUM] = checksum(&mut json).into();
        self.put_small(&object(&manifest.material, MANIFEST), format!("{json:#}").as_bytes()).await
    }
}

/// Older versions wrote no checksum.
fn parse(bytes: &[u8]) -> Option<VersionedManifest> {
    let mut json: Value = serde_json::from_slice(bytes).ok()?;
    let is_intact = json.as_object_mut()?.remove(CHECKSUM).is_none_or(|stored| stored == checksum(&mut json));
    serde_json::from_value(json).ok().filter(|_| is_intact)
}

fn checksum(json: &mut Value) -> String {
    json.sort_all_objects();
    blake3::hash(json.to_string().as_bytes()).to_string()
}
