//! `logs`: prints the output of a run's program.

use crate::{
    commands::Context,
    terminal::{DataOutput, note},
};
use clap::Args;
use microtome_client::ClientError;
use microtome_proto::{RunId, run::LogStream};
use std::time::Duration;

/// Delay before reconnecting to an interrupted log stream.
const RECONNECT_DELAY: Duration = Duration::from_secs(1);

/// Shows a log.
#[derive(Debug, Args)]
pub(crate) struct LogsArgs {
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
pub(crate) async fn show(context: &Context, options: LogsArgs) -> anyhow::Result<()> {
    let stream = if options.stderr { LogStream::Stderr } else { LogStream::Stdout };
    let (mut offset, mut attempt) = (0, context.client.run(&options.run).await?.attempt);
    let mut output = DataOutput::new();
    loop {
        let mut log = context.client.run_log(&options.run, stream, offset, options.follow).await?;
        loop {
            match log.chunk().await {
                Ok(Some(bytes)) => {
                    offset += bytes.len() as u64;
                    output.write(&bytes)?;
                }
                Ok(None) if !options.follow || context.client.run(&options.run).await?.state.is_final() => {
                    if offset == 0 {
                        note(&format!("{} has written nothing on {stream}", options.run));
                    }
                    return Ok(());
                }
                // Reconnect at the current offset after an idle timeout, a node failure or a leader change.
                Ok(None) | Err(ClientError::Unreachable { .. }) if options.follow => break,
                Ok(None) => return Ok(()),
                Err(error) => return Err(error.into()),
            }
        }
        tokio::time::sleep(RECONNECT_DELAY).await;
        let now = context.client.run(&options.run).await?.attempt;
        if now != attempt && offset > 0 {
            note(&format!("{} is restarting on another node", options.run));
        }
        if now != attempt {
            (offset, attempt) = (0, now);
        }
    }
}
