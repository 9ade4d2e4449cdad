//! `materials`: the stored files.

mod archive;
mod attach;
mod attributes;
mod columns;
pub(super) mod daily_verbs;
mod dicom_download;
mod erase;
pub(super) mod find;
mod holds;
mod import;
mod place_holds;
mod placement;
pub(super) mod population;
pub(super) mod put;
pub(super) mod remove;
pub(super) mod rename_and_move;
pub(super) mod replication_wait;
mod unattach;
pub(super) mod watch;

use super::{
    Context,
    deletions::{self, DeletionsCommand},
    table,
};
use clap::Subcommand;

#[derive(Debug, Subcommand)]
pub(crate) enum MaterialsCommand {
    /// Show a material's details, replicas and slide properties
    Show(daily_verbs::ShowArgs),
    /// Rename a material
    Rename(rename_and_move::RenameArgs),
    /// Change the attributes or the expiry of materials
    Set(attributes::SetArgs),
    /// Add the columns of a spreadsheet to slides, as attributes
    Attach(Box<attach::AttachArgs>),
    /// Undo the last sheet that was attached
    Unattach(unattach::UnattachArgs),
    /// Show or correct the types of attributes, and their marks for missing values
    Columns(columns::ColumnsArgs),
    /// Join files, attributes and results in one table
    Table(table::TableArgs),
    /// Move materials to a case
    Mv(rename_and_move::MoveArgs),
    /// Another name of 'microtome rm'
    Trash(remove::RmArgs),
    #[command(flatten)]
    Deletions(DeletionsCommand),
    /// Erase a patient's cases or files for good, and say what remains elsewhere
    Erase(erase::EraseArgs),
    /// Move materials to their archive now
    Archive(archive::ArchiveArgs),
    /// Restore materials from their archive
    Unarchive(archive::ArchiveArgs),
    /// Protect materials, a case or a space against deletion, until a date or by a legal hold
    Hold(holds::HoldArgs),
    /// End a legal hold
    Release(holds::ReleaseArgs),
    /// List the held cases, spaces and materials
    Holds,
    /// Change the number of replicas of stored materials
    Population(population::PopulationArgs),
    /// Explain why a material's replicas lie where they do
    Placement(placement::PlacementArgs),
    /// Import files from folders, tusd, S3, Swift and web servers
    Import(Box<import::ImportArgs>),
}

pub(super) async fn run(context: &Context, command: MaterialsCommand) -> anyhow::Result<()> {
    match command {
        MaterialsCommand::Show(options) => daily_verbs::show(context, options).await,
        MaterialsCommand::Rename(options) => rename_and_move::rename(context, options).await,
        MaterialsCommand::Set(options) => attributes::set(context, options).await,
        MaterialsCommand::Attach(options) => Box::pin(attach::run(context, *options)).await,
        MaterialsCommand::Unattach(options) => unattach::run(context, options).await,
        MaterialsCommand::Columns(options) => columns::run(context, options).await,
        MaterialsCommand::Table(options) => table::run(context, options).await,
        MaterialsCommand::Mv(options) => rename_and_move::move_to_case(context, options).await,
        MaterialsCommand::Trash(options) => Box::pin(remove::run(context, options)).await,
        MaterialsCommand::Deletions(command) => Box::pin(deletions::run(context, command)).await,
        MaterialsCommand::Erase(options) => Box::pin(erase::run(context, options)).await,
        MaterialsCommand::Archive(options) => archive::archive(context, options).await,
        MaterialsCommand::Unarchive(options) => archive::unarchive(context, options).await,
        MaterialsCommand::Hold(options) => holds::hold(context, options).await,
        MaterialsCommand::Release(options) => holds::release(context, options).await,
        MaterialsCommand::Holds => place_holds::list(context).await,
        MaterialsCommand::Population(options) => population::run(context, options).await,
        MaterialsCommand::Placement(options) => placement::run(context, options).await,
        MaterialsCommand::Import(options) => Box::pin(import::run(context, *options)).await,
    }
}
