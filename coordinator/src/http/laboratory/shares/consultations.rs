//! Consultations: shares of a case that open in the viewer. The link, with its passcode, is exchanged for the share's
//! token. Both travel in bodies, which no proxy logs.

use super::{
    contents,
    links::{ended_link, local_share, token_hash},
};
use crate::{
    core::{
        data::{
            commands::{
                annotations::AnnotationEdits, command::Command, shares::ShareCommand, worklist::WorklistCommand,
            },
            records::{
                actor::Actor,
                annotations::{Annotations, AnnotationsById},
                cases::Cases,
                shares::{ConsultationTerms, ShareRecord, Shares},
                worklist::{NoteContent, Topic},
            },
            state::reader::TableReader as _,
        },
        laboratory::{
            annotations::pages,
            intake::case_files::is_waiting_list,
            shares::{
                consultations::{self, OpenConsultation},
                validity::policy,
            },
        },
        people::access::Action,
    },
    http::{
        App, Shared,
        access::{RequestActor, Requires, forbidden},
        laboratory::annotations,
        leader_forwarding,
        openapi::{
            common::idempotency_key,
            route_declaration::{ApiTag, Operation},
        },
        people::teams::routes::case,
        repeatable_request::{RepeatableRequest, has_ended},
        safekeeping::audit::clinical_data::{Gives, READ_ANNOTATIONS, READ_CASE, Reader},
        validate,
    },
};
use axum::{
    Extension,
    extract::State,
    http::{HeaderMap, StatusCode, request::Parts},
};
use microtome_incoming_http::{
    auth::Caller,
    extract::{Json, Path},
};
use microtome_proto::{
    CaseId, Code, MaterialId, Problem, ShareId, Timestamp,
    account::Confidential,
    annotation::{AnnotationPage, ChangedAnnotations},
    consultation::{
        CONSULTATION_S_MAX, Consultation, ConsultationKey, CreateConsultation, CreatedConsultation, GuestAnnotations,
        GuestOpinion, OPINIONS_MAX, SentConsultation, UnlockConsultation,
    },
    internal::SharedPath,
    limits::PASSWORD_LEN_MAX,
    link_contents::HIDDEN_BY_DEFAULT,
    share::ShareTarget,
};
use serde_json::json;
use std::sync::Arc;

const PASSCODE_LEN_MIN: usize = 6;

pub(crate) fn api_tag() -> ApiTag {
    const ERRORS: &[Code] =
        &[Code::TokenRevoked, Code::NotFound, Code::Forbidden, Code::WrongLogin, Code::TooManyRequests];
    let guest = json!({ "key": "share-0123456789abc.secret", "slide": "a.svs" });
    let operations = vec![
        Operation::post("/v1/cases/{id}/consultations", "createConsultation", "Creates a consultation on a case")
            .handler(Requires::Case(Action::Delegate), Gives::Names, create)
            .text("One that would show no slide is refused with `conflict`.")
            .with([case(), idempotency_key()])
            .example(json!({ "expires_in_s": 604_800 }))
            .returns(201, "The link. It is listed and ended like any grant.")
            .errors(&[Code::NotFound, Code::Conflict, Code::Upgrading]),
        Operation::get(
            "/v1/cases/{id}/consultations",
            "listConsultations",
            "Lists the working consultations of a case",
        )
        .handler(Requires::Case(Action::Annotate), Gives::Recorded, list_sent)
        .with([case()])
        .returns(200, "The consultations, without their links.")
        .errors(&[Code::NotFound]),
        Operation::post("/v1/consultation/opinions", "sendOpinion", "Sends a guest's opinion")
            .handler(Requires::Nothing, Gives::Nothing, send_opinion)
            .example(json!({ "key": guest["key"], "text": "The margin is free." }))
            .returns_empty(204, "It is a note on the case, and the link's sender has a notice.")
            .errors(&[Code::TokenRevoked, Code::NotFound, Code::Conflict]),
        Operation::post("/v1/consultation/unlock", "unlockConsultation", "Exchanges a link and passcode for a key")
            .handler(Requires::Nothing, Gives::Nothing, unlock)
            .example(json!({ "link": "share-0123456789abc.secret" }))
            .returns(200, "The key.")
            .errors(ERRORS),
        Operation::post("/v1/consultation/case", "showConsultation", "Shows a case to its guest")
            .handler(Requires::Nothing, Gives::Recorded, show)
            .example(json!({ "key": guest["key"] }))
            .returns(200, "The case.")
            .errors(ERRORS),
        Operation::post("/v1/consultation/annotations", "listGuestAnnotations", "Lists annotations for a guest")
            .handler(Requires::Nothing, Gives::Recorded, list)
            .example(guest.clone())
            .returns(200, "One page.")
            .errors(ERRORS),
        Operation::post("/v1/consultation/changes", "changeGuestAnnotations", "Changes a guest's own annotations")
            .handler(Requires::Nothing, Gives::Nothing, change)
            .example(guest)
            .returns(200, "The new versions.")
            .errors(ERRORS),
    ];
    ApiTag { name: "Consultations", text: "Links that open a case for a guest.", operations }
}

