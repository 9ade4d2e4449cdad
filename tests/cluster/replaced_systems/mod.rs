//! End-to-end workflows of the systems that Microtome replaces.

mod envinorma_public_documents;
mod goup_partner_uploads;
mod hsdemo_case_workflow;
mod swift;
mod upload_placement;

use crate::support::harness::{Cluster, loopback};
use microtome_proto::token::{Claims, Role, Signer, now_s};

const SECRET: &str = "a secret for tests of systems";

/// Starts a cluster with authentication and these coordinator settings.
async fn cluster(nodes: usize, settings: &[(&str, String)]) -> Cluster {
    let mut specs = loopback(1 + nodes);
    specs[0].environment = settings.iter().map(|(name, value)| ((*name).to_owned(), value.clone())).collect();
    Cluster::start_at(&specs[..1], &specs[1..], Some(SECRET)).await
}

/// A partner token in goup's format, with a space and an e-mail address.
fn partner_token(space: &str, email: &str) -> String {
    let claims = serde_json::json!({
        "sub": "partner", "exp": now_s() + 3_600, "iat": now_s(), "goup-path": space, "email": email
    });
    let key = jsonwebtoken::EncodingKey::from_secret(SECRET.as_bytes());
    jsonwebtoken::encode(&jsonwebtoken::Header::default(), &claims, &key).unwrap()
}

fn token_of(role: Role, name: &str, space: &str) -> String {
    let mut claims = Claims::new(name, role, now_s(), 3_600);
    claims.space = Some(space.to_owned());
    Signer::from_secret(SECRET).unwrap().sign(&claims).unwrap()
}
