//! The `microtome` binary: servers, client commands and the demo.

#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]
// The full build finds dead code. This one lacks some callers of shared helpers.
#![cfg_attr(not(servers), allow(dead_code))]

mod commands;
#[cfg(servers)]
mod config;
mod failure;
#[cfg(servers)]
mod freed_memory;
mod interrupt;
mod progress;
mod terminal;
mod transfer_display;
mod user_input;

use clap::Parser as _;
use std::{io::Write as _, process::ExitCode, time::Duration};

/// Each disk of a node that hangs can hold a few hundred.
const BLOCKING_THREADS_MAX: usize = 2_048;

fn main() -> ExitCode {
    // Must run before any thread starts, so that everything after it inherits the sandbox.
    #[cfg(servers)]
    if std::env::args_os().nth(1).is_some_and(|command| command == microtome_pipeline::CONFINE) {
        return failed(&anyhow::Error::new(microtome_pipeline::confine()).context("cannot confine a program"));
    }
    if std::env::args_os().skip(1).eq(["help"]) {
        let printed = writeln!(std::io::stdout(), "{}", commands::help::overview());
        return printed.map_or_else(|error| failed(&terminal::output_failed(error)), |()| ExitCode::SUCCESS);
    }
    let program = match commands::Cli::try_parse().map_err(commands::suggestions::add_to) {
        Ok(program) => program,
        Err(error) if error.use_stderr() && std::env::args_os().any(|argument| argument == "--json") => {
            return failure::report_usage(&error);
        }
        #[cfg(not(servers))]
        Err(error) if error.kind() == clap::error::ErrorKind::InvalidSubcommand => {
            let _ = error.print();
            terminal::note(
                "this build is only a client: servers, their setup, backups and 'pipelines install' need the full build for Linux",
            );
            return ExitCode::from(2);
        }
        Err(error) => error.exit(),
    };
    if program.is_json() {
        terminal::use_json();
    }
    let runtime = match tokio::runtime::Builder::new_multi_thread()
        .max_blocking_threads(BLOCKING_THREADS_MAX)
        .enable_all()
        .build()
    {
        Ok(runtime) => runtime,
        Err(error) => return failed(&anyhow::Error::new(error).context("cannot start the async runtime")),
    };
    let outcome = runtime.block_on(commands::run(program));
    // A read that hangs on a dead network disk must not block the exit.
    runtime.shutdown_timeout(Duration::from_secs(1));
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => failed(&error),
    }
}

fn failed(error: &anyhow::Error) -> ExitCode {
    // A closed pipe, as with `| head`, is not a failure.
    if error.chain().any(|cause| cause.is::<terminal::OutputClosed>()) {
        return ExitCode::SUCCESS;
    }
    failure::report(error)
}
