//! Identifiers. All are opaque strings that need no escaping in a URL path: lower-case letters, digits and `-`.
//!
//! A material id consists of a timestamp and random bits. It cannot be guessed, and it is unique even if the cluster
//! state is restored from an older backup. Consecutive ids sort together, so a page of a list is read from one region
//! of the cluster state.
//!
//! Node, run and other ids come from counters in the cluster state. So did material ids before
//! protocol 7, and those remain valid. Their counter is permuted with the cluster id as the key, so
//! that two clusters on one machine do not produce the same tile URLs, which browsers may have cached.

use crate::Timestamp;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};
use std::{borrow::Cow, fmt, str::FromStr};

/// Longest identifier accepted from outside, in bytes.
pub const ID_LEN_MAX: usize = 40;

/// The text is not an identifier of the expected kind.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("'{text}' is not a valid {kind} id")]
pub struct InvalidId {
    kind: &'static str,
    text: String,
}

fn validate(kind: &'static str, prefix: &str, text: &str) -> Result<(), InvalidId> {
    let body = text.strip_prefix(prefix).unwrap_or_default();
    let plain = body.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit());
    if body.is_empty() || text.len() > ID_LEN_MAX || !plain {
        let printable: String = text.chars().take(ID_LEN_MAX).filter(|c| !c.is_control()).collect();
        return Err(InvalidId { kind, text: printable });
    }
    Ok(())
}

