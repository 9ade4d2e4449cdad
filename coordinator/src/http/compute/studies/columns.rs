//! `/v1/columns`, and the describing of columns for other routes.

use crate::{
    core::{
        compute::selection::{Among, Selected, describing::Describing},
        data::{
            commands::{attributes::DescribeColumns, command::Command},
            records::actor::Actor,
        },
    },
    http::{
        App, Shared, access::RequestActor, on_other_thread, safekeeping::audit::clinical_data::Reader,
        validate::bad_request,
    },
};
use axum::{Extension, extract::State};
use microtome_incoming_http::{
    auth::Caller,
    extract::{Json, Query},
};
use microtome_proto::{
    Problem,
    columns::{CorrectColumns, CorrectedColumns},
    limits::DESCRIBED_COLUMNS_MAX,
    selection::Selection,
};

pub(super) async fn correct(
    State(app): Shared,
    reader: Reader,
    Extension(caller): Extension<Caller>,
    RequestActor(by): RequestActor,
    Query(selection): Query<Selection>,
    Json(request): Json<CorrectColumns>,
) -> Result<axum::Json<CorrectedColumns>, Problem> {
    if request.columns.len() > DESCRIBED_COLUMNS_MAX {
        return Err(bad_request(format!("at most {DESCRIBED_COLUMNS_MAX} columns can be corrected at once")));
    }
    // A sheet that is being attached would describe them as they were.
    let _turn = app.spool.turn.lock().await;
    let chosen = app.select(&caller, selection.clone(), Among::Current).await?;
    let all = app.select_places(&caller, &selection).await?;
    let (commands, report) = on_other_thread(move || {
        let mut describing = Describing::new(&all, &chosen.files);
        describing.correct(&request)?;
        let (commands, report) = describing.finish();
        // They quote values.
        if !report.notes.is_empty() {
            reader.got_rows(&chosen.files);
        }
        Ok((commands, report))
    })
    .await?;
    app.describe_columns(by.as_ref(), commands).await?;
    Ok(axum::Json(report))
}

impl App {
    /// Returns all that the caller reads in the places that a selection can reach.
    pub(super) async fn select_places(&self, caller: &Caller, selection: &Selection) -> Result<Selected, Problem> {
        self.select(caller, Selection::new(selection.space.clone(), None, None), Among::Current).await
    }

    pub(super) async fn describe_columns(
        &self,
        by: Option<&Actor>,
        commands: Vec<DescribeColumns>,
    ) -> Result<(), Problem> {
        for command in commands {
            if !command.columns.is_empty() || !command.emptied.is_empty() || command.sheet.is_some() {
                self.group.propose_by(by.cloned(), Command::DescribeColumns(command)).await?.into_result()?;
            }
        }
        Ok(())
    }
}
