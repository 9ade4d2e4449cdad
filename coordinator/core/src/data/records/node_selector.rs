//! What an uploader can ask of a node.

use crate::data::records::nodes::NodeRecord;
use microtome_proto::{NodeId, node::Candidate};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, fmt};

/// What a request can ask of a node.
pub(crate) struct NodeTraits<'a> {
    pub(crate) id: &'a NodeId,
    name: &'a String,
    zone: &'a Option<String>,
    labels: &'a BTreeMap<String, String>,
}

impl<'a> NodeTraits<'a> {
    pub(crate) const fn of(id: &'a NodeId, NodeRecord { name, zone, labels, .. }: &'a NodeRecord) -> Self {
        Self { id, name, zone, labels }
    }

    pub(crate) const fn of_candidate(Candidate { node, name, zone, labels, .. }: &'a Candidate) -> Self {
        Self { id: node, name, zone, labels }
    }
}

/// A condition on a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum NodeSelector {
    /// Node id or name.
    Node(String),
    Zone(String),
    /// Label name and value.
    Label(String, String),
}

impl NodeSelector {
    pub(crate) fn matches(&self, node: &NodeTraits<'_>) -> bool {
        match self {
            Self::Node(name) => node.id.as_str() == name || node.name == name,
            Self::Zone(zone) => node.zone.as_ref() == Some(zone),
            Self::Label(name, value) => node.labels.get(name) == Some(value),
        }
    }
}

impl fmt::Display for NodeSelector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node(name) => write!(f, "is '{name}'"),
            Self::Zone(zone) => write!(f, "is in the zone '{zone}'"),
            Self::Label(name, value) => write!(f, "has the label '{name}={value}'"),
        }
    }
}
