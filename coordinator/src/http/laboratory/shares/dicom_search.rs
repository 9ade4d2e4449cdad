//! The DICOMweb requests of a link that are not about one series: searches, and the metadata and instances of a study.

use crate::{
    control::upload_inspections,
    core::{
        data::{encoding::stored_records::StateError, records::materials::Found, state::reader::StateReader},
        laboratory::shares::validity::ValidShare,
        storage::materials::pending_inspections::is_pending,
    },
    http::{
        App, leader_forwarding,
        safekeeping::audit::clinical_data::{READ_ATTRIBUTES, Reader},
        storage::relay::OriginalClient,
    },
};
use axum::{
    body::Body,
    http::{HeaderMap, Method, header, request::Parts},
    response::{IntoResponse as _, Response},
};
use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, future, stream};
use microtome_incoming_http::{
    Scheme,
    dicom::{self, Dataset, INSTANCE_TYPE, Multipart, Search, attributes as tag, object},
    redacted_errors,
};
use microtome_proto::{
    Code, Problem,
    internal::{Alias, SharedMaterial, SharedPath},
    limits::DICOM_SERIES_PER_REQUEST_MAX,
};
use std::{collections::HashMap, sync::Arc, time::Duration};

const NODE_TIMEOUT: Duration = Duration::from_secs(15);
const CONCURRENT_REQUESTS: usize = 8;

#[derive(Clone)]
struct ListedSeries {
    shared: SharedMaterial,
    study: Dataset,
    /// With those of the study.
    attributes: Dataset,
    is_archived: bool,
    awaits_inspection: bool,
}

pub(super) async fn respond(
    app: &Arc<App>,
    share: ValidShare,
    link: &SharedPath,
    path: &str,
    request: &Parts,
) -> Result<Response, Problem> {
    let not_found = |what: &str| Problem::new(Code::NotFound, format!("the link has no {what}"));
    let (study, resource) = match path.trim_end_matches('/').split('/').collect::<Vec<_>>()[..] {
        [resource @ ("studies" | "series" | "instances")] => (None, resource),
        ["studies", study, resource @ ("series" | "instances" | "metadata")] => (Some(study), resource),
        ["studies", study] => (Some(study), ""),
        _ => return Err(not_found(&format!("DICOMweb resource '{path:.200}': start at dicomweb/studies"))),
    };
    let search = Search::parse(&request.uri)?;
    let mut all = list(app, share.clone(), study).await?;
    // Otherwise a new DICOM slide would first appear under other UIDs.
    if all.iter().any(|series| series.awaits_inspection) {
        upload_inspections::catch_up(&app.control).await;
        all = list(app, share.clone(), study).await?;
    }
    // The answer names the patients.
    let reader = Reader::of_link(app, &share, leader_forwarding::verified_peer(app, request).await);
    reader.got_all(READ_ATTRIBUTES, all.iter().map(|series| series.shared.material.as_str()));
    match resource {
        "studies" => return Ok(dicom::respond(&search.page(studies(all)))),
        "series" => return Ok(dicom::respond(&search.page(all.into_iter().map(|series| series.attributes)))),
        // Only nodes know the instances, and a search must not restore a slide.
        "instances" => all.retain(|series| !series.is_archived && search.matches(&series.attributes)),
        _ if all.is_empty() => return Err(not_found("study with this UID")),
        _ => {}
    }
    if all.len() > DICOM_SERIES_PER_REQUEST_MAX {
        let detail = format!("more than {DICOM_SERIES_PER_REQUEST_MAX} series match: name a study or a series");
        return Err(Problem::new(Code::TooLarge, detail));
    }
    let client = &OriginalClient::on_leader(app, request).await;
    if resource.is_empty() {
        return retrieve(app, link, &all, client, &request.headers).await;
    }
    let for_plain_http = format!("metadata?{}", dicom::FOR_PLAIN_HTTP);
    let resource = if resource == "metadata" && Scheme::of(&request.extensions) == Scheme::Http {
        &for_plain_http
    } else {
        resource
    };
    let requests: Vec<_> = all.iter().map(|series| series.json(app, link, client, resource)).collect();
    let lists: Vec<_> = stream::iter(requests).buffered(CONCURRENT_REQUESTS).try_collect().await?;
    if resource == "instances" {
        return Ok(dicom::respond(&search.page(lists.iter().flat_map(|list| parse(list)))));
    }
    // Parsed, the positions of a slide's frames would take gigabytes.
    let items: Vec<_> = lists.iter().filter(|list| list.len() > 2).map(|list| &list[1..list.len() - 1]).collect();
    Ok((dicom::JSON_HEADERS, [b"[", &items.join(&b',')[..], b"]"].concat()).into_response())
}

async fn list(app: &App, share: ValidShare, study: Option<&str>) -> Result<Vec<ListedSeries>, Problem> {
    let alias = study.and_then(Alias::of_uid).filter(|(_, kind)| *kind == object::STUDY).map(|(alias, _)| alias.slide);
    let all = app.scan(move |snapshot| {
        let slides = match share.slides(snapshot.view, alias)? {
            // A scanner's UID may look like an alias.
            none if none.is_empty() => share.slides(snapshot.view, None)?,
            slides => slides,
        };
        slides.iter().map(|found| ListedSeries::new(snapshot.view, &share, found)).collect()
    });
    let mut all: Vec<ListedSeries> = all.await?;
    all.retain(|series| study.is_none_or(|study| study == series.study.text(tag::StudyInstanceUID)));
    Ok(all)
}

