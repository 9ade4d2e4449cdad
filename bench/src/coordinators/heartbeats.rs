//! Heartbeat load. Each simulated node has one connection and sends once per second, evenly staggered.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use microtome_proto::NodeId;
use microtome_proto::internal::Heartbeat;
use microtome_proto::node::NodeReport;

use crate::large_state_generator::instance;
use crate::load_generator::{self, Connection};

const INTERVAL: Duration = Duration::from_secs(1);
const STOP_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Sends heartbeats until dropped.
pub(super) struct HeartbeatLoad {
    stopped: Arc<AtomicBool>,
    thread: Option<thread::JoinHandle<io::Result<()>>>,
}

impl HeartbeatLoad {
    pub(super) fn start(address: SocketAddr, nodes: &[NodeId], disk_total: u64) -> io::Result<Self> {
        let requests: Vec<_> =
            nodes.iter().enumerate().map(|(nth, node)| request(node, nth, disk_total)).collect::<Result<_, _>>()?;
        let stopped = Arc::new(AtomicBool::new(false));
        let stop_flag = Arc::clone(&stopped);
        let thread = thread::Builder::new().name("heartbeats".to_owned()).spawn(move || {
            load_generator::block_on_local(async move {
                let start = tokio::time::Instant::now();
                let count = requests.len().max(1) as u32;
                for (nth, request) in requests.into_iter().enumerate() {
                    let first = start + INTERVAL * nth as u32 / count;
                    tokio::task::spawn_local(beat(address, request, first));
                }
                while !stop_flag.load(Ordering::Relaxed) {
                    tokio::time::sleep(STOP_POLL_INTERVAL).await;
                }
                Ok(())
            })
        })?;
        Ok(HeartbeatLoad { stopped, thread: Some(thread) })
    }
}

impl Drop for HeartbeatLoad {
    fn drop(&mut self) {
        self.stopped.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            // Heartbeats have stopped even if the thread failed.
            let _ = thread.join();
        }
    }
}

/// Sends one node's heartbeat every second, starting at `first`.
async fn beat(address: SocketAddr, request: Vec<u8>, first: tokio::time::Instant) {
    let mut ticks = tokio::time::interval_at(first, INTERVAL);
    let mut connection = None;
    loop {
        ticks.tick().await;
        if connection.is_none() {
            connection = Connection::open(address).await.ok();
        }
        if let Some(open) = &mut connection
            && open.request(&request).await.is_err()
        {
            connection = None;
        }
    }
}

fn request(node: &NodeId, nth: usize, disk_total: u64) -> serde_json::Result<Vec<u8>> {
    let report = NodeReport {
        disk_total,
        disk_free: disk_total / 2,
        stored: disk_total / 2,
        memory_total: 64 << 30,
        memory_free: 32 << 30,
        ..NodeReport::default()
    };
    let beat = Heartbeat { instance: instance(nth), report, ..Heartbeat::default() };
    let body = serde_json::to_vec(&beat)?;
    let head = format!(
        "POST /internal/v1/nodes/{node}/heartbeat HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n\
         Content-Length: {}\r\n\r\n",
        body.len()
    );
    Ok([head.into_bytes(), body].concat())
}