async fn create(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    RequestActor(by): RequestActor,
    Path(case): Path<CaseId>,
    headers: HeaderMap,
    Json(new): Json<CreateConsultation>,
) -> Result<(StatusCode, axum::Json<CreatedConsultation>), Problem> {
    if !(1..=CONSULTATION_S_MAX).contains(&new.expires_in_s) {
        return Err(validate::bad_request(format!(
            "a consultation lasts at most {} days",
            CONSULTATION_S_MAX / 86_400
        )));
    }
    new.label.as_deref().map(|label| validate::name("label", label)).transpose()?;
    new.question.as_deref().map(|text| validate::prose("a question", text)).transpose()?;
    let passcode = match new.passcode.as_ref().map(|code| code.0.trim()) {
        Some(code) if (PASSCODE_LEN_MIN..=PASSWORD_LEN_MAX).contains(&code.len()) => {
            Some(app.passwords.hash(code).await?)
        }
        Some(_) => {
            return Err(validate::bad_request(format!(
                "a passcode has {PASSCODE_LEN_MIN} to {PASSWORD_LEN_MAX} characters"
            )));
        }
        None => None,
    };
    if app.read_state(|view| view.get_record::<Cases>(&case))?.is_none_or(|record| is_waiting_list(&record)) {
        return Err(validate::bad_request(format!("{case} is not one patient's case: file its slides first")));
    }
    // The state keeps a hash of the content. With the key in it, which only the client has, it tells no passcode.
    let content = json!(["consultation", case, new, validate::idempotency_key(&headers)?]);
    let mut request = RepeatableRequest::begin(&app, &caller, &headers, content).await?;
    let id = ShareId::from_random(request.random() as u64);
    let link = format!("{id}.{:032x}", request.random());
    let terms = ConsultationTerms {
        passcode,
        downloads: new.downloads,
        annotates: new.annotates,
        question: new.question,
        comments: new.comments,
    };
    let mut record = ShareRecord {
        is_guest_link: true,
        hide: new.hide.unwrap_or(HIDDEN_BY_DEFAULT),
        pictures: contents::included_pictures(&app, new.pictures)?,
        label: new.label,
        consultation: Some(terms),
        ..app.new_share(&caller, ShareTarget::Case(case), new.expires_in_s)?
    };
    record.token_hash = token_hash(&record.consultation_key(&id, &link));
    let subject = app.subject(&caller)?;
    app.read_state(|view| policy(view, &subject, &record))??;
    let contents = Some(contents::check_new_link(&app, &record).await?);
    let command = ShareCommand::Create { share: id.clone(), record: Box::new(record) };
    request.propose(&app, by, Command::Share(command)).await?;
    let expires_at = app.read_state(|view| view.get_record::<Shares>(&id))?.ok_or_else(has_ended)?.expires_at;
    let path = Confidential(format!("/consult#{link}"));
    Ok((StatusCode::CREATED, axum::Json(CreatedConsultation { id, path, expires_at, contents })))
}

fn ended() -> Problem {
    ended_link("this link has expired, was ended or is incomplete: ask for a new one")
}

async fn unlock(
    State(app): Shared,
    parts: Parts,
    Json(given): Json<UnlockConsultation>,
) -> Result<axum::Json<ConsultationKey>, Problem> {
    let link = &given.link.0;
    let id = link.split_once('.').and_then(|(id, _)| id.parse().ok()).ok_or_else(ended)?;
    let record = app.read(|snapshot| snapshot.view.get_record::<Shares>(&id)).await?.ok_or_else(ended)?;
    // A wrong link gives a wrong key.
    let key = Confidential(record.consultation_key(&id, link));
    if let Some(hash) = &valid(&app, &key).await?.terms.passcode {
        let code = given
            .passcode
            .filter(|code| code.0.len() <= PASSWORD_LEN_MAX)
            .ok_or_else(|| Problem::new(Code::WrongLogin, "this link needs its passcode"))?;
        let address = leader_forwarding::verified_peer(&app, &parts).await;
        app.verify_password(id.as_str(), &address, &Confidential(code.0.trim().to_owned()), Some(hash)).await?;
    }
    Ok(axum::Json(ConsultationKey { key }))
}

async fn valid(app: &App, key: &Confidential) -> Result<OpenConsultation, Problem> {
    app.group.linearize_by_lease().await?;
    let share = local_share(app, &SharedPath { token: key.clone(), path: String::new(), alias: None })?;
    OpenConsultation::of(share).ok_or_else(ended)
}

async fn guest_reader(app: &Arc<App>, parts: &Parts, open: &OpenConsultation) -> Reader {
    Reader::of_link(app, &open.share, leader_forwarding::verified_peer(app, parts).await)
}

