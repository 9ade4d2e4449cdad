//! Who may read, as the coordinators have said, and who has read.

mod access_journal;
pub(crate) mod access_log;
pub(crate) mod confirmation;
pub(crate) mod grant_cache;
pub(crate) mod misdirected;
pub(crate) mod removed_files;
