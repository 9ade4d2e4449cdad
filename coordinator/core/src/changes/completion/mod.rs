//! Makes a complete upload a live file.

pub(crate) mod publishing;
mod repeats;
