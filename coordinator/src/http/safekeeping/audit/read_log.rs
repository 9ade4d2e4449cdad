//! Adds what this coordinator gives out to the audit log, before the answer leaves.
//!
//! Concurrent reads share an entry of the raft log. They need a majority anyway, so no file of their own is needed.

use crate::{
    core::{
        data::{
            commands::{
                audit::{AuditCommand, Read},
                command::Command,
            },
            records::actor::Actor,
        },
        safekeeping::audit::reads::{PLACE_SEPARATOR, REFUSE_LOGIN},
    },
    http::{App, Shared},
    raft::Leader,
};
use axum::{
    extract::{Request, State},
    http::StatusCode,
    middleware::Next,
    response::Response,
};
use microtome_incoming_http::extract::Json;
use microtome_proto::{Code, Problem, Timestamp, internal::ACCESS_WINDOW_MS};
use parking_lot::Mutex;
use std::{
    cell::Cell,
    collections::{BTreeMap, BTreeSet, HashMap, VecDeque},
    hash::{BuildHasher as _, RandomState},
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{
    sync::{Notify, watch},
    time::{sleep, timeout},
};
use tokio_util::sync::CancellationToken;

/// Where a former leader hands in what it has left.
pub(crate) const HAND_IN_PATH: &str = "/internal/v1/raft/reads";
const HAND_IN_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// Longer than an election.
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);
/// With this interval and this number of entries in it, wrong passwords cannot flood the log.
const REFUSALS_INTERVAL: Duration = Duration::from_secs(60);
const REFUSALS_MAX: usize = 20;
const PLACES_PER_ENTRY_MAX: usize = 1_000;
const BATCH_LEN_MAX: usize = 256 << 10;
/// About what an entry takes besides its object and detail.
const ENTRY_OVERHEAD: usize = 500;
/// With more, all are forgotten, which only costs further entries.
const REMEMBERED_MAX: usize = 1_000_000;

tokio::task_local! {
    /// Whether the answer that is being made may have clinical data.
    static IS_READ: Cell<bool>;
}

/// Makes [`App::recorded`] hold back the answer that this task is making.
pub(super) fn note_read() {
    // Threads of a handler and streams of events have no answer of their own.
    let _ = IS_READ.try_with(|is_read| is_read.set(true));
}

