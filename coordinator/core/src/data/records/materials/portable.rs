//! The form in which a file leaves its cluster. Replicas and archives keep its description, and a standby gets all of it.

use super::{MaterialRecord, intake::IntakeRecord, lineage::Lineage, spec::MaterialSpec, state::FileState};
use microtome_proto::{
    Timestamp,
    internal::{DicomSeries, S3Checksums},
    limits::POPULATION_MAX,
    material::{CheckResult, Content},
    recovery::VersionedDescription,
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PortableFile {
    pub(crate) size: u64,
    pub(crate) blake3: String,
    pub(crate) description: VersionedDescription,
    pub(crate) findings: Findings,
}

/// What a cluster has noted about a file. A recovery finds it out again, or does without it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Findings {
    pub(crate) sequence: u64,
    /// Whether it is the file under its key.
    pub(crate) has_key: bool,
    pub(crate) used_at: Option<Timestamp>,
    pub(crate) accessed_at: Option<Timestamp>,
    pub(crate) check: Option<CheckResult>,
    pub(crate) content: Option<Content>,
    pub(crate) shows_tissue: Option<bool>,
    pub(crate) dicom: Option<Box<DicomSeries>>,
    pub(crate) intake: Option<Box<IntakeRecord>>,
    pub(crate) s3_checksums: Option<Box<S3Checksums>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) in_place_since: Option<Timestamp>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) own_period_since: Option<Timestamp>,
}

impl MaterialRecord {
    /// Whether a standby has it too.
    pub(crate) fn is_mirrored(&self) -> bool {
        self.blake3.is_some() && !self.is_deleted() && !self.is_partial() && !self.is_set_aside()
    }

    pub(crate) fn into_portable(self, has_key: bool) -> PortableFile {
        let mut description = self.versioned_description();
        description.population = self.population_at_source.unwrap_or(self.spec.population).max(1);
        if *self.spec.lineage != Lineage::default() {
            description.embedded.lineage = Some(serde_json::json!(self.spec.lineage).to_string());
        }
        let Self { sequence, used_at, accessed_at, check, content, shows_tissue, dicom, intake, s3_checksums, .. } =
            self;
        let findings = Findings {
            sequence,
            has_key,
            used_at,
            accessed_at,
            check,
            content,
            shows_tissue,
            dicom,
            intake,
            s3_checksums,
            in_place_since: self.in_place_since,
            own_period_since: self.own_period_since,
        };
        PortableFile { size: self.size, blake3: self.blake3.unwrap_or_default(), description, findings }
    }

    /// It names every field, so a new one does not compile until it is decided whether that travels.
    pub(crate) fn from_portable(PortableFile { size, blake3, description, findings }: PortableFile) -> Self {
        let VersionedDescription { description, version, part_versions, hold, trashed_until, left_key_at, detached } =
            description;
        let spec = MaterialSpec {
            lineage: Lineage::from_description(&description.embedded).unwrap_or_default(),
            name: description.name,
            media_type: description.media_type,
            population: description.population.clamp(1, POPULATION_MAX),
            owner: description.owner,
            terms: description.terms,
            notify: None,
        };
        let mut record = Self {
            spec,
            size,
            blake3: Some(blake3),
            origin: description.origin,
            package_of: description.package_of,
            created_at: description.created_at,
            description_version: version,
            part_versions,
            hold,
            state: FileState::Live,
            left_key_at,
            detached,
            sequence: findings.sequence,
            used_at: findings.used_at,
            accessed_at: findings.accessed_at,
            check: findings.check,
            content: findings.content,
            shows_tissue: findings.shows_tissue,
            dicom: findings.dicom,
            intake: findings.intake,
            s3_checksums: findings.s3_checksums,
            in_place_since: findings.in_place_since,
            own_period_since: findings.own_period_since,
            // The rest is about an upload, or about one cluster's disks.
            size_deferred: false,
            is_single_request: false,
            demands: Vec::new(),
            awaits_second_copy: false,
            accepted_with_one_copy: false,
            refused_for: None,
            expected_blake3: None,
            concat: None,
            request: None,
            population_at_source: None,
            archive: None,
            source: None,
            replicas: Vec::new(),
        };
        record.set_trashed_until(trashed_until);
        record
    }
}
