//! Sets and tries rules, files slides for people, and looks up cases.

use crate::{
    core::{
        access::{Action, Resource, Subject},
        accounts::{case_numbers::case_with_number, records::Cases},
        arrivals::views::original_id,
        command::Command,
        intake::{
            commands::{Filing, IntakeCommand},
            lookup,
            number_pattern::NumberPattern,
            plan::{agreed, has_filed_twin, relation_to},
            records::{IntakeRules, PendingIntake},
            views::{NumberReader, case_of, scans_of, slide_intake},
        },
        materials::records::{MaterialRecord, Materials, MaterialsByAge},
        search::materials,
        state::reader::TableReader as _,
    },
    http::{App, Shared, access::RequestActor, search::handlers::with_index, validate},
};
use axum::{Extension, extract::State, http::StatusCode};
use microtome_proto::{
    CaseId, MaterialId, Problem, TeamId,
    intake::{
        FileSlide, IntakeRule, LookupMatch, LookupQuery, Mismatch, MismatchQuery, NEEDS_A_CASE, NumberSource,
        PlannedFiling, RULE_ITEMS_MAX, SLIDES_MAX, SlideIntake,
    },
    limits::SEARCH_WORDS_MAX,
    search::{MaterialKind, MaterialSearch},
};
use microtome_server::{
    auth::Caller,
    extract::{Json, Path, Query},
};
use std::{collections::BTreeSet, sync::Arc};

const LATEST: usize = 100;

fn stored_rule(app: &App, team: &TeamId) -> Result<IntakeRule, Problem> {
    Ok(app.read_state(|view| view.get_record::<IntakeRules>(team))?.unwrap_or_default())
}

pub(super) async fn rule(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    Path(team): Path<TeamId>,
) -> Result<axum::Json<IntakeRule>, Problem> {
    let mut rule = stored_rule(&app, &team)?;
    // A webhook's address often has a secret in it.
    if !app.may(&subject, Action::Manage, Resource::Team(&team))? {
        rule.notify.clear();
    }
    Ok(axum::Json(rule))
}

fn check_rule(rule: &IntakeRule) -> Result<(), Problem> {
    if rule.examples.len().max(rule.spaces.len()) > RULE_ITEMS_MAX {
        return Err(validate::bad_request(format!(
            "a rule has at most {RULE_ITEMS_MAX} examples and {RULE_ITEMS_MAX} spaces"
        )));
    }
    for example in &rule.examples {
        let pieces =
            [&example.part, &example.block, &example.stain].into_iter().flatten().filter(|piece| !piece.is_empty());
        pieces
            .chain([&example.text, &example.accession])
            .try_for_each(|text| validate::name("an example or its piece", text))?;
        NumberPattern::new(example).map_err(validate::bad_request)?;
    }
    rule.spaces.iter().try_for_each(|space| validate::space_name(space))
}

pub(super) async fn set_rule(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    RequestActor(by): RequestActor,
    Path(team): Path<TeamId>,
    Json(mut rule): Json<IntakeRule>,
) -> Result<StatusCode, Problem> {
    check_rule(&rule)?;
    app.check_notify(&rule.notify)?;
    let before = stored_rule(&app, &team)?;
    for space in rule.spaces.iter_mut().filter(|space| !before.spaces.contains(space)) {
        app.require(&app.subject(&caller)?, Action::Administer, Resource::Cluster)?;
        *space = app.stored_space(&caller, space)?;
    }
    app.group.propose_by(by, Command::Intake(IntakeCommand::SetRule { team, rule })).await?.into_result()?;
    Ok(StatusCode::NO_CONTENT)
}

/// Returns the slides that the searches find for the caller, newest first.
async fn slides(
    app: &Arc<App>,
    caller: &Caller,
    searches: Vec<MaterialSearch>,
) -> Result<Vec<(MaterialId, MaterialRecord)>, Problem> {
    with_index(Arc::clone(app), caller, move |app, subject, index| {
        let (mut sequences, mut found) = (BTreeSet::new(), Vec::new());
        for search in searches {
            sequences.extend(
                materials::find(index, &MaterialSearch { kind: Some(MaterialKind::Slide), ..search }, None, |_| {
                    Ok(false)
                })?
                .items,
            );
        }
        app.group.read(|view| {
            for sequence in sequences.iter().rev() {
                if let Some(id) = view.get_record::<MaterialsByAge>(sequence)?
                    && let Some(record) = view.get_record::<Materials>(&id)?.filter(MaterialRecord::is_scan)
                    && subject.may(view, Action::Read, Resource::Material(&id, &record))?
                {
                    found.push((id, record));
                }
            }
            Ok(found)
        })
    })
    .await
}

fn newest(count: usize) -> MaterialSearch {
    MaterialSearch { limit: u32::try_from(count).ok(), ..MaterialSearch::default() }
}

