//! `/v1/materials/{id}/dicom`: a slide as DICOM files, for those who may download it.

use super::series::Series;
use crate::{
    dicom_json,
    http::pixels::{ImageRequestError, check_read, open_slide, reply, require_replica},
    node::Node,
};
use axum::{
    Json,
    extract::State,
    http::{Uri, header},
    response::{IntoResponse as _, Response},
};
use microtome_incoming_http::{
    dicom::{INSTANCE_TYPE, SlideNames},
    extract::Path,
};
use microtome_proto::{internal::Alias, redaction::Redaction, slide::DicomInstanceList};
use microtome_slide::Selection;
use std::sync::Arc;

pub(crate) async fn list(State(node): State<Arc<Node>>, Path(id): Path<String>, uri: Uri) -> Response {
    let listed = open(&node, &id).await.map(|series| {
        let slide = &series.opened.slide;
        let has_more = slide.images().len() * slide.focal_planes().count * slide.time_points().count > 1
            || !slide.channels().is_empty();
        let instances = series.members().into_iter().map(|member| series.uid(member)).collect();
        Json(DicomInstanceList { instances, is_partial: has_more && !series.is_original }).into_response()
    });
    reply(&node, &uri, listed).await
}

pub(crate) async fn instance(
    State(node): State<Arc<Node>>,
    Path((id, uid)): Path<(String, String)>,
    uri: Uri,
) -> Response {
    let response = async {
        let series = Arc::new(open(&node, &id).await?);
        let body = check_read(series.opened.blob(), Arc::clone(&series).file(series.find(&uid)?).await)?;
        Ok(([(header::CONTENT_TYPE, INSTANCE_TYPE), (header::CACHE_CONTROL, "no-store")], body).into_response())
    };
    reply(&node, &uri, response.await).await
}

async fn open(node: &Node, id: &str) -> Result<Series, ImageRequestError> {
    let blob = require_replica(node, id)?;
    let opened = open_slide(node, &blob, &Selection::default()).await?;
    // Every download of a material has the same UIDs.
    let hash = blake3::hash(format!("{id} {}", blob.manifest().blake3).as_bytes());
    let [share, slide] = [0, 1].map(|index| u64::from_le_bytes(hash.as_bytes().as_chunks().0[index]));
    let names = SlideNames {
        alias: Alias { share: share >> 16, slide },
        name: blob.name(),
        created_at: blob.material_created_at(),
        case: None,
        hide: Redaction::Nothing,
    };
    Ok(Series {
        engine: Arc::clone(&node.pixels),
        is_original: dicom_json::series(&opened.slide).is_some(),
        opened,
        names,
    })
}
