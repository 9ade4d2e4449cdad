//! `cases consult`, and what other commands say about intake.

use crate::{
    commands::{
        Context,
        arguments::{names, password_input},
        materials::find::parse_variant,
        shares::confirm_contents,
    },
    terminal::{note, time},
};
use clap::Args;
use microtome_proto::{
    CaseId, MaterialId, Timestamp,
    account::{Case, Confidential},
    consultation::CreateConsultation,
    intake::{Mismatch, MismatchQuery, SLIDES_MAX},
    link_contents::PreviewLink,
    material::Material,
    redaction::Redaction,
    share::ShareTarget,
};
use std::path::PathBuf;

/// How far this computer's clock may be ahead of the cluster's without a false warning.
const CLOCK_TOLERANCE_MS: u64 = 600_000;

/// Asks a person before files go into a case that they do not name. A script only gets the warning.
pub(crate) async fn confirm_mismatches(context: &Context, case: &CaseId, query: &MismatchQuery) -> anyhow::Result<()> {
    // A sender may not be allowed to ask, and the cards show a mismatch anyway.
    let found = context.client.mismatches(case, query).await.unwrap_or_default();
    for Mismatch { name, reading } in &found {
        note(&format!("{name} seems to belong to {}: it will be marked as naming another case", reading.accession));
    }
    anyhow::ensure!(found.is_empty() || context.terminal.goes_on()?, "nothing was filed");
    Ok(())
}

#[derive(Debug, Args)]
pub(crate) struct ConsultArgs {
    /// Case name or ID
    case: String,
    /// Whom the link is for
    #[arg(long)]
    label: Option<String>,
    /// Your question for the guest; --hide removes nothing from this text
    #[arg(long)]
    question: Option<String>,
    /// Days until the link ends, at most 90
    #[arg(long, default_value_t = 7)]
    days: u32,
    /// What to hide: nothing, label or identifiers [default: identifiers]
    #[arg(long, value_parser = parse_variant::<Redaction>)]
    hide: Option<Redaction>,
    /// Show this plain picture although the link hides something; check that it shows no label. Can be repeated
    #[arg(long = "include-picture", value_name = "MATERIAL")]
    pictures: Vec<MaterialId>,
    /// Ask the guest for the passcode in this file
    #[arg(long, value_name = "FILE")]
    passcode_file: Option<PathBuf>,
    /// Let the guest download the files
    #[arg(long)]
    downloads: bool,
    /// Let the guest see annotations and add their own
    #[arg(long)]
    annotate: bool,
    /// Also show the names, comments and authors of annotations; --hide removes nothing from these
    #[arg(long, requires = "annotate")]
    show_comments: bool,
}

pub(crate) async fn consult(context: &Context, options: ConsultArgs) -> anyhow::Result<()> {
    let ConsultArgs { case, label, question, days, hide, pictures, passcode_file, downloads, annotate, show_comments } =
        options;
    let passcode = passcode_file.map(|file| password_input::get(Some(&file), "")).transpose()?.map(Confidential);
    let case = names::case(context, &case).await?;
    let preview = PreviewLink { target: ShareTarget::Case(case.clone()), hide, pictures, consultation: true };
    confirm_contents(context, &preview).await?;
    let new = CreateConsultation {
        expires_in_s: u64::from(days) * 86_400,
        label,
        hide,
        passcode,
        downloads,
        annotates: annotate,
        question,
        comments: show_comments,
        pictures: preview.pictures,
    };
    let created = context.client.create_consultation(&case, &new).await?;
    let wanted_end = Timestamp::now().plus_millis(new.expires_in_s * 1_000);
    if created.expires_at.plus_millis(CLOCK_TOLERANCE_MS) < wanted_end {
        note(&format!(
            "this link ends early, at {}, when your token expires: for a longer time, log in",
            time(created.expires_at)
        ));
    }
    if context.terminal.json {
        return context.terminal.document(&created);
    }
    context.terminal.line(&context.client.page_url_for_others(&created.path.0).await)
}

/// Call it after a case has lost its number.
pub(crate) async fn warn_of_free_number(context: &Context, former: &Case) {
    if context.client.intake_rule(&former.team).await.is_ok_and(|rule| rule.from_members || !rule.spaces.is_empty()) {
        note(&format!(
            "the next slide with the number {} will open a new case, unless another has that number",
            former.name
        ));
    }
}

/// Names the slides among a case's files that are marked. Who may not ask sees no case either.
pub(crate) async fn note_mismatches(context: &Context, case: &CaseId, files: &[Material]) {
    for some in files.chunks(SLIDES_MAX) {
        let materials = some.iter().filter(|file| file.origin.is_none()).map(|file| file.id.clone()).collect();
        for Mismatch { name, reading } in
            context.client.mismatches(case, &MismatchQuery { names: Vec::new(), materials }).await.unwrap_or_default()
        {
            note(&format!("{name} names another case: it seems to belong to {}", reading.accession));
        }
    }
}
