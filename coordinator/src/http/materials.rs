//! `/v1/materials`.

use super::{App, Shared, access::By, addresses::shown, check, terms, turns::Turn};
use crate::{
    control::{Created, NewJoin, NewMaterial},
    core::{
        command::{Actor, Command, Life},
        preference::Preference,
    },
};
use axum::{
    Extension,
    extract::{RawQuery, State},
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse as _, Response},
};
use microtome_proto::{
    Code, MaterialId, Problem,
    limits::METADATA_ENTRIES_MAX,
    material::{CreateMaterial, Material, Owner, PatchMaterial, Terms},
    media_type,
    page::{Page, PageQuery},
    protocol,
};
use microtome_server::{
    ClientAddresses,
    auth::Asker,
    extract::{Json, Path, Query},
};
use serde::Deserialize;
use std::collections::BTreeSet;

/// Upload details that are not part of [`CreateMaterial`].
#[derive(Debug, Default)]
pub(super) struct Sending {
    /// The client sends the size to the node later.
    pub(super) size_deferred: bool,
    /// The uploader, if this is a part for later concatenation.
    pub(super) part_from: Option<String>,
    pub(super) owner: Option<Owner>,
    pub(super) terms: Terms,
    /// The uploader's address, notified when the upload ends.
    pub(super) notify: Option<String>,
    /// The `Upload-Metadata` header as received.
    pub(super) metadata: Option<String>,
    /// Actor for the audit log.
    pub(super) by: Option<Actor>,
}

/// Selects the materials of one space, or all that the caller may read. The repeatable `where` parameter is parsed by
/// [`metadata_filter`].
#[derive(Debug, Deserialize)]
pub(super) struct ListQuery {
    space: Option<String>,
    limit: Option<u32>,
    cursor: Option<String>,
}

/// Validated fields of a new material, with defaults applied.
struct Described {
    request: Option<String>,
    name: String,
    media_type: String,
    blake3: Option<String>,
    population: u32,
}

/// `GET /v1/materials`.
pub(super) async fn list(
    State(app): Shared,
    client: ClientAddresses,
    Extension(asker): Extension<Asker>,
    RawQuery(raw): RawQuery,
    Query(ListQuery { space, limit, cursor }): Query<ListQuery>,
) -> Result<axum::Json<Page<Material>>, Problem> {
    let query = PageQuery { limit, cursor };
    let metadata = wanted_metadata(raw.as_deref().unwrap_or_default())?;
    app.group.linearize().await?;
    let principal = app.principal(&asker)?;
    let page = match space {
        space if !metadata.is_empty() => {
            let space = space.map(|space| app.stored_space(&asker, &space)).transpose()?;
            app.glance(|scene| scene.materials_with(&principal, &metadata, space.as_deref(), &query))
        }
        Some(space) => {
            let space = app.stored_space(&asker, &space)?;
            app.must_read_in(&asker, &space)?;
            app.glance(|scene| scene.materials_in(&space, &query))
        }
        None if app.books(|view| principal.is_administrator(view))? => app.glance(|scene| scene.materials(&query)),
        None => app.glance(|scene| scene.materials_for(&principal, &query)),
    };
    page.map(|page| shown(&client, page))
}

/// Parses metadata filters such as `where=batch=2412&where=type=raw`.
fn wanted_metadata(query: &str) -> Result<Vec<(String, String)>, Problem> {
    let conditions = form_urlencoded::parse(query.as_bytes()).filter(|(name, _)| name == "where");
    let metadata = conditions.map(|(_, condition)| {
        let pair = condition.split_once('=').map(|(key, value)| (key.trim().to_owned(), value.to_owned()));
        pair.ok_or_else(|| {
            check::bad(format!("where is '{condition}': it must be a key and its value, e.g. 'batch=2412'"))
        })
    });
    let metadata: BTreeSet<_> = metadata.collect::<Result<_, _>>()?;
    match metadata.len() <= METADATA_ENTRIES_MAX {
        true => Ok(metadata.into_iter().collect()),
        false => Err(check::bad(format!("where is given more than {METADATA_ENTRIES_MAX} times"))),
    }
}

