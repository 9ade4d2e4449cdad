//! Asks a node for a slide's size and bounds, which the cluster state does not have.

use super::handlers::annotated_material;
use crate::http::App;
use axum::http::Method;
use microtome_annotation::SlideFrame;
use microtome_proto::{Code, MaterialId, Problem, annotation_files::AnnotationOrigin, slide::SlideInfo};
use std::time::Duration;

const NODE_TIMEOUT: Duration = Duration::from_secs(5);

/// Annotations can be exchanged while their slide is unreadable, unless they count from its bounds.
pub(super) async fn frame_for(
    app: &App,
    id: &MaterialId,
    origin: Option<AnnotationOrigin>,
) -> Result<Option<SlideFrame>, Problem> {
    let frame = frame(app, id).await;
    if origin == Some(AnnotationOrigin::Bounds) { frame.map(Some) } else { Ok(frame.ok()) }
}

pub(in crate::http) async fn frame(app: &App, id: &MaterialId) -> Result<SlideFrame, Problem> {
    let unknown = |code, cause| Problem::new(code, format!("the bounds of {id} are unknown, because {cause}"));
    let located = app.located(id).await?;
    if located.archived {
        let way_out = format!("Run 'microtome materials unarchive {id}' first.");
        return Err(Problem { way_out, ..unknown(Code::Conflict, "it is archived") });
    }
    if !annotated_material(app, id)?.is_complete() {
        let way_out = "Wait for the end of the upload.".to_owned();
        return Err(Problem { way_out, ..unknown(Code::Conflict, "it is still being uploaded") });
    }
    let mut problem = unknown(Code::Unavailable, "no node that holds it responds");
    for node in located.holders {
        let request = app.group.peers().call(Method::GET, &format!("{node}/v1/materials/{id}/slide"));
        let Ok(response) = request.timeout(NODE_TIMEOUT).send().await else { continue };
        if !response.status().is_success() {
            problem = response.json().await.unwrap_or(problem);
        } else if let Ok(slide) = response.json::<SlideInfo>().await {
            return Ok(SlideFrame::of(&slide));
        }
    }
    Err(problem)
}
