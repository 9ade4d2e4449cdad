//! Recovers the copies in an archive that a restored or new cluster state does not know.

use crate::{
    core::safekeeping::archive::policy::ArchivePolicy,
    http::{App, Shared, access::RequestActor, validate},
};
use axum::extract::State;
use microtome_incoming_http::extract::{Json, Path, Query};
use microtome_proto::{
    Code, Problem,
    archive::{ArchiveListing, ArchiveRecovery, RecoverFromArchive},
    limits::ARCHIVE_RECOVERY_BATCH_MAX,
    recovery::PageAfter,
};

pub(super) async fn list(
    State(app): Shared,
    Path(name): Path<String>,
    Query(page): Query<PageAfter>,
) -> Result<axum::Json<ArchiveListing>, Problem> {
    app.require_archive(&name)?;
    app.group.linearize().await?;
    app.control.recoverable_in_archive(&name, &page).await.map(axum::Json)
}

pub(super) async fn recover(
    State(app): Shared,
    Path(archive): Path<String>,
    RequestActor(by): RequestActor,
    Json(RecoverFromArchive { materials }): Json<RecoverFromArchive>,
) -> Result<axum::Json<Vec<ArchiveRecovery>>, Problem> {
    if materials.len() > ARCHIVE_RECOVERY_BATCH_MAX {
        return Err(validate::bad_request(format!(
            "{} materials: at most {ARCHIVE_RECOVERY_BATCH_MAX} at once",
            materials.len()
        )));
    }
    let policy = app.require_archive(&archive)?;
    let results = app.control.recover_archived(&archive, materials, by).await?;
    if results.iter().any(|result| result.recovered) {
        app.control.take_over_archive(policy).await;
    }
    Ok(axum::Json(results))
}

impl App {
    fn require_archive(&self, name: &str) -> Result<&ArchivePolicy, Problem> {
        let policy = self.config.archives.iter().find(|archive| archive.name == name);
        policy.ok_or_else(|| Problem::new(Code::NotFound, format!("the configuration has no archive '{name}'")))
    }
}
