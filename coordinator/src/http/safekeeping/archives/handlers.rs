//! Archives, restores and holds single materials.

use crate::{
    core::{
        data::{
            commands::{archive::ArchiveCommand, command::Command, edited::Edited},
            records::{
                actor::Actor,
                materials::{MaterialRecord, Materials},
            },
            state::reader::TableReader as _,
        },
        safekeeping::archive::policy::policy_for,
    },
    http::{
        App, Shared, access::RequestActor, joint_changes::Seen, response_url_rewriting::json_for,
        safekeeping::audit::clinical_data::Reader, validate,
    },
};
use axum::{
    extract::State,
    http::header,
    response::{IntoResponse as _, Response},
};
use microtome_incoming_http::{
    ClientAddresses,
    extract::{Json, Path},
};
use microtome_proto::{
    Code, MaterialId, Problem,
    archive::{ArchiveState, ArchiveStatus, Preview},
    hold::PatchHold,
    internal::SlidePart,
    material::Material,
};

/// Seconds after which a client should ask again for a material that is being restored.
const RESTORE_RETRY_S: u32 = 2;

pub(super) async fn archive(
    State(app): Shared,
    client: ClientAddresses,
    Path(id): Path<MaterialId>,
    RequestActor(by): RequestActor,
) -> Result<axum::Json<Material>, Problem> {
    let record = app.require_record(&id).await?;
    let Some(policy) = policy_for(&app.config.archives, &record) else {
        let detail = format!("no archive is configured for {id}: add one under [archives] in cluster.toml");
        return Err(Problem::new(Code::Conflict, detail));
    };
    let start = ArchiveCommand::Start { material: id.clone(), archive: policy.name.clone() };
    app.group.propose_by(by, Command::Archive(start)).await?.into_result()?;
    Ok(json_for(&client, app.local_material(&id)?))
}

pub(super) async fn unarchive(
    State(app): Shared,
    client: ClientAddresses,
    Path(id): Path<MaterialId>,
    RequestActor(by): RequestActor,
) -> Result<axum::Json<Material>, Problem> {
    app.group.linearize().await?;
    Ok(json_for(&client, app.start_restore(&id, by).await?))
}

pub(super) async fn preview(
    State(app): Shared,
    Path((id, preview)): Path<(MaterialId, Preview)>,
    RequestActor(by): RequestActor,
) -> Result<Response, Problem> {
    let record = app.require_record(&id).await?;
    let archive =
        record.verified_archive().ok_or_else(|| Problem::new(Code::NotFound, format!("{id} is not in an archive")))?;
    let jpeg = app.control.archived_preview(archive, &id, preview).await.map_err(|problem| match problem.code {
        Code::NotFound => Problem::new(Code::NotFound, format!("{id} has no {} in the archive", preview.as_str())),
        _ => {
            tracing::warn!(material = %id, %problem, "cannot read a preview");
            unreadable_archive(&id)
        }
    })?;
    app.record_viewing(by, id, SlidePart::of_image(preview.as_str())).await?;
    Ok(([(header::CONTENT_TYPE, "image/jpeg"), (header::X_CONTENT_TYPE_OPTIONS, "nosniff")], jpeg).into_response())
}

pub(super) async fn hold(
    State(app): Shared,
    client: ClientAddresses,
    Path(id): Path<MaterialId>,
    RequestActor(by): RequestActor,
    reader: Reader,
    seen: Seen,
    Json(patch): Json<PatchHold>,
) -> Result<axum::Json<Material>, Problem> {
    if let Some(Some(reason)) = &patch.legal_hold {
        validate::name("legal_hold", reason)?;
    }
    if matches!(patch.legal_hold, Some(Some(_))) || matches!(patch.keep_until, Some(Some(_))) {
        app.copy_out_of_source(&id, by.clone()).await?;
    }
    app.propose_edit(by, Edited::Material(id.clone()), seen, vec![Command::SetHold { material: id.clone(), patch }])
        .await?;
    let material = app.material_even_in_trash(&id)?;
    // An empty change has no entry of its own.
    reader.got_file(&material);
    Ok(json_for(&client, material))
}

/// Leaves out the cause, which names paths and servers that only administrators should see.
fn unreadable_archive(id: &MaterialId) -> Problem {
    Problem::new(Code::ArchiveUnavailable, format!("{id} cannot be read from its archive"))
}

impl App {
    async fn require_record(&self, id: &MaterialId) -> Result<MaterialRecord, Problem> {
        let record = self.read(|snapshot| snapshot.view.get_record::<Materials>(id)).await?;
        let record = record.filter(|record| !record.is_deleted());
        record.ok_or_else(|| Problem::new(Code::NotFound, format!("there is no material {id}")))
    }

    /// Starts to restore a material, or cancels archiving. Otherwise writes nothing, because clients poll.
    async fn start_restore(&self, id: &MaterialId, by: Option<Actor>) -> Result<Material, Problem> {
        let material = self.local_material(id)?;
        let state = material.archive.as_ref().map(|archive| archive.state);
        if !matches!(state, Some(ArchiveState::Archived | ArchiveState::Archiving)) {
            return Ok(material);
        }
        self.control.observe(|observed| observed.archive_transfers.restore_errors.remove(id));
        let restore = Command::Archive(ArchiveCommand::Restore { material: id.clone() });
        self.group.propose_by(by, restore).await?.into_result()?;
        self.local_material(id)
    }

    /// Starts to restore a material that somebody wants to read, and returns the error for that request.
    pub(crate) async fn restore_for_reading(&self, id: &MaterialId) -> Problem {
        match self.start_restore(id, None).await.map(|material| material.archive) {
            Ok(Some(ArchiveStatus { failing: true, .. })) => unreadable_archive(id),
            Ok(status) => {
                let percent = status.and_then(|status| status.percent).unwrap_or(0);
                let problem = Problem::new(Code::Restoring, format!("{percent} % of {id} are restored"));
                Problem { retry_after_s: Some(RESTORE_RETRY_S), ..problem }
            }
            Err(problem) => problem,
        }
    }
}
