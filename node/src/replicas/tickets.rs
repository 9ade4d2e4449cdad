//! Gets the tickets with which this node calls other nodes.

use crate::replicas::store::ReplicaStore;
use microtome_client::{Client, ClientError};
use microtome_incoming_http::Auth;
use microtome_proto::{
    MaterialId, Problem, account::Confidential, internal::node_credentials::TicketRequest, token::Transfer,
};
use moka::future::Cache;
use std::{sync::Arc, time::Duration};

/// A clone asks for each of its ranges, and goes on while no coordinator answers.
const REUSED_FOR: Duration = Duration::from_secs(3600);
const CACHE_CAPACITY: u64 = 1_000;
const TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) struct Tickets {
    auth: Auth,
    cache: Cache<TicketRequest, Confidential>,
}

impl Tickets {
    pub(crate) fn new(auth: &Auth) -> Self {
        Self {
            auth: auth.clone(),
            cache: Cache::builder().max_capacity(CACHE_CAPACITY).time_to_live(REUSED_FOR).build(),
        }
    }

    pub(crate) async fn forget(&self, transfer: Transfer, material: &MaterialId) {
        self.cache.invalidate(&TicketRequest { material: material.clone(), transfer }).await;
    }

    pub(crate) fn clear(&self) {
        self.cache.invalidate_all();
    }
}

impl ReplicaStore {
    /// Returns a client that other nodes serve for this transfer.
    pub(crate) async fn client_for(&self, transfer: Transfer, material: &MaterialId) -> Result<Client, ClientError> {
        let Tickets { auth, cache } = &self.tickets;
        let node = match self.id() {
            Some(node) if auth.is_on() => node,
            _ => return Ok(self.client_with(None)),
        };
        let request = TicketRequest { material: material.clone(), transfer };
        let ask = async { self.client.with_deadline(TIMEOUT).ticket(&node, &request).await.map_err(Problem::from) };
        let ticket = Box::pin(cache.try_get_with_by_ref(&request, ask))
            .await
            .map_err(|problem| ClientError::Problem(Arc::unwrap_or_clone(problem)))?;
        Ok(self.client_with(Some(ticket)))
    }

    /// Like [`Self::client_for`], with a ticket that came with an answer.
    pub(crate) fn client_with(&self, ticket: Option<Confidential>) -> Client {
        let auth = self.tickets.auth.clone();
        self.client.with_token_for_nodes(Arc::new(move || match &ticket {
            Some(ticket) => Some(ticket.0.clone()),
            None => auth.server_token("node"),
        }))
    }
}
