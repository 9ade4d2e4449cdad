//! The limit on open files, which includes connections.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Used if the limit is infinite.
const OPEN_FILES_DEFAULT: u64 = 1 << 20;

/// Raises the soft limit on open files to the hard limit, which needs no privileges. Returns the resulting limit.
pub fn raise_open_files_max() -> u64 {
    let limits = getrlimit(Resource::Nofile);
    let raised = setrlimit(Resource::Nofile, Rlimit { current: limits.maximum, maximum: limits.maximum });
    let limit = if raised.is_ok() { limits.maximum } else { limits.current };
    limit.unwrap_or(OPEN_FILES_DEFAULT)
}
