//! Recovers the copies in an archive that a restored or new cluster state does not know.

use crate::{
    core::{
        archive::tasks::ArchiveTasks,
        command::Command,
        materials::records::Materials,
        outcome::Outcome,
        recovery::commands::{Adoption, RecoveryCommand},
        state::reader::TableReader as _,
    },
    http::{App, Shared, access::RequestActor, validate},
};
use axum::extract::State;
use futures_util::{StreamExt as _, stream};
use microtome_proto::{
    Code, MaterialId, Problem,
    archive::{ArchiveListing, ArchiveRecovery, RecoverFromArchive},
    limits::ARCHIVE_RECOVERY_BATCH_MAX,
    recovery::PageAfter,
};
use microtome_server::extract::{Json, Path, Query};

const CONCURRENT_READS: usize = 16;

pub(super) async fn list(
    State(app): Shared,
    Path(name): Path<String>,
    Query(page): Query<PageAfter>,
) -> Result<axum::Json<ArchiveListing>, Problem> {
    app.require_archive(&name)?;
    let ArchiveListing { materials, next } = app.control.archived_materials(&name, &page).await?;
    let unknown = app.scan(move |snapshot| {
        let mut unknown = Vec::new();
        for id in materials {
            let is_known = snapshot.view.get_record::<ArchiveTasks>(&id)?.is_some()
                || snapshot
                    .view
                    .get_record::<Materials>(&id)?
                    .is_some_and(|record| record.verified_archive().is_some());
            unknown.extend((!is_known).then_some(id));
        }
        Ok(ArchiveListing { materials: unknown, next })
    });
    unknown.await.map(axum::Json)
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
    app.require_archive(&archive)?;
    let (control, name) = (&app.control, &archive);
    let read = |id: MaterialId| async move { (control.archived_manifest(name, &id).await, id) };
    let read: Vec<_> = stream::iter(materials).map(read).buffered(CONCURRENT_READS).collect().await;
    let (mut manifests, mut results) = (Vec::new(), Vec::new());
    for (manifest, material) in read {
        match manifest {
            Ok(manifest) => manifests.push(manifest),
            Err(problem) => results.push(ArchiveRecovery { material, recovered: false, notes: vec![problem.detail] }),
        }
    }
    if !manifests.is_empty() {
        let adopt = Command::Recovery(RecoveryCommand::AdoptArchived { archive, manifests });
        if let Outcome::Adopted { materials } = app.group.propose_by(by, adopt).await?.into_result()? {
            let result =
                |Adoption { material, adopted, notes }| ArchiveRecovery { material, recovered: adopted, notes };
            results.extend(materials.into_iter().map(result));
        }
    }
    Ok(axum::Json(results))
}

impl App {
    fn require_archive(&self, name: &str) -> Result<(), Problem> {
        match self.config.archives.iter().any(|archive| archive.name == name) {
            true => Ok(()),
            false => Err(Problem::new(Code::NotFound, format!("the configuration has no archive '{name}'"))),
        }
    }
}
