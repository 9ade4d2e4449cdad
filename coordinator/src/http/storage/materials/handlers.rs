//! `/v1/materials`.

use super::{idempotency_locks::KeyLock, storage_options};
use crate::{
    control::{ConcatenationRequest, CreatedMaterial, NewMaterial},
    core::{
        answers::standing::Standing,
        compute::selection::{Among, Selector, filter::Filter},
        data::{
            commands::{command::Command, edited::Edited, retention::RetentionCommand},
            records::{
                actor::Actor,
                materials::{
                    Materials,
                    lineage::{Lineage, Via},
                    spec::MaterialSpec,
                },
                space_files::FilesByKey,
            },
            state::reader::TableReader as _,
        },
        laboratory::arrivals::lookup::original_id,
        people::access::{Action, Subject},
        storage::placement::node_preference::NodePreference,
    },
    http::{
        App, Shared,
        access::RequestActor,
        joint_changes::{Seen, Versioned},
        list_problem,
        response_url_rewriting::json_for,
        safekeeping::audit::clinical_data::Reader,
        storage::uploads::tickets::uses_address,
        validate,
    },
};
use axum::{
    Extension,
    extract::{RawQuery, State},
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse as _, Response},
};
use microtome_incoming_http::{
    ClientAddresses,
    auth::Caller,
    extract::{Json, Path, Query},
    original_client::EntryNode,
};
use microtome_proto::{
    Code, MaterialId, Problem,
    internal::S3Checksums,
    limits::METADATA_ENTRIES_MAX,
    material::{CreateMaterial, Material, Owner, PatchMaterial, StorageOptions},
    media_type,
    page::{Page, PageQuery},
    selection::Selection,
};
use serde::Deserialize;
use std::collections::BTreeSet;

/// Upload details that are not part of [`CreateMaterial`].
#[derive(Debug, Default)]
pub(crate) struct UploadDetails {
    /// The client sends the size to the node later.
    pub(crate) size_deferred: bool,
    /// Nobody can resume it.
    pub(crate) is_single_request: bool,
    /// The uploader, if this is a part for later concatenation.
    pub(crate) part_from: Option<String>,
    pub(crate) owner: Option<Owner>,
    pub(crate) terms: StorageOptions,
    pub(crate) lineage: Box<Lineage>,
    /// The uploader's address, notified when the upload ends.
    pub(crate) notify: Option<String>,
    /// The `Upload-Metadata` header as received.
    pub(crate) metadata: Option<String>,
    /// Actor for the audit log.
    pub(crate) by: Option<Actor>,
    /// Those of an S3 object that a node has already received.
    pub(crate) s3_checksums: Option<Box<S3Checksums>>,
}

/// Selects the materials of one space, or all that the caller may read. The repeatable `where` parameter is parsed by
/// [`metadata_filter`].
#[derive(Debug, Deserialize)]
pub(crate) struct MaterialListQuery {
    space: Option<String>,
    limit: Option<u32>,
    cursor: Option<String>,
}

pub(crate) async fn list(
    State(app): Shared,
    reader: Reader,
    client: ClientAddresses,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
    RawQuery(raw): RawQuery,
    Query(MaterialListQuery { space, limit, cursor }): Query<MaterialListQuery>,
) -> Result<axum::Json<Page<Material>>, Problem> {
    let query = PageQuery { limit, cursor };
    let metadata = metadata_filter(raw.as_deref().unwrap_or_default())?;
    app.group.linearize().await?;
    let page = match space {
        space if !metadata.is_empty() => {
            let space = space.map(|space| app.stored_space(&caller, &space)).transpose()?;
            let mut selector = Selector::new(&Selection::new(space, None, None)).map_err(list_problem)?;
            selector.filter = Filter::exactly(metadata);
            selector.among = Among::Listed;
            let selected = app.control.select(&subject, Action::See, selector).await.map_err(list_problem)?;
            let page = selected.newest(&query).map_err(list_problem)?;
            let items = app.read_local(|snapshot| snapshot.present_materials(&subject, page.items))?;
            Ok(Page { items, next_cursor: page.next_cursor })
        }
        Some(space) => {
            let space = app.stored_space(&caller, &space)?;
            app.require_in(&subject, Action::Read, &space)?;
            app.read_local(|snapshot| snapshot.materials_in(&subject, &space, &query))
        }
        None => app.read_local(|snapshot| snapshot.materials_for(&subject, &query)),
    }?;
    reader.got_files(&page.items);
    Ok(json_for(&client, page))
}

