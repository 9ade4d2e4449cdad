//! Asks a coordinator what tokens and links allow, and remembers it briefly, so that a viewer's tiles share one query.

use super::removed_files::RemovedFiles;
use futures_util::FutureExt as _;
use microtome_client::Client;
use microtome_incoming_http::auth::Caller;
use microtome_proto::{
    Code, MaterialId, Problem, Timestamp,
    account::Confidential,
    internal::{Reader, SharedMaterial, SharedPath, TokenPurpose, TokenUse},
    token::{Bearer, Role, TICKET_S_MAX, now_s},
};
use moka::future::Cache;
use parking_lot::Mutex;
use std::{
    hash::Hash,
    sync::Arc,
    time::{Duration, Instant},
};

/// How long a coordinator's answer is used.
const ANSWER_TTL: Duration = Duration::from_secs(1);
const CACHE_CAPACITY: u64 = 10_000;
const DECISION_TIMEOUT: Duration = Duration::from_secs(5);
/// After this wait for a confirmation, a request goes ahead on what was granted earlier.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(1);
/// How long requests then do not wait, so that viewing stays fluent without a coordinator.
const OUTAGE_PAUSE: Duration = Duration::from_secs(5);

pub(crate) struct GrantCache {
    client: Client,
    readers: Cache<(MaterialId, Reader), ()>,
    /// By the token's signature, which for an upload or a result is followed by the material.
    confirmed: Cache<String, ()>,
    /// The results that tickets have been found to cover, by the same key. They are honoured in an outage.
    results: Cache<String, ()>,
    links: Cache<SharedPath, Arc<SharedMaterial>>,
    /// By the signature of the caller's token.
    redirect_tokens: Cache<(String, MaterialId), String>,
    last_outage: Mutex<Option<Instant>>,
    pub(crate) removed: RemovedFiles,
}

impl GrantCache {
    pub(crate) fn new(client: &Client) -> Self {
        Self {
            client: client.clone(),
            readers: cache(),
            confirmed: cache(),
            results: Cache::builder()
                .max_capacity(CACHE_CAPACITY)
                .time_to_live(Duration::from_secs(TICKET_S_MAX))
                .build(),
            links: cache(),
            redirect_tokens: cache(),
            last_outage: Mutex::default(),
            removed: RemovedFiles::default(),
        }
    }

    /// Requires that the caller may read a material.
    pub(crate) async fn require_read(&self, caller: &Caller, id: &MaterialId) -> Result<(), Problem> {
        match caller.bearer() {
            Some(bearer) if matches!(bearer.role, Role::User | Role::Member) => {
                let (key, client) = ((id.clone(), Reader::from(bearer)), self.client.with_deadline(DECISION_TIMEOUT));
                let query = async { client.may_read(id, &key.1).await.map_err(Problem::from) };
                Box::pin(self.readers.try_get_with_by_ref(&key, query)).await.map_err(Arc::unwrap_or_clone)
            }
            Some(Bearer { role: Role::Ticket, .. }) if caller.needs_permission_check() => {
                Box::pin(self.require_result(caller, id)).await
            }
            _ if self.is_confirmed(caller) => Ok(()),
            _ => Box::pin(self.confirm(signature(caller).to_owned(), caller, id, TokenPurpose::Read)).await,
        }
    }

    /// Whether a token that covers a read by itself is known to be still in force. Never waits.
    pub(crate) fn is_confirmed(&self, caller: &Caller) -> bool {
        let has_parent = |bearer: &&Bearer| bearer.role == Role::Ticket || bearer.person.is_some();
        caller.bearer().filter(has_parent).is_none_or(|bearer| {
            // Each redirect has a new token, which has just been decided on.
            self.confirmed.contains_key(signature(caller))
                || (bearer.role == Role::Ticket && bearer.validity.from_s == now_s())
        })
    }

    /// Requires that an uploader may still upload to the material's place. That was decided when it was created.
    pub(crate) async fn require_upload(
        &self,
        caller: &Caller,
        id: &MaterialId,
        created_at: Option<Timestamp>,
    ) -> Result<(), Problem> {
        let is_new = created_at.is_some_and(|at| Duration::from_millis(Timestamp::now().millis_since(at)) < ANSWER_TTL);
        if is_new || (caller.owner().is_none() && caller.ticket().is_none()) {
            return Ok(());
        }
        Box::pin(self.confirm(format!("{} {id}", signature(caller)), caller, id, TokenPurpose::Upload)).await
    }

