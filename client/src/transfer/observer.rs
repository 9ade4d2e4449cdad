//! How a transfer tells its caller what is going on.

/// Receives what a user would want to see during a transfer. Its texts may quote file names, with control characters.
pub trait Observer: Send + Sync {
    /// Something worth knowing that is not a failure.
    fn note(&self, _text: &str) {}
    /// An item or a round has failed, and the work goes on.
    fn failure(&self, _error: &anyhow::Error) {}
    /// The file, folder or space `name` has got this far.
    fn progress(&self, _name: &str, _totals: Totals) {}
    /// The subject of the last [`progress`](Self::progress) has ended, with or without success.
    fn progress_ended(&self) {}
}

/// Ignores everything.
impl Observer for () {}

/// Receives the results of work that goes on. An error counts as a failure of that work.
pub type OnResult<'a, T> = &'a (dyn Fn(&T) -> anyhow::Result<()> + Sync);

/// How far a transfer has got. The totals may grow while files are found.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Totals {
    /// Number of files.
    pub files: u64,
    /// Files that were transferred or skipped.
    pub files_done: u64,
    /// Size of the files that are not skipped.
    pub bytes: u64,
    /// Bytes transferred.
    pub bytes_done: u64,
}