/// `GET /v1/materials/{id}`.
pub(super) async fn show(
    State(app): Shared,
    client: ClientAddresses,
    Path(id): Path<MaterialId>,
) -> Result<axum::Json<Material>, Problem> {
    let material = app.material(&id).await?;
    app.must_be_shown(&id)?;
    Ok(shown(&client, material))
}

/// `POST /v1/materials`.
pub(super) async fn create(
    State(app): Shared,
    Extension(asker): Extension<Asker>,
    client: ClientAddresses,
    By(by): By,
    headers: HeaderMap,
    Json(wanted): Json<CreateMaterial>,
) -> Result<Response, Problem> {
    let wanted = app.with_stored_names(&asker, wanted)?;
    let (owner, terms) = match &wanted.origin {
        Some(origin) => {
            asker.must_be_server()?;
            app.terms_of_output(origin, &wanted)?
        }
        None => (asker.owner(), app.terms(&asker, &wanted, &headers)?),
    };
    if let Some(id) = app.same_file(&asker, &wanted, &terms).await? {
        let location = [(header::LOCATION, format!("/v1/materials/{id}"))];
        return Ok((StatusCode::OK, location, shown(&client, app.material_as_written(&id)?)).into_response());
    }
    // Outputs of runs are created by the cluster and have no actor.
    let by = by.filter(|_| wanted.origin.is_none());
    let notify = app.address_of(&asker);
    let sending = Sending { owner, terms, notify, by, ..Sending::default() };
    let (material, created) = app.create(&headers, wanted, sending).await?;
    let status = if created.existed { StatusCode::OK } else { StatusCode::CREATED };
    let location = [(header::LOCATION, format!("/v1/materials/{}", material.id))];
    Ok((status, location, shown(&client, material)).into_response())
}

/// `PATCH /v1/materials/{id}`.
pub(super) async fn update(
    State(app): Shared,
    client: ClientAddresses,
    Path(id): Path<MaterialId>,
    By(by): By,
    Json(patch): Json<PatchMaterial>,
) -> Result<axum::Json<Material>, Problem> {
    patch.name.as_deref().map_or(Ok(()), |name| check::name("name", name))?;
    patch.population.map_or(Ok(()), check::population)?;
    check::life("expires_in_s", patch.expires_in_s.flatten())?;
    check::life("idle_expires_in_s", patch.idle_expires_in_s.flatten())?;
    let (material, PatchMaterial { name, population, expires_in_s, idle_expires_in_s: idle_s }) = (id.clone(), patch);
    let command = match (expires_in_s, idle_s) {
        (None, None) => Command::UpdateMaterial { material, name, population },
        _ => {
            let expires_at = expires_in_s.map(|seconds| seconds.map(terms::ends_at));
            Command::Life(Life::Set { material, name, population, expires_at, idle_s })
        }
    };
    app.group.propose_by(by, command).await?.accepted()?;
    app.control.description_changed(&id);
    app.material_as_written(&id).map(|material| shown(&client, material))
}

/// `DELETE /v1/materials/{id}`.
pub(super) async fn delete(State(app): Shared, Path(id): Path<MaterialId>, By(by): By) -> Result<StatusCode, Problem> {
    app.group.propose_by(by, Command::DeleteMaterial { material: id.clone() }).await?.accepted()?;
    if let Ok(Some(deleted)) = app.glance(|scene| scene.material(&id)) {
        app.control.prompt(deleted.replicas.iter().map(|replica| &replica.node));
    }
    Ok(StatusCode::ACCEPTED)
}

impl App {
    /// Returns a material, using a linearizable read.
    pub(super) async fn material(&self, id: &MaterialId) -> Result<Material, Problem> {
        self.group.linearize().await?;
        self.material_as_written(id)
    }

