//! `cases intake` and `cases consult`.

use crate::{
    commands::{
        Context,
        arguments::{names, password_input},
        materials::find::parse_variant,
    },
    terminal::note,
};
use clap::Args;
use comfy_table::Cell;
use microtome_proto::{
    CaseId,
    account::Confidential,
    consultation::CreateConsultation,
    intake::{FileSlide, IntakeRule, Mismatch, MismatchQuery, NEEDS_A_CASE, NameExample},
    redaction::Redaction,
};
use std::{collections::BTreeSet, path::PathBuf};

#[derive(Debug, Args)]
pub(crate) struct IntakeArgs {
    /// Team name or ID
    team: String,
    /// Add an example to the rule, such as S26-01234_A1_HE.svs
    #[arg(long, value_name = "NAME", requires = "accession")]
    #[allow(clippy::doc_markdown, reason = "the help shows this text")]
    example: Option<String>,
    /// The accession number in the example
    #[arg(long, requires = "example")]
    accession: Option<String>,
    /// The part in the example
    #[arg(long, requires = "example")]
    part: Option<String>,
    /// The block in the example
    #[arg(long, requires = "example")]
    block: Option<String>,
    /// The stain in the example
    #[arg(long, requires = "example")]
    stain: Option<String>,
    /// Also take the slides of this space
    #[arg(long)]
    space: Vec<String>,
    /// Take what members upload outside a case or space [default for a new rule: true]
    #[arg(long, value_name = "BOOL")]
    from_members: Option<bool>,
    /// Tell this webhook or mailto: address of each complete case
    #[arg(long, value_name = "URL")]
    notify: Vec<String>,
    /// Start from an empty rule
    #[arg(long)]
    clear: bool,
    /// File the slides that are there already
    #[arg(long, conflicts_with = "dry_run")]
    file: bool,
    /// Only show what the rule would do
    #[arg(long)]
    dry_run: bool,
}

pub(crate) async fn intake(context: &Context, options: IntakeArgs) -> anyhow::Result<()> {
    let IntakeArgs { team, example, accession, part, block, stain, space, from_members, notify, clear, file, dry_run } =
        options;
    let (client, team) = (&context.client, names::team(context, &team).await?);
    let before = client.intake_rule(&team).await?;
    let mut rule = if clear { IntakeRule::default() } else { before.clone() };
    rule.from_members = from_members.unwrap_or(rule.from_members || (rule.examples.is_empty() && example.is_some()));
    add_new(
        &mut rule.examples,
        example.zip(accession).map(|(text, accession)| NameExample { text, accession, part, block, stain }),
    );
    add_new(&mut rule.spaces, space);
    add_new(&mut rule.notify, notify);
    let planned = client.preview_intake_rule(&team, &rule).await?;
    if rule != before && !dry_run {
        client.set_intake_rule(&team, &rule).await?;
    }
    let waiting: Vec<_> = planned
        .iter()
        .filter(|slide| !slide.is_filed)
        .filter_map(|slide| Some((slide, slide.accession.clone()?)))
        .collect();
    for (slide, accession) in waiting.iter().filter(|_| file) {
        client.file_slide(&team, &FileSlide { material: slide.material.clone(), accession: accession.clone() }).await?;
    }
    if context.terminal.json {
        return context.terminal.document(&serde_json::json!({ "rule": rule, "slides": planned }));
    }
    let examples: Vec<_> =
        rule.examples.iter().map(|example| format!("{} in {}", example.accession, example.text)).collect();
    context.terminal.pairs(&[
        ("examples", examples.join(", ")),
        ("spaces", rule.spaces.join(", ")),
        ("from members", rule.from_members.to_string()),
    ])?;
    let rows = planned.iter().map(|slide| {
        vec![
            Cell::new(&slide.name),
            Cell::new(slide.accession.as_deref().unwrap_or(NEEDS_A_CASE)),
            Cell::new(if slide.is_filed { "has a case" } else { "" }),
        ]
    });
    context.terminal.table(&["SLIDE", "BY THE RULE", "NOTE"], rows.collect(), &[])?;
    let cases =
        waiting.iter().filter(|(slide, _)| slide.creates_case).map(|(_, number)| number).collect::<BTreeSet<_>>().len();
    context.terminal.line(&format!(
        "{}: new cases {cases}, filed slides {}",
        if file { "done" } else { "with --file" },
        waiting.len()
    ))
}

fn add_new<T: PartialEq>(list: &mut Vec<T>, items: impl IntoIterator<Item = T>) {
    for item in items {
        if !list.contains(&item) {
            list.push(item);
        }
    }
}

/// Asks a person before files go into a case that they do not name. A script only gets the warning.
pub(crate) async fn confirm_mismatches(context: &Context, case: &CaseId, query: &MismatchQuery) -> anyhow::Result<()> {
    // A sender may not be allowed to ask, and the cards show a mismatch anyway.
    let found = context.client.mismatches(case, query).await.unwrap_or_default();
    for Mismatch { name, reading } in &found {
        note(&format!("{name} seems to belong to {}: it will be marked", reading.accession));
    }
    if !found.is_empty() && std::io::IsTerminal::is_terminal(&std::io::stdin()) && !context.terminal.json {
        note("go on? [y/N]");
        let answer = std::io::stdin().lines().next().transpose()?.unwrap_or_default();
        anyhow::ensure!(answer.starts_with(['y', 'Y']), "nothing was filed");
    }
    Ok(())
}

#[derive(Debug, Args)]
pub(crate) struct ConsultArgs {
    /// Case name or ID
    case: String,
    /// Whom the link is for
    #[arg(long)]
    label: Option<String>,
    /// Days until the link ends, at most 90
    #[arg(long, default_value_t = 7)]
    days: u32,
    /// What to hide: nothing, label or identifiers [default: identifiers]
    #[arg(long, value_parser = parse_variant::<Redaction>)]
    hide: Option<Redaction>,
    /// Ask the guest for the passcode in this file
    #[arg(long, value_name = "FILE")]
    passcode_file: Option<PathBuf>,
    /// Let the guest download the files
    #[arg(long)]
    downloads: bool,
    /// Let the guest see annotations and add their own
    #[arg(long)]
    annotate: bool,
}

pub(crate) async fn consult(context: &Context, options: ConsultArgs) -> anyhow::Result<()> {
    let ConsultArgs { case, label, days, hide, passcode_file, downloads, annotate } = options;
    let passcode = passcode_file.map(|file| password_input::get(Some(&file), "")).transpose()?.map(Confidential);
    let new = CreateConsultation {
        expires_in_s: u64::from(days) * 86_400,
        label,
        hide,
        passcode,
        downloads,
        annotates: annotate,
    };
    let created = context.client.create_consultation(&names::case(context, &case).await?, &new).await?;
    if context.terminal.json {
        return context.terminal.document(&created);
    }
    context.terminal.line(&format!(
        "{}{}",
        context.servers.first().map_or("", |server| server.trim_end_matches('/')),
        created.path.0
    ))
}
