//! Collects what this coordinator gives out, and adds it to the audit log in batches. No read waits for that.

use crate::{
    core::{
        audit::{
            commands::AuditCommand,
            reads::{PLACE_SEPARATOR, REFUSE_LOGIN, Read},
        },
        command::{Actor, Command},
    },
    http::{App, Shared},
    raft::Leader,
};
use axum::{extract::State, http::StatusCode};
use microtome_proto::{Code, Problem, Timestamp, internal::ACCESS_WINDOW_MS};
use microtome_server::extract::Json;
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet, HashMap, VecDeque},
    hash::{BuildHasher as _, RandomState},
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

/// Where a former leader hands in what it has left.
pub(crate) const HAND_IN_PATH: &str = "/internal/v1/raft/reads";
const HAND_IN_TIMEOUT: Duration = Duration::from_secs(5);
const WRITE_INTERVAL: Duration = Duration::from_millis(500);
/// With this interval and this number of entries in it, wrong passwords cannot flood the log.
const REFUSALS_INTERVAL: Duration = Duration::from_secs(60);
const REFUSALS_MAX: usize = 20;
const PLACES_PER_ENTRY_MAX: usize = 1_000;
const BATCH_LEN_MAX: usize = 256 << 10;
/// About what an entry takes besides its object and detail.
const ENTRY_OVERHEAD: usize = 500;
/// With more, all are forgotten, which only costs further entries.
const REMEMBERED_MAX: usize = 1_000_000;

#[derive(Default)]
pub(crate) struct ReadLog {
    waiting: Mutex<VecDeque<Read>>,
    hasher: RandomState,
    /// When a reader last got an entry for a thing.
    recent: Mutex<HashMap<u64, Timestamp>>,
    /// The time of the first wrong password and their number, by account and address.
    refusals: Mutex<BTreeMap<(String, String), (Timestamp, u64)>>,
    /// Locked while a batch is written.
    turn: tokio::sync::Mutex<()>,
}

impl ReadLog {
    /// Adds an entry with the places of those things that the reader has not just got. Each is an id with its place.
    pub(in crate::http) fn add_new<'a>(
        &self,
        by: &Actor,
        action: &str,
        things: impl IntoIterator<Item = (&'a str, String)>,
    ) {
        let now = Timestamp::now();
        let mut places = BTreeSet::new();
        for (id, place) in things {
            if self.is_new(self.hasher.hash_one((&by.name, &by.address, action, id, &place)), now) {
                places.insert(place);
            }
        }
        self.add(by, action, places, "");
    }

    fn is_new(&self, key: u64, now: Timestamp) -> bool {
        let is_recent = |at: &Timestamp| now.millis_since(*at) < ACCESS_WINDOW_MS;
        let mut recent = self.recent.lock();
        if recent.get(&key).is_some_and(is_recent) {
            return false;
        }
        if recent.len() >= REMEMBERED_MAX {
            recent.clear();
        }
        recent.insert(key, now);
        true
    }

    pub(in crate::http) fn add(&self, by: &Actor, action: &str, places: BTreeSet<String>, detail: &str) {
        for some in Vec::from_iter(places).chunks(PLACES_PER_ENTRY_MAX) {
            self.waiting.lock().push_back(Read {
                at: Timestamp::now(),
                by: by.clone(),
                action: action.to_owned(),
                object: some.join(PLACE_SEPARATOR),
                detail: detail.to_owned(),
            });
        }
    }

    /// `account` is the id of a user or consultation, or empty. An unknown name is not kept: it is often a password.
    pub(in crate::http) fn count_refusal(&self, account: String, address: &str) {
        let mut refusals = self.refusals.lock();
        let mut key = (account, address.to_owned());
        if refusals.len() >= REFUSALS_MAX && !refusals.contains_key(&key) {
            key = (String::new(), "others".to_owned());
        }
        refusals.entry(key).or_insert((Timestamp::now(), 0)).1 += 1;
    }

