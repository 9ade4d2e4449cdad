//! Opens what versions before 0.9.0 have stored.
//!
//! At the first start, [`redb_log`] and [`whole_state`] convert the folder. Raft then replays the log by the rules of its
//! time, and the [`migration`] raises the protocol. A restored backup takes the last step too. Afterwards, [`images`] fills in
//! what the old records lack.

pub(crate) mod images;
pub(crate) mod migration;
pub(crate) mod redb_log;
pub(crate) mod whole_state;
