//! `logs`: prints the output of a run's program.

use super::Context;
use crate::terminal::{note, output_failed};
use clap::Args;
use microtome_client::ClientError;
use microtome_proto::{RunId, run::LogStream};
use std::{
    io::{self, Write as _},
    time::Duration,
};

/// Delay before reconnecting to an interrupted log stream.
const AGAIN_AFTER: Duration = Duration::from_secs(1);

/// Shows a log.
#[derive(Debug, Args)]
pub(crate) struct Logs {
    /// Run ID
    run: RunId,
    /// Print standard error instead of standard output
    #[arg(long)]
    stderr: bool,
    /// Keep printing until the run finishes
    #[arg(long, short)]
    follow: bool,
}

/// Streams the log to standard output.
pub(crate) async fn show(context: &Context, options: Logs) -> anyhow::Result<()> {
    let which = if options.stderr { LogStream::Stderr } else { LogStream::Stdout };
    let (mut shown, mut attempt) = (0, context.cluster.run(&options.run).await?.attempt);
    loop {
        let mut log = context.cluster.run_log(&options.run, which, shown, options.follow).await?;
        loop {
            match log.chunk().await {
                Ok(Some(bytes)) => {
                    shown += bytes.len() as u64;
                    let mut out = io::stdout().lock();
                    out.write_all(&bytes).and_then(|()| out.flush()).map_err(output_failed)?;
                }
                Ok(None) if !options.follow || context.cluster.run(&options.run).await?.state.is_final() => {
                    if shown == 0 {
                        note(&format!("{} has written nothing on {which}", options.run));
                    }
                    return Ok(());
                }
                // Reconnect at the current offset after an idle timeout, a node failure or a leader change.
                Ok(None) | Err(ClientError::Unreachable { .. }) if options.follow => break,
                Ok(None) => return Ok(()),
                Err(error) => return Err(error.into()),
            }
        }
        tokio::time::sleep(AGAIN_AFTER).await;
        let now = context.cluster.run(&options.run).await?.attempt;
        if now != attempt && shown > 0 {
            note(&format!("{} is restarting on another node", options.run));
        }
        if now != attempt {
            (shown, attempt) = (0, now);
        }
    }
}
