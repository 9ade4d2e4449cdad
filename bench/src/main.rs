//! Benchmarks. Each alternates between Microtome and a peer on the same machine, so the ratio is the result that
//! matters. Everything runs on loopback, has a time limit and is cleaned up afterwards.

mod comparison;
mod coordinators;
mod large_state_generator;
mod load_generator;
mod local_cluster;
mod prefault;
mod process;
mod repair_simulation;
mod report;
mod response;
mod servers;
mod serving;
mod slides;
mod stats;
mod upload;

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context as _;
use clap::{Args, Parser, Subcommand};
use tokio::signal::unix::{SignalKind, signal};

/// Benchmarks that compare Microtome with its peers.
#[derive(Debug, Parser)]
#[command(name = "microtome-bench", version)]
struct BenchCli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Tile and region routes, compared with other image servers
    Serving(serving::ServingArgs),
    /// An upload, compared with nginx and with a file copy
    Upload(upload::Upload),
    /// Replicated writes and failover time, compared with etcd, and the cost of a million materials
    Coordinators(coordinators::Coordinators),
    /// Simulated repair planning in a large cluster, without servers or data
    Healing(repair_simulation::Healing),
    /// Tiles, writes and an upload, compared with an earlier build; fails if one is clearly slower
    Compare(comparison::Compare),
}

/// Options shared by the benchmarks.
#[derive(Debug, Args)]
struct CommonArgs {
    /// The binary to measure [default: `microtome` in the folder above this binary]
    #[arg(long, value_name = "FILE")]
    microtome: Option<PathBuf>,
    /// Parent of the temporary folder, which selects the disk to measure [default: the system's]
    #[arg(long, value_name = "FOLDER")]
    folder: Option<PathBuf>,
    /// Number of rounds
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=100))]
    rounds: u32,
    /// Results as JSON
    #[arg(long)]
    json: bool,
}

impl CommonArgs {
    /// The program to measure.
    fn program(&self) -> anyhow::Result<PathBuf> {
        let program = match &self.microtome {
            Some(program) => program.clone(),
            None => {
                std::env::current_exe().context("cannot locate the current executable")?.with_file_name("../microtome")
            }
        };
        if !program.is_file() {
            anyhow::bail!("{} not found: build it with 'cargo build --release'", program.display());
        }
        // A bare name would be looked up in `PATH`.
        program.canonicalize().with_context(|| format!("cannot find {}", program.display()))
    }

    /// Creates a folder that is deleted on drop.
    fn temporary(&self) -> anyhow::Result<tempfile::TempDir> {
        let parent = self.folder.clone().unwrap_or_else(std::env::temp_dir);
        tempfile::Builder::new()
            .prefix("microtome-bench-")
            .tempdir_in(&parent)
            .with_context(|| format!("cannot create a folder in {}", parent.display()))
    }
}

fn main() -> ExitCode {
    let program = BenchCli::parse();
    let runtime = match tokio::runtime::Runtime::new() {
        Ok(runtime) => runtime,
        Err(error) => return failed(&anyhow::Error::new(error).context("cannot start the runtime")),
    };
    // Destructors stop the servers and delete the folder, even after an error or a signal.
    let outcome = runtime.block_on(run(program));
    // Do not wait for blocking tasks after a signal. Cleanup happened when the future was dropped.
    runtime.shutdown_background();
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => failed(&error),
    }
}

fn failed(error: &anyhow::Error) -> ExitCode {
    report::note(&format!("{error:#}"));
    ExitCode::FAILURE
}

async fn run(program: BenchCli) -> anyhow::Result<()> {
    let (mut terminate, mut interrupt) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    // Sent when the terminal is closed.
    let mut hangup = signal(SignalKind::hangup())?;
    let benchmark = async {
        match program.command {
            Command::Serving(options) => Box::pin(serving::run(&options)).await,
            Command::Upload(options) => Box::pin(upload::run(&options)).await,
            Command::Coordinators(options) => Box::pin(coordinators::run(&options)).await,
            Command::Compare(options) => Box::pin(comparison::run(&options)).await,
            Command::Healing(options) => tokio::task::spawn_blocking(move || repair_simulation::run(&options)).await?,
        }
    };
    tokio::select! {
        outcome = benchmark => outcome,
        _ = terminate.recv() => anyhow::bail!("stopped"),
        _ = interrupt.recv() => anyhow::bail!("interrupted"),
        _ = hangup.recv() => anyhow::bail!("the terminal was closed"),
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    #[test]
    fn the_command_line_is_well_formed() {
        super::BenchCli::command().debug_assert();
    }
}
