//! Consultations: shares of a case that open in the viewer. The link, with its passcode, is exchanged for the share's
//! token. Both travel in bodies, which no proxy logs.

use super::links::{local_share, token_hash};
use crate::{
    core::{
        access::Action,
        accounts::records::Cases,
        annotations::{
            self,
            commands::AnnotationEdits,
            records::{Annotations, AnnotationsById},
        },
        command::{Actor, Command},
        intake::{case_check::objections, views::is_waiting_list},
        shares::{
            commands::ShareCommand,
            records::{ConsultationTerms, ShareRecord, Shares},
            views::{ValidShare, policy},
        },
        state::reader::TableReader as _,
    },
    http::{
        App, Shared,
        access::{RequestActor, Requires, forbidden},
        annotations::handlers as annotating,
        leader_forwarding,
        openapi::route_declaration::{ApiTag, Operation},
        teams::routes::case,
        validate,
    },
};
use axum::{
    Extension,
    extract::State,
    http::{StatusCode, request::Parts},
};
use microtome_proto::{
    CaseId, Code, Extended, MaterialId, Problem, ShareId,
    account::Confidential,
    annotation::{AnnotationPage, ChangedAnnotations},
    consultation::{
        CONSULTATION_S_MAX, Consultation, ConsultationKey, ConsultedSlide, ConsultedSlideAdditions, CreateConsultation,
        CreatedConsultation, GuestAnnotations, UnlockConsultation,
    },
    internal::SharedPath,
    limits::PASSWORD_LEN_MAX,
    redaction::Redaction,
    share::ShareTarget,
};
use microtome_server::{
    auth::Caller,
    extract::{Json, Path},
};
use serde_json::json;

const PASSCODE_LEN_MIN: usize = 6;

