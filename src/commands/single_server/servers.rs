//! Runs the coordinator and the node of `serve` in this process.

use super::{
    OwnServer, Plan, backups,
    control::{self, Request},
    own_server::wait_for_start,
    restore,
    settings::Settings,
};
use crate::{
    commands::serve::{UNOPTIMISED, ignore_hangups, stop_on_signal},
    config::ConfigLayers,
    terminal::note,
};
use anyhow::Context as _;
use microtome_coordinator::{Config as CoordinatorConfig, Reloadable};
use microtome_proto::internal::node_credentials::BESIDE_COORDINATOR_LABEL;
use std::cell::Cell;
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

/// Returns whether a second `serve` has asked for a restart.
pub(super) async fn run(settings: &Settings, plan: Plan<'_>) -> anyhow::Result<bool> {
    let layers = settings.layers()?;
    let [coordinator_flags, node_flags] =
        if plan.args.listen.is_some() { settings.listen_flags() } else { Default::default() };
    let saved = Reloadable::new(layers.saved());
    let coordinator = CoordinatorConfig { configuration: saved.clone(), ..layers.coordinator(&coordinator_flags)? };
    let mut node = layers.node(&node_flags)?;
    node.labels.insert(BESIDE_COORDINATOR_LABEL.to_owned(), "true".to_owned());
    if cfg!(unoptimised) {
        note(UNOPTIMISED);
    }
    layers.warnings().iter().for_each(|warning| note(warning));
    ignore_hangups()?;
    let roots = coordinator.source_roots.clone();
    let locations = node.sources.roots.clone();
    let backup_folder = Reloadable::new(settings.backups());
    let reload = || {
        let layers = ConfigLayers::load(Some(&settings.file()))?;
        locations.set(layers.source_locations()?);
        roots.set(layers.source_roots()?);
        backup_folder.set(layers.backups_of_serve());
        saved.set(layers.saved());
        Ok(())
    };
    let stop = stop_on_signal()?;
    let restarts = Cell::new(false);
    // The node stops first, so that it can say so.
    let node_has_ended = CancellationToken::new();
    let (ready, listening) = oneshot::channel();
    let coordinating = async {
        let _stops_the_node = stop.clone().drop_guard();
        let console = microtome_web::console(coordinator.proxy.base_path());
        microtome_coordinator::run(coordinator, console, node_has_ended.clone(), ready).await.context("coordinator")
    };
    let storing = async {
        let _stops_the_coordinator = node_has_ended.clone().drop_guard();
        // A server that fails before it listens reports its own error.
        let Ok(address) = listening.await else { return Ok(()) };
        settings.save()?;
        let (ready, listening) = oneshot::channel();
        let attending = async {
            let Ok(node) = listening.await else { return Ok(()) };
            wait_for_start(settings, address, node).await?;
            let mut server = OwnServer::new(settings, &address.to_string())?;
            if let Err(error) = Box::pin(restore::finish(&server, &settings.data)).await {
                note(&format!("the restore is not finished, and goes on at the next start: {error:#}"));
            }
            Box::pin(plan.complete(settings, &mut server)).await?;
            let answering = async {
                match control::answer(&settings.data, reload).await {
                    Ok(request) => restarts.set(request == Request::Restart),
                    Err(error) => {
                        note(&format!("this server must be stopped for a change of its settings: {error}"));
                        std::future::pending::<()>().await;
                    }
                }
            };
            tokio::select! {
                () = answering => {}
                () = backups::each_night(&server, &backup_folder) => {}
            }
            anyhow::Ok(())
        };
        let attending = async {
            let _stops_the_node = stop.clone().drop_guard();
            stop.run_until_cancelled(Box::pin(attending)).await.unwrap_or(Ok(()))
        };
        let serving = async {
            let _ends_the_rest = stop.clone().drop_guard();
            microtome_node::run(node, stop.clone(), ready).await
        };
        let (served, attended) = tokio::join!(serving, attending);
        attended?;
        served.context("node")
    };
    let (coordinated, stored) = tokio::join!(coordinating, storing);
    coordinated.and(stored).map(|()| restarts.get())
}
