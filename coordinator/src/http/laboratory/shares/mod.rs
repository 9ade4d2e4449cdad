//! `/v1/shares`, and the links under `/t/`.

mod annotations;
pub(super) mod consultations;
mod contents;
mod dicom_search;
pub(super) mod follower_redirects;
mod gallery;
pub(super) mod handlers;
pub(super) mod links;
mod listing;
mod reading_link;
pub(super) mod routes;
