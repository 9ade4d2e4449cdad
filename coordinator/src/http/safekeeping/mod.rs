//! Routes for holds, the audit log, archives, recovery and second sites.

pub(super) mod archives;
pub(super) mod audit;
pub(super) mod recovery;
pub(super) mod retention;
pub(super) mod sites;
pub(super) mod standby;
