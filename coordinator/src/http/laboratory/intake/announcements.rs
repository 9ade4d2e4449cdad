//! Takes an information system's word on the slides of a case.

use crate::{
    core::{
        data::commands::{command::Command, intake::IntakeCommand, outcome::Outcome},
        laboratory::intake::announcements::{progress, slide_key},
    },
    http::{
        Shared,
        access::RequestActor,
        safekeeping::audit::clinical_data::{READ_CASE, Reader},
        validate,
    },
};
use axum::{Extension, extract::State};
use microtome_incoming_http::{
    auth::Caller,
    extract::{Json, Path},
};
use microtome_proto::{
    CaseId, Code, Problem, TeamId,
    announcement::{AnnouncedCase, Announcement},
    case_number::number_key,
    intake::{NEEDS_A_CASE, SLIDES_MAX},
};
use std::collections::BTreeSet;

fn check(announcement: &Announcement) -> Result<(), Problem> {
    let Announcement { accession, patient_id, slides, .. } = announcement;
    validate::name("accession", accession)?;
    if number_key(accession) == number_key(NEEDS_A_CASE) {
        return Err(validate::bad_request(format!("'{NEEDS_A_CASE}' is no accession number")));
    }
    if slides.len() > SLIDES_MAX {
        return Err(validate::bad_request(format!(
            "{} slides are announced: a case has at most {SLIDES_MAX}",
            slides.len()
        )));
    }
    let mut keys = BTreeSet::new();
    for slide in slides {
        let barcode = &slide.barcode;
        validate::name("barcode", barcode)?;
        if !barcode.contains(char::is_alphanumeric) {
            return Err(validate::bad_request(format!("the barcode '{barcode}' has no letter or digit")));
        }
        for text in [&slide.part, &slide.block, &slide.stain].into_iter().flatten() {
            validate::name("part, block or stain", text)?;
        }
        if !keys.insert(slide_key(slide)) {
            return Err(validate::bad_request(format!(
                "two slides have the barcode '{barcode}' and the same stain, so their scans could not be told apart"
            )));
        }
    }
    patient_id.iter().try_for_each(|id| validate::name("patient_id", id))
}

/// Information systems pad their fields, and leave unknown ones empty.
fn tidy(announcement: &mut Announcement) {
    let trim = |field: &mut Option<String>| {
        *field = field.as_deref().map(str::trim).filter(|text| !text.is_empty()).map(str::to_owned);
    };
    announcement.accession = announcement.accession.trim().to_owned();
    trim(&mut announcement.patient_id);
    for slide in &mut announcement.slides {
        // GS1 separates its fields with a control character.
        slide.barcode = slide.barcode.replace(char::is_control, " ").trim().to_owned();
        [&mut slide.part, &mut slide.block, &mut slide.stain].into_iter().for_each(trim);
    }
}

pub(super) async fn announce(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    RequestActor(by): RequestActor,
    Path(team): Path<TeamId>,
    Json(mut announcement): Json<Announcement>,
) -> Result<axum::Json<AnnouncedCase>, Problem> {
    tidy(&mut announcement);
    check(&announcement)?;
    let command = IntakeCommand::Announce { team, announcement, created_by: app.recorded_name(&caller)? };
    let Outcome::Case { case } = app.group.propose_by(by, Command::Intake(command)).await?.into_result()? else {
        return Err(Problem::new(Code::Internal, "the announcement has no case"));
    };
    app.read_state(|view| progress(view, &case)).map(axum::Json)
}

pub(super) async fn show(
    State(app): Shared,
    reader: Reader,
    Path(case): Path<CaseId>,
) -> Result<axum::Json<AnnouncedCase>, Problem> {
    let shown = app.scan(move |snapshot| progress(snapshot.view, &case)).await?;
    if shown.announced.is_some() {
        reader.got_all(READ_CASE, [shown.case.as_str()]);
    }
    Ok(axum::Json(shown))
}
