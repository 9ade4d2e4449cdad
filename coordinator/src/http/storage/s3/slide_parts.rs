//! Serves the files of a slide under their own paths. The slide itself is one object, and a node knows what is in it.

use super::{
    Bucket, S3Result,
    objects::{self, ListedRange},
};
use crate::{control::node_calls::fetch_json, core::data::records::materials::Found};
use microtome_proto::{
    MaterialId, Problem,
    arrival::{own_path, part_paths},
    internal::{S3Listing, S3Object},
};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, VecDeque},
    ops::Range,
    sync::Arc,
    time::Duration,
};

const LISTING_TIMEOUT: Duration = Duration::from_secs(30);
/// A reader of Zarr asks for thousands of files of the same few slides.
const CACHED_SLIDES_MAX: usize = 16;

type SlideFiles = Arc<BTreeMap<String, Range<u64>>>;
static RECENT: Mutex<VecDeque<(MaterialId, SlideFiles)>> = Mutex::new(VecDeque::new());

impl Bucket<'_> {
    pub(super) async fn find_part(&self, key: &str) -> S3Result<Option<S3Object>> {
        let Some((slide, path)) = self.app.read_state(|view| self.share.slide_with_part(view, key))? else {
            return Ok(None);
        };
        let files = self.files_of(&slide).await?;
        let Some(bytes) = files.get(&path) else { return Ok(None) };
        Ok(Some(S3Object { offset: bytes.start, ..self.part(key.to_owned(), &slide, bytes)? }))
    }

    /// Adds up to `count` files or folders of a slide to a page, if the prefix leads into that slide.
    pub(super) async fn list_parts(
        &self,
        ListedRange { prefix, is_delimited, after, count }: ListedRange<'_>,
        listing: &mut S3Listing,
    ) -> S3Result<()> {
        let Some((slide, _)) = self.app.read_state(|view| self.share.slide_with_part(view, prefix))? else {
            return Ok(());
        };
        let spec = &slide.1.spec;
        let slide_key = spec.terms.key.as_deref().unwrap_or_default();
        // A list has either the slide or its files.
        if slide_key.starts_with(prefix) {
            return Ok(());
        }
        let parts = part_paths(slide_key, &spec.lineage.parts);
        let len_max = listing.entries.len() + count;
        for (path, bytes) in self.files_of(&slide).await?.iter() {
            let Some(key) = own_path(&parts, path) else { continue };
            if !key.starts_with(prefix) || key.as_str() <= after {
                continue;
            }
            let (name, object) = match key[prefix.len()..].find('/') {
                Some(slash) if is_delimited => (key[..=prefix.len() + slash].to_owned(), None),
                _ => (key.clone(), Some(self.part(key, &slide, bytes)?)),
            };
            listing.entries.entry(name).or_insert(object);
            if listing.entries.len() > len_max {
                break;
            }
        }
        Ok(())
    }

    fn part(&self, key: String, slide: &Found, bytes: &Range<u64>) -> Result<S3Object, Problem> {
        let mut object = self.object(key, slide)?;
        let hash = blake3::hash(format!("{} {}", object.shared.etag, bytes.start).as_bytes());
        object.etag = objects::etag(None, &hash.to_hex());
        object.size = bytes.end - bytes.start;
        object.checksum = None;
        object.file.media_type = None;
        Ok(object)
    }

    async fn files_of(&self, (id, record): &Found) -> Result<SlideFiles, Problem> {
        if record.is_only_in_archive() {
            return Err(self.app.restore_for_reading(id).await);
        }
        let url = format!("{}/internal/v1/blobs/{id}/files", self.app.control.holder(id)?);
        if let Some((_, files)) = RECENT.lock().iter().find(|(other, _)| other == id) {
            return Ok(Arc::clone(files));
        }
        let files = Arc::new(
            fetch_json(self.app.group.peers().call(reqwest::Method::GET, &url).timeout(LISTING_TIMEOUT)).await?,
        );
        let mut recent = RECENT.lock();
        recent.push_front((id.clone(), Arc::clone(&files)));
        recent.truncate(CACHED_SLIDES_MAX);
        Ok(files)
    }
}
