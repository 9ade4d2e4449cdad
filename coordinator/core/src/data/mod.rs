//! Records and commands as plain data, and the map that holds the records.
//!
//! A module uses only those in earlier rows:
//!
//! | modules | job |
//! |---|---|
//! | `encoding`, `wording` | how keys and records are spelt; how times and lists are |
//! | `records` | the tables of the cluster state |
//! | `state` | reading the state, and collecting changes to it |
//! | `commands` | the entries of the log, and their outcomes |

pub mod commands;
pub mod encoding;
pub mod records;
pub mod state;
pub(crate) mod wording;
