//! `audit`: prints or exports the audit log.

use super::audit_verification::{VerifyArgs, verify};
use crate::{
    commands::{
        Context,
        arguments::{dates::parse_past, names::with_name},
        materials::find::parse_variant,
    },
    terminal::{DataOutput, note, time},
    user_input::values::from_one_to,
};
use clap::{Args, Subcommand};
use comfy_table::Cell;
use microtome_client::transfer::failure::{NotFound, WrongUsage};
use microtome_proto::{
    Timestamp,
    audit::{AuditFilter, AuditFormat, AuditRemarks, ChainedEntry},
    limits::PAGE_ITEMS_MAX,
    page::PageQuery,
};

/// Number of places that a row shows of an entry for a list or table.
const PLACES_SHOWN_MAX: usize = 3;

/// Shows the audit log, newest entry first.
#[derive(Debug, Args)]
pub(crate) struct AuditArgs {
    #[command(subcommand)]
    command: Option<AuditCommand>,
    /// Only entries of this user (name or ID) or token subject
    #[arg(long)]
    user: Option<String>,
    /// Only entries about this file (ID, name or SPACE/PATH, also a former one) or other object
    #[arg(long, visible_aliases = ["material", "file"], value_name = "ID|NAME")]
    object: Option<String>,
    /// Only entries about this case (name or ID) and the files that are or were in it
    #[arg(long)]
    case: Option<String>,
    /// Only this action, such as view_material, download_material or expire_material
    #[arg(long)]
    action: Option<String>,
    /// Only entries from this date (UTC) or time on, or of the last 12h or 30d
    #[arg(long, value_name = "TIME", value_parser = parse_past)]
    from: Option<Timestamp>,
    /// Only entries before this date (UTC) or time
    #[arg(long, value_name = "TIME", value_parser = parse_past)]
    before: Option<Timestamp>,
    /// Write all matching entries to standard output, as csv or jsonl
    #[arg(long, value_name = "FORMAT", value_parser = parse_variant::<AuditFormat>, conflicts_with = "limit")]
    export: Option<AuditFormat>,
    /// Maximum number of entries
    #[arg(long, value_name = "N", default_value_t = 50, value_parser = from_one_to(u32::MAX))]
    limit: u32,
}

#[derive(Debug, Subcommand)]
enum AuditCommand {
    /// Check that no entry was changed, removed or reordered, in the cluster or in an export
    Verify(VerifyArgs),
}

pub(crate) async fn audit(context: &Context, options: AuditArgs) -> anyhow::Result<()> {
    let AuditArgs { command, user, object, case, action, from, before, export, limit } = options;
    let search = AuditFilter { user, object, action, from, before, case };
    if let Some(AuditCommand::Verify(options)) = command {
        let has_options = search != AuditFilter::default() || export.is_some();
        anyhow::ensure!(
            !has_options,
            "'verify' checks the whole log or a whole file: leave out the filters and --export"
        );
        return verify(context, options).await;
    }
    if from.zip(before).is_some_and(|(from, before)| before <= from) {
        return Err(WrongUsage(
            "--before is not later than --from. A date means the midnight that begins it".to_owned(),
        )
        .into());
    }
    let remarks = look_up_names(context, &search).await?;
    remarks.left_out.iter().for_each(|reason| note(reason));
    if !remarks.unknown.is_empty() {
        if context.terminal.json && export.is_none() {
            context.terminal.document(&Vec::<ChainedEntry>::new())?;
        }
        return Err(NotFound(format!(
            "{}: check the spelling, and give the whole name",
            remarks.unknown.join(", and ")
        ))
        .into());
    }
    if let Some(format) = export {
        let mut file = context.client.export_audit(&search, format).await?;
        let mut output = DataOutput::new();
        while let Some(bytes) = file.chunk().await? {
            output.write(&bytes)?;
        }
        return Ok(());
    }
    let mut entries = Vec::new();
    let mut cursor = None;
    while entries.len() < limit as usize {
        let left = limit - u32::try_from(entries.len()).unwrap_or(limit);
        let query = PageQuery { limit: Some(left.min(PAGE_ITEMS_MAX)), cursor };
        let page = context.client.search_audit(&search, &query).await?;
        entries.extend(page.items);
        cursor = page.next_cursor;
        if cursor.is_none() {
            break;
        }
    }
    if context.terminal.json {
        return context.terminal.document(&entries);
    }
    let rows = entries.iter().map(|entry| {
        vec![
            Cell::new(time(entry.at)),
            Cell::new(with_name(&entry.by, &entry.by_name)),
            Cell::new(&entry.address),
            Cell::new(&entry.act),
            Cell::new(with_name(&first_places(&entry.object), &object_names(entry))),
            Cell::new(&entry.case_name),
            Cell::new(&entry.detail),
        ]
    });
    context.terminal.table(&["WHEN", "WHO", "FROM", "WHAT", "TO", "CASE", "MORE"], rows.collect(), &[])?;
    if cursor.is_some() {
        note(&format!("Only the newest {limit} entries are shown. Use --limit or --export for older ones."));
    }
    Ok(())
}

/// Waits until the server knows what the names stand for.
async fn look_up_names(context: &Context, search: &AuditFilter) -> anyhow::Result<AuditRemarks> {
    let mut query = PageQuery { limit: Some(1), cursor: None };
    loop {
        let page = context.client.search_audit(search, &query).await?;
        if !page.remarks.is_preparing {
            return Ok(page.remarks);
        }
        if query.cursor.is_none() {
            note("looking for the names in the whole log");
        }
        query.cursor = page.next_cursor;
    }
}

fn object_names(entry: &ChainedEntry) -> String {
    // The name of a single object may have commas.
    if entry.object.contains(", ") { first_places(&entry.object_name) } else { entry.object_name.clone() }
}

fn first_places(object: &str) -> String {
    let places: Vec<_> = object.split(", ").collect();
    if places.len() <= PLACES_SHOWN_MAX {
        return object.to_owned();
    }
    format!("{} and {} more", places[..PLACES_SHOWN_MAX].join(", "), places.len() - PLACES_SHOWN_MAX)
}