fn studies(all: Vec<ListedSeries>) -> impl Iterator<Item = Dataset> {
    let mut counts = HashMap::<_, usize>::new();
    for series in &all {
        *counts.entry(series.study.text(tag::StudyInstanceUID)).or_default() += 1;
    }
    all.into_iter().filter_map(move |ListedSeries { study, .. }| {
        let count = counts.remove(&study.text(tag::StudyInstanceUID))?;
        Some(study.with(tag::ModalitiesInStudy, "SM").with(tag::NumberOfStudyRelatedSeries, count))
    })
}

/// Passes on the instances of a study, whose slides may be on different nodes.
async fn retrieve(
    app: &Arc<App>,
    link: &SharedPath,
    all: &[ListedSeries],
    client: &OriginalClient,
    headers: &HeaderMap,
) -> Result<Response, Problem> {
    if let [only] = all {
        return only.redirect(app, link, "").await;
    }
    let mut wanted = Vec::new();
    for (series, list) in
        all.iter().zip(future::join_all(all.iter().map(|series| series.json(app, link, client, "instances"))).await)
    {
        let series = Arc::new(series.clone());
        for instance in parse(&list?) {
            dicom::require_accepted(headers, INSTANCE_TYPE, &instance.text(tag::AvailableTransferSyntaxUID))?;
            let (app, link, series) = (Arc::clone(app), link.clone(), Arc::clone(&series));
            let resource = format!("instances/{}", instance.text(tag::SOPInstanceUID));
            let client = client.clone();
            wanted.push(async move {
                let response = series
                    .get(&app, &link, &client, &resource)
                    .await?
                    .error_for_status()
                    .map_err(|_| series.unavailable())?;
                Ok(Body::from_stream(response.bytes_stream()))
            });
        }
    }
    Ok(Multipart::new(INSTANCE_TYPE, None).stream(stream::iter(wanted).buffered(1)))
}

fn parse(list: &[u8]) -> Vec<Dataset> {
    serde_json::from_slice(list).unwrap_or_default()
}

impl ListedSeries {
    fn new(view: &dyn StateReader, share: &ValidShare, found @ (id, record): &Found) -> Result<Self, StateError> {
        let (shared, is_archived) = (share.show(view, found)?, record.is_only_in_archive());
        let (study, attributes) = match &record.dicom {
            Some(own) if share.by_series(view, &own.uid)?.is_some_and(|(first, _)| first == *id) => {
                (Dataset(own.study.clone()), Dataset(own.study.clone().into_iter().chain(own.series.clone()).collect()))
            }
            _ => (dicom::study(&(&shared).into()), dicom::series(&(&shared).into())),
        };
        let attributes = attributes.with(tag::InstanceAvailability, if is_archived { "NEARLINE" } else { "ONLINE" });
        Ok(Self { shared, study, attributes, is_archived, awaits_inspection: is_pending(record) })
    }

    fn unavailable(&self) -> Problem {
        Problem::new(Code::Unavailable, format!("the node that stores {} does not respond", self.shared.name))
    }

    async fn redirect(&self, app: &App, link: &SharedPath, resource: &str) -> Result<Response, Problem> {
        let [study, series] = [tag::StudyInstanceUID, tag::SeriesInstanceUID].map(|uid| self.attributes.text(uid));
        let path = format!("/t/{}/dicomweb/studies/{study}/series/{series}/{resource}", link.token.0);
        let redirect =
            app.redirect_to_replica(&self.shared.material, &path.parse().map_err(|_| self.unavailable())?).await;
        redirect.map_err(|problem| redacted_errors::redact(problem, &self.shared))
    }

    async fn get(
        &self,
        app: &App,
        link: &SharedPath,
        client: &OriginalClient,
        resource: &str,
    ) -> Result<reqwest::Response, Problem> {
        let redirect = self.redirect(app, link, resource).await?;
        let url = redirect
            .headers()
            .get(header::LOCATION)
            .and_then(|url| url.to_str().ok())
            .ok_or_else(|| self.unavailable())?;
        let peers = app.group.peers();
        let request = peers.proxy_request(Method::GET, url).headers(client.introduce(peers, url, HeaderMap::new()));
        let request = if resource.starts_with("instances/") {
            request.header(header::ACCEPT, INSTANCE_TYPE)
        } else {
            request.timeout(NODE_TIMEOUT)
        };
        request.send().await.map_err(|_| self.unavailable())
    }

    /// Asks a node for the `instances` or the `metadata` of the slide.
    async fn json(
        &self,
        app: &App,
        link: &SharedPath,
        client: &OriginalClient,
        resource: &str,
    ) -> Result<Bytes, Problem> {
        match self.get(app, link, client, resource).await? {
            response if response.status().is_success() => response.bytes().await.map_err(|_| self.unavailable()),
            // One file that is no readable slide must not hide the others.
            response if response.status().as_u16() == 422 => Ok(Bytes::new()),
            response => Err(response.json().await.unwrap_or_else(|_| self.unavailable())),
        }
    }
}
