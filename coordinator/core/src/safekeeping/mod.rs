//! What keeps files, ends them, and says what became of them.
//!
//! A module uses only those in earlier rows:
//!
//! | modules | job |
//! |---|---|
//! | `files_in_place` | the files of a case or space |
//! | `last_backup`, `second_sites` | what is known of the copies elsewhere |
//! | `versions` | changes that depend on what their sender has seen |
//! | `holds` | what forbids a deletion |
//! | `retention` | expiry by date and by idle time |
//! | `erasure` | what the erasure of a patient takes, and what it cannot reach |
//! | `audit` | the audit log |
//! | `archive` | which files go to an archive, and when |
//! | `recovery` | what the nodes know that a restored state does not |

pub mod archive;
pub mod audit;
pub mod erasure;
pub(crate) mod files_in_place;
pub(crate) mod holds;
pub(crate) mod last_backup;
pub mod recovery;
pub mod retention;
pub mod second_sites;
mod versions;
