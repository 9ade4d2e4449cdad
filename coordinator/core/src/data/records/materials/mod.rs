//! The material record and its tables.

pub mod arrival;
pub mod holds;
pub mod intake;
pub mod lineage;
pub(crate) mod portable;
pub mod removal;
pub mod replicas;
pub mod source_file;
pub mod spec;
pub mod state;
pub(crate) mod stored_state;

use crate::data::{
    encoding::{
        key_encoding,
        tables::{is_default, table},
    },
    records::node_selector::NodeSelector,
    wording::time_in_words::time,
};
use intake::IntakeRecord;
use microtome_proto::{
    Code, MaterialId, NodeId, PipelineId, Timestamp,
    hold::Hold,
    internal::{DicomSeries, S3Checksums},
    limits::MATERIAL_SIZE_MAX,
    material::{CheckResult, Content, Origin, ReplicaState, StorageOptions},
    recovery::{MaterialDescription, PartVersions, VersionedDescription},
    tus,
};
use replicas::ReplicaRecord;
use serde::{Deserialize, Serialize};
use source_file::SourceFile;
use spec::MaterialSpec;
use state::FileState;
use std::ops::Not;

/// A material's role in a concatenation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "snake_case")]
pub enum ConcatRole {
    /// A partial upload. It is hidden, has one replica, and is deleted with the concatenation that claims it.
    Partial {
        /// The pending concatenation that has an exclusive claim on this part.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        taken_by: Option<MaterialId>,
    },
    /// The result of a concatenation, pending or complete.
    Final {
        /// The parts in order. Empty once complete.
        parts: Vec<MaterialId>,
        /// The `Upload-Concat` header as received.
        #[serde(rename = "given")]
        upload_concat_header: String,
        /// Whether its sender is answered only at the end. Version 0.9.0 acknowledged it before it was concatenated.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_awaited: bool,
    },
}

/// A material's copy in an archive.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchiveRecord {
    /// The archive's name in the configuration.
    pub name: String,
    pub stage: ArchiveStage,
    /// Whether the copy was read back and had the material's hash.
    pub is_verified: bool,
}

/// Where a material's bytes should be.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ArchiveStage {
    OnNodes,
    /// On the nodes until the copy in the archive is verified.
    Copying {
        since: Timestamp,
    },
    Archived,
}

/// A material and its replicas.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub struct MaterialRecord {
    /// Orders materials by age.
    pub sequence: u64,
    #[serde(flatten)]
    pub spec: MaterialSpec,
    /// Bytes; 0 while [`lacks_size`](Self::lacks_size).
    pub size: u64,
    /// Whether the upload was created without a size.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub size_deferred: bool,
    /// See [`UploadContext::is_single_request`](microtome_proto::internal::UploadContext::is_single_request).
    #[serde(default, skip_serializing_if = "Not::not")]
    pub is_single_request: bool,
    /// What its sender has demanded of the node that receives it. The upload moves only to such a node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub demands: Vec<NodeSelector>,
    /// Whether it is an upload that becomes live only with its [second copy](crate::storage::second_copies).
    #[serde(default, skip_serializing_if = "Not::not")]
    pub awaits_second_copy: bool,
    /// Whether it became live without that copy, and has not got one since.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub accepted_with_one_copy: bool,
    /// Why it went to the trash when it had arrived. Its sender may yet ask.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refused_for: Option<Code>,
    /// The hash declared by the uploader.
    #[serde(default)]
    #[serde(rename = "announced")]
    pub expected_blake3: Option<String>,
    /// Set when the upload is complete, and has the copies that it waits for.
    #[serde(default)]
    pub blake3: Option<String>,
    /// The run attempt that created it.
    #[serde(default)]
    pub origin: Option<Origin>,
    /// Set for a result that was moved away from its inputs, which publishes it.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub detached: bool,
    /// When it was overwritten or trashed. Runs on its folder that started later have not read it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub left_key_at: Option<Timestamp>,
    /// Set for partial uploads and concatenated materials.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub concat: Option<ConcatRole>,
    /// The pipeline whose package this is. A package is only deleted with its pipeline.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub package_of: Option<PipelineId>,
    /// Last recorded read. Only set for materials with an idle timeout.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub used_at: Option<Timestamp>,
    /// Start of the last viewing, download, run or restore. Unlike `used_at`, it ignores thumbnails.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accessed_at: Option<Timestamp>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub archive: Option<ArchiveRecord>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<Box<SourceFile>>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub hold: Hold,
    /// See [`VersionedDescription::version`].
    #[serde(default, skip_serializing_if = "is_default")]
    pub description_version: u64,
    #[serde(default, skip_serializing_if = "is_default")]
    pub part_versions: PartVersions,
    /// Result of the upload check.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check: Option<CheckResult>,
    /// Set once a node has inspected the file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub content: Option<Content>,
    /// Whether the image is known to be tissue. Absent for other files, and after an inspection before protocol 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shows_tissue: Option<bool>,
    /// Set for a slide that arrived as DICOM.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dicom: Option<Box<DicomSeries>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub intake: Option<Box<IntakeRecord>>,
    /// Set if it was uploaded by S3 in one request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub s3_checksums: Option<Box<S3Checksums>>,
    /// When it came to its case or space, or returned there. Files from before protocol 11 lack it, and follow no place.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub in_place_since: Option<Timestamp>,
    /// When the period began that ends at its own expiry date, if not at its creation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub own_period_since: Option<Timestamp>,
    /// Its population at the site that it is mirrored from, if that is another.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub population_at_source: Option<u32>,
    /// The `Idempotency-Key` that it was created with.
    #[serde(default)]
    pub request: Option<String>,
    /// When it was created.
    pub created_at: Timestamp,
    #[serde(flatten)]
    pub state: FileState,
    /// In order of assignment.
    #[serde(default)]
    pub replicas: Vec<ReplicaRecord>,
}

