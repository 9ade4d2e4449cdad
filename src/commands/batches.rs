//! `batches`: runs of one pipeline over many materials.

use super::{Context, every};
use crate::{
    progress::Progress,
    terminal::{name_of, note, state, time},
};
use anyhow::bail;
use clap::Subcommand;
use comfy_table::Cell;
use microtome_proto::{
    BatchId,
    batch::{Batch, BatchState, CreateBatch, Tally},
};
use std::time::Duration;

const LOOK_EVERY: Duration = Duration::from_millis(500);

#[derive(Debug, Subcommand)]
pub(crate) enum Batches {
    /// List batches
    Ls,
    /// Show a batch and its failures
    Show {
        /// Batch ID
        batch: BatchId,
    },
    /// Cancel a batch and its runs
    Cancel {
        /// Batch ID
        batch: BatchId,
    },
}

pub(crate) async fn run(context: &Context, command: Batches) -> anyhow::Result<()> {
    match command {
        Batches::Ls => list(context).await,
        Batches::Show { batch } => show(context, &context.cluster.batch(&batch).await?),
        Batches::Cancel { batch } => show(context, &context.cluster.cancel_batch(&batch).await?),
    }
}

/// Starts a batch and, with `follow`, waits for it to finish.
pub(super) async fn begin(context: &Context, wanted: &CreateBatch, follow: bool) -> anyhow::Result<()> {
    let mut batch = context.cluster.create_batch(wanted).await?;
    if follow {
        let progress = Progress::of_fraction(&batch.name);
        while batch.runs.open() > 0 {
            let Tally { total, failed, .. } = batch.runs;
            let ended = total - batch.runs.open();
            progress.set_fraction(f64::from(ended) / f64::from(total), &format!("{ended} of {total}, {failed} failed"));
            tokio::select! {
                () = tokio::time::sleep(LOOK_EVERY) => {}
                signal = tokio::signal::ctrl_c() => {
                    signal?;
                    let id = batch.id;
                    bail!("stopped following {id}, which is still running: see 'microtome batches show {id}'");
                }
            }
            batch = context.cluster.batch(&batch.id).await?;
        }
    }
    if !follow && !context.terminal.json {
        return context.terminal.line(batch.id.as_str());
    }
    show(context, &batch)?;
    match batch.runs {
        Tally { failed, total, .. } if follow && failed > 0 => bail!("{failed} of {total} failed"),
        Tally { canceled, total, .. } if follow && canceled > 0 => bail!("{canceled} of {total} were cancelled"),
        _ => Ok(()),
    }
}

fn show(context: &Context, batch: &Batch) -> anyhow::Result<()> {
    if context.terminal.json {
        return context.terminal.document(batch);
    }
    let Tally { total, done, failed, canceled, earlier } = batch.runs;
    let mut pairs = vec![
        ("batch", batch.id.to_string()),
        ("name", batch.name.clone()),
        ("pipeline", batch.pipeline.clone()),
        ("state", name_of(&batch.state)),
        ("done", format!("{done} of {total}")),
    ];
    let told = [("failed", failed), ("cancelled", canceled), ("done before", earlier)];
    pairs.extend(told.iter().filter(|(_, count)| *count > 0).map(|(name, count)| (*name, count.to_string())));
    for failure in &batch.failures {
        let name = if failure.name.is_empty() { failure.input.as_str() } else { &failure.name };
        pairs.push(("", format!("{name} ({}): {}", failure.run, failure.reason)));
    }
    context.terminal.pairs(&pairs)
}

async fn list(context: &Context) -> anyhow::Result<()> {
    let batches = every(async |query| context.cluster.batches(&query).await).await?;
    if context.terminal.json {
        return context.terminal.document(&batches);
    }
    if batches.is_empty() {
        note("no batches yet: start one with 'microtome run tissue --each ID…'");
        return Ok(());
    }
    let row = |batch: &Batch| {
        let shown = if batch.state == BatchState::Running { Cell::new("running") } else { state(&batch.state) };
        vec![
            Cell::new(&batch.id),
            Cell::new(&batch.name),
            Cell::new(&batch.pipeline),
            shown,
            Cell::new(format!("{} of {}", batch.runs.done, batch.runs.total)),
            Cell::new(batch.runs.failed),
            Cell::new(time(batch.created_at)),
        ]
    };
    let header = ["ID", "NAME", "PIPELINE", "STATE", "DONE", "FAILED", "CREATED"];
    context.terminal.table(&header, batches.iter().map(row).collect(), &[4, 5])
}
