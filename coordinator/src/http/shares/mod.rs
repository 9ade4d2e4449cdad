//! `/v1/shares`, and the links under `/t/`.

pub(super) mod consultations;
mod dicom_search;
pub(super) mod follower_redirects;
pub(super) mod handlers;
pub(super) mod links;
mod listing;
pub(super) mod routes;