/// Parses metadata filters such as `where=batch=2412&where=type=raw`.
fn metadata_filter(query: &str) -> Result<Vec<(String, String)>, Problem> {
    let conditions = form_urlencoded::parse(query.as_bytes()).filter(|(name, _)| name == "where");
    let metadata = conditions.map(|(_, condition)| {
        let pair = condition.split_once('=').map(|(key, value)| (key.trim().to_owned(), value.to_owned()));
        pair.ok_or_else(|| {
            validate::bad_request(format!("where is '{condition}': it must be a key and its value, e.g. 'batch=2412'"))
        })
    });
    let metadata: BTreeSet<_> = metadata.collect::<Result<_, _>>()?;
    if metadata.len() <= METADATA_ENTRIES_MAX {
        Ok(metadata.into_iter().collect())
    } else {
        Err(validate::bad_request(format!("where is given more than {METADATA_ENTRIES_MAX} times")))
    }
}

pub(crate) async fn show(
    State(app): Shared,
    reader: Reader,
    Extension(subject): Extension<Subject>,
    client: ClientAddresses,
    Path(id): Path<MaterialId>,
) -> Result<Versioned<Material>, Problem> {
    app.group.linearize().await?;
    let version = app.version_header(&Edited::Material(id.clone()))?;
    let material = app.material_for(&subject, &id)?;
    app.require_visible(&id)?;
    reader.got_file(&material);
    Ok((version, json_for(&client, material)))
}

pub(crate) async fn create(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
    mut client: ClientAddresses,
    RequestActor(by): RequestActor,
    headers: HeaderMap,
    Json(params): Json<CreateMaterial>,
) -> Result<Response, Problem> {
    let mut params = app.with_stored_names(&caller, params)?;
    app.require_result_or_series(&subject, &params)?;
    let (owner, terms) = match params.origin.clone() {
        Some(origin) => {
            caller.must_be_server()?;
            app.output_options(&origin, &mut params)?
        }
        None => (caller.owner(), app.storage_options(&caller, &params, &headers)?),
    };
    let user = params.user.clone();
    if let Some(user) = &user {
        app.require_upload_for(&subject, user, &terms)?;
        app.use_public_relay(&mut client);
    }
    // Outputs of runs are created by the cluster and have no actor.
    let by = if params.origin.is_some() { None } else { by };
    let by = by.map(|actor| Actor { user: user.clone(), ..actor });
    let notify = app.notification_address(&caller);
    let mut details = UploadDetails { owner, terms, notify, by, ..UploadDetails::default() };
    if let Some(actor) = &details.by
        && let Some(title) = actor.name.strip_prefix("DICOM ")
        && caller.must_be_server().is_ok()
    {
        details.lineage.via = Some(Via::Dicom(title.to_owned()));
    }
    app.add_lineage(&params, &mut details)?;
    let is_conditional = headers.contains_key(header::IF_MATCH) || headers.contains_key(header::IF_NONE_MATCH);
    if let Some(id) = app.find_existing(&subject, &params, is_conditional, &mut details).await? {
        let location = [(header::LOCATION, format!("/v1/materials/{id}"))];
        let material = app.stored_material(&subject, &id).await?;
        return Ok((StatusCode::OK, location, json_for(&client, material)).into_response());
    }
    let (mut material, created) = app.create(&headers, params, details).await?;
    // An empty file, or that of a retried request, is complete and may be a repeat.
    if material.upload_url.is_none() {
        material = app.stored_material(&subject, &material.id).await?;
    }
    if user.is_some() || uses_address(&caller, &headers) {
        let with_ticket = |address| app.with_upload_ticket(address, &caller, &material.id, user);
        material.upload_url = material.upload_url.take().map(with_ticket).transpose()?;
    }
    let status = if created.existed { StatusCode::OK } else { StatusCode::CREATED };
    let location = [(header::LOCATION, format!("/v1/materials/{}", material.id))];
    Ok((status, location, json_for(&client, material)).into_response())
}

