//! Signs webhooks as the Standard Webhooks specification 1.0.0 says.
//!
//! Each address has its own secret, which is derived from the cluster's. So none is stored, and no recipient can pose as the
//! cluster to another.

use aws_lc_rs::hmac;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use microtome_proto::{
    Timestamp,
    token::{Secret, Settings},
};
use reqwest::{RequestBuilder, Url};

const CONTEXT: &str = "microtome 2026 webhook secret";

/// The current one comes first. A cluster without authentication has none.
pub(crate) struct WebhookKeys(Vec<Secret>);

impl WebhookKeys {
    pub(crate) fn new(auth: &Settings) -> Self {
        let current = auth.secret.as_ref().or(auth.signing_key.as_ref());
        Self(current.into_iter().chain(&auth.previous_secret).cloned().collect())
    }

    fn keys_of(&self, url: &Url) -> impl Iterator<Item = blake3::Hash> {
        self.0.iter().map(|secret| {
            blake3::keyed_hash(&blake3::derive_key(CONTEXT, secret.as_str().as_bytes()), url.as_str().as_bytes())
        })
    }

    pub(crate) fn secret_of(&self, url: &Url) -> Option<String> {
        self.keys_of(url).next().map(|key| format!("whsec_{}", BASE64_STANDARD.encode(key.as_bytes())))
    }

    /// `id` is the same for each attempt.
    pub(super) fn signed_post(&self, client: &reqwest::Client, url: Url, id: &str, body: String) -> RequestBuilder {
        // Full stops separate the signed parts.
        let id = id.replace('.', "_");
        let timestamp = Timestamp::now().as_millis() / 1_000;
        let signed = format!("{id}.{timestamp}.{body}");
        let sign =
            |key: blake3::Hash| hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key.as_bytes()), signed.as_bytes());
        let signatures: Vec<_> =
            self.keys_of(&url).map(|key| format!("v1,{}", BASE64_STANDARD.encode(sign(key)))).collect();
        let request = client
            .post(url)
            .header("content-type", "application/json")
            .header("webhook-id", id)
            .header("webhook-timestamp", timestamp)
            .body(body);
        if signatures.is_empty() { request } else { request.header("webhook-signature", signatures.join(" ")) }
    }
}
