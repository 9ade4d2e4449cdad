//! Remembers where slides lie, so that the leader is not asked for every tile.
//!
//! An outdated entry costs only time: nodes check every caller, and redirect what they do not have.

use axum::http::{HeaderName, Method, request::Parts};
use microtome_proto::token::material_read;
use parking_lot::Mutex;
use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

/// Beside a redirect for the relay, the URLs of all nodes that could answer, with spaces between them.
pub(in crate::http) const HOLDERS: HeaderName = HeaderName::from_static("microtome-holders");
const FRESH_FOR: Duration = Duration::from_secs(1);
const ENTRIES_MAX: usize = 4_096;
const KEY_LEN_MAX: usize = 1_024;

#[derive(Default)]
pub(super) struct Locations(Mutex<HashMap<String, Entry>>);

struct Entry {
    nodes: Vec<String>,
    asked_at: Instant,
}

#[derive(Default)]
pub(super) struct Remembered {
    /// The same image always has the same node first, whose cache has it.
    pub(super) nodes: Vec<String>,
    /// False for one request in each period, which asks the leader for all others.
    pub(super) is_fresh: bool,
}

impl Locations {
    pub(super) fn get(&self, head: &Parts) -> Option<Remembered> {
        let key = key_of(head)?;
        let mut entries = self.0.lock();
        let entry = entries.get_mut(key)?;
        let is_fresh = entry.asked_at.elapsed() < FRESH_FOR;
        if !is_fresh {
            entry.asked_at = Instant::now();
        }
        let mut nodes = entry.nodes.clone();
        nodes.rotate_left((crc32fast::hash(head.uri.path().as_bytes()) as usize).checked_rem(entry.nodes.len())?);
        Some(Remembered { nodes, is_fresh })
    }

    pub(super) fn remember(&self, head: &Parts, nodes: &[String]) {
        let Some(key) = key_of(head) else { return };
        let mut nodes = nodes.to_vec();
        nodes.sort();
        let mut entries = self.0.lock();
        if entries.len() >= ENTRIES_MAX {
            entries.clear();
        }
        entries.insert(key.to_owned(), Entry { nodes, asked_at: Instant::now() });
    }

    pub(super) fn forget(&self, head: &Parts) {
        if let Some(key) = key_of(head) {
            self.0.lock().remove(key);
        }
    }
}

/// Returns what the images of one slide have in common. Files have no key: only the leader knows what has replaced one.
fn key_of(head: &Parts) -> Option<&str> {
    let path = head.uri.path();
    if head.method != Method::GET || path.len() > KEY_LEN_MAX || path.starts_with("/v1/") {
        None
    } else if path.starts_with("/t/") {
        Some(path.rsplit_once('/')?.0)
    } else {
        material_read(&head.method, path)
    }
}
