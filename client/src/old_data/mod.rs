//! What only the files of versions before 0.9.0 need.

pub(crate) mod watch_logs;