macro_rules! id {
    ($(#[doc = $doc:literal])* $name:ident, $kind:literal, $prefix:literal) => {
        $(#[doc = $doc])*
        #[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(try_from = "String")]
        pub struct $name(String);

        impl $name {
            /// The identifier as text.
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl FromStr for $name {
            type Err = InvalidId;
            fn from_str(text: &str) -> Result<Self, InvalidId> {
                validate($kind, $prefix, text).map(|()| Self(text.to_owned()))
            }
        }

        impl TryFrom<String> for $name {
            type Error = InvalidId;
            fn try_from(text: String) -> Result<Self, InvalidId> {
                validate($kind, $prefix, &text).map(|()| Self(text))
            }
        }

        impl JsonSchema for $name {
            fn schema_name() -> Cow<'static, str> {
                stringify!($name).into()
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                let description = concat!($($doc,)*).trim_ascii();
                let pattern = format!("^{}[a-z0-9]{{1,{}}}$", $prefix, ID_LEN_MAX - $prefix.len());
                json_schema!({ "type": "string", "description": description, "pattern": pattern })
            }
        }

        impl From<$name> for String {
            fn from(id: $name) -> String {
                id.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }
    };
}

id!(
    /// A storage node, `n-1`. A wiped disk means a new id.
    NodeId, "node", "n-"
);
id!(
    /// A material (a stored file), `m-` and 26 letters or digits; those of older versions have ten or eleven.
    MaterialId, "material", "m-"
);
id!(
    /// A run of a pipeline, `r-1`.
    RunId, "run", "r-"
);
id!(
    /// An installed pipeline, `p-1`.
    PipelineId, "pipeline", "p-"
);
id!(
    /// A batch: runs of one pipeline over many materials, `batch-1`.
    BatchId, "batch", "batch-"
);
id!(
    /// A schedule that starts batches, `schedule-1`.
    ScheduleId, "schedule", "schedule-"
);
id!(
    /// A user: a person or a service account, `u-1`.
    UserId, "user", "u-"
);
id!(
    /// A team, `t-1`.
    TeamId, "team", "t-"
);
id!(
    /// A case, `case-1`.
    CaseId, "case", "case-"
);
id!(
    /// A login session or a service account's token: `s-` and random letters or digits.
    SessionId, "session", "s-"
);
id!(
    /// An invitation: `i-` and random letters or digits.
    InvitationId, "invitation", "i-"
);
id!(
    /// A share: `share-` and random letters or digits.
    ShareId, "share", "share-"
);
id!(
    /// A cluster: `c-` and random letters or digits, chosen at its creation. A node never changes its cluster.
    ClusterId, "cluster", "c-"
);

id!(
    /// What one command has deleted, `deletion-1`.
    DeletionId, "deletion", "deletion-"
);

impl DeletionId {
    /// The id of the `counter`th deletion.
    pub fn from_counter(counter: u64) -> Self {
        Self(format!("deletion-{counter}"))
    }
}

impl NodeId {
    /// The id of the `counter`th node.
    pub fn from_counter(counter: u64) -> Self {
        Self(format!("n-{counter}"))
    }
}

id!(
    /// The identity of a file, a case or a team. Unlike an id, it is the same for a completed slide and for a copy in
    /// another cluster.
    LastingId, "lasting", "id-"
);

impl LastingId {
    /// The identity of what was first created under this id and at this time. `id` must tell clusters apart. The time does
    /// so for two that were restored from one backup.
    pub fn of(id: &str, created_at: Timestamp) -> Self {
        let hash = blake3::hash(format!("{id} {}", created_at.as_millis()).as_bytes());
        Self(format!("id-{:.32}", hash.to_hex().as_str()))
    }
}

impl RunId {
    /// The id of the `counter`th run.
    pub fn from_counter(counter: u64) -> Self {
        Self(format!("r-{counter}"))
    }
}

impl PipelineId {
    /// The id of the `counter`th pipeline.
    pub fn from_counter(counter: u64) -> Self {
        Self(format!("p-{counter}"))
    }
}

impl BatchId {
    /// The id of the `counter`th batch.
    pub fn from_counter(counter: u64) -> Self {
        Self(format!("batch-{counter}"))
    }
}

impl ScheduleId {
    /// The id of the `counter`th schedule.
    pub fn from_counter(counter: u64) -> Self {
        Self(format!("schedule-{counter}"))
    }
}

impl UserId {
    /// The id of the `counter`th user.
    pub fn from_counter(counter: u64) -> Self {
        Self(format!("u-{counter}"))
    }
}

impl TeamId {
    /// The id of the `counter`th team.
    pub fn from_counter(counter: u64) -> Self {
        Self(format!("t-{counter}"))
    }
}

impl CaseId {
    /// The id of the `counter`th case.
    pub fn from_counter(counter: u64) -> Self {
        Self(format!("case-{counter}"))
    }
}

impl SessionId {
    /// A session's id from 128 random bits, generated by the proposer.
    pub fn from_random(bits: u128) -> Self {
        Self(format!("s-{}{}", base32((bits >> 64) as u64, 13), base32(bits as u64, 13)))
    }
}

impl InvitationId {
    /// An invitation's id from 64 random bits, generated by the proposer.
    pub fn from_random(bits: u64) -> Self {
        Self(format!("i-{}", base32(bits, 13)))
    }
}

impl ShareId {
    /// A share's id from 64 random bits, generated by the proposer.
    pub fn from_random(bits: u64) -> Self {
        Self(format!("share-{}", base32(bits, 13)))
    }
}

impl ClusterId {
    /// A cluster's id from 64 random bits, generated by the proposer.
    pub fn from_random(bits: u64) -> Self {
        Self(format!("c-{}", base32(bits, 13)))
    }
}

impl MaterialId {
    /// Creates an id from a timestamp and 80 random bits. It is unique regardless of the cluster state.
    pub fn from_random(at: Timestamp, bits: u128) -> Self {
        let millis = at.as_millis().max(0).cast_unsigned();
        let (high, low) = ((bits >> 40) as u64, bits as u64);
        Self(format!("m-{}{}{}", base32(millis, TIME_DIGITS), base32(high, 8), base32(low, 8)))
    }

    /// Whether the id comes from [`MaterialId::from_random`] and is therefore unique. An older version may have issued
    /// a counter-based id twice after a restore.
    pub fn is_random(&self) -> bool {
        self.0.len() == "m-".len() + TIME_DIGITS as usize + 16
    }

    /// The id of the `counter`th material of a cluster, unique for counters below 2^55. Each group of 2,048 counters
    /// shares a prefix, and aligned blocks of 2^n within it share a longer one.
    pub fn from_counter(cluster: &ClusterId, counter: u64) -> Self {
        let group = scramble::<22>(cluster.as_str(), counter >> GROUP_BITS);
        let mask = round_hash(cluster.as_str(), ROUNDS, group);
        let index = (counter ^ mask) & ((1 << GROUP_BITS) - 1);
        Self(format!("m-{}", base32(group << GROUP_BITS | index, 11)))
    }

    /// The id used before protocol 6, without shared prefixes. Unique for counters below 2^50.
    /// Never equals an id from [`MaterialId::from_counter`], which is longer.
    pub fn from_counter_alone(cluster: &ClusterId, counter: u64) -> Self {
        Self(format!("m-{}", base32(scramble::<25>(cluster.as_str(), counter), 10)))
    }
}

/// Base32 digits for the milliseconds in a material id, enough for 30,000 years.
const TIME_DIGITS: u32 = 10;

/// Crockford's alphabet: no i, l, o, u, which people misread.
const BASE32: &[u8; 32] = b"0123456789abcdefghjkmnpqrstvwxyz";

fn base32(value: u64, digits: u32) -> String {
    (0..digits).rev().map(|i| char::from(BASE32[((value >> (5 * i)) & 31) as usize])).collect()
}

/// Log2 of the number of material ids that share a prefix.
const GROUP_BITS: u32 = 11;
/// Rounds of [`scramble`].
const ROUNDS: u64 = 4;

/// A Feistel network over twice `HALF` bits: a bijection whatever its round function is.
fn scramble<const HALF: u32>(key: &str, value: u64) -> u64 {
    let mask = (1 << HALF) - 1;
    let (mut left, mut right) = ((value >> HALF) & mask, value & mask);
    for round in 0..ROUNDS {
        (left, right) = (right, left ^ (round_hash(key, round, right) & mask));
    }
    (left << HALF) | right
}

/// 32 bits of FNV-1a over a key, a round and a value. Need not be cryptographic.
fn round_hash(key: &str, round: u64, value: u64) -> u64 {
    let bytes = key.bytes().chain(round.to_le_bytes()).chain(value.to_le_bytes());
    let hash =
        bytes.fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3));
    hash >> 32
}

/// A coordinator's number in `cluster.toml`, from 1.
pub type CoordinatorId = u64;

/// A fencing token. Each assignment of a replica or run attempt gets a generation from the log. Reports and orders with
/// an older generation are rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(transparent)]
pub struct Generation(pub u64);

impl fmt::Display for Generation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::HashSet;

    #[test]
    fn material_ids_differ_between_counters_and_clusters() {
        let (a, b) = (ClusterId::from_random(1), ClusterId::from_random(2));
        let of = |cluster, counter| {
            [MaterialId::from_counter(cluster, counter), MaterialId::from_counter_alone(cluster, counter)]
        };
        let ids: HashSet<_> = [&a, &b].into_iter().flat_map(|c| (0..20_000).flat_map(move |n| of(c, n))).collect();
        assert_eq!(ids.len(), 80_000);
        assert!(ids.iter().all(|id| id.as_str().parse::<MaterialId>().as_ref() == Ok(id)));
        // Version 0.5 issued this id, so upgraded clusters contain such ids.
        assert_eq!(MaterialId::from_counter_alone(&a, 1).as_str(), "m-0vqsyhtfd3");
    }

    #[test]
    fn random_material_ids_sort_by_time_and_differ_in_every_bit() {
        let at = Timestamp::from_millis(1_800_000_000_000);
        let id = MaterialId::from_random(at, 0);
        assert_eq!((id.as_str().len(), id.is_random()), (28, true));
        assert_eq!(id.as_str().parse::<MaterialId>().as_ref(), Ok(&id));
        assert!(id < MaterialId::from_random(at.plus_millis(1), 0));
        let others: HashSet<_> = (0..80).map(|bit| MaterialId::from_random(at, 1 << bit)).collect();
        assert_eq!((others.len(), others.contains(&id)), (80, false));
        assert!(!MaterialId::from_counter(&ClusterId::from_random(1), 1).is_random());
    }

    #[test]
    fn consecutive_ids_sort_together_without_revealing_the_counter() {
        let cluster = ClusterId::from_random(1);
        let mut sorted: Vec<_> = (0..10 << GROUP_BITS).map(|n| (MaterialId::from_counter(&cluster, n), n)).collect();
        sorted.sort();
        let counters: Vec<u64> = sorted.into_iter().map(|(_, counter)| counter).collect();
        assert!(counters.chunks(128).all(|run| run.iter().all(|counter| counter / 128 == run[0] / 128)));
        assert!(!counters.is_sorted());
    }

    #[test]
    fn path_tricks_are_not_valid_ids() {
        for text in ["", "m-", "m-..", "m-a/b", "m-A", "m-é", "n-1", "m-\0", &format!("m-{}", "a".repeat(50))] {
            assert!(text.parse::<MaterialId>().is_err(), "{text:?}");
        }
    }
}
