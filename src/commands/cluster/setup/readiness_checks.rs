//! Waits until this machine's servers are part of the cluster.

use super::{Machine, answers::Host};
use anyhow::Context as _;
use microtome_client::{Client, TlsConfig, fetch_all_pages, transfer::failure::Refused};
use microtome_coordinator::Tls;
use microtome_proto::{
    Code,
    cluster::{AddCoordinator, Coordinator},
    node::{Availability, Lifecycle},
    node_operation::OperationOptions,
    page::PageQuery,
    token::{Claims, Role, now_s},
};
use std::{net::TcpListener, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

/// The file in a coordinator's data folder with the password of `admin`.
pub(super) const FIRST_PASSWORD: &str = "first-password";
/// Time for each step. A coordinator of a large cluster needs most of it to catch up.
const STEP_TIMEOUT: Duration = Duration::from_secs(90);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const ADD_ATTEMPTS: usize = 3;
const TOKEN_LIFETIME_S: u64 = 900;

/// Checks that the servers will be able to listen.
pub(super) fn check_ports(host: &Host, ports: impl Iterator<Item = u16>) -> anyhow::Result<()> {
    let bind = |port| {
        TcpListener::bind((host.listen_address(), port)).map_err(|error| {
            Refused(format!("cannot listen on port {port} ({error}): choose another with --port or --node-port"))
        })
    };
    Ok(ports.map(bind).collect::<Result<Vec<_>, _>>().map(drop)?)
}

/// Whether all servers of this machine respond. A server accepts connections before it has opened its data folder.
pub(super) async fn is_responding(machine: &Machine) -> anyhow::Result<bool> {
    let client = reqwest::Client::builder().no_proxy().tls_certs_only([]).timeout(RESPONSE_TIMEOUT).build()?;
    for listen in machine.coordinator.iter().map(|own| &own.listen).chain([&machine.node.listen]) {
        if client.get(format!("{}/healthz", local_url(listen))).send().await.is_err() {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Returns the URL at which this machine reaches its own server.
pub(super) fn local_url(listen: &str) -> String {
    format!("http://{listen}").replace("//0.0.0.0:", "//127.0.0.1:").replace("//[::]:", "//[::1]:")
}

/// Adds the coordinator to the cluster, and waits for the node and the first user. Returns the number of coordinators,
/// and whether this one was added.
pub(super) async fn complete(machine: &Machine) -> anyhow::Result<(usize, bool)> {
    until("the servers have not started", async || is_responding(machine).await).await?;
    let client = client(machine)?;
    let mut coordinators = client.cluster().await?.coordinators;
    let before = coordinators.len();
    if let Some(own) = &machine.coordinator {
        let new = AddCoordinator { id: own.id, url: machine.coordinator_url().to_owned() };
        // The list also contains coordinators that cannot vote yet, so repeat the call unless this is the only one.
        if coordinators.iter().any(|other| other.id != own.id) {
            coordinators = add_coordinator(&client, &new).await?;
        }
    }
    let url = machine.node.url.clone().unwrap_or_else(|| format!("http://{}", machine.node.listen));
    until(&format!("the node at {url} has not joined; check that other servers reach that address"), async || {
        let nodes = fetch_all_pages(async |query| client.nodes(&query).await).await?;
        let mut up = nodes.iter().filter(|node| node.availability == Availability::Up);
        Ok(up.any(|node| node.url == url && node.lifecycle != Lifecycle::Removed))
    })
    .await?;
    until("the first user was not created", async || Ok(!client.users(&PageQuery::default()).await?.items.is_empty()))
        .await?;
    Ok((coordinators.len(), coordinators.len() > before))
}

/// On a busy machine, a coordinator that has just started can miss the leader's first request.
async fn add_coordinator(client: &Client, new: &AddCoordinator) -> anyhow::Result<Vec<Coordinator>> {
    for _ in 1..ADD_ATTEMPTS {
        match client.add_coordinator(new, OperationOptions::default()).await {
            Err(error) if error.code() == Some(Code::Conflict) => sleep(POLL_INTERVAL).await,
            result => return Ok(result?),
        }
    }
    Ok(client.add_coordinator(new, OperationOptions::default()).await?)
}

/// Returns an administrator's client that calls the coordinators as a server does.
fn client(machine: &Machine) -> anyhow::Result<Client> {
    let node = &machine.node;
    let tls = Tls::open(&node.tls, &node.auth, [])?;
    let signer = node.auth.signer()?.context("the configuration has no secret")?;
    let token = signer.sign(&Claims::new("setup", Role::Administrator, now_s(), TOKEN_LIFETIME_S))?;
    let tls = TlsConfig::of_server(tls.client_config()?, tls.encrypts());
    let client = Client::encrypted(node.coordinators.clone(), Arc::new(move || Some(token.clone())), tls);
    Ok(client.with_deadline(STEP_TIMEOUT))
}

async fn until(failure: &str, is_done: impl AsyncFn() -> anyhow::Result<bool>) -> anyhow::Result<()> {
    let deadline = Instant::now() + STEP_TIMEOUT;
    while !is_done().await? {
        anyhow::ensure!(Instant::now() < deadline, "after {} s, {failure}", STEP_TIMEOUT.as_secs());
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}
