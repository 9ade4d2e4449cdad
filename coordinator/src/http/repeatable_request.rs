//! Honours the `Idempotency-Key` of requests that create a credential or only have an effect, such as a notification.
//!
//! A repeated request must return the same secret, which the state does not hold. So ids and secrets are derived from the
//! key, which only the client keeps, and a random salt, which only the state keeps.

use super::{App, validate};
use crate::core::{
    data::{
        commands::command::Command,
        records::{actor::Actor, requests::RecentRequest},
    },
    storage::idempotency::recent_request,
};
use axum::http::HeaderMap;
use microtome_incoming_http::auth::Caller;
use microtome_proto::{Code, Problem, Timestamp};
use serde_json::{Value, json};

pub(crate) struct RepeatableRequest {
    /// `None` without a key.
    record: Option<RecentRequest>,
    random: blake3::OutputReader,
    is_repeat: bool,
}

impl RepeatableRequest {
    /// `content` has the operation and all its parameters.
    pub(crate) async fn begin(
        app: &App,
        caller: &Caller,
        headers: &HeaderMap,
        content: Value,
    ) -> Result<Self, Problem> {
        let key = validate::idempotency_key(headers)?;
        let hash = |value: Value| blake3::hash(value.to_string().as_bytes()).to_hex().to_string();
        let mut record = RecentRequest {
            id: hash(json!([app.recorded_name(caller)?, caller.owner(), key])),
            content: hash(content),
            salt: hex::encode(rand::random::<[u8; 32]>()),
        };
        let mut is_repeat = false;
        if key.is_some()
            && let Some(first) =
                app.read(|snapshot| recent_request(snapshot.view, Timestamp::now(), &record.id)).await?
        {
            if first.content != record.content {
                return Err(Problem::new(
                    Code::Conflict,
                    "the Idempotency-Key was already used for a different request",
                ));
            }
            (record, is_repeat) = (first, true);
        }
        let random = blake3::Hasher::new().update(json!([record.salt, key]).to_string().as_bytes()).finalize_xof();
        Ok(Self { record: key.map(|_| record), random, is_repeat })
    }

    /// Returns the next random bits, which are the same in each attempt.
    pub(crate) fn random(&mut self) -> u128 {
        let mut bytes = [0; 16];
        self.random.fill(&mut bytes);
        u128::from_le_bytes(bytes)
    }

    /// Proposes the command, unless an earlier attempt has applied it.
    pub(crate) async fn propose(&self, app: &App, by: Option<Actor>, command: Command) -> Result<(), Problem> {
        let command = match self.record.clone() {
            _ if self.is_repeat => return Ok(()),
            Some(request) => Command::Once { request, command: Box::new(command) },
            None => command,
        };
        app.group.propose_by(by, command).await?.into_result().map(drop)
    }
}

/// The error for a repeated request whose credential no longer exists.
pub(crate) fn has_ended() -> Problem {
    Problem::new(Code::Conflict, "the credential created with this Idempotency-Key has ended since: use a new key")
}
