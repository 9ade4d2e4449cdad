//! What a kind of record takes part in. Every table answers these questions, so that no feature leaves one out unnoticed.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Answer {
    Yes,
    /// With what is left out.
    Partly(&'static str),
    /// With the reason.
    No(&'static str),
}

/// The thing whose deletion removes a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DeletedWith {
    Material,
    Case,
    MaterialOrCase,
    Team,
    User,
    Space,
    Schedule,
    MultipartUpload,
    /// With the way in which the record ends instead, or why it stays.
    Nothing(&'static str),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Participation {
    pub deleted_with: DeletedWith,
    /// Whether `/v1/events` announces a change.
    pub events: Answer,
    pub search: Answer,
    /// Whether it returns from the nodes when the cluster state and its backups are lost.
    pub recovery: Answer,
    /// Whether a standby mirrors it.
    pub second_site: Answer,
    /// Whether an erasure takes what it says about the patient.
    pub erasure: Answer,
}

impl Answer {
    pub const fn is_no(self) -> bool {
        matches!(self, Self::No(_))
    }

    const fn is_explained(self) -> bool {
        match self {
            Self::Yes => true,
            Self::Partly(reason) | Self::No(reason) => !reason.is_empty(),
        }
    }
}

impl Participation {
    pub(crate) const fn is_explained(&self) -> bool {
        !matches!(self.deleted_with, DeletedWith::Nothing(reason) if reason.is_empty())
            && self.events.is_explained()
            && self.search.is_explained()
            && self.recovery.is_explained()
            && self.second_site.is_explained()
            && self.erasure.is_explained()
    }
}

/// The answers, and the reasons that many tables share. They are in scope within `table!`.
pub(crate) mod answers {
    use super::Answer;
    pub(crate) use super::{Answer::*, DeletedWith::*};

    pub(crate) const NOT_SHOWN: Answer = No("the API does not show it");
    pub(crate) const READ_ON_DEMAND: Answer = No("pages read it when they are opened");
    pub(crate) const NOT_SEARCHED: Answer = No("search finds files and cases by their own fields");
    pub(crate) const ONLY_IN_BACKUPS: Answer =
        No("nodes hold descriptions of files and cases alone, so it takes a backup");
    pub(crate) const NO_PATIENT_DATA: Answer = No("it has at most the id of a case or file");
    pub(crate) const MADE_ANEW: Answer = No("a recovered cluster makes its own");
    pub(crate) const OF_THIS_CLUSTER: Answer = No("it is about this cluster's own machines or work");
}
