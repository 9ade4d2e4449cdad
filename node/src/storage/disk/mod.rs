//! The data folder: layout, lock, crash-safe changes and space reservations.
//!
//! All functions but [`read_if_cached`] block, so async callers must use the blocking pool. This module knows nothing about materials except
//! their ids, which name folders.

pub(crate) mod aligned_buffer;
mod bulk_writer;
pub(crate) mod direct;
mod drive;
mod error;
mod group_sync;
mod huge_pages;
mod layout;
mod lock;
mod page_cache;
mod quarantine_and_trash;
mod right_of_way;
mod rotation;
mod space;
mod wanted_room;

pub(crate) use bulk_writer::{BulkWriter, LARGE_FILE_MIN};
pub use drive::Drive;
pub(crate) use error::{is_lost, problem};
pub(crate) use group_sync::GroupSync;
pub(crate) use layout::DataLayout;
pub use layout::NEW_DISK;
pub(crate) use lock::FolderLock;
pub(crate) use page_cache::{read_if_cached, start_reading};
pub(crate) use quarantine_and_trash::{empty_trash, entries, quarantine, to_trash};
pub(crate) use right_of_way::RightOfWay;
pub(crate) use rotation::is_rotational;
pub(crate) use space::{DiskSpace, NoSpace, SpaceReservation, local_file_system_id};

pub(crate) use microtome_data_folders::durable_fs::{rename, sync_folder, write};
pub(crate) use microtome_incoming_http::health::latency;
