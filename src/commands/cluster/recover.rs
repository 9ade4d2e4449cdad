//! `recover`: re-registers files that exist on nodes but are missing from the cluster state.

use crate::{
    commands::{Context, arguments::names::Names},
    terminal::{self, note, pluralise, size},
};
use clap::Args;
use comfy_table::Cell;
use microtome_client::transfer::failure::{FailureKind, ItemsFailed};
use microtome_proto::{
    MaterialId, NodeId,
    page::PageQuery,
    recovery::{RECOVERY_PAGE_MAX, Recover, RecoveryPage, UnknownMaterial},
};
use serde::Serialize;
use std::collections::BTreeSet;

/// Recovers files that exist on nodes but are missing from the cluster state, with their IDs, names, spaces and owners.
/// Use it after restoring an older backup or recreating the cluster. It is safe to repeat.
#[derive(Debug, Args)]
pub(crate) struct RecoverArgs {
    /// List the files and what would happen to them, without changing anything
    #[arg(long)]
    dry_run: bool,
    /// Permanently delete these unknown files instead of recovering anything
    #[arg(long, value_name = "MATERIAL", num_args = 1.., conflicts_with = "dry_run")]
    delete: Vec<MaterialId>,
    /// Recover the files in this archive instead of those on the nodes
    #[arg(long, value_name = "NAME", conflicts_with = "delete")]
    archive: Option<String>,
}

/// The `--json` output.
#[derive(Debug, Default, Serialize)]
struct RecoveryReport {
    dry_run: bool,
    /// Files that were recovered, or would be.
    recovered: Vec<UnknownMaterial>,
    /// Files that cannot be recovered, each with the reason.
    left: Vec<UnknownMaterial>,
    /// Files that were deleted.
    deleted: Vec<UnknownMaterial>,
    /// Unreachable nodes, whose files were not examined.
    silent_nodes: BTreeSet<NodeId>,
}

/// Recovers, lists or deletes.
pub(crate) async fn run(context: &Context, options: RecoverArgs) -> anyhow::Result<()> {
    if let Some(archive) = &options.archive {
        return super::recover_archive::run(context, archive, options.dry_run).await;
    }
    let mut report = RecoveryReport { dry_run: options.dry_run, ..RecoveryReport::default() };
    for chunk in options.delete.chunks(RECOVERY_PAGE_MAX) {
        let request = Recover { delete: chunk.to_vec(), after: None };
        report.deleted.extend(context.client.recover(&request).await?.items);
    }
    let mut after = None;
    while options.delete.is_empty() {
        let page = if options.dry_run {
            context.client.unknown_files(after.as_ref()).await?
        } else {
            context.client.recover(&Recover { after: after.clone(), delete: Vec::new() }).await?
        };
        after = page.next.clone();
        report.add_page(page);
        if after.is_none() {
            break;
        }
        note(&format!("{} files so far", report.recovered.len() + report.left.len()));
    }
    let names = Names::of_nodes(&context.client).await;
    if context.terminal.json {
        context.terminal.document(&report)?;
    } else if context.client.nodes(&PageQuery::default()).await?.items.is_empty() {
        note("no node has registered, so nothing was looked at: start the nodes, and see 'microtome status'");
    } else {
        report.show(context, &names)?;
    }
    // The recovery has succeeded, whatever becomes of this note.
    if let Ok(review) = context.client.review().await {
        super::review::note_losses_in_sources(&review);
    }
    report.check_complete(&names)
}

impl RecoveryReport {
    fn add_page(&mut self, page: RecoveryPage) {
        let (recovered, left): (Vec<_>, Vec<_>) = page.items.into_iter().partition(|item| item.recoverable);
        self.recovered.extend(recovered);
        self.left.extend(left);
        self.silent_nodes.extend(page.silent_nodes);
    }

    fn check_complete(&self, names: &Names) -> anyhow::Result<()> {
        if self.silent_nodes.is_empty() {
            return Ok(());
        }
        let nodes: Vec<_> = self.silent_nodes.iter().map(|node| names.label(node)).collect();
        let text = format!(
            "these nodes are unreachable, so their files were not examined: {}. Run the command again when they are \
             back",
            nodes.join(", ")
        );
        Err(ItemsFailed { text, kind: FailureKind::PartlyDone }.into())
    }

    fn show(&self, context: &Context, names: &Names) -> anyhow::Result<()> {
        let rows = self
            .recovered
            .iter()
            .chain(&self.left)
            .chain(&self.deleted)
            .map(|item| row(item, names))
            .collect::<Vec<_>>();
        if !rows.is_empty() {
            context.terminal.table(&["MATERIAL", "NAME", "SIZE", "CREATED", "PLACE", "NODES", "NOTES"], rows, &[2])?;
        }
        let count = |files: &[UnknownMaterial]| pluralise(files.len() as u64, "file", "files");
        if !self.deleted.is_empty() {
            note(&format!("{} deleted; the nodes are now removing the replicas", count(&self.deleted)));
        } else if self.recovered.is_empty() && self.left.is_empty() {
            let nodes = if self.silent_nodes.is_empty() { "nodes" } else { "the reachable nodes" };
            note(&format!("the cluster knows all files that {nodes} hold"));
        } else if self.dry_run {
            note(&format!(
                "{} can be recovered, {} cannot; nothing was changed: run 'microtome cluster recover' to apply",
                count(&self.recovered),
                self.left.len()
            ));
        } else {
            note(&format!("{} recovered, {} left unchanged", count(&self.recovered), self.left.len()));
            note("nodes keep no annotations and notes: those since the backup are lost");
        }
        Ok(())
    }
}

fn row(item: &UnknownMaterial, names: &Names) -> Vec<Cell> {
    let location = match (&item.space, &item.key) {
        (Some(space), Some(key)) => format!("{space}/{key}"),
        (Some(space), None) => space.clone(),
        (None, _) => "–".to_owned(),
    };
    let nodes: Vec<_> = item.nodes.iter().map(|node| names.label(node)).collect();
    vec![
        Cell::new(&item.material),
        Cell::new(&item.name),
        Cell::new(size(item.size)),
        Cell::new(terminal::time(item.created_at)),
        Cell::new(location),
        Cell::new(nodes.join(", ")),
        Cell::new(item.notes.join("; ")),
    ]
}