    /// Returns a material from the local state. After the caller's own write this is up to date without another quorum
    /// round trip, because that write and all earlier ones have been applied here.
    pub(super) fn material_as_written(&self, id: &MaterialId) -> Result<Material, Problem> {
        let found = self.glance(|scene| scene.material(id))?;
        found.ok_or_else(|| Problem::new(Code::NotFound, format!("there is no material {id}")))
    }

    /// Reports partial uploads as not found.
    pub(super) fn must_be_shown(&self, id: &MaterialId) -> Result<(), Problem> {
        match self.glance(|scene| scene.is_hidden(id))? {
            true => Err(Problem::new(Code::NotFound, format!("there is no material {id}"))),
            false => Ok(()),
        }
    }

    /// Returns the notification address in an uploader's token, if it is an allowed recipient.
    pub(super) fn address_of(&self, asker: &Asker) -> Option<String> {
        let to = asker.bearer().and_then(|bearer| bearer.email.as_ref()).map(|email| format!("mailto:{email}"))?;
        let is_understood = self.group.protocol() >= protocol::RECOVERY;
        (is_understood && self.check_notify(std::slice::from_ref(&to)).is_ok()).then_some(to)
    }

    /// Validates the request and creates the material.
    pub(super) async fn create(
        &self,
        headers: &HeaderMap,
        wanted: CreateMaterial,
        sending: Sending,
    ) -> Result<(Material, Created), Problem> {
        let Described { request, name, media_type, blake3, population } = self.described(headers, &wanted)?;
        check::size(wanted.size)?;
        let preference = Preference::of(&wanted).map_err(check::bad)?;
        let new = NewMaterial {
            by: sending.by,
            request,
            name,
            size: wanted.size,
            size_deferred: sending.size_deferred,
            media_type,
            blake3,
            population,
            origin: wanted.origin,
            part_from: sending.part_from,
            owner: sending.owner,
            terms: sending.terms,
            notify: sending.notify,
            preference,
            metadata: sending.metadata,
        };
        let _turn = self.turn(new.request.as_deref()).await;
        self.group.linearize().await?;
        let created = self.control.create(new).await?;
        Ok((self.material(&created.id).await?, created))
    }

    /// Like [`App::create`], for a concatenation of the parts in the `Upload-Concat` header.
    pub(super) async fn join(
        &self,
        headers: &HeaderMap,
        wanted: CreateMaterial,
        (parts, given): (Vec<MaterialId>, String),
        sending: Sending,
    ) -> Result<Material, Problem> {
        let Described { request, name, media_type, blake3, population } = self.described(headers, &wanted)?;
        let Sending { owner, terms, notify, metadata, by, .. } = sending;
        let preference = Preference::of(&wanted).map_err(check::bad)?;
        let new = NewJoin {
            by,
            request,
            name,
            media_type,
            blake3,
            population,
            parts,
            given,
            owner,
            terms,
            notify,
            preference,
            metadata,
        };
        let _turn = self.turn(new.request.as_deref()).await;
        self.group.linearize().await?;
        let id = self.control.join(new).await?;
        self.material(&id).await
    }

    /// Serialises requests with the same idempotency key.
    async fn turn(&self, key: Option<&str>) -> Option<Turn<'_>> {
        match key {
            Some(key) => Some(self.turns.take(key).await),
            None => None,
        }
    }

    fn described(&self, headers: &HeaderMap, wanted: &CreateMaterial) -> Result<Described, Problem> {
        check::name("name", &wanted.name)?;
        let population = wanted.population.unwrap_or(self.config.population);
        check::population(population)?;
        let media_type = wanted.media_type.clone().unwrap_or_else(|| media_type::of_name(&wanted.name).to_owned());
        check::media_type(&media_type)?;
        Ok(Described {
            request: check::idempotency_key(headers)?,
            name: wanted.name.clone(),
            media_type,
            blake3: wanted.blake3.as_deref().map(check::blake3).transpose()?,
            population,
        })
    }
}