impl MaterialRecord {
    /// Returns the record of an empty upload to `replica`. The caller adds the size and what else its command has.
    pub(crate) fn new(
        spec: MaterialSpec,
        sequence: u64,
        created_at: Timestamp,
        replica: impl Into<Option<ReplicaRecord>>,
    ) -> Self {
        // A node begins with the plain description, and fetches any other.
        let description_version = u64::from(spec.lineage.is_described());
        Self {
            sequence,
            spec,
            size: 0,
            size_deferred: false,
            is_single_request: false,
            demands: Vec::new(),
            awaits_second_copy: false,
            accepted_with_one_copy: false,
            refused_for: None,
            expected_blake3: None,
            blake3: None,
            origin: None,
            detached: false,
            left_key_at: None,
            concat: None,
            package_of: None,
            used_at: None,
            accessed_at: None,
            archive: None,
            source: None,
            hold: Hold::default(),
            description_version,
            part_versions: PartVersions::new(),
            content: None,
            shows_tissue: None,
            dicom: None,
            intake: None,
            s3_checksums: None,
            in_place_since: None,
            own_period_since: None,
            check: None,
            request: None,
            created_at,
            state: FileState::Receiving,
            population_at_source: None,
            replicas: Vec::from_iter(replica.into()),
        }
    }

    /// Whether a request with a reused idempotency key describes this record. Expiry is computed anew for each request,
    /// so it is not compared.
    pub(crate) fn matches(&self, spec: &MaterialSpec, expected_blake3: Option<&str>) -> bool {
        let (asked, stored) = (&spec.terms, &self.spec.terms);
        self.expected_blake3.as_deref() == expected_blake3
            && self.spec.owner == spec.owner
            && (self.spec.lineage.is_repeat
                || (&asked.space, &asked.key, &asked.case) == (&stored.space, &stored.key, &stored.case))
    }

    /// Returns whether the size is still unknown. The first verified replica sets it.
    pub fn lacks_size(&self) -> bool {
        self.size_deferred && self.blake3.is_none() && self.arrived_blake3().is_none()
    }

    /// Returns whether a replica of this size can belong to the material.
    pub(crate) fn accepts_size(&self, size: u64) -> bool {
        size == self.size || (self.lacks_size() && size <= MATERIAL_SIZE_MAX)
    }

    /// Returns the replica on `node`.
    pub fn replica(&self, node: &NodeId) -> Option<&ReplicaRecord> {
        self.replicas.iter().find(|replica| replica.node == *node)
    }

