//! Linearizability check of the control API under faults. Several clients set and read the population of a few
//! materials through different coordinators, without retries. Each history must have an order that explains all reads,
//! with every call taking effect between its start and its end.
//!
//! A call without a response may take effect at any time after its start, or never.

use crate::support::harness::{Cluster, token};
use microtome_proto::{
    MaterialId,
    material::{Material, PatchMaterial},
};
use rand::{Rng as _, SeedableRng as _, rngs::StdRng};
use std::{
    collections::HashSet,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};
use tokio::task::JoinSet;

const CLIENTS: u64 = 5;
const REGISTERS: u32 = 4;
/// Calls per register. The cost of the check grows with the number of calls without a response.
const CALLS_MAX: usize = 150;
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(1500);
const FIRST: u32 = 1;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Call {
    Set(u32),
    Read(u32),
}

/// A call with its start and end in microseconds. `end` is `None` if there was no response.
#[derive(Debug, Clone, Copy)]
struct Record {
    call: Call,
    start: u64,
    end: Option<u64>,
}

type History = Arc<Mutex<Vec<Record>>>;

/// The running clients and their histories.
pub struct Registers {
    histories: Vec<(MaterialId, History)>,
    tasks: JoinSet<()>,
}

impl Registers {
    pub async fn start(cluster: &Cluster, secret: &str, seed: u64) -> Self {
        let mut histories = Vec::new();
        for nth in 0..REGISTERS {
            let material = cluster.put(&format!("register {nth}"), b"", FIRST).await;
            histories.push((material.id, History::default()));
        }
        let urls: Vec<_> = cluster.coordinators.iter().map(|server| server.url.clone()).collect();
        let zero = Instant::now();
        let mut tasks = JoinSet::new();
        for nth in 0..CLIENTS {
            let (urls, histories, token) = (urls.clone(), histories.clone(), token(secret));
            let rng = StdRng::seed_from_u64(seed * 1000 + 300 + nth);
            tasks.spawn(run_client(urls, token, histories, rng, zero));
        }
        Self { histories, tasks }
    }

    /// Returns the number of calls and how many got no response. Panics if a history is not linearizable.
    pub async fn verify(mut self, seed: u64) -> (usize, usize) {
        self.tasks.shutdown().await;
        let (mut calls, mut unknown) = (0, 0);
        for (id, history) in self.histories {
            let history = history.lock().unwrap().clone();
            assert!(
                is_linearizable(&history, FIRST),
                "seed {seed}: the history of {id} is not linearizable: {history:#?}"
            );
            calls += history.len();
            unknown += history.iter().filter(|record| record.end.is_none()).count();
        }
        (calls, unknown)
    }
}

async fn run_client(
    urls: Vec<String>,
    token: String,
    histories: Vec<(MaterialId, History)>,
    mut rng: StdRng,
    zero: Instant,
) {
    let http = reqwest::Client::builder().no_proxy().tls_certs_only([]).timeout(RESPONSE_TIMEOUT).build().unwrap();
    let now = || zero.elapsed().as_micros() as u64;
    loop {
        tokio::time::sleep(Duration::from_millis(rng.random_range(0..150))).await;
        let (id, history) = &histories[rng.random_range(0..histories.len())];
        if history.lock().unwrap().len() >= CALLS_MAX {
            continue;
        }
        let url = format!("{}/v1/materials/{id}", urls[rng.random_range(0..urls.len())]);
        let value = rng.random_range(1..=3);
        let (request, set) = match rng.random_range(0..3) {
            0 => {
                let patch = PatchMaterial { population: Some(value), ..PatchMaterial::default() };
                (http.patch(url).json(&patch), true)
            }
            _ => (http.get(url), false),
        };
        // Record a write before sending it, because the task may be cancelled before the response.
        let start = now();
        let index = set.then(|| {
            let mut history = history.lock().unwrap();
            history.push(Record { call: Call::Set(value), start, end: None });
            history.len() - 1
        });
        let response = request.bearer_auth(&token).send().await;
        let Ok(response) = response else { continue };
        if response.status() != 200 {
            continue;
        }
        let Ok(material) = response.json::<Material>().await else { continue };
        let end = Some(now());
        let mut history = history.lock().unwrap();
        match index {
            Some(index) => history[index].end = end,
            None => history.push(Record { call: Call::Read(material.population), start, end }),
        }
    }
}

/// Wing and Gong's search, with memoisation.
fn is_linearizable(history: &[Record], first: u32) -> bool {
    let mut history = history.to_vec();
    history.sort_by_key(|record| record.start);
    let mut tried = HashSet::new();
    let mut stack = vec![(vec![false; history.len()], first)];
    while let Some((done, value)) = stack.pop() {
        let open = || (0..history.len()).filter(|&nth| !done[nth]);
        // Calls without a response need not have taken effect.
        let Some(soonest_end) = open().filter_map(|nth| history[nth].end).min() else { return true };
        for nth in open().take_while(|&nth| history[nth].start <= soonest_end) {
            let next = match history[nth].call {
                Call::Set(next) => next,
                Call::Read(read) if read == value => value,
                Call::Read(_) => continue,
            };
            let mut done = done.clone();
            done[nth] = true;
            if tried.insert((done.clone(), next)) {
                stack.push((done, next));
            }
        }
    }
    history.is_empty()
}

#[cfg(test)]
mod tests {
    use super::{Call::*, *};

    fn history(calls: &[(Call, u64, u64)]) -> Vec<Record> {
        let end = |end: u64| (end > 0).then_some(end);
        calls.iter().map(|&(call, start, last)| Record { call, start, end: end(last) }).collect()
    }

    #[test]
    fn checker_accepts_exactly_the_linearizable_histories() {
        for (calls, expected) in [
            (vec![], true),
            (vec![(Read(1), 1, 2)], true),
            (vec![(Read(2), 1, 2)], false),
            (vec![(Set(2), 1, 2), (Read(2), 3, 4)], true),
            (vec![(Set(2), 1, 2), (Read(1), 3, 4)], false),
            // A concurrent read may see either value.
            (vec![(Set(2), 1, 5), (Read(1), 2, 3), (Read(2), 4, 6)], true),
            (vec![(Set(2), 1, 5), (Read(2), 2, 3), (Read(1), 4, 6)], false),
            // A write without a response takes effect late or never.
            (vec![(Set(2), 1, 0), (Read(1), 2, 3), (Read(2), 8, 9)], true),
            (vec![(Set(2), 1, 0), (Read(1), 2, 3), (Read(1), 8, 9)], true),
            (vec![(Set(2), 1, 0), (Read(2), 2, 3), (Read(1), 8, 9)], false),
            (vec![(Set(2), 1, 0), (Set(3), 2, 3), (Read(2), 4, 5), (Read(3), 6, 7)], false),
        ] {
            assert_eq!(is_linearizable(&history(&calls), 1), expected, "{calls:?}");
        }
    }
}
