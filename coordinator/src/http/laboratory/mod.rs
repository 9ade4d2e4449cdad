//! Routes for the daily work on slides: intake, the worklist, annotations, search, links and sources.

pub(super) mod annotations;
pub(super) mod intake;
pub(super) mod search;
pub(super) mod shares;
pub(super) mod sources;
pub(super) mod worklist;
