//! Creates uploads, and takes the reports of their nodes.

pub(crate) mod concatenation;
pub(crate) mod creation;
pub(crate) mod cut;
pub(crate) mod reports;
pub(crate) mod second_copies;