pub(crate) async fn update(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    client: ClientAddresses,
    Path(id): Path<MaterialId>,
    RequestActor(by): RequestActor,
    seen: Seen,
    Json(patch): Json<PatchMaterial>,
) -> Result<axum::Json<Material>, Problem> {
    patch.name.as_deref().map_or(Ok(()), |name| validate::name("name", name))?;
    patch.population.map_or(Ok(()), validate::population)?;
    validate::lifetime("expires_in_s", patch.expires_in_s.flatten())?;
    validate::lifetime("idle_expires_in_s", patch.idle_expires_in_s.flatten())?;
    let PatchMaterial { name, population, expires_in_s, idle_expires_in_s: idle_s, follows_place } = patch;
    let material = id.clone();
    let mut commands = Vec::new();
    // First, so that a period in the same request stays.
    if follows_place {
        commands.push(Command::Retention(RetentionCommand::FollowPlace { material: id.clone() }));
    }
    let command = match (expires_in_s, idle_s) {
        (None, None) => Command::UpdateMaterial { material, name, population },
        _ => {
            let expires_at = expires_in_s.map(|seconds| seconds.map(storage_options::ends_at));
            Command::Retention(RetentionCommand::Set { material, name, population, expires_at, idle_s })
        }
    };
    if !follows_place || !matches!(command, Command::UpdateMaterial { name: None, population: None, .. }) {
        commands.push(command);
    }
    app.propose_edit(by, Edited::Material(id.clone()), seen, commands).await?;
    app.material_for(&subject, &id).map(|material| json_for(&client, material))
}

impl App {
    /// Returns a material, using a linearizable read.
    pub(crate) async fn material(&self, id: &MaterialId) -> Result<Material, Problem> {
        self.group.linearize().await?;
        self.local_material(id)
    }

    /// Returns a material from the local state. After the caller's own write this is up to date without another quorum
    /// round trip, because that write and all earlier ones have been applied here.
    pub(crate) fn local_material(&self, id: &MaterialId) -> Result<Material, Problem> {
        let found = self.read_local(|snapshot| snapshot.material(id))?;
        found.ok_or_else(|| Problem::new(Code::NotFound, format!("there is no material {id}")))
    }

    fn material_for(&self, caller: &Subject, id: &MaterialId) -> Result<Material, Problem> {
        let found = self.read_local(|snapshot| snapshot.material_for(caller, id))?;
        found.ok_or_else(|| Problem::new(Code::NotFound, format!("there is no material {id}")))
    }

    /// Returns a file for an answer that acknowledges it.
    async fn stored_material(&self, sender: &Subject, id: &MaterialId) -> Result<Material, Problem> {
        let standing = self.control.require_stored(id).await?;
        let found =
            self.read_local(|snapshot| snapshot.material_for_sender(sender, &original_id(snapshot.view, id)?))?;
        let material = found.ok_or_else(|| Problem::new(Code::NotFound, format!("there is no material {id}")))?;
        Ok(Material { accepted_with_one_copy: standing == Standing::StoredAlone, ..material })
    }

    /// Reports partial uploads as not found.
    pub(crate) fn require_visible(&self, id: &MaterialId) -> Result<(), Problem> {
        if self.read_local(|snapshot| snapshot.is_hidden(id))? {
            Err(Problem::new(Code::NotFound, format!("there is no material {id}")))
        } else {
            Ok(())
        }
    }

    /// Returns the notification address in an uploader's token, if it is an allowed recipient.
    pub(crate) fn notification_address(&self, caller: &Caller) -> Option<String> {
        let to = caller.bearer().and_then(|bearer| bearer.email.as_ref()).map(|email| format!("mailto:{email}"))?;
        self.check_notify(std::slice::from_ref(&to)).is_ok().then_some(to)
    }

