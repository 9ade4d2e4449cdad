//! Calls the server of `serve` from its own machine, with its own secret.

use super::settings::Settings;
use crate::{commands::cluster::setup::local_url, terminal::note};
use anyhow::bail;
use microtome_client::{Client, TlsConfig, fetch_all_pages};
use microtome_outgoing_http::clients::{self, Caller};
use microtome_proto::{
    Code,
    source::AttachSource,
    token::{Claims, Role, Signer, now_s},
};
use std::{
    net::SocketAddr,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::time::{sleep, timeout};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The page is announced after this even if the node has not registered. One with a new address waits ten seconds.
const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(20);
const CALL_TIMEOUT: Duration = Duration::from_secs(5);
/// Outlasts a slow backup.
const TOKEN_LIFETIME_S: u64 = 3_600;

pub(super) struct OwnServer {
    pub(super) url: String,
    signer: Option<Signer>,
    /// The name of the first one, once it is [looked up](Self::look_up_users).
    pub(super) administrator: Option<String>,
    pub(super) user_count: usize,
}

impl OwnServer {
    pub(super) fn new(settings: &Settings, listen: &str) -> anyhow::Result<Self> {
        let signer = settings.layers()?.auth()?.signer()?;
        Ok(Self { url: local_url(listen), signer, administrator: None, user_count: 0 })
    }

    pub(super) const fn has_logins(&self) -> bool {
        self.signer.is_some()
    }

    pub(super) fn client(&self) -> anyhow::Result<Client> {
        let claims = Claims::new("serve", Role::Administrator, now_s(), TOKEN_LIFETIME_S);
        let token = self.signer.as_ref().map(|signer| signer.sign(&claims)).transpose()?;
        let tls = TlsConfig::by_machine().beside_server();
        Ok(Client::encrypted(vec![self.url.clone()], Arc::new(move || token.clone()), tls))
    }

    /// Waits until somebody can log in.
    pub(super) async fn look_up_users(&mut self) -> anyhow::Result<()> {
        let client = self.client()?.with_deadline(CALL_TIMEOUT);
        let began = Instant::now();
        while self.has_logins() && self.administrator.is_none() && began.elapsed() < CALL_TIMEOUT {
            let users = fetch_all_pages(async |query| client.users(&query).await).await.unwrap_or_default();
            self.user_count = users.len();
            let administrators = users.into_iter().filter(|user| user.administrator && !user.service);
            self.administrator = administrators.min_by_key(|user| user.created_at).map(|user| user.name);
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// The coordinator attaches a configured folder only once, so that `spaces detach` lasts.
    pub(super) async fn attach(&self, settings: &Settings, space: &str) -> anyhow::Result<()> {
        let Some((folder, _)) = settings.served_folders()?.into_iter().find(|(_, own)| own == space) else {
            return Ok(());
        };
        let client = self.client()?.with_deadline(CALL_TIMEOUT);
        let known = client.sources().await?.into_iter().find(|source| source.space == space);
        if known.as_ref().is_some_and(|source| !source.is_detached) {
            return Ok(());
        }
        let mut request = AttachSource::default();
        request.location = folder.display().to_string();
        match client.attach_source(space, &request).await {
            Err(error)
                if error.code() == Some(Code::Conflict) && settings.document["coordinators"].get(1).is_some() =>
            {
                let others = client.cluster().await?.coordinators.into_iter().map(|other| other.url);
                bail!(
                    "another coordinator leads, and does not know {}. Copy [sources] from {} to all coordinators ({}), and restart them",
                    folder.display(),
                    settings.file().display(),
                    others.collect::<Vec<_>>().join(", ")
                );
            }
            attached => drop(attached?),
        }
        if client.cluster().await?.coordinators.len() > 1 {
            note(&format!(
                "only this machine reads {}. To have its slides while this machine is down, run: microtome spaces attach '{space}' --population 2",
                folder.display()
            ));
        }
        if known.is_some() {
            note(&format!("{} was detached, and is attached again", folder.display()));
        }
        Ok(())
    }
}

/// Waits for the node. Fails if the coordinator has lost its state.
pub(super) async fn wait_for_start(
    settings: &Settings,
    coordinator: SocketAddr,
    node: SocketAddr,
) -> anyhow::Result<()> {
    let Ok(Some(cluster)) = timeout(REGISTRATION_TIMEOUT, cluster_without_state(coordinator)).await else {
        let _ = timeout(REGISTRATION_TIMEOUT, until_registered(node)).await;
        return Ok(());
    };
    let restore = format!("microtome cluster restore --config '{}'", settings.file().display());
    bail!(
        "the state of the cluster is missing from {}. Put the original folder back in its place, or move this one aside \
         and run: {restore} BACKUP. Without a backup, run: {restore} --cluster {cluster}",
        settings.data.join("coordinator").display()
    )
}

async fn until_registered(node: SocketAddr) -> reqwest::Result<()> {
    let client = clients::inside(Caller::Server).tls_certs_only([]).build()?;
    while client.get(format!("http://{node}/readyz")).send().await?.status().is_server_error() {
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

/// Returns the node's cluster if the coordinator has lost its state. Only the reason for not being ready names it.
async fn cluster_without_state(coordinator: SocketAddr) -> Option<String> {
    let client = clients::inside(Caller::Server).tls_certs_only([]).build().ok()?;
    loop {
        let response = client.get(format!("http://{coordinator}/readyz")).send().await.ok()?;
        if !response.status().is_server_error() {
            return None;
        }
        let reason = response.text().await.ok()?;
        if let Some((_, rest)) = reason.split_once("restore --cluster ") {
            return Some(rest.split_once('\'')?.0.to_owned());
        }
        sleep(POLL_INTERVAL).await;
    }
}
