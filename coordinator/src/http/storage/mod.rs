//! Routes for nodes and files: uploads, downloads, spaces, the trash, and what servers ask each other.

pub(super) mod cluster;
pub(super) mod deletions;
pub(super) mod downloads;
pub(super) mod internal;
pub(super) mod materials;
pub(super) mod nodes;
pub(super) mod relay;
pub(super) mod s3;
pub(super) mod spaces;
pub(super) mod swift;
pub(super) mod uploads;
