//! The data folder: layout, lock, crash-safe changes and space reservations.
//!
//! All functions block, so async callers must use the blocking pool. This module knows nothing about materials except
//! their ids, which name folders.

pub(crate) mod direct;
mod failure;
mod folders;
mod layout;
mod lock;
pub(crate) mod memory;
mod space;
mod steady;

pub(crate) use failure::{is_lost, problem};
pub(crate) use folders::{empty_trash, entries, set_aside, to_trash};
pub(crate) use layout::Layout;
pub(crate) use lock::FolderLock;
pub(crate) use space::{NoSpace, Promise, Space};
pub(crate) use steady::{PASSING_FROM, Writing};

pub(crate) use microtome_server::durable::{create_folder, rename, sync_folder, write};
