//! Files slides for people, shows what intake knows of them, and looks up cases.

use crate::{
    core::{
        answers::search::materials,
        data::{
            commands::{
                command::Command,
                edited::Edited,
                intake::{Filing, IntakeCommand},
            },
            records::{
                cases::Cases,
                materials::{MaterialRecord, Materials, MaterialsByAge},
            },
            state::reader::TableReader as _,
        },
        laboratory::{
            arrivals::lookup::original_id,
            intake::{
                self,
                case_check::CaseCheck,
                case_files::{case_of, slide_intakes},
                sources::SlideReader,
            },
        },
        people::access::{Action, Resource, Subject},
    },
    http::{
        App, Shared, access::RequestActor, joint_changes::Seen, laboratory::search::handlers::with_index, validate,
    },
};
use axum::{Extension, extract::State, http::StatusCode};
use microtome_incoming_http::{
    auth::Caller,
    extract::{Json, Path, Query},
};
use microtome_proto::{
    CaseId, MaterialId, Problem, TeamId,
    intake::{FileSlide, LookupMatch, LookupQuery, Mismatch, MismatchQuery, SLIDES_MAX, SlideIntake},
    limits::SEARCH_WORDS_MAX,
    search::{MaterialKind, MaterialSearch},
};
use std::{collections::BTreeSet, sync::Arc};

/// Returns a slide that the subject may put into a case of the team.
pub(super) fn fileable(
    app: &App,
    subject: &Subject,
    team: &TeamId,
    id: &MaterialId,
) -> Result<MaterialRecord, Problem> {
    app.allowed::<Materials>("material", id.as_str(), |record| {
        // Within a team, nobody gains or loses sight of it.
        let stays = app.read_state(|view| case_of(view, record))?.is_some_and(|case| case.team == *team);
        app.require(subject, if stays { Action::Annotate } else { Action::Move }, Resource::Material(id, record))
    })
}

pub(super) async fn file(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    RequestActor(by): RequestActor,
    Path(team): Path<TeamId>,
    seen: Seen,
    Json(FileSlide { material, accession }): Json<FileSlide>,
) -> Result<StatusCode, Problem> {
    let (accession, subject) = (accession.trim().to_owned(), app.subject(&caller)?);
    validate::name("accession", &accession)?;
    let material = app.read_state(|view| original_id(view, &material))?;
    let record = fileable(&app, &subject, &team, &material)?;
    let relation = app.read_state(|view| {
        let reader = SlideReader::for_case(view, &team, &accession)?;
        CaseCheck::of_number(view, &reader, &accession)?.relation(&material, &record)
    })?;
    let edited = Edited::Material(material.clone());
    let filing = Filing {
        material,
        from: record.spec.terms.case,
        team,
        accession,
        created_by: app.recorded_name(&caller)?,
        scan: None,
        relation,
    };
    app.propose_edit(by, edited, seen, vec![Command::Intake(IntakeCommand::File(Box::new(filing)))]).await?;
    Ok(StatusCode::NO_CONTENT)
}

pub(super) async fn mismatches(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    Path(id): Path<CaseId>,
    Json(query): Json<MismatchQuery>,
) -> Result<axum::Json<Vec<Mismatch>>, Problem> {
    if query.names.len() + query.materials.len() > SLIDES_MAX {
        return Err(validate::bad_request(format!("ask about at most {SLIDES_MAX} files at once")));
    }
    query.names.iter().try_for_each(|name| validate::name("a name", name))?;
    app.scan(move |snapshot| {
        let Some(case) = snapshot.view.get_record::<Cases>(&id)? else { return Ok(axum::Json(Vec::new())) };
        let view = snapshot.view;
        let reader = SlideReader::for_case(view, &case.team, &case.name)?;
        let check = CaseCheck::new(view, &reader, Some(id), &case.name);
        let mut found = Vec::new();
        for name in query.names {
            if let Some(other) = check.other_number(reader.read_name(view, &name)?) {
                found.push(Mismatch { name, reading: other.number });
            }
        }
        for id in &query.materials {
            if let Some(record) = view.get_record::<Materials>(id)?
                && subject.may(view, Action::Read, Resource::Material(id, &record))?
                && let Some(objection) = check.objection(&record)?
            {
                found.push(Mismatch { name: record.spec.name, reading: objection.into_reading() });
            }
        }
        Ok(axum::Json(found))
    })
    .await
}

pub(super) async fn slide(State(app): Shared, Path(id): Path<MaterialId>) -> Result<axum::Json<SlideIntake>, Problem> {
    app.material(&id).await?;
    let mut found = app.read_state(|view| slide_intakes(view, [&id]))?;
    Ok(axum::Json(found.remove(id.as_str()).unwrap_or_default()))
}

pub(super) async fn look_up(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Query(query): Query<LookupQuery>,
) -> Result<axum::Json<Vec<LookupMatch>>, Problem> {
    // Information systems fill in a template, and leave unknown fields empty.
    let given = [query.accession, query.slide, query.barcode]
        .map(|text| text.map(|text| text.trim().to_owned()).filter(|text| !text.is_empty()));
    given.iter().flatten().try_for_each(|text| validate::name("a parameter", text))?;
    let ([accession, slide, barcode], subject) = (given, app.subject(&caller)?);
    let cases = match (&accession, barcode.as_ref().or(slide.as_ref())) {
        (Some(_), _) => BTreeSet::new(),
        (None, Some(code)) => cases_with_text(&app, &caller, code).await?,
        (None, None) => return Err(validate::bad_request("give 'accession' or 'barcode'")),
    };
    // Without a number, a piece of a name such as A1 would match some other patient's slide.
    let query = LookupQuery { barcode: barcode.or(slide.clone().filter(|_| accession.is_none())), accession, slide };

    app.scan(move |snapshot| intake::lookup::find(snapshot.view, &subject, &query, cases)).await.map(axum::Json)
}

/// Returns the cases of the slides that a search for a barcode finds.
async fn cases_with_text(app: &Arc<App>, caller: &Caller, code: &str) -> Result<BTreeSet<CaseId>, Problem> {
    let words: Vec<_> = code.split(|one: char| !one.is_alphanumeric()).take(SEARCH_WORDS_MAX).collect();
    let search = MaterialSearch {
        q: Some(words.join(" ")),
        kind: Some(MaterialKind::Slide),
        limit: Some(SLIDES_MAX as u32),
        ..MaterialSearch::default()
    };
    let found = with_index(Arc::clone(app), caller, move |_, _, index| {
        materials::find(index, &search, None, None, |_| Ok(false))
    })
    .await?;
    app.read_state(|view| {
        let mut cases = BTreeSet::new();
        for sequence in &found.items {
            if let Some(id) = view.get_record::<MaterialsByAge>(sequence)?
                && let Some(record) = view.get_record::<Materials>(&id)?
            {
                cases.extend(record.spec.terms.case);
            }
        }
        Ok(cases)
    })
}