pub(crate) fn api_tag() -> ApiTag {
    const ERRORS: &[Code] =
        &[Code::TokenRevoked, Code::NotFound, Code::Forbidden, Code::WrongLogin, Code::TooManyRequests];
    let guest = json!({ "key": "share-0123456789abc.secret", "slide": "a.svs" });
    let operations = vec![
        Operation::post("/v1/cases/{id}/consultations", "createConsultation", "Creates a guest link to a case")
            .handler(Requires::Case(Action::Delegate), create)
            .with([case()])
            .example(json!({ "expires_in_s": 604_800 }))
            .returns(201, "The link. It is listed and ended like any grant.")
            .errors(&[Code::NotFound, Code::Conflict, Code::Upgrading]),
        Operation::post("/v1/consultation/unlock", "unlockConsultation", "Exchanges a link and passcode for a key")
            .handler(Requires::Nothing, unlock)
            .example(json!({ "link": "share-0123456789abc.secret" }))
            .returns(200, "The key.")
            .errors(ERRORS),
        Operation::post("/v1/consultation/case", "showConsultation", "Shows a case to its guest")
            .handler(Requires::Nothing, show)
            .example(json!({ "key": guest["key"] }))
            .returns(200, "The case.")
            .errors(ERRORS),
        Operation::post("/v1/consultation/annotations", "listGuestAnnotations", "Lists annotations for a guest")
            .handler(Requires::Nothing, list)
            .example(guest.clone())
            .returns(200, "One page.")
            .errors(ERRORS),
        Operation::post("/v1/consultation/changes", "changeGuestAnnotations", "Changes a guest's own annotations")
            .handler(Requires::Nothing, change)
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
    Json(new): Json<CreateConsultation>,
) -> Result<(StatusCode, axum::Json<CreatedConsultation>), Problem> {
    if !(1..=CONSULTATION_S_MAX).contains(&new.expires_in_s) {
        return Err(validate::bad_request(format!(
            "a consultation lasts at most {} days",
            CONSULTATION_S_MAX / 86_400
        )));
    }
    new.label.as_deref().map(|label| validate::name("label", label)).transpose()?;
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
    let id = ShareId::from_random(rand::random());
    let link = format!("{id}.{:032x}", rand::random::<u128>());
    let terms = ConsultationTerms { passcode, downloads: new.downloads, annotates: new.annotates };
    let mut record = ShareRecord {
        is_guest_link: true,
        hide: new.hide.unwrap_or(Redaction::Identifiers),
        label: new.label,
        consultation: Some(terms),
        ..app.new_share(&caller, ShareTarget::Case(case), new.expires_in_s)?
    };
    record.token_hash = token_hash(&record.consultation_key(&id, &link));
    let (expires_at, subject) = (record.expires_at, app.subject(&caller)?);
    app.read_state(|view| policy(view, &subject, &record))??;
    app.group
        .propose_by(by, Command::Share(ShareCommand::Create { share: id.clone(), record: Box::new(record) }))
        .await?
        .into_result()?;
    Ok((
        StatusCode::CREATED,
        axum::Json(CreatedConsultation { id, path: Confidential(format!("/consult#{link}")), expires_at }),
    ))
}

fn ended() -> Problem {
    Problem::new(Code::TokenRevoked, "this link has expired, was ended or is incomplete: ask for a new one")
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
    if let Some(hash) = &valid(&app, &key).await?.1.passcode {
        let code = given
            .passcode
            .filter(|code| code.0.len() <= PASSWORD_LEN_MAX)
            .ok_or_else(|| Problem::new(Code::WrongLogin, "this link needs its passcode"))?;
        let address = leader_forwarding::verified_peer(&app, &parts).await;
        app.verify_password(id.as_str(), &address, &Confidential(code.0.trim().to_owned()), Some(hash)).await?;
    }
    Ok(axum::Json(ConsultationKey { key }))
}

async fn valid(app: &App, key: &Confidential) -> Result<(ValidShare, ConsultationTerms), Problem> {
    app.group.linearize_by_lease().await?;
    let share = local_share(app, &SharedPath { token: key.clone(), path: String::new(), alias: None })?;
    share.record.consultation.clone().map(|terms| (share, terms)).ok_or_else(ended)
}

async fn show(
    State(app): Shared,
    Json(ConsultationKey { key }): Json<ConsultationKey>,
) -> Result<axum::Json<Consultation<Extended<ConsultedSlide, ConsultedSlideAdditions>>>, Problem> {
    let (share, ConsultationTerms { downloads, annotates, .. }) = valid(&app, &key).await?;
    app.record_use(&share).await?;
    app.scan(move |snapshot| {
        let mut found: Vec<_> =
            share.by_name(snapshot.view)?.into_iter().filter(|(_, (_, record))| record.is_scan()).collect();
        found.sort_by_cached_key(|(_, (_, record))| record.spec.name.to_lowercase());
        let mut shown = Consultation {
            name: "Consultation".to_owned(),
            slides: Vec::new(),
            downloads,
            annotates,
            expires_at: share.record.expires_at,
        };
        let objections = objections(snapshot.view, found.iter().map(|(_, slide)| slide))?;
        for (name, slide) in found {
            let mut added = ConsultedSlideAdditions::default();
            added.mismatch = objections.contains_key(&slide.0);
            let shared = share.show(snapshot.view, &slide)?;
            shown.slides.push(Extended::new(ConsultedSlide { id: shared.shown_id(), name }, added));
            if let Some(case) = shared.case.filter(|_| share.hide != Redaction::Identifiers) {
                shown.name = case.name;
            }
        }
        Ok(axum::Json(shown))
    })
    .await
}

async fn annotated(app: &App, request: &GuestAnnotations) -> Result<(ValidShare, MaterialId), Problem> {
    let (share, terms) = valid(app, &request.key).await?;
    if !terms.annotates {
        return Err(forbidden("this link does not include annotations"));
    }
    let found = app.read_state(|view| share.material_at(view, &request.slide))?;
    Ok((share, found.ok_or_else(|| Problem::new(Code::NotFound, "the case has no such slide"))?.0))
}

async fn list(
    State(app): Shared,
    Json(request): Json<GuestAnnotations>,
) -> Result<axum::Json<AnnotationPage>, Problem> {
    let (_, id) = annotated(&app, &request).await?;
    annotating::repaired_page(
        app.read_state(|view| annotations::views::page::<Annotations>(view, &id, request.since, true))?,
    )
    .await
}

async fn change(
    State(app): Shared,
    parts: Parts,
    Json(request): Json<GuestAnnotations>,
) -> Result<axum::Json<ChangedAnnotations>, Problem> {
    let (share, material) = annotated(&app, &request).await?;
    let author = format!("{} (guest {})", share.record.label.as_deref().unwrap_or("Consultant"), share.id);
    let mut edits = annotating::validated_all(request.changes)?;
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
    let by = Actor { name: share.id.to_string(), address: leader_forwarding::verified_peer(&app, &parts).await };
    Ok(axum::Json(ChangedAnnotations {
        versions: annotating::propose(&app, Some(by), AnnotationEdits { material, author, edits }).await?,
    }))
}
