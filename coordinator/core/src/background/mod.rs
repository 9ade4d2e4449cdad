//! The last success and failure of each job that runs while nobody waits for it.

pub mod evidence;
pub mod records;
