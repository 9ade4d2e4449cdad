//! Gives the readers of a share link the annotations of its slides.

use super::links::valid_share;
use crate::http::{
    Shared,
    access::{Requires, forbidden},
    laboratory::annotations::handlers::repaired_page,
    leader_forwarding,
    openapi::route_declaration::Operation,
    safekeeping::audit::clinical_data::{Gives, READ_ANNOTATIONS, Reader},
};
use axum::{extract::State, http::request::Parts};
use microtome_incoming_http::extract::Json;
use microtome_proto::{Code, Problem, account::Confidential, annotation::AnnotationPage, internal::SharedPath};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;

/// The body of `POST /v1/link/annotations`.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct ListLinkedAnnotations {
    /// The link's token, which follows `/t/` in its path.
    key: Confidential,
    /// The slide's path below the link.
    slide: String,
    /// The `version` of the previous page.
    #[serde(default)]
    since: u64,
}

/// It is a POST, because proxies log no bodies.
pub(super) fn route() -> Operation {
    Operation::post("/v1/link/annotations", "listLinkedAnnotations", "Lists the annotations of a share link's slide")
        .handler(Requires::Nothing, Gives::Recorded, list)
        .example(json!({ "key": "share-0123456789abc.secret", "slide": "a.svs" }))
        .returns(200, "One page of changes.")
        .errors(&[Code::TokenRevoked, Code::Forbidden, Code::NotFound])
}

async fn list(
    State(app): Shared,
    parts: Parts,
    Json(asked): Json<ListLinkedAnnotations>,
) -> Result<axum::Json<AnnotationPage>, Problem> {
    let link = SharedPath { token: asked.key, path: asked.slide, alias: None };
    let share = valid_share(&app, &link).await?;
    let found = app.read_state(|view| share.material_at(view, &link.path))?.ok_or_else(|| link.not_found())?;
    let page = app.read_state(|view| share.annotations(view, &found, asked.since))?;
    let page = page.ok_or_else(|| forbidden("this link does not include annotations"))?;
    if !page.items.is_empty() {
        let address = leader_forwarding::verified_peer(&app, &parts).await;
        Reader::of_link(&app, &share, address).got_all(READ_ANNOTATIONS, [found.0.as_str()]);
    }
    repaired_page(page).await
}
