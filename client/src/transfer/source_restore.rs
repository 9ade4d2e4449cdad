//! Protects a mirror from a source that has gone back in time.
//!
//! After a restore, the mirror may have the only copies of newer files. It takes only additions until it has accepted that
//! restore: after the review, and either because it has nothing to lose or because the user says so.

use crate::{Client, ClientError, transfer::failure::Refused};
use microtome_proto::{Code, Timestamp};

/// The last restore of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SourceRestore {
    pub(crate) at: Timestamp,
    pub(crate) awaits_review: bool,
}

impl SourceRestore {
    /// Call it after listing the source, so that it covers a restore during the listing.
    pub(crate) async fn fetch(source: &Client) -> Result<Option<Self>, ClientError> {
        match source.restore_state().await {
            Ok(state) => Ok(state.restored_at.map(|at| Self { at, awaits_review: state.awaits_review })),
            // The caller is anonymous and can list nothing during a review.
            Err(error) if error.code() == Some(Code::Unauthorized) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// The error for changes that were not made.
    pub(crate) fn refusal(self, withheld: usize) -> anyhow::Error {
        let remedy = if self.awaits_review {
            "Repeat the command after 'microtome cluster recover' and 'microtome cluster review --end' at the source"
        } else {
            "Copy back what the source has lost, or run the command once with --accept-restore"
        };
        let at = self.at;
        Refused(format!(
            "the source was restored at {at}, so the copy may be newer (changes withheld: {withheld}). {remedy}"
        ))
        .into()
    }
}
