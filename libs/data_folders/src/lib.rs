//! The folders in which coordinators and nodes keep their data: crash-safe writes, and checks of their mounts and
//! permissions.

#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

pub mod durable_fs;
pub mod mount_check;
pub mod private_folders;
pub mod storage_pool;