pub(super) async fn preview(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Path(team): Path<TeamId>,
    Json(rule): Json<IntakeRule>,
) -> Result<axum::Json<Vec<PlannedFiling>>, Problem> {
    check_rule(&rule)?;
    let waiting = app.read_state(|view| case_with_number(view, &team, NEEDS_A_CASE))?;
    let mut searches = vec![newest(LATEST), MaterialSearch { in_case: Some(false), ..newest(SLIDES_MAX) }];
    searches.extend(waiting.clone().map(|case| MaterialSearch { case: Some(case), ..newest(SLIDES_MAX) }));
    let found = slides(&app, &caller, searches).await?;
    app.scan(move |snapshot| {
        let (view, reader, mut planned) = (snapshot.view, NumberReader::of_rule(&rule), Vec::new());
        for (material, record) in found {
            let terms = &record.spec.terms;
            // Its label has not been read yet, and may contradict its name.
            let is_unread = record.scan().is_none() && view.get_record::<PendingIntake>(&material)?.is_some();
            if is_unread || terms.space.as_ref().is_some_and(|space| !rule.spaces.contains(space)) {
                continue;
            }
            let is_open = terms.case.is_none() || terms.case == waiting;
            if is_open && (record.spec.lineage.is_placed_by_person || has_filed_twin(view, &team, &record)?) {
                continue;
            }
            let readings = reader.slide(&record);
            let accession = agreed(view, &team, &readings)?.map(|reading| reading.accession);
            let creates_case = matches!(
                accession.as_ref().map(|number| case_with_number(view, &team, number)).transpose()?,
                Some(None)
            );
            let (is_filed, readings) = (!is_open, readings.into_iter().map(|(reading, _)| reading).collect());
            planned.push(PlannedFiling {
                material,
                name: record.spec.name,
                readings,
                accession,
                creates_case,
                is_filed,
            });
        }
        Ok(axum::Json(planned))
    })
    .await
}

pub(super) async fn file(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    RequestActor(by): RequestActor,
    Path(team): Path<TeamId>,
    Json(FileSlide { material, accession }): Json<FileSlide>,
) -> Result<StatusCode, Problem> {
    let (accession, subject) = (accession.trim().to_owned(), app.subject(&caller)?);
    validate::name("accession", &accession)?;
    let material = app.read_state(|view| original_id(view, &material))?;
    let record = app.allowed::<Materials>("material", material.as_str(), |record| {
        // Within a team, nobody gains or loses sight of it.
        let stays = app.read_state(|view| case_of(view, record))?.is_some_and(|case| case.team == team);
        app.require(
            &subject,
            if stays { Action::Annotate } else { Action::Move },
            Resource::Material(&material, record),
        )
    })?;
    let others = app.read_state(|view| {
        case_with_number(view, &team, &accession)?.map_or(Ok(Vec::new()), |case| scans_of(view, &case))
    })?;
    let relation =
        relation_to(&NumberReader::of_rule(&stored_rule(&app, &team)?), &accession, &others, &material, &record);
    let filing = Filing {
        material,
        from: record.spec.terms.case,
        team,
        accession,
        created_by: app.recorded_name(&caller)?,
        scan: None,
        relation,
    };
    app.group.propose_by(by, Command::Intake(IntakeCommand::File(Box::new(filing)))).await?.into_result()?;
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
        let reader = NumberReader::of_case(snapshot.view, &case)?;
        let mut files: Vec<_> =
            query.names.into_iter().map(|name| (reader.text(NumberSource::Name, &name), name)).collect();
        for id in &query.materials {
            if let Some(record) = snapshot.view.get_record::<Materials>(id)?
                && subject.may(snapshot.view, Action::Read, Resource::Material(id, &record))?
            {
                files.push((reader.slide(&record), record.spec.name));
            }
        }
        Ok(axum::Json(
            files
                .into_iter()
                .filter_map(|(readings, name)| {
                    Some(Mismatch { name, reading: reader.contradiction(&case.name, &readings)? })
                })
                .collect(),
        ))
    })
    .await
}

pub(super) async fn slide(State(app): Shared, Path(id): Path<MaterialId>) -> Result<axum::Json<SlideIntake>, Problem> {
    app.material(&id).await?;
    app.read_state(|view| slide_intake(view, &id)).map(axum::Json)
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
    let found = match (&accession, barcode.as_ref().or(slide.as_ref())) {
        (Some(_), _) => Vec::new(),
        (None, Some(code)) => {
            let words: Vec<_> = code.split(|one: char| !one.is_alphanumeric()).take(SEARCH_WORDS_MAX).collect();
            slides(&app, &caller, vec![MaterialSearch { q: Some(words.join(" ")), ..newest(SLIDES_MAX) }]).await?
        }
        (None, None) => return Err(validate::bad_request("give 'accession' or 'barcode'")),
    };
    // Without a number, a piece of a name such as A1 would match some other patient's slide.
    let query = LookupQuery { barcode: barcode.or(slide.clone().filter(|_| accession.is_none())), accession, slide };
    let cases = found.into_iter().filter_map(|(_, record)| record.spec.terms.case).collect();
    app.scan(move |snapshot| lookup::find(snapshot.view, &subject, &query, cases)).await.map(axum::Json)
}
