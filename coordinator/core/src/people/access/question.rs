//! The actions and resources that can be asked about, and the answer.

use crate::data::records::{
    batches::BatchRecord,
    materials::MaterialRecord,
    pipelines::PipelineRecord,
    place::Place,
    runs::{RunOptions, RunRecord},
    schedules::ScheduleRecord,
    shares::ShareRecord,
};
use microtome_proto::{CaseId, Code, MaterialId, Problem, TeamId, UserId, redaction::Redaction};

/// An action that makes no sense for a resource is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    /// Know that it exists, and its state. For the cluster: use routes that filter a list or ask about their body.
    See,
    /// Get its content.
    Read,
    ReadAnnotations,
    /// Get its attributes, however they arrived.
    ReadAttributes,
    Annotate,
    /// Add files to a place or cases to a team, or continue an upload.
    Upload,
    /// Replace the files of a space.
    Overwrite,
    /// Read it in a run, or execute a run or pipeline.
    Analyse,
    Unarchive,
    /// Make a credential for one's own use: a ticket or an S3 key pair.
    Delegate,
    /// Make a link for others.
    Share,
    /// Put what is derived from it into a wider place.
    Publish,
    Change,
    Move,
    Delete,
    /// Set members. For the cluster: find people to invite. For a run: read the TES task with its credentials.
    Manage,
    Administer,
}

#[derive(Debug, Clone, Copy)]
pub enum Resource<'a> {
    Cluster,
    Space(&'a str),
    /// The files of a space whose keys begin like this.
    Folder(&'a str, &'a str),
    Team(&'a TeamId),
    Case(&'a CaseId),
    Material(&'a MaterialId, &'a MaterialRecord),
    /// Those who are allowed learn that it does not exist.
    MissingMaterial(&'a MaterialId),
    /// Any uploaded file in a place.
    FilesIn(&'a Place),
    Run(&'a RunRecord),
    /// The inputs and destinations of a run or batch.
    Work(&'a [MaterialId], &'a RunOptions),
    Batch(&'a BatchRecord),
    Schedule(&'a ScheduleRecord),
    Pipeline(&'a PipelineRecord),
    /// An account and its sessions.
    User(&'a UserId),
    Share(&'a ShareRecord),
}

/// An allowed action has the policy under which the resource is given out.
pub type Decision = Result<Redaction, Refusal>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    /// `not_found` if the subject must not learn that the resource exists.
    pub code: Code,
    pub reason: String,
}

impl Refusal {
    pub(super) fn new(code: Code, reason: impl Into<String>) -> Self {
        Self { code, reason: reason.into() }
    }
}

impl From<Refusal> for Problem {
    fn from(refusal: Refusal) -> Self {
        Self::new(refusal.code, refusal.reason)
    }
}
