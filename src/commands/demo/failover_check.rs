//! `demo --check`: reads tiles like a viewer, kills the node that serves them, and verifies failover and repair.

use super::{super::materials::replication_wait, DemoSlide, servers::DemoServers};
use crate::progress::Progress;
use anyhow::{Context as _, bail, ensure};
use microtome_client::{Client, Tile};
use microtome_proto::{
    MaterialId,
    material::{Material, Replica, ReplicaState},
    slide::SlideInfo,
};
use serde::Serialize;
use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

/// Maximum number of sampled tiles, spread over all levels.
const TILES_MAX: usize = 96;
/// Generous, because a loaded machine can stall for a long time. The report shows the slowest tile.
const TILE_TIMEOUT: Duration = Duration::from_secs(60);
/// Timeout of a request to one replica.
const REPLICA_TIMEOUT: Duration = Duration::from_secs(2);
/// Time limit for the repair, in addition to the transfer time on a slow disk.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(180);
const HEAL_BYTES_PER_S_MIN: u64 = 10_000_000;

/// Level, column and row.
type SampledTile = (usize, u32, u32);

#[derive(Debug, Serialize)]
pub(crate) struct FailoverReport {
    /// Number of tiles read before the kill.
    tiles: usize,
    /// Number of these that were served without re-encoding.
    native: usize,
    /// The node that served the first tile and was killed.
    killed: String,
    /// The node that took over.
    went_on: String,
    /// Time from the kill to the next tile.
    gap_ms: u64,
    /// Number of tiles read during the repair. Each is compared with its earlier content.
    tiles_meanwhile: usize,
    /// Highest latency of these tiles.
    slowest_ms: u64,
    /// Time from the kill until the material was fully replicated again.
    healed_ms: u64,
    /// Nodes that hold the replicas after the repair.
    holders: Vec<String>,
}

/// Behaves like OpenSeadragon with several sources: uses one replica until it fails, then the next.
struct Viewer<'a> {
    client: &'a Client,
    id: &'a MaterialId,
    replicas: Vec<String>,
}

impl Viewer<'_> {
    async fn tile(&mut self, (level, column, row): SampledTile) -> anyhow::Result<Tile> {
        let start = Instant::now();
        // Fail over immediately instead of retrying a dead node.
        let fail_fast = self.client.with_deadline(REPLICA_TIMEOUT).with_refused_max(Duration::ZERO);
        loop {
            let mut failure = None;
            for index in 0..self.replicas.len() {
                match fail_fast.tile(Some(&self.replicas[index]), self.id, level, column, row).await {
                    Ok(tile) => {
                        self.replicas.rotate_left(index);
                        return Ok(tile);
                    }
                    Err(error) => failure = Some(error),
                }
            }
            if start.elapsed() > TILE_TIMEOUT {
                let position = format!("tile {level}/{column}_{row}");
                return Err(failure.map_or_else(|| anyhow::anyhow!("no live replica"), Into::into)).context(position);
            }
            if let Ok(material) = fail_fast.material(self.id).await {
                self.replicas = live_replicas(&material).map(|replica| replica.url.clone()).collect();
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }
}

/// Returns the verified replicas on reachable nodes.
pub(crate) fn live_replicas(material: &Material) -> impl Iterator<Item = &Replica> {
    material.replicas.iter().filter(|replica| replica.live && replica.state == ReplicaState::Verified)
}

/// Runs the check. An error names the expectation that failed.
pub(crate) async fn run(client: &Client, fleet: &mut DemoServers, demo: &DemoSlide) -> anyhow::Result<FailoverReport> {
    let (id, slide) = (&demo.material.id, &demo.slide);
    let positions = positions(slide);
    let first = *positions.first().context("the slide has no tiles")?;
    let replicas = live_replicas(&demo.material).map(|replica| replica.url.clone()).collect();
    let mut viewer = Viewer { client, id, replicas };

    let mut before = BTreeMap::new();
    let mut native = 0;
    let served_first = viewer.tile(first).await?.server;
    for position in &positions {
        let tile = viewer.tile(*position).await?;
        ensure!(tile.jpeg.starts_with(&[0xff, 0xd8]), "the tile {position:?} is not a JPEG");
        native += usize::from(tile.native);
        before.insert(*position, tile.jpeg);
    }

    let killed = fleet.kill(&served_first).await?;
    let kill = Instant::now();
    let next = viewer.tile(first).await.with_context(|| format!("after {killed} was killed"))?;
    let gap_ms = millis(kill.elapsed());
    ensure!(next.server != served_first, "the killed node is still responding");
    let repair_timeout = REPAIR_TIMEOUT + Duration::from_secs(demo.material.size / HEAL_BYTES_PER_S_MIN);
    let (mut tiles_meanwhile, mut slowest) = (0, Duration::ZERO);
    let mut last_poll = Instant::now();
    let progress = Progress::of_fraction("healing");
    let healed = 'healed: loop {
        for position in &positions {
            let start = Instant::now();
            ensure_unchanged(&before, *position, &viewer.tile(*position).await?)?;
            (tiles_meanwhile, slowest) = (tiles_meanwhile + 1, slowest.max(start.elapsed()));
            if last_poll.elapsed() < Duration::from_millis(100) {
                continue;
            }
            last_poll = Instant::now();
            let material = client.material(id).await?;
            let elsewhere = live_replicas(&material).filter(|replica| replica.url != served_first).count();
            if elsewhere >= demo.material.population as usize {
                break 'healed material;
            }
            if kill.elapsed() > repair_timeout {
                bail!(
                    "{elsewhere} replicas {} s after {killed} was killed, expected {}",
                    kill.elapsed().as_secs(),
                    material.population
                );
            }
            fleet.check()?;
            replication_wait::show(client, &material, &progress).await?;
        }
    };
    drop(progress);
    let healed_ms = millis(kill.elapsed());

    // Every replica, including the new one, must serve the same bytes as the killed node.
    let holders: Vec<_> = live_replicas(&healed).filter(|replica| replica.url != served_first).collect();
    for replica in &holders {
        for position in &positions {
            let tile = client.tile(Some(&replica.url), id, position.0, position.1, position.2).await?;
            ensure!(tile.server == replica.url, "{} redirected the request instead of serving it", replica.url);
            ensure_unchanged(&before, *position, &tile)?;
        }
    }
    Ok(FailoverReport {
        tiles: positions.len(),
        native,
        killed,
        went_on: fleet.name_of(&next.server).to_owned(),
        gap_ms,
        tiles_meanwhile,
        slowest_ms: millis(slowest),
        healed_ms,
        holders: holders.iter().map(|replica| fleet.name_of(&replica.url).to_owned()).collect(),
    })
}

