//! `/v1/shares`, and the links under `/t/`.

mod annotations;
pub(crate) mod consultations;
mod contents;
mod dicom_search;
pub(crate) mod follower_redirects;
mod gallery;
pub(crate) mod handlers;
pub(crate) mod links;
mod listing;
mod reading_link;
pub(crate) mod routes;
