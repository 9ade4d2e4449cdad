//! Gives the page a key for what it keeps in the browser, so that the next user of that browser cannot read it.

use crate::{
    core::people::access::Action,
    http::{Shared, access::Requires, openapi::route_declaration::Operation, safekeeping::audit::clinical_data::Gives},
};
use axum::{Extension, extract::State};
use microtome_incoming_http::auth::Caller;
use microtome_proto::{Problem, account::Confidential, worklist::BrowserKey};

const CONTEXT: &str = "microtome 2026 browser key";

/// It is a POST, because browsers write the response to a GET into their cache.
pub(super) fn route() -> Operation {
    Operation::post("/v1/me/browser-key", "showBrowserKey", "Shows the key for the caller's unsent texts")
        .handler(Requires::Cluster(Action::See), Gives::Nothing, show)
        .returns(200, "The key. It changes with the cluster's secret.")
}

async fn show(State(app): Shared, Extension(caller): Extension<Caller>) -> Result<axum::Json<BrowserKey>, Problem> {
    let auth = &app.config.auth;
    let secret = auth.secret.as_ref().or(auth.signing_key.as_ref()).map_or("", |secret| secret.as_str());
    let user = serde_json::json!([app.recorded_name(&caller)?, app.account_of(&caller)?]).to_string();
    let key = blake3::keyed_hash(&blake3::derive_key(CONTEXT, secret.as_bytes()), user.as_bytes());
    Ok(axum::Json(BrowserKey::new(Confidential(key.to_string()))))
}
