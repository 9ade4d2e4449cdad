//! `audit`: prints or exports the audit log.

use crate::{
    commands::{Context, dates::parse_past, find::parse_variant},
    terminal::{DataOutput, time},
};
use clap::Args;
use comfy_table::Cell;
use microtome_proto::{
    Timestamp,
    audit::{AuditFilter, AuditFormat},
    limits::PAGE_ITEMS_MAX,
    page::PageQuery,
};

/// Shows the audit log, newest entry first.
#[derive(Debug, Args)]
pub(crate) struct AuditArgs {
    /// Only entries of this user (name or ID) or token subject
    #[arg(long)]
    user: Option<String>,
    /// Only entries about this material or other object
    #[arg(long, visible_alias = "material", value_name = "ID")]
    object: Option<String>,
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
    #[arg(long, value_name = "N", default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..))]
    limit: u32,
}

pub(crate) async fn audit(context: &Context, options: AuditArgs) -> anyhow::Result<()> {
    let AuditArgs { user, object, action, from, before, export, limit } = options;
    let filter = AuditFilter { user, object, action, from, before };
    if let Some(format) = export {
        let mut file = context.client.export_audit(&filter, format).await?;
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
        let page = context.client.filtered_audit(&filter, &query).await?;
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
            Cell::new(if entry.by_name.is_empty() { &entry.by } else { &entry.by_name }),
            Cell::new(&entry.address),
            Cell::new(&entry.act),
            Cell::new(&entry.object),
            Cell::new(&entry.detail),
        ]
    });
    context.terminal.table(&["WHEN", "WHO", "FROM", "WHAT", "TO", "MORE"], rows.collect(), &[])
}
