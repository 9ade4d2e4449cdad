//! How a user's client reaches each node: at its own address, or through a coordinator's relay.
//!
//! A way is tried without a token before it is used.

use crate::{saved_clusters::file_name, server_addresses::is_in_clear, state_folder};
use microtome_proto::internal::relay::{CHECK_PATH, MARK_PATH, PREFIX, split_node_url};
use microtome_proto::tls::is_loopback;
use reqwest::{StatusCode, Url};
use std::{
    collections::HashMap,
    fs,
    path::PathBuf,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};
use tokio::time::timeout;

const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a detour is kept if it was slow to find. Otherwise every command would wait again.
const KEEP_DETOUR_FOR: Duration = Duration::from_secs(600);
/// When a way that failed at once is tried again.
const RETRY_AFTER: Duration = Duration::from_secs(5);
const PROBE_LEN_MAX: usize = 256;

pub(crate) struct Ways {
    http: reqwest::Client,
    /// Whether detours outlast the process.
    pub(crate) saves_detours: bool,
    known: Mutex<Known>,
}

#[derive(Default)]
struct Known {
    /// The coordinator that has answered last.
    relay: Option<String>,
    /// By base URL. Locked during a probe, for which other requests wait.
    nodes: HashMap<String, Arc<tokio::sync::Mutex<NodeWay>>>,
}

#[derive(Default, Clone, Copy, PartialEq, Eq)]
enum NodeWay {
    #[default]
    Untried,
    Direct,
    RelayUntil(Instant),
}

impl Ways {
    pub(crate) fn new(http: reqwest::Client) -> Self {
        Self { http, saves_detours: false, known: Mutex::default() }
    }

    pub(crate) fn set_relay(&self, coordinator: &str) {
        self.known().relay = Some(coordinator.to_owned());
    }

    /// Returns `url`, or the same resource at the relay if its node cannot be reached or verified.
    pub(crate) async fn to_node(&self, url: Url) -> Url {
        let Some(relay) = self.known().relay.clone() else { return url };
        let Some((node, route)) = split_node_url(url.as_str()) else { return url };
        if node == relay {
            return url;
        }
        // On a server, or at the end of a tunnel, only the way through the relay is encrypted.
        let is_exposed = is_loopback(&relay) && is_in_clear(node);
        if !is_exposed && self.reaches(node, &relay).await {
            return url;
        }
        Url::parse(&format!("{relay}{PREFIX}{route}")).unwrap_or(url)
    }

    async fn reaches(&self, node: &str, relay: &str) -> bool {
        let way = Arc::clone(self.known().nodes.entry(node.to_owned()).or_default());
        let mut way = way.lock().await;
        match *way {
            NodeWay::Direct => return true,
            NodeWay::RelayUntil(end) if Instant::now() < end => return false,
            _ if self.has_saved_detour(node) => return false,
            _ => {}
        }
        *way = match timeout(PROBE_TIMEOUT, self.is_the_node(node, relay)).await {
            Ok(true) => NodeWay::Direct,
            Ok(false) => NodeWay::RelayUntil(Instant::now() + RETRY_AFTER),
            Err(_) => {
                self.save_detour(node);
                NodeWay::RelayUntil(Instant::now() + KEEP_DETOUR_FOR)
            }
        };
        *way == NodeWay::Direct
    }

    /// Behind a tunnel, or in a home network, a node's address may belong to something else. Over TLS, the certificate
    /// identifies the node. Otherwise the node tells a random mark, which a coordinator compares.
    async fn is_the_node(&self, node: &str, relay: &str) -> bool {
        let Some(mark) = self.mark_of(node).await else { return false };
        if node.starts_with("https:") {
            return true;
        }
        let request = self.http.get(format!("{relay}{CHECK_PATH}")).query(&[("node", node), ("mark", &mark)]);
        request.send().await.is_ok_and(|response| response.status() == StatusCode::NO_CONTENT)
    }

    async fn mark_of(&self, node: &str) -> Option<String> {
        let mut response = self.http.get(format!("{node}{MARK_PATH}")).send().await.ok()?;
        if response.status() != StatusCode::OK {
            return None;
        }
        let mut text = Vec::new();
        while text.len() < PROBE_LEN_MAX
            && let Some(piece) = response.chunk().await.ok()?
        {
            text.extend(piece.into_iter().take(PROBE_LEN_MAX));
        }
        Some(String::from_utf8_lossy(&text).into_owned())
    }

    /// Has the way to a server tried anew, after a request to it has failed. The computer may be in another network now.
    pub(crate) fn forget(&self, server: &str) {
        self.known().nodes.remove(server);
    }

    fn detour_file(&self, node: &str) -> Option<PathBuf> {
        if self.saves_detours { Some(state_folder()?.join("detours").join(file_name(node, "relay"))) } else { None }
    }

    fn has_saved_detour(&self, node: &str) -> bool {
        let age = || self.detour_file(node)?.metadata().ok()?.modified().ok()?.elapsed().ok();
        age().is_some_and(|age| age < KEEP_DETOUR_FOR)
    }

    /// A failure here only costs the next command a probe.
    fn save_detour(&self, node: &str) {
        let Some(file) = self.detour_file(node) else { return };
        let _ = fs::create_dir_all(file.with_file_name(""));
        let _ = fs::write(file, node);
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
