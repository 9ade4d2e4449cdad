//! Tells the maker of a link or consultation what it leaves out, and refuses one that would show nothing.

use super::handlers::{require_target, stored_target};
use crate::{
    control::upload_inspections,
    core::{
        data::records::shares::{ConsultationTerms, ShareRecord},
        laboratory::shares::{browsing, validity::ValidShare},
        people::access::{Action, Subject},
    },
    http::{
        App, Shared,
        access::{Requires, forbidden},
        openapi::route_declaration::Operation,
        safekeeping::audit::clinical_data::Gives,
        validate,
    },
};
use axum::{Extension, extract::State};
use microtome_incoming_http::{auth::Caller, extract::Json};
use microtome_proto::{
    Code, MaterialId, Problem, ShareId, Timestamp,
    link_contents::{HIDDEN_BY_DEFAULT, INCLUDED_PICTURES_MAX, LeftOutReason, LinkContents, PreviewLink},
    share::ShareTarget,
};
use serde_json::json;

/// Files that a refusal names.
const NAMED_IN_REFUSAL_MAX: usize = 5;

pub(super) fn route() -> Operation {
    Operation::post("/v1/link/preview", "previewLink", "Tells what a link would leave out")
        .handler(Requires::Cluster(Action::Delegate), Gives::Names, preview)
        .text("It takes the same rights as making the link or consultation, and makes nothing.")
        .example(json!({ "target": { "space": "lab" } }))
        .returns(200, "What the link would have now.")
        .errors(&[Code::NotFound])
}

async fn preview(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
    Json(asked): Json<PreviewLink>,
) -> Result<axum::Json<LinkContents>, Problem> {
    let target = stored_target(&app, &caller, asked.target, None)?;
    if asked.consultation && !matches!(target, ShareTarget::Case(_)) {
        return Err(validate::bad_request(format!("a consultation is about a case, and not about {target}")));
    }
    let mut record = app.new_share(&caller, target, 0)?;
    record.hide = asked.hide.unwrap_or(HIDDEN_BY_DEFAULT);
    record.pictures = included_pictures(&app, asked.pictures)?;
    if asked.consultation {
        record.is_guest_link = true;
        record.consultation = Some(ConsultationTerms::default());
    }
    require_target(&app, &subject, &record).await?;
    contents(&app, unsaved_link(&app, &record)?).await.map(axum::Json)
}

pub(super) fn included_pictures(app: &App, mut pictures: Vec<MaterialId>) -> Result<Vec<MaterialId>, Problem> {
    if pictures.len() > INCLUDED_PICTURES_MAX {
        return Err(validate::bad_request(format!(
            "a link includes at most {INCLUDED_PICTURES_MAX} pictures: give out more with a link that hides nothing"
        )));
    }
    app.use_original_ids(&mut pictures)?;
    pictures.sort();
    pictures.dedup();
    Ok(pictures)
}

/// Returns what a new link has, unless it cannot show what its maker has asked for.
pub(super) async fn check_new_link(app: &App, record: &ShareRecord) -> Result<LinkContents, Problem> {
    let link = unsaved_link(app, record)?;
    if record.annotations && !app.read_state(|view| link.shows_annotations(view))? {
        return Err(forbidden(&format!("you may not read the annotations of {}, so your link cannot", record.target)));
    }
    let contents = contents(app, link).await?;
    if contents.files == 0 {
        return Err(shows_nothing(&record.target, &contents));
    }
    Ok(contents)
}

fn unsaved_link(app: &App, record: &ShareRecord) -> Result<ValidShare, Problem> {
    let id = ShareId::from_random(0);
    let link = app.read_state(|view| browsing::as_link(view, &id, record.clone(), Timestamp::now()))?;
    link.ok_or_else(|| forbidden(&format!("you may not share {} now", record.target)))
}

async fn contents(app: &App, link: ValidShare) -> Result<LinkContents, Problem> {
    if !link.hide.is_nothing() || matches!(link.record.target, ShareTarget::Case(_)) {
        upload_inspections::catch_up(&app.control).await;
    }
    if let Some(id) = app.read_state(|view| link.refused_picture(view))? {
        return Err(validate::bad_request(format!(
            "{id} cannot be included: it is not a picture in {} that you may give out",
            link.record.target
        )));
    }
    app.scan(move |snapshot| link.contents(snapshot.view)).await
}

fn shows_nothing(target: &ShareTarget, contents: &LinkContents) -> Problem {
    if contents.left_out == 0 {
        let detail = format!("the link would show nothing, because {target} has no complete file");
        return Problem { way_out: "Store the files first.".to_owned(), ..Problem::new(Code::Conflict, detail) };
    }
    let mut reasons: Vec<_> =
        contents.left_out_files.iter().take(NAMED_IN_REFUSAL_MAX).map(ToString::to_string).collect();
    let others = contents.left_out - reasons.len() as u64;
    if others > 0 {
        reasons.push(format!("{others} not named here"));
    }
    let detail =
        format!("the link would show nothing, because it leaves out every file of {target} ({})", reasons.join("; "));
    if contents.left_out_files.iter().any(|file| file.reason == LeftOutReason::NotReadYet) {
        // Clients try again by themselves, so a script can share what it has just stored or served.
        let way_out = "Try again once the new files have been read, or make a share link that hides nothing.";
        return Problem { way_out: way_out.to_owned(), ..Problem::new(Code::NotReady, detail) };
    }
    let way_out = "Include single pictures, or make a share link that hides nothing.";
    Problem { way_out: way_out.to_owned(), ..Problem::new(Code::Conflict, detail) }
}