    async fn confirm(
        &self,
        key: String,
        caller: &Caller,
        id: &MaterialId,
        purpose: TokenPurpose,
    ) -> Result<(), Problem> {
        let query = async { self.decision(caller, id, purpose).await.unwrap_or(Ok(())) };
        self.confirmed.try_get_with(key, query).await.map_err(Arc::unwrap_or_clone)
    }

    /// Requires that a material is a result that the caller's ticket covers. Only a coordinator knows that.
    async fn require_result(&self, caller: &Caller, id: &MaterialId) -> Result<(), Problem> {
        let key = format!("{} {id}", signature(caller));
        let query = async {
            let decision = if self.results.contains_key(&key) {
                self.decision(caller, id, TokenPurpose::Read).await
            } else {
                self.ask(caller, id, TokenPurpose::Read, DECISION_TIMEOUT).await
            };
            match &decision {
                Some(Ok(())) => self.results.insert(key.clone(), ()).await,
                Some(Err(_)) => self.results.invalidate(&key).await,
                None if self.results.contains_key(&key) => return Ok(()),
                None => {}
            }
            decision.unwrap_or_else(|| {
                let detail = format!("only a coordinator knows whether the ticket covers {id}, and none answers");
                Err(Problem::new(Code::NotReady, detail))
            })
        };
        self.confirmed.try_get_with_by_ref(&key, query).await.map_err(Arc::unwrap_or_clone)
    }

    /// Returns a coordinator's decision on what can also be honoured without one, or `None` in an outage.
    async fn decision(&self, caller: &Caller, id: &MaterialId, purpose: TokenPurpose) -> Option<Result<(), Problem>> {
        if self.last_outage.lock().is_some_and(|at| at.elapsed() < OUTAGE_PAUSE) {
            return None;
        }
        self.ask(caller, id, purpose, CONFIRMATION_TIMEOUT).await
    }

    async fn ask(
        &self,
        caller: &Caller,
        id: &MaterialId,
        purpose: TokenPurpose,
        patience: Duration,
    ) -> Option<Result<(), Problem>> {
        let used = TokenUse { token: Confidential(caller.token().unwrap_or_default().to_owned()), purpose };
        match self.client.with_deadline(patience).token_refusal(id, &used).await {
            Ok(refusal) => Some(refusal.map_or(Ok(()), Err)),
            Err(error) => {
                tracing::debug!(%error, "no coordinator confirms a token");
                *self.last_outage.lock() = Some(Instant::now());
                None
            }
        }
    }

    /// Returns a coordinator's token with which the caller can follow a redirect.
    pub(crate) async fn redirect_token(&self, caller: &Caller, id: &MaterialId) -> Result<String, Problem> {
        let client = self.client.with_deadline(DECISION_TIMEOUT);
        let query =
            async { client.redirect_token(id, caller.token().unwrap_or_default()).await.map_err(Problem::from) };
        self.redirect_tokens
            .try_get_with((signature(caller).to_owned(), id.clone()), query)
            .await
            .map_err(Arc::unwrap_or_clone)
    }

    /// Returns the material that a link leads to. Asks again if the remembered one is not the expected one.
    pub(crate) async fn resolve_link(
        &self,
        link: &SharedPath,
        is_expected: impl Fn(&SharedMaterial) -> bool,
    ) -> Result<Option<Arc<SharedMaterial>>, Problem> {
        match self.cached_link(link) {
            Some(shared) if is_expected(&shared) => return Ok(Some(shared)),
            Some(_) => self.links.invalidate(link).await,
            None => {}
        }
        // A missing file counts as an error, so that it is not remembered.
        let query = async {
            self.client.resolve_share(link).await.map_err(|error| Some(Problem::from(error)))?.map(Arc::new).ok_or(None)
        };
        match Box::pin(self.links.try_get_with_by_ref(link, query)).await {
            Ok(shared) => Ok(Some(shared)),
            Err(problem) => Arc::unwrap_or_clone(problem).map_or(Ok(None), Err),
        }
    }

    /// Never waits.
    pub(crate) fn cached_link(&self, link: &SharedPath) -> Option<Arc<SharedMaterial>> {
        self.links.get(link).now_or_never()?
    }
}

fn cache<K: Hash + Eq + Send + Sync + 'static, V: Clone + Send + Sync + 'static>() -> Cache<K, V> {
    Cache::builder().max_capacity(CACHE_CAPACITY).time_to_live(ANSWER_TTL).build()
}

/// Returns the end of the signature. It identifies a verified token, and is quicker to hash for each tile than all of it.
fn signature(caller: &Caller) -> &str {
    /// About 180 bits. The shortest signature has 43 characters.
    const LEN: usize = 32;
    let token = caller.token().unwrap_or_default();
    token.get(token.len().saturating_sub(LEN)..).unwrap_or(token)
}
