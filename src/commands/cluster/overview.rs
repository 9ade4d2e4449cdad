//! `cluster show` and `coordinators ls`.

use crate::{
    commands::{
        Context,
        nodes::{listing::clock, operations::format_repair_progress, rebalance},
    },
    terminal::{self, pluralise, size},
};
use comfy_table::{Cell, Color};
use microtome_proto::{
    cluster::{AuthMode, Cluster},
    protocol::PROTOCOL,
};

/// Formats the server version, with a note if the cluster still uses an older protocol.
fn version(cluster: &Cluster) -> String {
    match cluster.protocol {
        PROTOCOL.. => cluster.version.clone(),
        older => format!(
            "{}, using protocol {older}: features of protocol {PROTOCOL} are disabled until all coordinators are \
             upgraded",
            cluster.version
        ),
    }
}

/// Shows the cluster.
pub(crate) async fn cluster(context: &Context) -> anyhow::Result<()> {
    let cluster = context.client.cluster().await?;
    if context.terminal.json {
        return context.terminal.document(&cluster);
    }
    let healing = &cluster.healing;
    let healing = if healing.materials == 0 && healing.copies == 0 {
        "nothing".to_owned()
    } else {
        let materials = pluralise(healing.materials, "material", "materials");
        let clones = pluralise(healing.copies, "clone", "clones");
        let left = format_repair_progress(healing);
        let waits = healing
            .repair_starts_at
            .map(|at| format!("; {} waiting for their nodes until {}", healing.waiting, terminal::time(at)));
        format!("{materials}, {clones} in progress, {left}{}", waits.unwrap_or_default())
    };
    let mut pairs = vec![
        ("cluster", format!("{} ({})", cluster.name, cluster.id)),
        ("version", version(&cluster)),
        ("nodes", format!("{} of {} up", cluster.nodes_up, cluster.nodes)),
        ("materials", format!("{}, {}", cluster.materials, size(cluster.bytes))),
        ("healing", healing),
    ];
    if cluster.auth == AuthMode::Off {
        pairs.push((
            "logins",
            "none: only the user who runs the servers gets in (set 'secret' under [auth] for others)".to_owned(),
        ));
    }
    pairs.extend(cluster.rebalance.as_ref().map(|moving| ("rebalance", rebalance::format_progress(moving))));
    pairs.extend(cluster.expiry_paused.as_ref().map(|reason| ("expiry", format!("paused: {reason}"))));
    pairs.push(("leader", format!("coordinator {} in term {}", cluster.leader, cluster.term)));
    context.terminal.pairs(&pairs)?;
    context.terminal.line("")?;
    coordinators(context, &cluster)
}

pub(crate) fn coordinators(context: &Context, cluster: &Cluster) -> anyhow::Result<()> {
    if context.terminal.json {
        return context.terminal.document(&cluster.coordinators);
    }
    let rows = cluster.coordinators.iter().map(|coordinator| {
        let role = match (coordinator.leader, coordinator.live) {
            (true, _) => Cell::new("leads").fg(Color::Green),
            (false, true) => Cell::new("follows").fg(Color::Green),
            (false, false) => Cell::new("silent").fg(Color::Red),
        };
        let lag = coordinator.lag.map_or_else(|| "–".to_owned(), |lag| lag.to_string());
        let clock = match coordinator.clock_offset_ms {
            Some(offset_ms) => {
                clock(offset_ms).map_or_else(|| Cell::new("right"), |wrong| Cell::new(wrong).fg(Color::Red))
            }
            None => Cell::new("–"),
        };
        vec![Cell::new(coordinator.id), role, Cell::new(lag), clock, Cell::new(&coordinator.url)]
    });
    context.terminal.table(&["COORDINATOR", "STATE", "BEHIND", "CLOCK", "URL"], rows.collect(), &[2])
}