    /// Returns the verified replicas, regardless of node status.
    pub fn verified(&self) -> impl Iterator<Item = &ReplicaRecord> {
        self.replicas.iter().filter(|replica| replica.state == ReplicaState::Verified)
    }

    /// Returns the replicas that can serve reads: verified ones first, then damaged ones.
    pub fn readable(&self) -> impl Iterator<Item = &ReplicaRecord> {
        self.verified().chain(self.replicas.iter().filter(|replica| replica.state == ReplicaState::Damaged))
    }

    /// Returns the replica that receives the upload.
    pub fn receiving(&self) -> Option<&ReplicaRecord> {
        self.replicas.iter().find(|replica| replica.state == ReplicaState::Receiving)
    }

    /// Returns the replica with which the sender of an unfinished upload deals.
    pub fn uploaded_to(&self) -> Option<&ReplicaRecord> {
        match self.state {
            FileState::Arrived { .. } => self.receiving().or_else(|| self.verified().next()),
            _ => self.receiving(),
        }
    }

    /// Whether another upload has taken its key while it was held. It is removed when the hold ends.
    pub fn has_lost_its_key(&self) -> bool {
        let terms = &self.spec.terms;
        self.state == FileState::Live && self.left_key_at.is_some() && terms.key.is_some() && terms.expires_at.is_some()
    }

    pub fn last_use(&self) -> Timestamp {
        self.accessed_at.unwrap_or(self.created_at)
    }

    pub fn archive_stage(&self) -> ArchiveStage {
        self.archive.as_ref().map_or(ArchiveStage::OnNodes, |copy| copy.stage)
    }

    /// Returns whether an archive keeps the material, so that it should have no replicas.
    pub fn is_archived(&self) -> bool {
        self.archive_stage() == ArchiveStage::Archived
    }

    /// Returns the name of the archive that has a verified copy.
    pub fn verified_archive(&self) -> Option<&str> {
        self.archive.as_ref().filter(|copy| copy.is_verified).map(|copy| copy.name.as_str())
    }

    /// Returns whether the material is archived or being restored.
    pub fn is_only_in_archive(&self) -> bool {
        self.verified_archive().is_some() && self.readable().next().is_none()
    }

    /// Explains why the material must not be deleted at this time, if so.
    pub fn hold_reason(&self, at: Timestamp) -> Option<String> {
        let hold = self.whole_hold();
        match (&hold.legal_hold, hold.keep_until) {
            (Some(reason), _) => Some(format!("'{}' is under a legal hold ({reason})", self.spec.name)),
            (None, Some(until)) if at < until => {
                Some(format!("'{}' must be kept until {}", self.spec.name, time(until)))
            }
            _ => None,
        }
    }

    /// Whether all its bytes have arrived. A file in a source is complete before it has a hash.
    pub const fn is_complete(&self) -> bool {
        self.blake3.is_some() || self.source.is_some()
    }

    /// Returns whether this is a complete file that somebody has uploaded, and not a part or an output.
    pub fn is_complete_upload(&self) -> bool {
        self.is_complete() && self.origin.is_none() && !self.is_partial() && !self.is_deleted()
    }

    /// Returns whether a result has a place of its own, and no longer follows its inputs.
    pub fn is_published(&self) -> bool {
        self.detached || self.spec.terms.key.is_some() || self.package_of.is_some()
    }

    /// Whether it is a pipeline's package or layer. That of a script is one from the start of its upload.
    pub(crate) fn is_package(&self) -> bool {
        self.package_of.is_some() || self.spec.media_type == microtome_proto::media_type::SCRIPT_PACKAGE
    }

    /// Returns whether this only supplies the bytes of another material, as a part or a repeat. It is hidden from users.
    pub fn is_partial(&self) -> bool {
        matches!(self.concat, Some(ConcatRole::Partial { .. })) || self.spec.lineage.is_repeat
    }

    /// Returns the pending concatenation that has claimed this part.
    pub fn taken_by(&self) -> Option<&MaterialId> {
        match &self.concat {
            Some(ConcatRole::Partial { taken_by }) => taken_by.as_ref(),
            _ => None,
        }
    }

