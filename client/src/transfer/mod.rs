//! Moves many files: [`put`], [`watch`], [`import`], [`export`] and [`replicate`]. It needs the feature `transfer`.
//!
//! Each takes a [`Context`] and its options, and prints nothing. Dropping its future stops it, and calling it again
//! resumes it. [`failure::FailureKind`] classifies its errors, whose advice names options as the command line does.
//! `examples/put_folder.rs` is a whole program.
//!
//! A module uses only those in earlier rows:
//!
//! | modules | job |
//! |---|---|
//! | `observer`, `ignore_rules`, `keys_from_file_names` | who hears of progress; which files count, and their keys |
//! | `annotation_requests`, `event_subscription` | annotations in requests that fit; changes of files |
//! | `failure`, `slide_files` | kinds of errors; slides of several files |
//! | `context`, `folder_reading`, `source_restore` | the cluster; scans of folders; a source that was restored |
//! | `progress`, `space_file_listing` | totals; all files of a space |
//! | `put` | uploads of files and folders |
//! | `import`, `replicate` | from other servers; to a second cluster |
//! | `export`, `watch` | to a folder; from a folder, as files arrive |

mod annotation_requests;
mod context;
mod event_subscription;
pub mod export;
pub mod failure;
#[doc(hidden)]
pub mod folder_reading;
mod ignore_rules;
pub mod import;
mod keys_from_file_names;
mod observer;
mod progress;
pub mod put;
pub mod replicate;
pub mod slide_files;
mod source_restore;
mod space_file_listing;
pub mod watch;

pub use annotation_requests::split_into_requests;
pub use context::Context;
pub use ignore_rules::IgnoreRule;
pub use observer::{Observer, OnResult, Totals};
