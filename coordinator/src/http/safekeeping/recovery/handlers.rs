//! `/v1/recovery`: files on nodes that are missing from the cluster state, and the review after a restore. Also serves
//! the descriptions that nodes store with their replicas.

use crate::{
    control::{account_maintenance::sync_revoked, unknown_replicas::RecoveryAction},
    core::{
        data::{
            commands::{command::Command, recovery::RecoveryCommand},
            encoding::stored_records::StateError,
            records::materials::Materials,
            state::reader::TableReader as _,
        },
        people::access::{Action, Subject},
        safekeeping::recovery::{descriptions, review::restore_state},
    },
    http::{App, Shared, access::RequestActor, validate},
};
use axum::{Extension, extract::State};
use microtome_incoming_http::extract::{Json, Path, Query};
use microtome_proto::{
    Code, MaterialId, NodeId, Problem, Timestamp,
    node::NodeReport,
    recovery::{
        DESCRIPTIONS_MAX, DescriptionExchange, PageAfter, RECOVERY_PAGE_MAX, Recover, RecoveryPage,
        VersionedDescription,
    },
    review::{EndReview, RestoreState, Review, ReviewSection},
};

pub(crate) async fn list(
    State(app): Shared,
    Query(page): Query<PageAfter>,
) -> Result<axum::Json<RecoveryPage>, Problem> {
    app.group.linearize().await?;
    let page = app.control.recover(page.after.as_ref(), app.config.population, RecoveryAction::List).await?;
    Ok(axum::Json(page))
}

pub(crate) async fn recover(
    State(app): Shared,
    RequestActor(by): RequestActor,
    Json(params): Json<Recover>,
) -> Result<axum::Json<RecoveryPage>, Problem> {
    if params.delete.len() > RECOVERY_PAGE_MAX {
        return Err(validate::bad_request(format!(
            "{} files: at most {RECOVERY_PAGE_MAX} at once",
            params.delete.len()
        )));
    }
    app.group.linearize().await?;
    let page = if params.delete.is_empty() {
        let action = RecoveryAction::Adopt(by);
        app.control.recover(params.after.as_ref(), app.config.population, action).await?
    } else {
        app.control.delete_unknown(params.delete, by).await?
    };
    // Adopted materials may need more replicas.
    app.control.wake();
    Ok(axum::Json(page))
}

/// `POST /internal/v1/nodes/{id}/descriptions`.
pub(crate) async fn descriptions(
    State(app): Shared,
    Path(node): Path<NodeId>,
    Extension(subject): Extension<Subject>,
    Json(exchange): Json<DescriptionExchange>,
) -> Result<axum::Json<Vec<(MaterialId, VersionedDescription)>>, Problem> {
    let materials = &exchange.materials;
    if materials.len() > DESCRIPTIONS_MAX {
        return Err(validate::bad_request(format!(
            "{} materials: at most {DESCRIPTIONS_MAX} at once",
            materials.len()
        )));
    }
    app.group.linearize_by_lease().await?;
    // A node without a pass has the secret, or the cluster has none. It counts as a user, who cannot read the trash.
    let is_own = |id: &&MaterialId| subject.node().is_none() || app.require_on(&subject, Action::Read, id).is_ok();
    let own: Vec<_> = materials.iter().filter(is_own).collect();
    let stored = exchange.stored.iter().filter(|(id, ..)| own.contains(&id)).cloned().collect();
    app.control.take_over_descriptions(node.as_str(), stored, None).await?;
    if let Some(command) = app.read_state(|view| descriptions::confirmation(view, &node, &exchange))? {
        app.group.propose(Command::Recovery(command)).await?.into_result()?;
    }
    let mut present = Vec::new();
    for id in own {
        // What waits for an administrator must not be overwritten.
        if !app.control.observe(|observed| observed.unsigned.has(id, node.as_str()))
            && let Some(record) = app.read_state(|view| view.get_record::<Materials>(id))?
        {
            present.push((id.clone(), app.control.signed_description(id, &record)?));
        }
    }
    Ok(axum::Json(present))
}

pub(crate) async fn state(State(app): Shared) -> Result<axum::Json<RestoreState>, Problem> {
    let (state, is_confirmed) = app
        .read(|snapshot| {
            let has_heard_a_node = snapshot.statuses()?.iter().any(|(_, status)| status.has_told_all());
            Ok::<_, StateError>((restore_state(snapshot.view)?, has_heard_a_node || snapshot.overview()?.nodes == 0))
        })
        .await?;
    if !is_confirmed && !state.awaits_review {
        return Err(Problem::new(
            Code::NotReady,
            "no node has reported yet, so it is unknown whether the cluster state has gone back in time",
        ));
    }
    Ok(axum::Json(state))
}

pub(crate) async fn review(State(app): Shared) -> Result<axum::Json<Review>, Problem> {
    app.scan(|snapshot| snapshot.review(Timestamp::now())).await.map(axum::Json)
}

pub(crate) async fn end_review(
    State(app): Shared,
    RequestActor(by): RequestActor,
    Json(EndReview { force, revoke }): Json<EndReview>,
) -> Result<axum::Json<RestoreState>, Problem> {
    let review = app.scan(|snapshot| snapshot.review(Timestamp::now())).await?;
    if let Some(ReviewSection { summary, items, .. }) = review.sections.iter().find(|section| section.blocks && !force)
    {
        let problem =
            Problem::new(Code::Conflict, format!("the review cannot end yet. {summary}: {}", items.join(", ")));
        return Err(Problem {
            way_out: "See 'microtome cluster review'. --force ends it anyway.".to_owned(),
            ..problem
        });
    }
    if review.state.awaits_review {
        app.group.propose_by(by, Command::Recovery(RecoveryCommand::EndReview { revoke })).await?.into_result()?;
        sync_revoked(&app.group, &app.auth);
    }
    app.read_state(restore_state).map(axum::Json)
}

impl App {
    /// Logs a warning when a node's number of unknown replicas grows.
    pub(crate) fn log_unknown(&self, node: &NodeId, report: &NodeReport) {
        let copies = report.unknown_copies;
        let before =
            self.control.observe(|observed| observed.observation(node).map_or(0, |seen| seen.report.unknown_copies));
        if copies > before {
            tracing::warn!(
                %node,
                copies,
                "a node holds replicas that belong to no known material; they are kept: 'microtome cluster recover --dry-run' lists them"
            );
        }
    }
}

impl App {
    /// Refuses to delete a material while a hold from after the backup may still come to light.
    pub(in crate::http) fn require_known_holds(&self, id: &MaterialId) -> Result<(), Problem> {
        if self.read_local(|snapshot| snapshot.may_lack_hold(id, Timestamp::now()))? {
            let detail = format!("the cluster was restored, and a node or archive may know of a hold on {id}");
            let way_out =
                "See 'microtome cluster review' for who has yet to report, and what is to be recovered.".to_owned();
            return Err(Problem { way_out, ..Problem::new(Code::OnHold, detail) });
        }
        Ok(())
    }
}