    /// Returns the parts of an accepted but unfinished concatenation. `None` for a complete, deleted or ordinary
    /// material.
    pub fn pending_parts(&self) -> Option<&[MaterialId]> {
        match &self.concat {
            Some(ConcatRole::Final { parts, .. }) if self.blake3.is_none() && !self.is_deleted() => Some(parts),
            _ => None,
        }
    }

    /// Returns the metadata with which each replica begins.
    pub fn description(&self) -> MaterialDescription {
        MaterialDescription {
            name: self.spec.name.clone(),
            media_type: self.spec.media_type.clone(),
            created_at: self.created_at,
            population: self.spec.population,
            owner: self.spec.owner.clone(),
            terms: StorageOptions { condition: None, ..self.spec.terms.clone() },
            origin: self.origin.clone(),
            package_of: self.package_of.clone(),
            embedded: Default::default(),
        }
    }

    /// Returns the description with all that protects the material.
    pub fn versioned_description(&self) -> VersionedDescription {
        let mut description = self.description();
        self.spec.lineage.add_to_description(&mut description.embedded);
        VersionedDescription {
            description,
            version: self.description_version,
            part_versions: self.part_versions.clone(),
            hold: self.hold.clone(),
            trashed_until: self.trashed_until(),
            left_key_at: self.left_key_at,
            detached: self.detached,
        }
    }

    /// Returns the `Upload-Concat` header for upload responses.
    pub fn concat_header(&self) -> Option<String> {
        match &self.concat {
            Some(ConcatRole::Partial { .. }) => Some(tus::PARTIAL.to_owned()),
            Some(ConcatRole::Final { upload_concat_header, .. }) => Some(upload_concat_header.clone()),
            None => None,
        }
    }

    /// Returns whether this is a complete file that should have its population of replicas.
    pub(crate) fn belongs_on_nodes(&self) -> bool {
        self.spec.population > 0
            && self.blake3.is_some()
            && !self.is_deleted()
            && !self.is_archived()
            && !self.is_partial()
    }

    /// Returns whether the material has exactly the target number of replicas, all verified.
    pub fn is_fully_replicated(&self) -> bool {
        !self.is_deleted_for_good()
            && self.replicas.len() == if self.is_archived() { 0 } else { self.spec.population as usize }
            && self.verified().count() == self.replicas.len()
    }
}

table!(
    /// All materials. Deleted ones remain until their last replica is gone.
    Materials, b'm', MaterialId => MaterialRecord,
    |id| key_encoding::material(id), |bytes| key_encoding::exact(key_encoding::take_material(bytes)),
    deleted_with: Material,
    events: Yes,
    search: Yes,
    recovery: Partly("not its S3 checksums, its last use and what intake has noted"),
    second_site: Partly("not its replicas, and no unfinished upload"), erasure: Yes,
);

table!(
    /// Index: materials by their counter, the newest first, without [parts](MaterialRecord::is_partial).
    MaterialsByAge, b'a', u64 => MaterialId,
    |sequence| key_encoding::newest_first(*sequence), |bytes| key_encoding::decode_newest_first(bytes),
    index_of: Materials,
);

table!(
    /// Index: pending concatenations, see [`MaterialRecord::pending_parts`].
    PendingConcatenations, b'j', MaterialId => (),
    |id| key_encoding::material(id), |bytes| key_encoding::exact(key_encoding::take_material(bytes)),
    index_of: Materials,
);

table!(
    /// Index: complete uploads whose content is not known yet.
    PendingInspections, b'?', MaterialId => (),
    |id| key_encoding::material(id), |bytes| key_encoding::exact(key_encoding::take_material(bytes)),
    index_of: Materials,
);

table!(
    /// DICOM slides by the UID of their series.
    MaterialsBySeries, b'G', (String, MaterialId) => (),
    |key| [key_encoding::text(&key.0), key_encoding::material(&key.1)].concat(),
    |bytes| key_encoding::take_text(bytes).and_then(|(uid, rest)| Some((uid, key_encoding::exact(key_encoding::take_material(rest))?))),
    index_of: Materials,
);

pub type Found = (MaterialId, MaterialRecord);
