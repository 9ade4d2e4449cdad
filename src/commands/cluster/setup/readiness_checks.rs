//! Waits until this machine's servers are part of the cluster.

use super::{Machine, answers::Host, join::Invitation, node_admission::supply_key};
use crate::terminal::note;
use anyhow::Context as _;
use microtome_client::{Client, TlsConfig, fetch_all_pages, transfer::failure::Refused};
use microtome_coordinator::{Peer, Tls, join::JoinToken};
use microtome_outgoing_http::clients::{self, Caller};
use microtome_proto::{
    Code,
    admission::{Admits, CreateAdmissionKey},
    cluster::{AddCoordinator, Coordinator},
    internal::{NodeIdentity, node_credentials::Standing},
    node::{Availability, Lifecycle},
    node_operation::OperationOptions,
    page::PageQuery,
    token::{Claims, Role, now_s},
};
use reqwest::header::LOCATION;
use std::{net::TcpListener, path::Path, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

/// The file in a coordinator's data folder with the password of `admin`.
pub(super) const FIRST_PASSWORD: &str = "first-password";
/// Time for each step. A coordinator of a large cluster needs most of it to catch up.
const STEP_TIMEOUT: Duration = Duration::from_secs(90);
/// A node that has just started may be refused for a moment.
const QUIET_FOR: Duration = Duration::from_secs(8);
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
    let client = clients::inside(Caller::Server).tls_certs_only([]).timeout(RESPONSE_TIMEOUT).build()?;
    for listen in machine.coordinator.iter().map(|own| &own.listen).chain([&machine.node.listen]) {
        if client.get(format!("{}/healthz", local_url(listen))).send().await.is_err() {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Returns this machine's coordinator, or else the one that its node calls. The configured ones may have been replaced.
pub(super) async fn present_coordinator(machine: &Machine) -> String {
    if machine.coordinator.is_none()
        && let Some(url) = coordinator_of_node(machine).await
    {
        return url;
    }
    machine.coordinator_url().to_owned()
}

async fn coordinator_of_node(machine: &Machine) -> Option<String> {
    let client = clients::inside(Caller::Server).tls_certs_only([]).build().ok()?;
    let response = client.get(local_url(&machine.node.listen)).timeout(RESPONSE_TIMEOUT).send().await.ok()?;
    Some(response.headers().get(LOCATION)?.to_str().ok()?.trim_end_matches('/').to_owned())
}

/// Returns the URL at which this machine reaches its own server.
pub(crate) fn local_url(listen: &str) -> String {
    format!("http://{listen}").replace("//0.0.0.0:", "//127.0.0.1:").replace("//[::]:", "//[::1]:")
}

/// Adds the coordinator to the cluster, and waits for the node and the first user. Returns the number of coordinators,
/// and whether this one was added.
pub(super) async fn complete(
    config: &Path,
    machine: &Machine,
    invitation: Option<&Invitation>,
) -> anyhow::Result<(usize, bool)> {
    until("the servers have not started", async || is_responding(machine).await).await?;
    if !machine.node.auth.is_on() {
        admit_node(config, machine, invitation).await?;
        return Ok((machine.node.coordinators.len(), false));
    }
    let client = client(machine, Role::Administrator)?;
    let mut coordinators = client.cluster().await?.coordinators;
    let before = coordinators.len();
    if let Some(own) = &machine.coordinator {
        let new = AddCoordinator { id: own.id, url: machine.coordinator_url().to_owned() };
        // The list also contains coordinators that cannot vote yet, so repeat the call unless this is the only one.
        if coordinators.iter().any(|other| other.id != own.id) {
            coordinators = add_coordinator(&client, &new).await?;
        }
    }
    if machine.node.folder.admission_key_file.is_some() {
        admit_node(config, machine, invitation).await?;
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

/// Waits until the node has registered. It gets a new key if the cluster refuses it, as after a restore.
async fn admit_node(config: &Path, machine: &Machine, invitation: Option<&Invitation>) -> anyhow::Result<()> {
    let client = clients::inside(Caller::Server).tls_certs_only([]).timeout(RESPONSE_TIMEOUT).build()?;
    let url = format!("{}/internal/v1/identity", local_url(&machine.node.listen));
    let started = Instant::now();
    let mut has_new_key = false;
    let mut told = None;
    loop {
        let identity: NodeIdentity = client.get(&url).send().await?.json().await?;
        if identity.standing == Standing::Registered {
            return Ok(());
        }
        if identity.standing == Standing::Refused && !has_new_key {
            supply_key(config, machine, invitation).await?;
            has_new_key = true;
        }
        let obstacle =
            identity.obstacle.unwrap_or_else(|| "check that it and the coordinators reach each other".to_owned());
        let waited = started.elapsed();
        anyhow::ensure!(
            waited < STEP_TIMEOUT,
            "after {} seconds, the node has not joined: {obstacle}",
            waited.as_secs()
        );
        if waited >= QUIET_FOR && told.as_ref() != Some(&obstacle) {
            note(&format!("waiting for the node to join: {obstacle}"));
            told = Some(obstacle);
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Has the cluster create a join token, so that it can be listed and ended.
pub(super) async fn listed_join_token(machine: &Machine) -> anyhow::Result<JoinToken> {
    let mut request = CreateAdmissionKey::default();
    request.admits = Admits::Servers;
    request.label = Some("cluster setup".to_owned());
    let client = client(machine, Role::Server)?.with_deadline(RESPONSE_TIMEOUT).with_refused_max(Duration::ZERO);
    let token: JoinToken =
        client.create_admission_key(&request).await?.key.context("its response contains no token")?.0.parse()?;
    anyhow::ensure!(token.matches_authorities(&machine.authorities()?), "the leader has other certificate authorities");
    Ok(token)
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

/// Returns a client that calls the coordinators as a server does.
fn client(machine: &Machine, role: Role) -> anyhow::Result<Client> {
    let node = &machine.node;
    let tls = Tls::open(&node.tls, &node.auth, [])?;
    let signer = node.auth.signer()?.context("the configuration has no secret")?;
    let token = signer.sign(&Claims::new("setup", role, now_s(), TOKEN_LIFETIME_S))?;
    let tls = TlsConfig::of_server(tls.client_config(Peer::Coordinator)?, tls.encrypts());
    let client = Client::encrypted(node.coordinators.clone(), Arc::new(move || Some(token.clone())), tls);
    Ok(client.with_deadline(STEP_TIMEOUT))
}

async fn until(failure: &str, is_done: impl AsyncFn() -> anyhow::Result<bool>) -> anyhow::Result<()> {
    let deadline = Instant::now() + STEP_TIMEOUT;
    while !is_done().await? {
        anyhow::ensure!(Instant::now() < deadline, "after {} seconds, {failure}", STEP_TIMEOUT.as_secs());
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}
