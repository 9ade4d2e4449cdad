//! The data folders: complete and incomplete replicas with their hashes, and free space. It never calls the cluster.

pub(crate) mod blobs;
mod bucket_http;
pub(crate) mod data_folders;
pub(crate) mod disk;
pub(crate) mod disk_set;
pub(crate) mod hard_link_import;
pub(crate) mod identity;
pub(crate) mod incoming;
pub(crate) mod new_transfer;
pub(crate) mod outside;
pub(crate) mod read_activity;
pub(crate) mod roll_call;
