//! Tells the leader which sources this node reaches. For those that it keeps, it also scans and hashes.
//!
//! Each source has tasks of its own, so one that hangs holds up no other.

mod checks;
mod examiner;
mod listing;
mod samples;
mod scan;
mod watch;

use crate::{pixels::PixelEngine, replicas::store::ReplicaStore};
use microtome_proto::internal::sources::{SourceCall, SourceOrder};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::timeout;
use watch::{Watch, Way};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Until the node is registered.
const FIRST_INTERVAL: Duration = Duration::from_millis(100);

pub(crate) async fn run(store: Arc<ReplicaStore>, pixels: Arc<PixelEngine>) {
    store.stop.run_until_cancelled(Box::pin(poll(&store, &pixels))).await;
}

async fn poll(store: &Arc<ReplicaStore>, pixels: &Arc<PixelEngine>) {
    let sources = &store.sources;
    let mut watches = BTreeMap::<String, Arc<Watch>>::new();
    loop {
        let roots = sources.roots.get();
        // `serve` may get a folder while it runs.
        if roots.is_empty() {
            tokio::time::sleep(POLL_INTERVAL).await;
            continue;
        }
        *sources.node.write() = store.id();
        sources.close_idle_files();
        let seen = watches.iter().filter_map(|(space, watch)| Some((space.clone(), watch.reach()?))).collect();
        if let Ok(orders) = sources.ask::<Vec<SourceOrder>>(SourceCall::Poll(seen)).await {
            let mut ended = std::mem::take(&mut watches);
            for order in orders {
                let Some(way) = Way::of(&roots, &order) else { continue };
                let is_same = ended.get(&order.space).is_some_and(|watch| watch.way == way);
                let kept = if is_same { ended.remove(&order.space) } else { None };
                let watch = kept.unwrap_or_else(|| Watch::start(store, pixels, way, &order));
                watch.order.send_replace(order);
                watches.insert(watch.space.clone(), watch);
            }
            ended.values().for_each(|watch| watch.stop.cancel());
            *sources.places.write() =
                watches.iter().map(|(space, watch)| (space.clone(), Arc::clone(&watch.place))).collect();
        }
        let pause = if sources.node.read().is_some() { POLL_INTERVAL } else { FIRST_INTERVAL };
        let _ = timeout(pause, sources.poll_due.notified()).await;
    }
}
