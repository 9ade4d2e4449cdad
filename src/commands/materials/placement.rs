//! `placement`: explains where a material lies.

use crate::{commands::Context, terminal::size};
use clap::Args;
use comfy_table::Cell;
use microtome_proto::{MaterialId, placement::NodeVerdict};

#[derive(Debug, Args)]
pub(crate) struct PlacementArgs {
    /// Material ID (see 'microtome find')
    id: MaterialId,
}

pub(crate) async fn run(context: &Context, PlacementArgs { id }: PlacementArgs) -> anyhow::Result<()> {
    let explanation = context.client.explain_placement(&id).await?;
    if context.terminal.json {
        return context.terminal.document(&explanation);
    }
    context.terminal.lines([explanation.summary.as_str(), ""])?;
    let row = |node: NodeVerdict| {
        let (zone, replica) = (node.zone.as_deref().unwrap_or("–"), if node.has_replica { "yes" } else { "no" });
        [node.node.as_str(), &node.name, zone, &size(node.room), replica, &node.reason].map(Cell::new).to_vec()
    };
    let rows = explanation.nodes.into_iter().map(row).collect();
    context.terminal.table(&["ID", "NAME", "ZONE", "ROOM", "REPLICA", "REASON"], rows, &[3])
}
