//! The query parameters `image`, `z`, `t` and `channels`, which all image routes take.

use super::request_params::bad_request;
use axum::{extract::FromRequestParts, http::request::Parts};
use microtome_incoming_http::extract::Query;
use microtome_proto::Problem;
use microtome_slide::Selection;
use serde::Deserialize;
use std::fmt;

pub(crate) struct Selected(pub(crate) Selection);

#[derive(Deserialize)]
struct SelectionParams {
    image: Option<usize>,
    z: Option<usize>,
    t: Option<usize>,
    channels: Option<String>,
}

impl<S: Send + Sync> FromRequestParts<S> for Selected {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Problem> {
        let Query(SelectionParams { image, z, t, channels }) = Query::from_request_parts(parts, state).await?;
        let channels = channels.map(|text| text.parse()).transpose().map_err(bad_request)?;
        Ok(Self(Selection { image, z, t, channels }))
    }
}

/// Extends the `key` of an image for its ETag. The selection is hashed, because it can be long and has commas.
pub(crate) fn with_selection(key: impl fmt::Display, selection: &Selection) -> impl fmt::Display {
    fmt::from_fn(move |f| {
        if *selection == Selection::default() {
            key.fmt(f)
        } else {
            write!(f, "{key}-{:.16}", blake3::hash(selection.to_string().as_bytes()).to_hex())
        }
    })
}