#[derive(Default)]
pub(crate) struct ReadLog {
    waiting: Mutex<VecDeque<Read>>,
    /// How many entries have been written. It changes while `waiting` is locked.
    written: watch::Sender<u64>,
    added: Notify,
    hasher: RandomState,
    /// When a reader last got an entry for a thing.
    recent: Mutex<HashMap<u64, Timestamp>>,
    /// The time of the first wrong password and their number, by account and address.
    refusals: Mutex<BTreeMap<(String, String), (Timestamp, u64)>>,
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
        // Until the entry waits, or the same read could be answered before it is written.
        let mut recent = self.recent.lock();
        for (id, place) in things {
            if is_new(&mut recent, self.hasher.hash_one((&by.name, &by.user, &by.address, action, id, &place)), now) {
                places.insert(place);
            }
        }
        self.add(by, action, places, "");
    }

    pub(in crate::http) fn add(&self, by: &Actor, action: &str, places: BTreeSet<String>, detail: &str) {
        note_read();
        for some in Vec::from_iter(places).chunks(PLACES_PER_ENTRY_MAX) {
            self.push(Read {
                at: Timestamp::now(),
                by: by.clone(),
                action: action.to_owned(),
                object: some.join(PLACE_SEPARATOR),
                detail: detail.to_owned(),
            });
        }
    }

    fn push(&self, read: Read) {
        self.waiting.lock().push_back(read);
        self.added.notify_one();
    }

    fn remove_written(&self, len: usize) {
        let mut waiting = self.waiting.lock();
        waiting.drain(..len);
        self.written.send_modify(|written| *written += len as u64);
    }

    /// Returns once all entries so far are in the audit log.
    pub(in crate::http) async fn until_written(&self) -> Result<(), Problem> {
        let added = {
            let waiting = self.waiting.lock();
            *self.written.borrow() + waiting.len() as u64
        };
        let mut written = self.written.subscribe();
        if timeout(WRITE_TIMEOUT, written.wait_for(|written| *written >= added)).await.is_ok() {
            return Ok(());
        }
        let detail = "this read cannot be written to the audit log, so it is refused: the coordinators take no changes. \
                      Try again, or ask an administrator to run 'microtome status'";
        Err(Problem::new(Code::Unavailable, detail))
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
            let by = Actor { name: "(unknown)".to_owned(), user: None, address };
            let detail = format!("attempts {count}");
            self.push(Read { at, by, action: REFUSE_LOGIN.to_owned(), object, detail });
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

fn is_new(recent: &mut HashMap<u64, Timestamp>, key: u64, now: Timestamp) -> bool {
    if recent.get(&key).is_some_and(|at| now.millis_since(*at) < ACCESS_WINDOW_MS) {
        return false;
    }
    if recent.len() >= REMEMBERED_MAX {
        recent.clear();
    }
    recent.insert(key, now);
    true
}

/// Middleware for [`App::recorded`].
pub(crate) async fn record_first(State(app): Shared, request: Request, next: Next) -> Result<Response, Problem> {
    app.recorded(next.run(request)).await
}

impl App {
    /// Returns an answer once what it gives out is in the audit log.
    pub(in crate::http) async fn recorded<T>(&self, answer: impl Future<Output = T>) -> Result<T, Problem> {
        let (answer, is_read) =
            IS_READ.scope(Cell::new(false), async { (answer.await, IS_READ.with(Cell::get)) }).await;
        if is_read {
            self.reads.until_written().await?;
        }
        Ok(answer)
    }

    pub(crate) async fn record_reads_regularly(self: Arc<Self>, stop: CancellationToken) {
        let repeat = async {
            let mut counted_since = Instant::now();
            loop {
                if counted_since.elapsed() >= REFUSALS_INTERVAL {
                    self.reads.add_refusals();
                    counted_since = Instant::now();
                }
                if let Err(problem) = self.record_reads().await {
                    tracing::debug!(%problem, "cannot add reads to the audit log; will retry");
                    sleep(RETRY_DELAY).await;
                    continue;
                }
                let until_refusals = REFUSALS_INTERVAL.saturating_sub(counted_since.elapsed());
                let _ = timeout(until_refusals, self.reads.added.notified()).await;
            }
        };
        stop.run_until_cancelled(Box::pin(repeat)).await;
    }

    /// Also records the wrong passwords so far.
    pub(crate) async fn record_all_reads(&self) -> Result<(), Problem> {
        self.reads.add_refusals();
        self.reads.until_written().await
    }

    async fn record_reads(&self) -> Result<(), Problem> {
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
            self.reads.remove_written(len);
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
    use futures_util::FutureExt as _;

    fn objects(log: &ReadLog) -> Vec<String> {
        log.next_batch().into_iter().map(|read| read.object).collect()
    }

    #[test]
    fn a_list_gets_another_entry_only_for_a_further_file_or_reader() {
        let log = ReadLog::default();
        for (name, files) in [("ada", "a b"), ("ada", "b"), ("ada", "b c"), ("ben", "b")] {
            let by = Actor { name: name.to_owned(), user: None, address: String::new() };
            log.add_new(&by, "read_attributes", files.split(' ').map(|file| (file, format!("space:{file}"))));
        }
        assert_eq!(objects(&log), ["space:a, space:b", "space:c", "space:b"]);
    }

    #[tokio::test]
    async fn a_repeated_read_waits_for_the_entry_of_the_first() {
        let log = ReadLog::default();
        let by = Actor { name: "ada".to_owned(), user: None, address: String::new() };
        let read = || log.add_new(&by, "read_notes", [("case-1", "case-1".to_owned())]);
        read();
        read();
        assert!(log.until_written().now_or_never().is_none());
        log.remove_written(1);
        read();
        assert!(log.until_written().now_or_never().is_some_and(|written| written.is_ok()));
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