    fn add_refusals(&self) {
        let refusals = std::mem::take(&mut *self.refusals.lock());
        for ((object, address), (at, count)) in refusals {
            let by = Actor { name: "(unknown)".to_owned(), address };
            let detail = format!("attempts {count}");
            self.waiting.lock().push_back(Read { at, by, action: REFUSE_LOGIN.to_owned(), object, detail });
        }
    }

    fn next_batch(&self) -> Vec<Read> {
        let mut batch = Vec::new();
        let mut len = 0;
        for read in self.waiting.lock().iter() {
            len += read.object.len() + read.detail.len() + ENTRY_OVERHEAD;
            if len > BATCH_LEN_MAX && !batch.is_empty() {
                break;
            }
            batch.push(read.clone());
        }
        batch
    }
}

impl App {
    pub(crate) async fn record_reads_regularly(self: Arc<Self>, stop: CancellationToken) {
        let mut counted_since = Instant::now();
        while stop.run_until_cancelled(sleep(WRITE_INTERVAL)).await.is_some() {
            if counted_since.elapsed() >= REFUSALS_INTERVAL {
                self.reads.add_refusals();
                counted_since = Instant::now();
            }
            if let Some(Err(problem)) = stop.run_until_cancelled(Box::pin(self.record_reads())).await {
                tracing::debug!(%problem, "cannot add reads to the audit log; will retry");
            }
        }
    }

    /// Also records the wrong passwords so far.
    pub(crate) async fn record_all_reads(&self) -> Result<(), Problem> {
        self.reads.add_refusals();
        self.record_reads().await
    }

    async fn record_reads(&self) -> Result<(), Problem> {
        let _turn = self.reads.turn.lock().await;
        loop {
            let batch = self.reads.next_batch();
            let len = batch.len();
            if len == 0 {
                return Ok(());
            }
            match self.group.leader() {
                Leader::Other(_, url) => self.hand_in(&url, &batch).await?,
                _ => self.propose_reads(batch).await?,
            }
            self.reads.waiting.lock().drain(..len);
        }
    }

    async fn propose_reads(&self, reads: Vec<Read>) -> Result<(), Problem> {
        self.group.propose(Command::Audit(AuditCommand::RecordReads { reads })).await?.into_result()?;
        Ok(())
    }

    async fn hand_in(&self, leader: &str, reads: &[Read]) -> Result<(), Problem> {
        let request = self.group.peers().call_coordinator(reqwest::Method::POST, &format!("{leader}{HAND_IN_PATH}"));
        let sent = request.json(reads).timeout(HAND_IN_TIMEOUT).send().await;
        match sent.and_then(reqwest::Response::error_for_status) {
            Ok(_) => Ok(()),
            Err(error) => Err(Problem::new(Code::NoLeader, format!("the leader does not take entries: {error}"))),
        }
    }
}

pub(crate) async fn take_handed_in(State(app): Shared, Json(reads): Json<Vec<Read>>) -> Result<StatusCode, Problem> {
    app.propose_reads(reads).await.map(|()| StatusCode::NO_CONTENT)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn objects(log: &ReadLog) -> Vec<String> {
        log.next_batch().into_iter().map(|read| read.object).collect()
    }

    #[test]
    fn a_list_gets_another_entry_only_for_a_further_file_or_reader() {
        let log = ReadLog::default();
        for (name, files) in [("ada", "a b"), ("ada", "b"), ("ada", "b c"), ("ben", "b")] {
            let by = Actor { name: name.to_owned(), address: String::new() };
            log.add_new(&by, "read_attributes", files.split(' ').map(|file| (file, format!("space:{file}"))));
        }
        assert_eq!(objects(&log), ["space:a, space:b", "space:c", "space:b"]);
    }

    #[test]
    fn all_wrong_passwords_are_counted_in_a_bounded_number_of_entries() {
        let log = ReadLog::default();
        (0..5_000).for_each(|number| log.count_refusal("u-1".to_owned(), &format!("10.0.0.{number}")));
        log.add_refusals();
        let counts: Vec<u64> = log.next_batch().iter().map(|read| read.detail[9..].parse().unwrap()).collect();
        assert_eq!((counts.len(), counts.iter().sum()), (REFUSALS_MAX + 1, 5_000));
    }
}
