//! The commands that move many files, and what they share.

mod event_subscription;
pub(super) mod export;
mod ignore_rules;
pub(super) mod import;
pub(super) mod put;
pub(super) mod replicate;
pub(super) mod replication_wait;
pub(super) mod slide_files;
mod source_restore;
mod space_file_listing;
pub(super) mod watch;
