//! Commands for spaces and their files.

use microtome_proto::{MaterialId, Timestamp, space::PatchSpace};
use serde::{Deserialize, Serialize};

/// A change of a space.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "change", rename_all = "snake_case")]
pub enum SpaceCommand {
    /// Creates or updates a space's settings.
    #[serde(rename = "describe")]
    Configure {
        space: String,
        patch: PatchSpace,
        /// Whether to reset omitted settings to their defaults. Otherwise they are kept, and the space must already be
        /// configured.
        #[serde(rename = "anew")]
        replace: bool,
    },
    /// Lets a space do without the trash, or use it again.
    SkipTrash { space: String, skips: bool },
    /// Changes a space's webhook or its queue.
    Webhook { space: String, step: WebhookStep },
    /// Deletes a space's settings. Rejected unless the space is empty.
    #[serde(rename = "forget")]
    Delete { space: String },
    /// Deletes the file under a key.
    RemoveFile {
        space: String,
        key: String,
        /// The expected material. If the key has been overwritten, nothing is deleted.
        material: MaterialId,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum WebhookStep {
    /// Waiting messages go to the new URL. Without one, they and the losses are dropped.
    Set { url: Option<String> },
    /// Records an attempt to send a message.
    Tried { message: u64, fate: Fate },
    /// Ends the alert about messages that were given up.
    ForgetLosses,
}

/// What becomes of a message after an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Fate {
    /// It was sent, or need not be.
    Done,
    RetryAt(Timestamp),
    GivenUp,
}
