//! Commands about the source of one space.

use crate::data::records::sources::SourceSettings;
use microtome_proto::{
    MaterialId,
    internal::sources::{CheckedFile, FileChange, SampledFile},
    source::{RequestScan, SourceScan},
    source_findings::FindingAnswer,
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SourceCommand {
    /// Also gives a source another place, in which its files are recognised.
    Attach(SourceSettings),
    /// Its materials stay.
    Detach,
    RequestScan(RequestScan),
    /// `next` is random, and the ids of new materials are derived from it.
    Record {
        revision: String,
        next: String,
        changes: Vec<FileChange>,
    },
    EndScan {
        scan: Box<SourceScan>,
        landmarks: Vec<String>,
    },
    Checked(Vec<CheckedFile>),
    /// Has a file hashed again, and the source scanned.
    Doubt(MaterialId),
    Sampled(Vec<SampledFile>),
    /// Records why a read has failed, or that one has succeeded since.
    Read(MaterialId, Option<String>),
    /// `seed` is random, and the id of a new material is derived from it.
    Answer {
        finding: String,
        answer: FindingAnswer,
        seed: String,
    },
}
