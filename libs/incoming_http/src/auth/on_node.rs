//! Checks tokens without the secret. Those that the public keys do not verify are put to a coordinator, once each.

use super::{AnonymousPolicy, Auth, AuthState, verifying_keys::RefreshIntervals};
use futures_util::future::BoxFuture;
use microtome_proto::{
    Problem,
    internal::node_credentials::NodeCredential,
    token::{Bearer, Checker, InvalidKey, Jwks, Key, KeyRing, Settings, TokenError, now_s},
};
use parking_lot::RwLock;
use std::sync::{Arc, OnceLock};

/// Asks a coordinator for the bearer of a token.
pub type Confirmer = Box<dyn Fn(String) -> BoxFuture<'static, Result<Bearer, Problem>> + Send + Sync>;

pub(super) struct NodeAuth {
    pub(super) url: String,
    /// Of the secrets in the node's configuration, if any.
    configured: Vec<Key>,
    credential: RwLock<Option<Arc<NodeCredential>>>,
    confirmer: OnceLock<Confirmer>,
    /// Unlike the cache of verified tokens, it outlasts a revocation, because no coordinator may answer afterwards.
    confirmed: RwLock<Arc<Checker>>,
}

impl Auth {
    /// Creates the checker of the node at `url`. It is on even if `settings` have no secret.
    ///
    /// # Errors
    /// Fails if a key or file is invalid.
    pub fn of_node(settings: &Settings, url: &str) -> Result<Self, InvalidKey> {
        let node = NodeAuth {
            url: url.to_owned(),
            configured: settings.own_keys()?,
            credential: RwLock::default(),
            confirmer: OnceLock::new(),
            confirmed: RwLock::new(empty_cache()),
        };
        let state = AuthState { node: Some(node), ..AuthState::new(settings, RefreshIntervals::default())? };
        Ok(Self(Some(Arc::new(state)), AnonymousPolicy::Reject))
    }

    /// Sets whom a node asks about tokens.
    pub fn confirm_with(&self, confirmer: Confirmer) {
        if let Some(node) = self.node() {
            node.confirmer.get_or_init(|| confirmer);
        }
    }

    /// Returns a node's credential.
    pub fn credential(&self) -> Option<Arc<NodeCredential>> {
        self.node()?.credential.read().clone()
    }

    /// Returns what a node shows to coordinators: its pass, or before it has one, a token from its secret.
    pub fn own_node_token(&self, name: &str) -> Option<String> {
        match self.credential() {
            Some(credential) => Some(credential.pass.0.clone()),
            None => self.server_token(name),
        }
    }

    /// Gives a node its credential.
    ///
    /// # Errors
    /// Fails if the keys are invalid.
    pub fn set_credential(&self, credential: NodeCredential) -> Result<(), InvalidKey> {
        let Some((state, node)) = self.0.as_ref().zip(self.node()) else { return Ok(()) };
        if self.credential().is_none_or(|old| old.public_keys != credential.public_keys) {
            let keys = node.keys_with(Jwks::read(credential.public_keys.as_bytes())?.keys);
            *node.confirmed.write() = empty_cache();
            state.keys.replace_configured(keys);
        }
        *node.credential.write() = Some(Arc::new(credential));
        Ok(())
    }

    fn node(&self) -> Option<&NodeAuth> {
        self.0.as_ref()?.node.as_ref()
    }
}

impl NodeAuth {
    /// A secret in the configuration spares the confirmations, until the coordinators give it up.
    fn keys_with(&self, mut published: Vec<Key>) -> Vec<Key> {
        let is_published = |own: &[u8]| published.iter().any(|key| key.ed25519() == Some(own));
        if self.configured.iter().filter_map(Key::ed25519).all(is_published) {
            published.extend(self.configured.iter().filter(|key| key.ed25519().is_none()).cloned());
        }
        published
    }
}

impl AuthState {
    pub(super) async fn verify(&self, token: &str, leeway_s: u64) -> Result<Arc<Bearer>, Problem> {
        let error = match self.keys.verify(token, leeway_s).await {
            Ok(bearer) => return Ok(bearer),
            Err(error) => error,
        };
        // During a rotation, the coordinators may have a secret that this node lacks.
        if let TokenError::UnknownKey { provider: None } | TokenError::UnknownIssuer | TokenError::Signature = error
            && let Some(node) = &self.node
            && let Some(confirm) = node.confirmer.get()
            && (node.credential.read().is_some() || self.signer.is_none())
        {
            let checker = self.keys.current_checker();
            let confirmed = Arc::clone(&node.confirmed.read());
            let bearer = match confirmed.remembered(token, now_s()) {
                Some(bearer) => bearer,
                None => match confirm(token.to_owned()).await {
                    Err(problem) if problem.status >= 500 && error == TokenError::Signature => return Err(error.into()),
                    answer => Arc::new(answer?),
                },
            };
            confirmed.remember(token, &bearer, now_s());
            if self.keys.revoked.has(token) || self.keys.revoked.has_claims_of(&bearer) {
                return Err(self.keys.explain(TokenError::Revoked));
            }
            checker.remember(token, &bearer, now_s());
            return Ok(bearer);
        }
        Err(self.keys.explain(error))
    }
}

fn empty_cache() -> Arc<Checker> {
    Arc::new(Checker::new(KeyRing::default()))
}
