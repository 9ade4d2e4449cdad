//! The names, ETags and times under which a share shows materials. They are derived from the share's seed, so that nobody
//! can compute them from an original, or match them between shares.

use super::validity::ValidShare;
use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            cases::Cases,
            materials::{Found, MaterialRecord},
            shares::ShareRecord,
        },
        state::reader::{StateReader, TableReader as _},
    },
    storage::materials::slide_detection::slide_extension,
};
use microtome_proto::{
    ShareId, Timestamp,
    account::Confidential,
    consultation::VIEW_ONLY,
    internal::{Alias, SharedCase, SharedMaterial},
    redaction::Redaction,
    share::ShareTarget,
};

/// 2000-01-01, shown instead of every time.
const HIDDEN_TIME: Timestamp = Timestamp::from_millis(946_684_800_000);

const FEISTEL_ROUNDS: u8 = 8;

impl ShareRecord {
    pub fn s3_secret_key(&self) -> Confidential {
        Confidential(self.derive("S3 secret key", &[]).to_hex()[..40].to_owned())
    }

    /// It takes both the seed and the link, so neither a backup nor the link alone gives it.
    pub fn consultation_key(&self, id: &ShareId, link: &str) -> String {
        let limit = if self.consultation.as_ref().is_some_and(|terms| terms.downloads) { "" } else { VIEW_ONLY };
        format!("{id}.{:.32}{limit}", self.derive("consultation", link.as_bytes()).to_hex().as_str())
    }

    fn derive(&self, purpose: &str, input: &[u8]) -> blake3::Hash {
        let mut hasher = blake3::Hasher::new();
        hasher.update(self.seed.0.as_bytes()).update(purpose.as_bytes()).update(&[0]).update(input).finalize()
    }

    fn derive_number(&self, purpose: &str, input: &[u8]) -> u64 {
        self.derive(purpose, input).as_bytes().first_chunk().map_or(0, |bytes| u64::from_be_bytes(*bytes))
    }

    /// A Feistel network. The rounds in reverse order undo it.
    fn permute(&self, number: u64, rounds: impl Iterator<Item = u8>) -> u64 {
        let (left, right) = rounds.fold(((number >> 32) as u32, number as u32), |(left, right), round| {
            let [a, b, c, d] = right.to_be_bytes();
            (right, left ^ self.derive_number("alias", &[round, a, b, c, d]) as u32)
        });
        (u64::from(right) << 32) | u64::from(left)
    }

    fn alias_of(&self, sequence: u64) -> u64 {
        self.permute(sequence, 0..FEISTEL_ROUNDS)
    }

    pub(super) fn sequence_of(&self, alias: u64) -> u64 {
        self.permute(alias, (0..FEISTEL_ROUNDS).rev())
    }

    /// Returns a material's name in a share that hides identifiers.
    pub(super) fn alias_name(&self, record: &MaterialRecord) -> String {
        format!("slide-{:016x}{}", self.alias_of(record.alias_sequence()), slide_extension(record).unwrap_or_default())
    }
}

pub(super) fn alias_in(name: &str) -> Option<u64> {
    u64::from_str_radix(name.strip_prefix("slide-")?.get(..16)?, 16).ok()
}

impl ValidShare {
    /// Returns a material as this share shows it.
    pub fn show(&self, view: &dyn StateReader, (material, record): &Found) -> Result<SharedMaterial, StateError> {
        let (share, is_hidden) = (&self.record, self.hide == Redaction::Identifiers);
        let hash = record.content_tag();
        let policy = self.hide.to_string();
        let alias = Alias {
            share: share.derive_number("UID", policy.as_bytes()) >> 16,
            slide: share.alias_of(record.alias_sequence()),
        };
        let case = match &share.target {
            ShareTarget::Case(id) => view.get_record::<Cases>(id)?,
            _ => None,
        };
        Ok(SharedMaterial {
            share: self.id.clone(),
            material: material.clone(),
            inner_path: None,
            is_included_picture: self.includes_picture(view, material, record)?,
            hide: self.hide,
            alias,
            name: if is_hidden { share.alias_name(record) } else { record.spec.name.clone() },
            etag: if self.hide.is_nothing() {
                hash
            } else {
                share.derive(&policy, hash.as_bytes()).to_hex().to_string()
            },
            created_at: if is_hidden { HIDDEN_TIME } else { record.last_sent_at() },
            case: case.map(|case| {
                if is_hidden {
                    SharedCase { name: format!("case-{:08x}", alias.share as u32), created_at: HIDDEN_TIME }
                } else {
                    SharedCase { name: case.name, created_at: case.created_at }
                }
            }),
        })
    }
}
