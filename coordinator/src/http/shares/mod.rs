//! `/v1/shares`, and the links under `/t/`.

mod dicom_search;
mod handlers;
pub(super) mod links;
pub(super) mod routes;
