//! Waits for a material to be fully replicated and shows a progress bar.

use crate::{commands::nodes::operations::format_repair_progress, progress::Progress, terminal::note};
use microtome_client::{Client, fetch_all_pages, transfer::put::is_replicated};
use microtome_proto::{cluster::Healing, material::Material, node::Availability};
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Says why a wait will not end by itself.
pub(crate) async fn note_missing_nodes(client: &Client, material: &Material) {
    let Ok(nodes) = fetch_all_pages(async |query| client.nodes(&query).await).await else { return };
    let up = nodes.iter().filter(|node| node.availability == Availability::Up).count();
    if up < material.population as usize {
        note(&format!(
            "{} is stored, but its {} replicas need a node each (up now: {up}). Start more nodes, or press Ctrl-C",
            material.name, material.population
        ));
    }
}

/// Waits until the material has as many verified replicas as its population requires.
///
/// # Errors
/// Fails if a request or `check` fails.
pub(crate) async fn wait_for_replicas(
    client: &Client,
    material: &Material,
    mut check: impl FnMut() -> anyhow::Result<()>,
) -> anyhow::Result<Material> {
    let progress = Progress::of_fraction(&format!("replicas of {}", material.name));
    loop {
        let now = client.material(&material.id).await?;
        if is_replicated(&now) {
            return Ok(now);
        }
        check()?;
        show(client, &now, &progress).await?;
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Updates the bar with the replica count and the ETA of the missing replicas.
///
/// # Errors
/// Fails if the cluster status cannot be fetched.
pub(crate) async fn show(client: &Client, material: &Material, progress: &Progress) -> anyhow::Result<()> {
    let healing = client.cluster().await?.healing;
    let message =
        format!("{} of {}, {}", material.population_live, material.population, format_repair_progress(&healing));
    progress.set_fraction(replicated_fraction(material, &healing), &message);
    Ok(())
}

/// Returns the replicated fraction of a material, from 0 to 1.
///
/// The cluster only reports the total bytes left to clone, so that figure is capped at what this material is missing.
/// It is zero until a node is known to be lost.
fn replicated_fraction(material: &Material, healing: &Healing) -> f64 {
    let copies = |count: u32| u64::from(count) * material.size;
    let missing = copies(material.population.saturating_sub(material.population_live));
    let left = if healing.bytes_left == 0 { missing } else { missing.min(healing.bytes_left) };
    let total = copies(material.population);
    if total == 0 { 0.0 } else { 1.0 - left as f64 / total as f64 }
}

#[cfg(test)]
mod tests {
    use super::*;
    use microtome_proto::material::MaterialState;
    use microtome_proto::{Timestamp, material::StorageOptions};

    fn material(population: u32, population_live: u32) -> Material {
        Material {
            id: "m-1".parse().unwrap(),
            name: "a.svs".to_owned(),
            size: 100,
            size_unknown: false,
            media_type: "image/tiff".to_owned(),
            blake3: None,
            state: MaterialState::Degraded,
            population,
            population_live,
            replicas: Vec::new(),
            created_at: Timestamp::from_millis(0),
            terms: StorageOptions::default(),
            owner: None,
            used_at: None,
            content: None,
            trashed_until: None,
            follows_place: false,
            awaits_second_copy: false,
            has_arrived: false,
            accepted_with_one_copy: false,
            archive: None,
            hold: Default::default(),
            check: None,
            origin: None,
            upload_url: None,
            view: "/view/m-1".to_owned(),
            identity: None,
            arrival: None,
            parts: Vec::new(),
            continues: None,
            completed_by: None,
            predecessors: Vec::new(),
            is_moved: false,
            placed_at: None,
            attached: Vec::new(),
            source: None,
            own_hold: None,
            deletion: None,
        }
    }

    #[test]
    fn the_bar_moves_with_the_bytes_and_never_counts_another_material() {
        let healing = |bytes_left| Healing { bytes_left, ..Healing::default() };
        assert_eq!(
            replicated_fraction(&material(2, 1), &healing(0)),
            0.5,
            "the missing replica has not been detected yet"
        );
        assert_eq!(replicated_fraction(&material(2, 1), &healing(100)), 0.5);
        assert_eq!(replicated_fraction(&material(2, 1), &healing(50)), 0.75);
        assert_eq!(replicated_fraction(&material(2, 1), &healing(100_000)), 0.5, "the rest belongs to others");
        assert_eq!(replicated_fraction(&material(2, 2), &healing(100_000)), 1.0);
        assert_eq!(replicated_fraction(&material(2, 3), &healing(0)), 1.0, "a temporary surplus replica");
        assert_eq!(replicated_fraction(&material(0, 0), &healing(0)), 0.0);
    }
}
