//! `slides`: reads local slide files, and exchanges the annotations of stored ones.

pub(super) mod annotations;
mod local_files;

use super::Context;
use clap::Subcommand;

#[derive(Debug, Subcommand)]
pub(crate) enum SlidesCommand {
    #[command(flatten)]
    LocalFile(local_files::SlideCommand),
    #[command(flatten)]
    Annotations(annotations::AnnotationsCommand),
}

pub(super) async fn run(context: &Context, command: SlidesCommand) -> anyhow::Result<()> {
    match command {
        SlidesCommand::LocalFile(command) => local_files::run(context.terminal, command),
        SlidesCommand::Annotations(command) => annotations::run(context, command).await,
    }
}
