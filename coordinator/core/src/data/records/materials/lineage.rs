//! What makes a file the same file, wherever it is moved, sent again or lost.

use super::{MaterialRecord, arrival::Address, holds::Claim};
use microtome_proto::{LastingId, MaterialId, ShareId, Timestamp, arrival::Arrival, recovery::EmbeddedEntries};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::{collections::BTreeMap, ops::Not};

/// Most files lie where they arrived and have the identity that follows from their id. They store none of this, and neither
/// does data of earlier versions.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Lineage {
    /// That of its original or its predecessor.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub identity: Option<LastingId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub via: Option<Via>,
    /// Its path at the sender. A key was derived from it, and so replaces no other file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// See [`part_paths`](microtome_proto::arrival::part_paths).
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub parts: Vec<String>,
    /// Set when it leaves the place where it has arrived.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub departed_from: Option<Address>,
    /// Whether its sender has deleted the key that it has left.
    #[serde(skip_serializing_if = "Not::not")]
    pub is_withdrawn: bool,
    /// Whether a person has moved it. No rule does after that.
    #[serde(skip_serializing_if = "Not::not")]
    pub is_placed_by_person: bool,
    /// When a person of this cluster has last moved it, unless it has followed its original since.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub placed_at: Option<Timestamp>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sent_again_at: Option<Timestamp>,
    /// The ids that its latest repeats were given.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub repeats: Vec<MaterialId>,
    /// The less complete uploads whose place it has taken.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub predecessors: Vec<MaterialId>,
    /// For those of them whose level 0 was coarser.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub scales: BTreeMap<MaterialId, Scale>,
    /// The sequence number from which shares make its alias, if not its own.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub alias_sequence: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub completed_by: Option<MaterialId>,
    /// The earlier upload that it repeats or may complete, until the leader has [settled](crate::changes::arrivals::settle) that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub continues: Option<MaterialId>,
    /// The holds of the places in which it is or was.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub claims: Vec<Claim>,
    /// For a result under a key, a mark of the input from which it was made.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub made_from: Option<String>,
    /// A repeat is hidden, and stays only until its original is known to be intact.
    #[serde(skip_serializing_if = "Not::not")]
    pub is_repeat: bool,
    /// Whether somebody has said that it never expires by date, whatever its place says.
    #[serde(skip_serializing_if = "Not::not")]
    pub ignores_period: bool,
    /// Likewise for expiry by disuse.
    #[serde(skip_serializing_if = "Not::not")]
    pub ignores_idle_period: bool,
}

/// The protocols whose senders have a name besides the material's owner.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Via {
    S3(ShareId),
    Dicom(String),
}

impl Lineage {
    /// Whether it is worth a second write beside each replica.
    pub(crate) const fn is_described(&self) -> bool {
        self.identity.is_some()
            || !self.parts.is_empty()
            || self.departed_from.is_some()
            || self.is_placed_by_person
            || self.is_repeat
            || self.ignores_period
            || self.ignores_idle_period
            || !self.claims.is_empty()
    }

    pub(crate) fn add_to_description(&self, embedded: &mut EmbeddedEntries) {
        if self.is_described() {
            embedded.lineage = Some(serde_json::json!(self).to_string());
        }
    }

    pub(crate) fn from_description(embedded: &EmbeddedEntries) -> Option<Box<Self>> {
        serde_json::from_str(embedded.lineage.as_ref()?).ok()
    }
}

impl MaterialRecord {
    pub fn identity(&self, id: &MaterialId) -> LastingId {
        self.spec.lineage.identity.clone().unwrap_or_else(|| LastingId::of(id.as_str(), self.created_at))
    }

    pub(crate) fn alias_sequence(&self) -> u64 {
        self.spec.lineage.alias_sequence.unwrap_or(self.sequence)
    }

    /// Mirrors compare this with the time of their file.
    pub fn last_sent_at(&self) -> Timestamp {
        self.spec.lineage.sent_again_at.unwrap_or(self.created_at)
    }

    /// Returns where an upload came from, if more than its sender is known.
    pub(crate) fn shown_arrival(&self) -> Option<Arrival> {
        let lineage = &self.spec.lineage;
        let address = self.arrival();
        let mut arrival = Arrival::default();
        arrival.space = address.space;
        arrival.path = address.key.or_else(|| lineage.path.clone());
        if let Some(Via::Dicom(title)) = &lineage.via {
            arrival.ae_title = Some(title.clone());
        }
        if self.origin.is_some() || arrival == Arrival::default() {
            return None;
        }
        Some(arrival)
    }
}

/// Width and height of level 0, before and after.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scale {
    pub from: [u64; 2],
    pub to: [u64; 2],
}

impl Scale {
    pub const SAME: Self = Self { from: [1, 1], to: [1, 1] };

    pub(crate) fn apply_to_feature(self, text: &mut String) {
        if self.from != self.to
            && let Ok(Value::Object(mut feature)) = serde_json::from_str(text)
        {
            for name in ["geometry", "nucleusGeometry"] {
                if let Some(geometry) = feature.get_mut(name) {
                    self.apply_to_geometry(geometry);
                }
            }
            feature.remove("bbox");
            *text = Value::Object(feature).to_string();
        }
    }

    fn apply_to_geometry(self, value: &mut Value) {
        match value {
            Value::Object(geometry) => {
                geometry.remove("bbox");
                for name in ["coordinates", "geometries"] {
                    if let Some(inner) = geometry.get_mut(name) {
                        self.apply_to_geometry(inner);
                    }
                }
            }
            Value::Array(position) if position.first().is_some_and(Value::is_number) => {
                for (axis, number) in position.iter_mut().take(2).enumerate() {
                    *number =
                        (number.as_f64().unwrap_or_default() * self.to[axis] as f64 / self.from[axis] as f64).into();
                }
            }
            Value::Array(items) => items.iter_mut().for_each(|item| self.apply_to_geometry(item)),
            _ => {}
        }
    }
}
