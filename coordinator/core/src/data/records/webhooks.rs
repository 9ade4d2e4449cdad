//! Tables for the webhooks of spaces and their queues.

use crate::data::encoding::{
    key_encoding,
    tables::{is_default, table},
};
use microtome_proto::{MaterialId, Timestamp, webhook::FileEvent};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebhookRecord {
    /// It may contain a secret.
    pub url: String,
}
table!(
    /// Webhooks by the name of their space.
    SpaceWebhooks, 0xd0, String => WebhookRecord,
    |name| name.as_bytes().to_vec(), |bytes| String::from_utf8(bytes.to_vec()).ok(),
    deleted_with: Space,
    events: READ_ON_DEMAND, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: Yes, erasure: NO_PATIENT_DATA,
);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueRecord {
    /// Where its messages go, also after the space was removed.
    pub url: String,
    /// The number of its [`SpaceMessages`].
    pub waiting: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub losses: Option<Losses>,
}
table!(
    /// By space, the queues that have messages or losses.
    WebhookQueues, 0xd1, String => QueueRecord,
    |name| name.as_bytes().to_vec(), |bytes| String::from_utf8(bytes.to_vec()).ok(),
    deleted_with: Nothing("it goes when its messages are sent and its losses are forgotten"),
    events: READ_ON_DEMAND, search: NOT_SEARCHED, recovery: MADE_ANEW, second_site: OF_THIS_CLUSTER,
    erasure: NO_PATIENT_DATA,
);

/// The messages that were given up since an administrator last had them forgotten.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Losses {
    pub count: u64,
    pub last_at: Timestamp,
}

impl QueueRecord {
    pub(crate) fn count_losses(&mut self, at: Timestamp, count: u64) {
        if count > 0 {
            let earlier = self.losses.map_or(0, |losses| losses.count);
            self.losses = Some(Losses { count: earlier + count, last_at: at });
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageRecord {
    pub event: FileEvent,
    pub material: MaterialId,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub former_id: Option<MaterialId>,
    /// Number of failed attempts.
    #[serde(default, skip_serializing_if = "is_default")]
    pub tries: u32,
    /// Earliest time of the next attempt.
    #[serde(default, skip_serializing_if = "is_default")]
    pub due_at: Timestamp,
}
table!(
    /// Waiting messages by space, the oldest first. They share their numbers with notifications.
    SpaceMessages, 0xd2, (String, u64) => MessageRecord,
    |key| [key_encoding::text(&key.0), key.1.to_be_bytes().to_vec()].concat(),
    |bytes| {
        let (space, rest) = key_encoding::take_text(bytes)?;
        Some((space, u64::from_be_bytes(rest.try_into().ok()?)))
    },
    deleted_with: Nothing("it goes when it is sent or given up"),
    events: NOT_SHOWN, search: NOT_SEARCHED, recovery: MADE_ANEW, second_site: OF_THIS_CLUSTER,
    erasure: NO_PATIENT_DATA,
);