fn ensure_unchanged(
    before: &BTreeMap<SampledTile, bytes::Bytes>,
    position: SampledTile,
    tile: &Tile,
) -> anyhow::Result<()> {
    let (level, column, row) = position;
    ensure!(
        before.get(&position) == Some(&tile.jpeg),
        "the tile {level}/{column}_{row} from {} has changed",
        tile.server
    );
    Ok(())
}

/// Samples tiles evenly across all levels, starting with the first tile.
fn positions(slide: &SlideInfo) -> Vec<SampledTile> {
    let count = |level: &microtome_proto::slide::Level| u64::from(level.columns) * u64::from(level.rows);
    let total: u64 = slide.levels.iter().map(count).sum();
    let step = total.div_ceil(TILES_MAX as u64).max(1);
    let mut positions = Vec::new();
    let mut start = 0_u64;
    for (number, level) in slide.levels.iter().enumerate() {
        let in_level = count(level);
        let first = start.next_multiple_of(step) - start;
        for index in (first..in_level).step_by(usize::try_from(step).unwrap_or(usize::MAX)) {
            let (column, row) = (index % u64::from(level.columns), index / u64::from(level.columns));
            positions.push((number, u32::try_from(column).unwrap_or(0), u32::try_from(row).unwrap_or(0)));
        }
        start += in_level;
    }
    positions
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

impl FailoverReport {
    /// Returns the report as labelled lines.
    pub(crate) fn pairs(&self) -> Vec<(&'static str, String)> {
        let seconds = |millis: u64| format!("{:.1} s", millis as f64 / 1000.0);
        vec![
            ("tiles", format!("{}, {} of them the file's own bytes", self.tiles, self.native)),
            ("killed", format!("{}, which had served the first tile (SIGKILL)", self.killed)),
            ("went on", format!("{} after {} ms", self.went_on, self.gap_ms)),
            (
                "meanwhile",
                format!("{} tiles, all unchanged, the slowest in {} ms", self.tiles_meanwhile, self.slowest_ms),
            ),
            ("healed", format!("after {}: {} hold it", seconds(self.healed_ms), self.holders.join(" and "))),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use microtome_proto::slide::Level;

    fn slide(grids: &[(u32, u32)]) -> SlideInfo {
        let level = |&(columns, rows): &(u32, u32)| Level {
            width: 1,
            height: 1,
            downsample: 1.0,
            tile_width: 256,
            tile_height: 256,
            columns,
            rows,
            compression: "jpeg".to_owned(),
            native: true,
        };
        SlideInfo {
            id: "m-1".parse().unwrap(),
            name: String::new(),
            vendor: String::new(),
            width: 1,
            height: 1,
            mpp_x: None,
            mpp_y: None,
            objective_power: None,
            levels: grids.iter().map(level).collect(),
            associated: Vec::new(),
            tiles: String::new(),
            deep_zoom: String::new(),
            iiif: String::new(),
            icc: None,
            properties: BTreeMap::new(),
        }
    }

    #[test]
    fn sampled_tiles_cover_the_slide_and_are_in_bounds() {
        let positions = positions(&slide(&[(200, 100), (50, 25), (3, 2)]));
        assert!(positions.len() <= TILES_MAX && positions.len() > TILES_MAX / 2);
        assert_eq!(positions[0], (0, 0, 0));
        assert!(positions.iter().any(|position| position.0 == 1));
        assert!(positions.iter().all(|&(level, column, row)| {
            let (columns, rows) = [(200, 100), (50, 25), (3, 2)][level];
            column < columns && row < rows
        }));
        assert_eq!(super::positions(&slide(&[(2, 1), (1, 1)])), [(0, 0, 0), (0, 1, 0), (1, 0, 0)]);
        assert!(super::positions(&slide(&[])).is_empty());
    }
}