async fn show(
    State(app): Shared,
    parts: Parts,
    Json(ConsultationKey { key }): Json<ConsultationKey>,
) -> Result<axum::Json<Consultation>, Problem> {
    let open = valid(&app, &key).await?;
    app.record_use(&open.share).await?;
    guest_reader(&app, &parts, &open).await.got_all(READ_CASE, [open.case.as_str()]);
    app.scan(move |snapshot| Ok(axum::Json(open.show(snapshot.view)?))).await
}

async fn list_sent(
    State(app): Shared,
    reader: Reader,
    Path(case): Path<CaseId>,
) -> Result<axum::Json<Vec<SentConsultation>>, Problem> {
    let id = case.clone();
    let sent = app.scan(move |snapshot| consultations::of_case(snapshot.view, &id, Timestamp::now())).await?;
    if !sent.is_empty() {
        reader.got_all(READ_CASE, [case.as_str()]);
    }
    Ok(axum::Json(sent))
}

async fn send_opinion(
    State(app): Shared,
    parts: Parts,
    Json(opinion): Json<GuestOpinion>,
) -> Result<StatusCode, Problem> {
    let open = valid(&app, &opinion.key).await?;
    validate::prose("an opinion", &opinion.text)?;
    let earlier = app.read_state(|view| open.opinions(view))?;
    if earlier.last() == Some(&opinion.text) {
        return Ok(StatusCode::NO_CONTENT);
    }
    if earlier.len() >= OPINIONS_MAX {
        return Err(Problem::new(
            Code::Conflict,
            format!("this link has sent {OPINIONS_MAX} opinions: ask for a new one"),
        ));
    }
    let content = app.read_state(|view| open.note(view, opinion.text, None))?;
    add_note(&app, &parts, Topic::Case(open.case), content).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn add_note(app: &App, parts: &Parts, topic: Topic, content: NoteContent) -> Result<(), Problem> {
    let by =
        Actor { name: content.by.clone(), user: None, address: leader_forwarding::verified_peer(app, parts).await };
    app.group
        .propose_by(Some(by), Command::Worklist(WorklistCommand::AddNote { topic, content }))
        .await?
        .into_result()
        .map(drop)
}

async fn annotated(app: &App, request: &GuestAnnotations) -> Result<(OpenConsultation, MaterialId), Problem> {
    let open = valid(app, &request.key).await?;
    if !open.terms.annotates {
        return Err(forbidden("this link does not include annotations"));
    }
    let found = app.read_state(|view| open.share.material_at(view, &request.slide))?;
    Ok((open, found.ok_or_else(|| Problem::new(Code::NotFound, "the case has no such slide"))?.0))
}

async fn list(
    State(app): Shared,
    parts: Parts,
    Json(request): Json<GuestAnnotations>,
) -> Result<axum::Json<AnnotationPage>, Problem> {
    let (open, id) = annotated(&app, &request).await?;
    let mut page = app.read_state(|view| pages::page::<Annotations>(view, &id, request.since, true))?;
    open.hide_texts(&mut page.items);
    if !page.items.is_empty() {
        guest_reader(&app, &parts, &open).await.got_all(READ_ANNOTATIONS, [id.as_str()]);
    }
    annotations::handlers::repaired_page(page).await
}

async fn change(
    State(app): Shared,
    parts: Parts,
    Json(request): Json<GuestAnnotations>,
) -> Result<axum::Json<ChangedAnnotations>, Problem> {
    let (open, material) = annotated(&app, &request).await?;
    let author = open.author();
    let mut edits = annotations::handlers::validated_all(request.changes)?;
    for edit in &mut edits {
        let stored = app.read_state(|view| {
            let version = view.get_record::<AnnotationsById>(&(material.clone(), edit.id.clone()))?;
            version.map_or(Ok(None), |version| view.get_record::<Annotations>(&(material.clone(), version)))
        })?;
        // That makes it a conflict, in which the team's annotation stays.
        if stored.is_none_or(|stored| stored.created_by != author) {
            edit.replaces = None;
        }
    }
    let by = Actor {
        name: open.share.id.to_string(),
        user: None,
        address: leader_forwarding::verified_peer(&app, &parts).await,
    };
    let drawn = edits.iter().find(|edit| edit.feature.is_some()).map(|edit| edit.id.clone());
    let topic = Topic::Material(material.clone());
    let versions = annotations::handlers::propose(&app, Some(by), AnnotationEdits { material, author, edits }).await?;
    if drawn.is_some()
        && versions.iter().any(Option::is_some)
        && !app.read_state(|view| open.has_waiting_note(view, &topic))?
    {
        let content =
            app.read_state(|view| open.note(view, "The guest has annotated this slide.".to_owned(), drawn))?;
        // The annotations are stored, so the request must not fail. The next change tries again.
        if let Err(problem) = add_note(&app, &parts, topic, content).await {
            tracing::warn!(%problem, "cannot tell a consultation's sender of new annotations");
        }
    }
    Ok(axum::Json(ChangedAnnotations { versions }))
}
