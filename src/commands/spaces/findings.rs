//! `spaces findings` and `spaces answer`.

use super::sources::wait_for_scan;
use crate::{
    commands::Context,
    progress::Progress,
    terminal::{note, pluralise},
};
use clap::{Args, ValueEnum};
use comfy_table::Cell;
use microtome_client::{
    fetch_all_pages,
    transfer::failure::{FailureKind, ItemsFailed, NotFound},
};
use microtome_proto::{
    limits::SOURCE_ANSWERS_MAX,
    source_findings::{AnswerFindings, AnsweredFindings, Finding, FindingAnswer, FindingKind},
};
use serde_json::json;

#[derive(Debug, Args)]
pub(crate) struct ListArgs {
    /// Space name; by default all that have a source
    name: Option<String>,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum AnswerArg {
    /// The same slide as the earlier one: it gets the annotations, attributes and results
    Same,
    /// A slide of its own: it is listed, and the earlier one keeps its work
    New,
    /// Leave this path out from now on
    Ignore,
}

#[derive(Debug, Args)]
pub(crate) struct AnswerArgs {
    /// Space name
    name: String,
    #[arg(ignore_case = true)]
    answer: AnswerArg,
    /// Paths as 'microtome spaces findings' shows them; a folder stands for the questions within it
    #[arg(required_unless_present = "all")]
    paths: Vec<String>,
    /// All questions of the space
    #[arg(long, conflicts_with = "paths")]
    all: bool,
}

async fn fetch(context: &Context, space: &str) -> anyhow::Result<Vec<Finding>> {
    Ok(fetch_all_pages(async |query| context.client.findings(space, &query).await).await?)
}

pub(super) async fn list(context: &Context, args: ListArgs) -> anyhow::Result<()> {
    let spaces = match args.name {
        Some(name) => vec![name],
        None => context.client.sources().await?.into_iter().filter(|it| !it.is_detached).map(|it| it.space).collect(),
    };
    let mut all = Vec::new();
    for space in &spaces {
        all.extend(fetch(context, space).await?.into_iter().map(|finding| (space, finding)));
    }
    all.sort_by_key(|(_, finding)| finding.kind);
    if context.terminal.json {
        let with_space = |(space, finding): &(&String, Finding)| {
            let mut record = json!(finding);
            record["space"] = json!(space);
            record
        };
        return context.terminal.document(&all.iter().map(with_space).collect::<Vec<_>>());
    }
    if all.is_empty() {
        note("the last scans have left nothing out, and doubt nothing");
        return Ok(());
    }
    let row = |(space, it): &(&String, Finding)| [space, it.kind.label(), &it.path, &it.reason].map(Cell::new).to_vec();
    context.terminal.table(&["SPACE", "KIND", "PATH", "REASON"], all.iter().map(row).collect(), &[])?;
    if let Some((space, _)) = all.iter().find(|(_, finding)| finding.kind == FindingKind::Question) {
        note(&format!("answer with: microtome spaces answer '{space}' same|new|ignore PATH… (or --all)"));
    }
    Ok(())
}

/// Returns the findings that a person means by a path.
fn meant_by<'a>(findings: &'a [Finding], path: &str) -> Vec<&'a Finding> {
    let path = path.trim_start_matches("./").trim_end_matches('/');
    let exact: Vec<_> = findings.iter().filter(|it| it.path == path && !it.answers.is_empty()).collect();
    if !exact.is_empty() {
        return exact;
    }
    let folder = format!("{path}/");
    let is_meant =
        |it: &&Finding| it.path == path || (it.kind == FindingKind::Question && it.path.starts_with(&folder));
    findings.iter().filter(is_meant).collect()
}

pub(super) async fn answer(context: &Context, args: AnswerArgs) -> anyhow::Result<()> {
    let AnswerArgs { name: space, paths, .. } = &args;
    let findings = fetch(context, space).await?;
    let mut meant: Vec<_> = findings.iter().filter(|it| args.all && it.kind == FindingKind::Question).collect();
    for path in paths {
        let found = meant_by(&findings, path);
        if found.is_empty() {
            return Err(NotFound(format!("'{path}' is not among the findings of '{space}', so nothing was answered: see 'microtome spaces findings'")).into());
        }
        meant.extend(found);
    }
    let answer = match args.answer {
        AnswerArg::Same => FindingAnswer::Same,
        AnswerArg::New => FindingAnswer::New,
        AnswerArg::Ignore => FindingAnswer::Ignore,
    };
    let progress = Progress::of_fraction("answering");
    let mut outcome = AnsweredFindings::default();
    for (nth, some) in meant.chunks(SOURCE_ANSWERS_MAX).enumerate() {
        progress.set_fraction((nth * SOURCE_ANSWERS_MAX) as f64 / meant.len() as f64, "");
        let request = AnswerFindings::new(some.iter().map(|finding| finding.id.clone()).collect(), answer);
        let step = context.client.answer_findings(space, &request).await?;
        outcome.answered += step.answered;
        outcome.refused.extend(step.refused);
    }
    drop(progress);
    if outcome.answered > 0 && answer == FindingAnswer::New {
        // A scan lists the files that were left out.
        wait_for_scan(context, context.client.source(space).await?).await?;
    }
    if context.terminal.json {
        context.terminal.document(&outcome)?;
    } else {
        context.terminal.line(&format!("answered for {}", pluralise(outcome.answered, "file", "files")))?;
        for finding in &meant {
            outcome.refused.get(&finding.id).inspect(|reason| note(&format!("{}: {reason}", finding.path)));
        }
    }
    if outcome.refused.is_empty() {
        return Ok(());
    }
    let text = format!("files that do not take this answer: {}", outcome.refused.len());
    Err(ItemsFailed { text, kind: FailureKind::Failed }.into())
}