    /// Validates the request and creates the material.
    pub(crate) async fn create(
        &self,
        headers: &HeaderMap,
        params: CreateMaterial,
        details: UploadDetails,
    ) -> Result<(Material, CreatedMaterial), Problem> {
        let mut spec = self.material_spec(&params, &details)?;
        let announced = params.blake3.as_deref().map(validate::blake3).transpose()?;
        let expected_blake3 = self.admit_lost_bytes(&mut spec)?.or(announced);
        let request = validate::idempotency_key(headers)?;
        validate::size(params.size)?;
        let preference = NodePreference::from_request(&params).map_err(validate::bad_request)?;
        let preference = preference.begun_at(EntryNode::of(headers).map(|node| node.id));
        let new = NewMaterial {
            by: details.by,
            request,
            spec,
            expected_blake3,
            size: params.size,
            size_deferred: details.size_deferred,
            is_single_request: details.is_single_request,
            origin: params.origin,
            part_from: details.part_from,
            preference,
            metadata: details.metadata,
            s3_checksums: details.s3_checksums,
        };
        let _lock = self.lock_key(new.request.as_deref()).await;
        self.group.linearize().await?;
        let is_empty = new.size == 0 && !new.size_deferred;
        let created = Box::pin(self.control.create(new)).await?;
        // No bytes follow, so this answer acknowledges it.
        if is_empty {
            self.control.require_stored(&created.id).await?;
        }
        Ok((self.local_material(&created.id)?, created))
    }

    /// Like [`App::create`], for a concatenation of the parts in the `Upload-Concat` header.
    pub(crate) async fn concatenate(
        &self,
        headers: &HeaderMap,
        params: CreateMaterial,
        parts: Vec<MaterialId>,
        upload_concat_header: String,
        details: UploadDetails,
    ) -> Result<Material, Problem> {
        let mut spec = self.material_spec(&params, &details)?;
        let announced = params.blake3.as_deref().map(validate::blake3).transpose()?;
        let expected_blake3 = self.admit_lost_bytes(&mut spec)?.or(announced);
        let request = validate::idempotency_key(headers)?;
        let UploadDetails { metadata, by, .. } = details;
        let preference = NodePreference::from_request(&params).map_err(validate::bad_request)?;
        let new = ConcatenationRequest {
            by,
            request,
            spec,
            expected_blake3,
            parts,
            upload_concat_header,
            preference,
            metadata,
        };
        let _lock = self.lock_key(new.request.as_deref()).await;
        self.group.linearize().await?;
        let id = Box::pin(self.control.concatenate(new)).await?;
        self.material(&id).await
    }

    /// Serialises requests with the same idempotency key.
    async fn lock_key(&self, key: Option<&str>) -> Option<KeyLock<'_>> {
        match key {
            Some(key) => Some(self.key_locks.lock(key).await),
            None => None,
        }
    }

    /// A file that overwrites another gets at least as many replicas.
    fn default_population(&self, terms: &StorageOptions) -> Result<u32, Problem> {
        let Some(key) = terms.space.clone().zip(terms.key.clone()) else { return Ok(self.config.population) };
        let current = self.read_state(|view| {
            view.get_record::<FilesByKey>(&key)?.map_or(Ok(None), |id| view.get_record::<Materials>(&id))
        })?;
        Ok(current.map_or(0, |record| record.spec.population).max(self.config.population))
    }

    /// Validates the request and applies defaults.
    fn material_spec(&self, params: &CreateMaterial, details: &UploadDetails) -> Result<MaterialSpec, Problem> {
        validate::name("name", &params.name)?;
        let population = params.population.map_or_else(|| self.default_population(&details.terms), Ok)?;
        validate::population(population)?;
        let media_type = params.media_type.clone().unwrap_or_else(|| media_type::of_name(&params.name).to_owned());
        validate::media_type(&media_type)?;
        Ok(MaterialSpec {
            name: params.name.clone(),
            media_type,
            population,
            owner: details.owner.clone(),
            terms: details.terms.clone(),
            notify: details.notify.clone(),
            lineage: details.lineage.clone(),
        })
    }
}
