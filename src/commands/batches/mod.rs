//! `batches`: runs of one pipeline over many materials.

use super::{Context, runs::result_download};
use crate::{
    progress::Progress,
    terminal::{name_of, note, pluralise, state, time},
};
use anyhow::bail;
use clap::Subcommand;
use comfy_table::Cell;
use microtome_client::fetch_all_pages;
use microtome_proto::{
    BatchId,
    batch::{Batch, BatchState, Tally},
};
use std::{path::PathBuf, time::Duration};

const POLL_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Debug, Subcommand)]
pub(crate) enum BatchesCommand {
    /// List batches
    Ls,
    /// Show a batch and its failures
    Show {
        /// Batch ID
        batch: BatchId,
    },
    /// Repeat the failed and cancelled runs of a batch, as a new batch that reuses the other results
    Retry {
        /// Batch ID
        batch: BatchId,
        /// Give the repeated runs this much memory, such as 16G, in place of what the pipeline asks for
        #[arg(long, value_name = "SIZE", value_parser = super::runs::parse_memory)]
        memory: Option<u64>,
        /// Wait for completion
        #[arg(long)]
        follow: bool,
    },
    /// Print the results as CSV, one row per input; several batches appear side by side
    Table {
        /// Batch IDs
        #[arg(required = true)]
        batches: Vec<BatchId>,
        /// Write a Parquet file instead
        #[arg(long, value_name = "FILE")]
        parquet: Option<PathBuf>,
    },
    /// Download all output files of a batch, as an RO-Crate
    Get {
        /// Batch ID
        batch: BatchId,
        /// A new or empty folder
        folder: PathBuf,
    },
    /// Cancel a batch and its runs
    Cancel {
        /// Batch ID
        batch: BatchId,
    },
}

pub(crate) async fn run(context: &Context, command: BatchesCommand) -> anyhow::Result<()> {
    match command {
        BatchesCommand::Ls => list(context).await,
        BatchesCommand::Show { batch } => {
            let batch = context.client.batch(&batch).await?;
            show(context, &batch)?;
            show_first_error_output(context, &batch).await;
            Ok(())
        }
        BatchesCommand::Retry { batch, memory, follow } => {
            let new = context.client.retry_batch_with_memory(&batch, memory).await?;
            report(context, context.client.batch(&new.id).await?, follow).await
        }
        BatchesCommand::Table { batches, parquet } => {
            super::table::of_batches(context, &batches, parquet.as_deref()).await
        }
        BatchesCommand::Get { batch, folder } => {
            let runs = fetch_all_pages(async |query| context.client.batch_runs(&batch, &query).await).await?;
            let without_run = (context.client.batch(&batch).await?.runs.total as usize).saturating_sub(runs.len());
            if without_run > 0 {
                note(&format!("left out: {} without a run", pluralise(without_run as u64, "file", "files")));
            }
            result_download::download(context, batch.as_str(), runs, &folder).await
        }
        BatchesCommand::Cancel { batch } => {
            context.client.cancel_batch(&batch).await?;
            show(context, &context.client.batch(&batch).await?)
        }
    }
}

/// Reports a batch that has just started. With `follow`, waits for it to finish first.
pub(super) async fn report(context: &Context, mut batch: Batch, follow: bool) -> anyhow::Result<()> {
    batch.notes.iter().for_each(|text| note(text));
    if batch.runs.total == 0 {
        note("nothing to do: no file matches that the pipeline can take");
    } else if batch.runs.earlier == batch.runs.total && batch.runs.done < batch.runs.total {
        note(&format!(
            "nothing was started: all files were tried before, {} without success. To try again, run 'microtome batches retry {}'",
            batch.runs.total - batch.runs.done,
            batch.id
        ));
    } else if batch.runs.earlier == batch.runs.total {
        note("nothing to do: all files were analysed before");
    }
    if follow {
        let progress = Progress::of_fraction(&batch.name);
        while batch.runs.open() > 0 {
            let Tally { total, failed, .. } = batch.runs;
            let ended = total - batch.runs.open();
            let left = time_left(&batch).map(|left| format!(", {left} left")).unwrap_or_default();
            progress.set_fraction(
                f64::from(ended) / f64::from(total),
                &format!("{ended} of {total}, {failed} failed{left}"),
            );
            tokio::select! {
                () = tokio::time::sleep(POLL_INTERVAL) => {}
                signal = tokio::signal::ctrl_c() => {
                    signal?;
                    let id = &batch.id;
                    bail!("stopped following {id}, which is still running: see 'microtome batches show {id}'");
                }
            }
            batch = context.client.batch(&batch.id).await?;
        }
    }
    if !follow && !context.terminal.json {
        return context.terminal.line(batch.id.as_str());
    }
    show(context, &batch)?;
    show_first_error_output(context, &batch).await;
    match batch.runs {
        Tally { failed, total, .. } if follow && failed > 0 => bail!("{failed} of {total} failed"),
        Tally { canceled, total, .. } if follow && canceled > 0 => bail!("{canceled} of {total} were cancelled"),
        _ => Ok(()),
    }
}

/// The list of failures has only the last line of a traceback.
async fn show_first_error_output(context: &Context, batch: &Batch) {
    let Some(failure) = batch.failures.first() else { return };
    // The batch has been shown, also to somebody who may no longer read this run.
    let Ok(run) = context.client.run(&failure.run).await else { return };
    if !context.terminal.json && !run.logs.stderr.is_empty() {
        note(&format!(
            "end of the error output of {} (see 'microtome runs logs {0}' for more):\n{}",
            run.id,
            run.logs.stderr.trim_end()
        ));
    }
}

fn time_left(batch: &Batch) -> Option<String> {
    batch.seconds_left.map(|seconds| format!("about {}", indicatif::HumanDuration(Duration::from_secs(seconds))))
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
    let counts = [("failed", failed), ("cancelled", canceled), ("done before", earlier)];
    pairs.extend(counts.iter().filter(|(_, count)| *count > 0).map(|(name, count)| (*name, count.to_string())));
    pairs.extend(batch.skipped.iter().map(|(reason, count)| ("skipped", format!("{count}: {reason}"))));
    pairs.extend(time_left(batch).map(|left| ("time left", left)));
    pairs.extend(batch.reason.clone().map(|reason| ("reason", reason)));
    for failure in &batch.failures {
        let name = if failure.name.is_empty() { failure.input.as_str() } else { &failure.name };
        pairs.push(("", format!("{name} ({}): {}", failure.run, failure.reason)));
    }
    context.terminal.pairs(&pairs)
}

async fn list(context: &Context) -> anyhow::Result<()> {
    let batches = fetch_all_pages(async |query| context.client.batches(&query).await).await?;
    if context.terminal.json {
        return context.terminal.document(&batches);
    }
    if batches.is_empty() {
        note("no batches yet: start one with 'microtome run tissue --each ID…'");
        return Ok(());
    }
    let row = |batch: &Batch| {
        let state_cell = if batch.state == BatchState::Running { Cell::new("running") } else { state(&batch.state) };
        vec![
            Cell::new(&batch.id),
            Cell::new(&batch.name),
            Cell::new(&batch.pipeline),
            state_cell,
            Cell::new(format!("{} of {}", batch.runs.done, batch.runs.total)),
            Cell::new(batch.runs.failed),
            Cell::new(time(batch.created_at)),
        ]
    };
    let header = ["ID", "NAME", "PIPELINE", "STATE", "DONE", "FAILED", "CREATED"];
    context.terminal.table(&header, batches.iter().map(row).collect(), &[4, 5])
}
