//! Event streams, which each credential keeps open from its creation, while its rights change.

use super::Probe;
use crate::{
    cluster::access_histories::{driver::Driver, markers::Marker, violations::Violations, world::*},
    support::harness::TEST_TIMEOUT,
};
use reqwest::Method;
use serde_json::json;
use std::{collections::BTreeSet, iter, time::Duration};
use tokio::{
    sync::mpsc::{UnboundedReceiver, unbounded_channel},
    time::{Instant, sleep, timeout_at},
};

const REQUEST: &str = "GET /v1/events";
/// How long a forbidden event gets to arrive. No condition shows that it will not.
const GRACE: Duration = Duration::from_millis(500);

struct Stream {
    is_accepted: bool,
    chunks: UnboundedReceiver<String>,
    /// Events are sent with a delay, so those during the history are compared with the rights at any time.
    ever_allowed: BTreeSet<Marker>,
}

impl Stream {
    async fn open(driver: &Driver, credential: usize) -> Self {
        let request = driver.http.request(Method::GET, "/v1/events", &driver.secrets[credential]);
        let mut response = request.send().await.unwrap();
        let (is_accepted, (sender, chunks)) = (response.status().is_success(), unbounded_channel());
        tokio::spawn(async move {
            while let Ok(Some(chunk)) = response.chunk().await {
                let _ = sender.send(String::from_utf8_lossy(&chunk).into_owned());
            }
        });
        Self { is_accepted, chunks, ever_allowed: BTreeSet::new() }
    }

    fn take(&mut self) -> String {
        iter::from_fn(|| self.chunks.try_recv().ok()).collect()
    }
}

/// One stream for each credential.
#[derive(Default)]
pub struct EventStreams(Vec<Stream>);

impl EventStreams {
    /// Call this after each step.
    pub async fn follow(&mut self, driver: &Driver, world: &World) {
        for credential in self.0.len()..world.credentials.len() {
            self.0.push(Stream::open(driver, credential).await);
        }
        for (credential, stream) in self.0.iter_mut().enumerate().filter(|(_, stream)| stream.is_accepted) {
            stream.ever_allowed.extend(world.allowed_markers(credential));
        }
    }

    /// Checks the past events. Then changes every file, and checks who hears of it.
    pub async fn check(mut self, driver: &Driver, world: &World, violations: &Violations) {
        for (credential, stream) in self.0.iter_mut().enumerate() {
            let probe =
                Probe { allowed: stream.ever_allowed.clone(), ..Probe::new(driver, world, credential, violations) };
            probe.check_markers("past events", REQUEST, &stream.take());
            if stream.chunks.is_closed() {
                *stream = Stream::open(driver, credential).await;
            }
        }
        for file in world.files_where(|file| world.state(file) == State::Stored) {
            let path = format!("/v1/materials/{}", driver.files[file]);
            let change = driver.http.request(Method::PATCH, &path, &driver.secrets[ADMINISTRATOR]);
            driver.http.send(change.json(&json!({"expires_in_s": 86_400}))).await;
        }
        sleep(GRACE).await;
        let deadline = Instant::now() + if violations.report().is_empty() { TEST_TIMEOUT } else { GRACE };
        for (credential, stream) in self.0.iter_mut().enumerate() {
            let probe = Probe::new(driver, world, credential, violations);
            let promised = probe.promised_files().into_iter().filter(|_| probe.has_login());
            let wanted: Vec<_> = promised.map(|file| format!("\"id\":\"{}\"", driver.files[file])).collect();
            let mut received = stream.take();
            while !wanted.iter().all(|id| received.contains(id)) {
                let Ok(Some(chunk)) = timeout_at(deadline, stream.chunks.recv()).await else { break };
                received += &chunk;
            }
            probe.check_markers("events", REQUEST, &received);
            probe.require("events", REQUEST, &received, wanted);
        }
    }
}
