//! Sends a person who opens a share link to the web page, and lists the link's slides for its gallery.

use super::links::valid_share;
use crate::{
    core::{data::records::materials::Found, laboratory::shares::validity::ValidShare},
    http::{
        App, Shared, access::Requires, openapi::route_declaration::Operation, safekeeping::audit::clinical_data::Gives,
        validate,
    },
};
use axum::{
    extract::State,
    http::{StatusCode, header, request::Parts},
    response::{IntoResponse as _, Response},
};
use microtome_incoming_http::extract::Json;
use microtome_proto::{
    Code, MaterialId, Problem,
    account::Confidential,
    internal::SharedPath,
    limits::{FILE_KEY_LEN_MAX, PAGE_ITEMS_MAX},
    text::percent_encoded,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

/// The body of `POST /v1/link/slides`.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct ListLinkedSlides {
    /// The link's token, which follows `/t/` in its path.
    key: Confidential,
    /// The `next_cursor` of the previous page.
    #[serde(default)]
    cursor: Option<String>,
}

/// A page of the slides of a link.
#[derive(Serialize, JsonSchema)]
struct LinkedSlides {
    /// The slides. Their order says nothing that their paths do not.
    items: Vec<LinkedSlide>,
    /// Cursor of the next page. Absent on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
    /// The number of files that the link leaves out. Only on the first page.
    #[serde(skip_serializing_if = "Option::is_none")]
    left_out: Option<u64>,
    /// Whether `POST /v1/link/annotations` is open.
    annotations: bool,
}

/// A slide, as a link shows it.
#[derive(Serialize, JsonSchema)]
struct LinkedSlide {
    /// Its id. If identifiers are hidden, this is a pseudonym.
    id: MaterialId,
    /// Its path below the link.
    path: String,
}

/// It is a POST, because proxies log no bodies.
pub(super) fn route() -> Operation {
    Operation::post("/v1/link/slides", "listLinkedSlides", "Lists the slides of a share link, in all its folders")
        .handler(Requires::Nothing, Gives::Names, list)
        .example(json!({ "key": "share-0123456789abc.secret" }))
        .returns(200, "One page. The first also has the slides that are in no folder of a space.")
        .errors(&[Code::TokenRevoked, Code::Forbidden])
}

/// Redirects a browser that opens a link's own address. With any query, such as `?index`, it gets what programs get.
pub(super) fn redirect_person(token: &str, rest: &str, request: &Parts) -> Option<Response> {
    let headers = &request.headers;
    // `Accept` would not do: Java's programs ask for HTML too. Over plain HTTP, browsers send only the second header.
    let is_browser = headers.get("sec-fetch-dest").is_some_and(|destination| destination == "document")
        || headers.contains_key(header::UPGRADE_INSECURE_REQUESTS);
    if !is_browser || !matches!(rest, "files" | "files/") || request.uri.query().is_some() {
        return None;
    }
    let page = format!("/shared#link={}", percent_encoded(token));
    Some((StatusCode::SEE_OTHER, [(header::LOCATION, page)]).into_response())
}

async fn list(State(app): Shared, Json(asked): Json<ListLinkedSlides>) -> Result<axum::Json<LinkedSlides>, Problem> {
    // A token that may not read the index is refused here too.
    let (link, _) = SharedPath::parse(asked.key.0, "files/")?;
    let share = valid_share(&app, &link).await?;
    let after = asked.cursor.unwrap_or_default();
    if after.len() > FILE_KEY_LEN_MAX {
        return Err(validate::bad_request("the cursor is not one that this list has given"));
    }
    let count = PAGE_ITEMS_MAX as usize;
    let describe = |_: &str, found: &Found| app.read_state(|view| share.slide_id(view, found));
    let keyed = app.shared_entries(&share, "", None, &after, count, describe).await?;
    // The cursor is a path that is given out anyway. That of the last file read might be a hidden one.
    let next_cursor = if keyed.len() >= count { keyed.keys().next_back().cloned() } else { None };
    let mut items: Vec<_> = keyed.into_iter().filter_map(|(path, id)| Some(LinkedSlide { id: id?, path })).collect();
    let annotations = app.read_state(|view| share.shows_annotations(view))?;
    let mut left_out = None;
    if after.is_empty() {
        items.extend(slides_by_name(&app, share.clone()).await?);
        left_out = Some(app.scan(move |snapshot| share.count_left_out(snapshot.view)).await?);
    }
    Ok(axum::Json(LinkedSlides { items, next_cursor, left_out, annotations }))
}

async fn slides_by_name(app: &App, share: ValidShare) -> Result<Vec<LinkedSlide>, Problem> {
    app.scan(move |snapshot| {
        let mut slides = Vec::new();
        for (path, found) in share.by_name(snapshot.view)? {
            if let Some(id) = share.slide_id(snapshot.view, &found)? {
                slides.push(LinkedSlide { id, path });
            }
        }
        Ok(slides)
    })
    .await
}
