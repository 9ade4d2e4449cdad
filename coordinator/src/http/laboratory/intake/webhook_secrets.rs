//! Tells an administrator the secret with which a recipient verifies its webhooks.

use crate::{
    control::notifications::webhook_signatures::WebhookKeys,
    core::people::access::Action,
    http::{
        Shared, access::Requires, openapi::route_declaration::Operation, safekeeping::audit::clinical_data::Gives,
        validate,
    },
};
use axum::extract::State;
use microtome_incoming_http::extract::Json;
use microtome_proto::{
    Code, Problem,
    webhook::{WebhookAddress, WebhookSecret},
};
use serde_json::json;

pub(super) fn route() -> Operation {
    Operation::post(
        "/v1/webhook-secrets",
        "showWebhookSecret",
        "Shows the secret that signs the webhooks to an address",
    )
    .handler(Requires::Cluster(Action::Administer), Gives::Nothing, show)
    .example(json!({ "url": "https://lis.example/hook" }))
    .returns(200, "The secret.")
    .errors(&[Code::Conflict])
}

async fn show(State(app): Shared, Json(address): Json<WebhookAddress>) -> Result<axum::Json<WebhookSecret>, Problem> {
    let url = reqwest::Url::parse(&address.url)
        .map_err(|error| validate::bad_request(format!("the address is not a valid URL: {error}")))?;
    let Some(secret) = WebhookKeys::new(&app.config.auth).secret_of(&url) else {
        return Err(Problem::new(
            Code::Conflict,
            "webhooks are not signed, because the cluster has no secret: set one under [auth]",
        ));
    };
    Ok(axum::Json(WebhookSecret::new(secret)))
}
