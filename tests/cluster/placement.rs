//! Replicas stay apart on real nodes, and their number can be changed.

use super::adding_and_removing_nodes::{run_failing, run_ok};
use crate::support::harness::{Cluster, eventually, loopback, noise};
use microtome_proto::{material::Material, page::PageQuery};
use std::fs;
use test_servers::Seen as _;

/// More than a node clones at once.
const FILES: u64 = 24;

fn write_folder(cluster: &Cluster, name: &str) -> String {
    let folder = cluster.dir.path().join(name);
    fs::create_dir(&folder).unwrap();
    (0..FILES).for_each(|seed| fs::write(folder.join(seed.to_string()), noise(20_000, seed)).unwrap());
    folder.to_str().unwrap().to_owned()
}

/// Ignores the exit code, which also depends on how full this machine's disk is.
fn status_text(cluster: &Cluster) -> String {
    String::from_utf8(cluster.command(&["status"]).stdout).unwrap()
}

async fn materials(cluster: &Cluster) -> Vec<Material> {
    cluster.client.materials_in("lab", &PageQuery { limit: Some(1_000), cursor: None }).await.unwrap().items
}

async fn wait_until_quiet(cluster: &Cluster) {
    eventually("no work is left", || async {
        let is_trimmed = materials(cluster).await.iter().all(|it| it.population_live == it.population);
        cluster.client.placement().await.seen().filter(|placement| is_trimmed && placement.waits.is_empty())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_zone_can_be_lost_after_a_maintenance_a_drain_a_repair_and_a_folder_upload() {
    let mut specs = loopback(6);
    for (nth, (spec, zone)) in specs[1..].iter_mut().zip(["attic", "attic", "cellar", "cellar", "cellar"]).enumerate() {
        spec.environment = vec![
            ("MICROTOME_NODE_ZONE".to_owned(), zone.to_owned()),
            ("MICROTOME_NODE_LABELS".to_owned(), format!("machine={nth}")),
        ];
    }
    let mut cluster = Cluster::start_at(&specs[..1], &specs[1..], None).await;
    let attic = ["node-1", "node-2"];
    for node in attic {
        run_ok(&cluster, &["nodes", "maintenance", node, "--for", "1h", "--force"]);
    }
    run_ok(&cluster, &["put", &write_folder(&cluster, "first"), "--space", "lab", "--population", "2", "--wait"]);
    let status = status_text(&cluster);
    assert!(status.contains("24 materials without a second zone") && status.contains("is in maintenance"), "{status}");
    for node in attic {
        run_ok(&cluster, &["nodes", "maintenance", node, "--end"]);
    }
    wait_until_quiet(&cluster).await;

    run_ok(&cluster, &["nodes", "drain", "node-3", "--wait"]);
    run_ok(&cluster, &["nodes", "rm", "node-3"]);
    eventually("the node exits", || std::future::ready(cluster.nodes[2].ended())).await;
    cluster.nodes[3].kill();
    run_ok(&cluster, &["nodes", "rm", "node-4", "--wait"]);
    run_ok(&cluster, &["put", &write_folder(&cluster, "second"), "--space", "lab", "--population", "2"]);
    wait_until_quiet(&cluster).await;

    let (all, url) = (materials(&cluster).await, cluster.coordinators[0].url.clone());
    assert_eq!(all.len() as u64, 2 * FILES);
    let status = status_text(&cluster);
    assert!(status.contains("the loss of any one node; no coordinator may fail"), "{status}");
    assert!(
        run_ok(&cluster, &["materials", "placement", all[0].id.as_str()])
            .contains("shares its zone with the replica on node-")
    );
    let metrics = String::from_utf8(cluster.get(&format!("{url}/metrics")).await).unwrap();
    assert!(
        metrics.contains("microtome_materials_at_risk{of=\"zone\"} 0")
            && metrics.contains("microtome_survives_loss{of=\"zone\"} 0")
            && metrics.contains("microtome_survives_loss{of=\"node\"} 1")
            && metrics.contains("microtome_materials_misplaced 0"),
        "{metrics}"
    );
    for zone in [&[0, 1][..], &[4]] {
        zone.iter().for_each(|nth| cluster.nodes[*nth].kill());
        // Until a node is missed, downloads may be sent there.
        cluster.wait_for_nodes(3 - zone.len()).await;
        eventually("the loss is noticed", || async {
            cluster
                .client
                .placement()
                .await
                .seen()
                .filter(|it| it.losses.iter().all(|loss| !loss.is_survived) || it.losses[0].at_risk > 0)
        })
        .await;
        for material in &all {
            let bytes = cluster.get(&format!("{url}/v1/materials/{}/file", material.id)).await;
            assert!(bytes == noise(20_000, material.name.parse().unwrap()), "{material:?}");
        }
        zone.iter().for_each(|nth| cluster.nodes[*nth].start());
        cluster.wait_for_nodes(3).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_population_is_raised_by_put_or_by_its_command_and_never_lowered_unasked() {
    let cluster = Cluster::start(1, 3).await;
    let folder = write_folder(&cluster, "scans");
    let put = |population| run_ok(&cluster, &["put", &folder, "--space", "lab", "--population", population, "--wait"]);
    let count =
        async |population| materials(&cluster).await.iter().filter(|it| it.population == population).count() as u64;
    put("1");
    let status = status_text(&cluster);
    assert!(status.contains("default population of 2: 24") && status.matches("one machine").count() == 1, "{status}");
    assert!(put("2").contains("24 already present") && put("1").contains("24 already present"));
    assert_eq!(count(2).await, FILES);

    let file = format!("{folder}/0");
    let put_one = |options: &[&str]| {
        cluster.command_json(&[&["put", &file, "--space", "lab", "--path", "scans/0"], options].concat())
    };
    put_one(&["--once", "--population", "3"]);
    assert_eq!((count(2).await, count(3).await), (FILES - 1, 1));

    let preview = cluster.command_json(&["materials", "population", "3", "--all", "--dry-run"]);
    assert_eq!(preview["added"]["bytes"], (FILES - 1) * 20_000);
    assert!(
        run_failing(&cluster, &["materials", "population", "4", "--all"])
            .contains("no node or no room for 24 replicas")
    );
    assert!(run_failing(&cluster, &["materials", "population", "3", "--space", "lob"]).contains("lob"));
    assert_eq!(count(3).await, 1);
    run_ok(&cluster, &["materials", "population", "3", "--space", "lab"]);
    assert!(run_ok(&cluster, &["materials", "population", "1", "--all"]).contains("--lower"));
    wait_until_quiet(&cluster).await;
    assert_eq!(count(3).await, FILES);

    let overwriting = put_one(&[]);
    assert_eq!(overwriting["population"], 3);
    run_ok(&cluster, &["materials", "population", "1", overwriting["id"].as_str().unwrap(), "--lower"]);
    assert_eq!(count(1).await, 1);
}
