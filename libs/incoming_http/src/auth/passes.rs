//! Issues and checks [passes](Pass).

use super::{Auth, AuthState, Caller, SERVER_TOKEN_REUSE_S, SERVER_TOKEN_S};
use http::Method;
use microtome_proto::{
    Code, Problem,
    token::{Bearer, PASS_S, Pass, Role, SERVER_LEEWAY_S, TokenError, Validity, now_s, origin},
};
use parking_lot::Mutex;
use std::{collections::HashMap, sync::Arc};

const CACHED_MAX: usize = 10_000;

/// A pass, after the generation of the keys that verified it.
type Verified = (u64, Arc<Pass>, Validity);

/// Spares most calls between servers a signature and its check.
#[derive(Default)]
pub(super) struct PassCache {
    /// By their text. They count only with the keys of the same generation.
    verified: Mutex<HashMap<String, Verified>>,
    /// By their node's origin, with the time of issue.
    to_nodes: Mutex<HashMap<String, (u64, String)>>,
}

impl Auth {
    /// Signs a node's pass or a ticket.
    ///
    /// # Errors
    /// Fails unless this is a coordinator with authentication.
    pub fn sign_pass(&self, pass: Pass) -> Result<String, Problem> {
        self.state()?.sign_pass(pass, PASS_S)
    }

    /// Returns a coordinator's pass for the node at `url`, if tokens are checked.
    pub fn pass_to_node(&self, url: &str) -> Option<String> {
        let state = self.0.as_ref()?;
        let now = now_s();
        let to = origin(url);
        let mut issued = state.passes.to_nodes.lock();
        if let Some((at, pass)) = issued.get(to)
            && (*at..at + SERVER_TOKEN_REUSE_S).contains(&now)
        {
            return Some(pass.clone());
        }
        let pass = state.sign_pass(Pass::Coordinator { to: to.to_owned() }, SERVER_TOKEN_S).ok()?;
        remember(&mut issued, to, (now, pass.clone()));
        Some(pass)
    }

    /// Whether this cluster has signed a pass, however long ago.
    pub fn has_signed_pass(&self, token: &str) -> bool {
        self.0.as_ref().is_some_and(|state| state.verified_pass(token).is_ok())
    }

    /// Requires a server token, which shows that its sender has the secret. The sender's clock may be wrong.
    ///
    /// # Errors
    /// Returns the reason for rejecting it.
    pub async fn require_server_token(&self, token: &str) -> Result<(), Problem> {
        if self.state()?.keys.verify(token, SERVER_LEEWAY_S).await?.role == Role::Server {
            Ok(())
        } else {
            Err(Problem::new(Code::Unauthorized, "the token is not a server's"))
        }
    }

    /// Returns the JWKS with which nodes verify tokens.
    pub fn public_keys(&self) -> Option<String> {
        Some(self.0.as_ref()?.keys.current_checker().ring().public_keys())
    }
}

impl AuthState {
    fn sign_pass(&self, pass: Pass, seconds: u64) -> Result<String, Problem> {
        let signer =
            self.public_signer.as_ref().ok_or_else(|| Problem::new(Code::Internal, "only coordinators sign passes"))?;
        signer.sign_pass(pass, now_s(), seconds).map_err(|error| Problem::new(Code::Internal, error.to_string()))
    }

    pub(super) fn caller_with_pass(&self, token: &str, method: &Method, path: &str) -> Result<Caller, Problem> {
        let (pass, validity) = self.verified_pass(token)?;
        validity.holds(now_s())?;
        let is_covered = match &self.node {
            // A coordinator looks the node up in its state.
            None => pass.covers_on_coordinator(method, path),
            Some(_) if pass.node().is_some_and(|node| self.keys.revoked.has_node(node)) => {
                return Err(TokenError::Revoked.into());
            }
            Some(own) => pass.covers_on_node(&own.url, method, path),
        };
        if !is_covered {
            return Err(Problem::new(Code::Forbidden, "the pass is for other work, or for another server"));
        }
        let name = pass.node().map_or_else(|| "coordinator".to_owned(), |node| format!("node {node}"));
        let bearer = Bearer {
            name,
            role: Role::Server,
            ticket: None,
            space: None,
            has_goup_claim: false,
            session: None,
            person: None,
            email: None,
            validity,
        };
        Ok(Caller {
            bearer: Some(Arc::new(bearer)),
            pass: Some(pass),
            token: None,
            needs_permission_check: self.node.is_none(),
        })
    }

    fn verified_pass(&self, token: &str) -> Result<(Arc<Pass>, Validity), TokenError> {
        let generation = self.keys.generation();
        if let Some((verified_in, pass, validity)) = self.passes.verified.lock().get(token)
            && *verified_in == generation
        {
            return Ok((Arc::clone(pass), *validity));
        }
        let (pass, validity) = self.keys.current_checker().ring().check_pass(token)?;
        let pass = Arc::new(pass);
        remember(&mut self.passes.verified.lock(), token, (generation, Arc::clone(&pass), validity));
        Ok((pass, validity))
    }
}

fn remember<T>(cache: &mut HashMap<String, T>, key: &str, value: T) {
    if cache.len() >= CACHED_MAX {
        cache.clear();
    }
    cache.insert(key.to_owned(), value);
}
