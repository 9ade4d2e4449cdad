//! Moves unused materials to an archive and back.
//!
//! Replicas are deleted only by the command that records a verified copy in the archive. That copy stays until the
//! material is deleted. Restoring is an ordinary clone with the archive as its source, so a material that loses all its
//! replicas later is restored in the same way.

pub mod health;
pub mod policy;
pub(crate) mod stages;
pub mod tasks;
