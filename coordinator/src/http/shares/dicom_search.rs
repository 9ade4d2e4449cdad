//! The DICOMweb requests of a link that are not about one series: searches, and the metadata of a study.

use crate::{core::shares::views::ValidShare, http::App};
use axum::{
    http::{Method, Uri, header},
    response::Response,
};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use microtome_proto::{
    Code, Problem,
    internal::{Alias, SharedMaterial, SharedPath},
    limits::DICOM_SERIES_PER_REQUEST_MAX,
};
use microtome_server::{
    dicom::{self, Dataset, Search, attributes as tag, object},
    redacted_errors,
};
use std::time::Duration;

const NODE_TIMEOUT: Duration = Duration::from_secs(15);
const CONCURRENT_REQUESTS: usize = 8;

pub(super) async fn respond(
    app: &App,
    share: ValidShare,
    link: &SharedPath,
    path: &str,
    uri: &Uri,
) -> Result<Response, Problem> {
    let not_found = |what: &str| Problem::new(Code::NotFound, format!("the link has no {what}"));
    let (study, resource) = match path.trim_end_matches('/').split('/').collect::<Vec<_>>()[..] {
        [resource @ ("studies" | "series" | "instances")] => (None, resource),
        ["studies", study, resource @ ("series" | "instances" | "metadata")] => (Some(study), resource),
        _ => return Err(not_found(&format!("DICOMweb resource '{path:.200}': start at dicomweb/studies"))),
    };
    let search = Search::parse(uri)?;
    let alias = study.and_then(Alias::of_uid).filter(|(_, kind)| *kind == object::STUDY).map(|(alias, _)| alias.slide);
    let slides = app.scan(move |snapshot| {
        share.slides(snapshot.view, alias)?.iter().map(|found| share.show(snapshot.view, found)).collect()
    });
    let mut slides: Vec<SharedMaterial> = slides.await?;
    slides.retain(|slide| study.is_none_or(|study| study == dicom::study_uid(slide)));
    let datasets = match resource {
        "studies" => search.page(slides.chunk_by(|first, _| first.case.is_some()).map(|series| {
            dicom::study(&series[0])
                .with(tag::ModalitiesInStudy, "SM")
                .with(tag::NumberOfStudyRelatedSeries, series.len())
        })),
        "series" => search.page(slides.iter().map(dicom::series)),
        "metadata" if slides.is_empty() => return Err(not_found("study with this UID")),
        _ => {
            slides.retain(|slide| search.matches(&dicom::series(slide)));
            if slides.len() > DICOM_SERIES_PER_REQUEST_MAX {
                let detail = format!("more than {DICOM_SERIES_PER_REQUEST_MAX} series match: name a study or a series");
                return Err(Problem::new(Code::TooLarge, detail));
            }
            let requests: Vec<_> = slides.iter().map(|slide| instances(app, link, slide, resource)).collect();
            search.page(stream::iter(requests).buffered(CONCURRENT_REQUESTS).try_concat().await?)
        }
    };
    Ok(dicom::respond(&datasets))
}

/// Asks a node for the `instances` or the `metadata` of a slide.
async fn instances(
    app: &App,
    link: &SharedPath,
    slide: &SharedMaterial,
    resource: &str,
) -> Result<Vec<Dataset>, Problem> {
    let unavailable =
        || Problem::new(Code::Unavailable, format!("the node that stores {} does not respond", slide.name));
    let (study, series) = (dicom::study_uid(slide), slide.alias.uid(object::SERIES));
    let path = format!("/t/{}/dicomweb/studies/{study}/series/{series}/{resource}", link.token.0);
    let redirect = app.redirect_to_replica(&slide.material, &path.parse().map_err(|_| unavailable())?).await;
    let redirect = redirect.map_err(|problem| redacted_errors::redact(problem, slide))?;
    let url = redirect.headers().get(header::LOCATION).and_then(|url| url.to_str().ok()).ok_or_else(unavailable)?;
    let response = app.group.peers().proxy_request(Method::GET, url).timeout(NODE_TIMEOUT).send().await;
    match response.map_err(|_| unavailable())? {
        response if response.status().is_success() => response.json().await.map_err(|_| unavailable()),
        // One file that is no readable slide must not hide the others.
        response if response.status().as_u16() == 422 => Ok(Vec::new()),
        response => Err(response.json().await.unwrap_or_else(|_| unavailable())),
    }
}
