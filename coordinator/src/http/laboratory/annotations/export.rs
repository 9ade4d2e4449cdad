//! Streams a slide's annotations as one GeoJSON collection.

use super::{handlers::annotated_material, slide_lookup::frame_for};
use crate::{
    core::{data::records::annotations::AnnotationRecord, laboratory::annotations::pages},
    http::{App, Shared, on_other_thread},
};
use axum::{
    body::Body,
    extract::State,
    http::header,
    response::{IntoResponse as _, Response},
};
use futures_util::stream;
use microtome_annotation::prepare_for_export;
use microtome_incoming_http::extract::{Path, Query};
use microtome_proto::{
    Code, MaterialId, Problem,
    annotation_files::{AnnotationOrigin, BOUNDS_OFFSET_HEADER},
};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;
use std::{mem::replace, sync::Arc};

pub(super) const GEOJSON: &str = "application/geo+json";

#[derive(Deserialize, JsonSchema)]
pub(super) struct ExportQuery {
    /// From where the file counts. The default is `slide`.
    origin: Option<AnnotationOrigin>,
}

pub(super) async fn export(
    State(app): Shared,
    Path(material): Path<MaterialId>,
    Query(ExportQuery { origin }): Query<ExportQuery>,
) -> Result<Response, Problem> {
    annotated_material(&app, &material)?;
    let bounds = frame_for(&app, &material, origin).await?.and_then(|slide| slide.bounds_offset);
    let offset = bounds.filter(|_| origin == Some(AnnotationOrigin::Bounds)).unwrap_or_default().map(|by| -by);
    let export = Export { app, material, offset, last_id: None, separator: "", has_ended: false };
    let pieces = stream::try_unfold(export, |mut export| {
        on_other_thread(move || Ok(export.next_piece()?.map(|piece| (piece, export))))
    });
    let bounds = bounds.map(|[x, y]| [(BOUNDS_OFFSET_HEADER, format!("{x},{y}"))]);
    Ok(([(header::CONTENT_TYPE, GEOJSON)], bounds, Body::from_stream(pieces)).into_response())
}

struct Export {
    app: Arc<App>,
    material: MaterialId,
    offset: [i64; 2],
    last_id: Option<String>,
    separator: &'static str,
    has_ended: bool,
}

impl Export {
    fn next_piece(&mut self) -> Result<Option<String>, Problem> {
        if self.has_ended {
            return Ok(None);
        }
        let mut piece =
            String::from(if self.last_id.is_none() { r#"{"type":"FeatureCollection","features":["# } else { "" });
        let page = self.app.read_state(|view| pages::page_by_id(view, &self.material, self.last_id.take()))?;
        // The annotations of a deleted slide vanish, which must not look like the end.
        annotated_material(&self.app, &self.material)?;
        (self.last_id, self.has_ended) = (page.last().map(|record| record.id.clone()), page.is_empty());
        for AnnotationRecord { id, feature, .. } in page {
            let Some(text) = feature else { continue };
            let mut feature = serde_json::from_str(&text).map_err(|error| {
                Problem::new(Code::Internal, format!("the annotation '{id}' is unreadable: {error}"))
            })?;
            prepare_for_export(&mut feature, self.offset);
            feature.insert("id".to_owned(), id.into());
            piece += replace(&mut self.separator, ",");
            piece += &Value::Object(feature).to_string();
        }
        Ok(Some(if self.has_ended { piece + "]}\n" } else { piece }))
    }
}
