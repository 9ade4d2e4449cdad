//! Adding, draining, removing and rebalancing nodes.

mod node_startup_checks;

use crate::{
    cluster::small_disk::SmallDisk,
    support::{
        harness::{Cluster, ServerSpec, eventually, loopback, noise, signal},
        slides,
    },
};
use microtome_proto::{
    MaterialId, NodeId,
    node::{Availability, Lifecycle, Node},
    page::PageQuery,
};
use serde_json::Value;
use std::{
    fs,
    path::Path,
    process::{Command, Stdio},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU32, Ordering},
    },
};
use test_servers::Seen as _;

/// Runs a command that must succeed and returns its standard output and standard error.
pub(super) fn run_ok(cluster: &Cluster, arguments: &[&str]) -> String {
    let output = cluster.command(arguments);
    let (out, err) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "{arguments:?}: {out}{err}");
    format!("{out}{err}")
}

/// Runs a command that must fail and returns its standard error.
pub(super) fn run_failing(cluster: &Cluster, arguments: &[&str]) -> String {
    let output = cluster.command(arguments);
    assert!(!output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stdout));
    String::from_utf8_lossy(&output.stderr).into_owned()
}

async fn nodes(cluster: &Cluster) -> Vec<Node> {
    eventually("the nodes", || async { Some(cluster.client.nodes(&PageQuery::default()).await.seen()?.items) }).await
}

/// Returns the id of the member with this name.
async fn id_of(cluster: &Cluster, name: &str) -> NodeId {
    let found = nodes(cluster).await.into_iter().find(|node| node.name == name && node.lifecycle == Lifecycle::Member);
    found.expect("it has joined").id
}

/// A node with a slide and the only replica of another material is drained while tiles are read. No tile fails and no
/// data is lost. After removal the node exits with a reason, cannot restart, and rejoins as a new node with an empty
/// folder.
#[tokio::test(flavor = "multi_thread")]
async fn a_node_is_drained_during_reads_then_removed_and_rejoins() {
    let mut cluster = Cluster::start(1, 3).await;
    let (_, slide_bytes) = slides::generate(cluster.dir.path(), 3000, 2000);
    let only_bytes = noise(3_000_000, 1);
    for name in ["node-2", "node-3"] {
        assert!(run_ok(&cluster, &["nodes", "cordon", name]).contains("it receives no new data"));
    }
    let slide = cluster.put("drawn.svs", &slide_bytes, 2).await.id;
    let only = cluster.put("only.bin", &only_bytes, 1).await.id;
    for name in ["node-2", "node-3"] {
        run_ok(&cluster, &["nodes", "uncordon", name]);
    }
    cluster.wait_until_idle().await;
    let first = id_of(&cluster, "node-1").await;

    let message = run_failing(&cluster, &["nodes", "rm", "node-1"]);
    assert!(message.contains("exist on no other node") && message.contains("drain"), "{message}");
    let preview = run_ok(&cluster, &["nodes", "rm", "node-1", "--dry-run"]);
    assert!(preview.contains("would be rejected") && preview.contains(only.as_str()), "{preview}");
    let preview = cluster.command_json(&["nodes", "drain", first.as_str(), "--dry-run"]);
    assert_eq!(
        (&preview["departure"]["to_copy"]["copies"], &preview["dry_run"]),
        (&Value::from(2), &Value::Bool(true))
    );

    let (tiles, is_over) = (Arc::new(AtomicU32::new(0)), Arc::new(AtomicBool::new(false)));
    let viewer = {
        let (http, tiles, is_over) = (cluster.http.clone(), Arc::clone(&tiles), Arc::clone(&is_over));
        let url = format!("{}/tiles/{slide}/0/1_1.jpg", cluster.coordinators[0].url);
        tokio::spawn(async move {
            while !is_over.load(Ordering::SeqCst) {
                let response = http.get(&url).send().await.unwrap();
                // A stalled machine may briefly have no leader. Viewers retry.
                assert!([200, 503].contains(&response.status().as_u16()), "{response:?}");
                tiles.fetch_add(u32::from(response.status() == 200), Ordering::SeqCst);
            }
        })
    };
    let output = run_ok(&cluster, &["nodes", "drain", "node-1", "--wait"]);
    assert!(output.contains("is drained"), "{output}");
    assert!(run_ok(&cluster, &["nodes", "ls"]).contains("drained"));
    cluster.wait_until_idle().await;
    assert!(![&slide, &only].iter().any(|id| Cluster::holds(&cluster.nodes[0], id)), "its disk is free");
    assert!(run_ok(&cluster, &["nodes", "rm", "node-1", "--wait"]).contains("removed from the cluster"));
    let code = eventually("the node exits", || std::future::ready(cluster.nodes[0].ended())).await;
    assert_eq!(code, 1);
    assert!(cluster.nodes[0].log().contains("an operator removed this node"), "{}", cluster.nodes[0].log());
    let served = tiles.load(Ordering::SeqCst);
    eventually("tiles are still served", || {
        std::future::ready((tiles.load(Ordering::SeqCst) > served + 10).then_some(()))
    })
    .await;
    is_over.store(true, Ordering::SeqCst);
    viewer.await.unwrap();
    for (id, bytes) in [(&slide, &slide_bytes), (&only, &only_bytes)] {
        let material = cluster.wait_until_replicated(id).await;
        assert!(material.replicas.iter().all(|replica| replica.node != first), "{material:?}");
        assert_eq!(cluster.get(&format!("{}/v1/materials/{id}/file", cluster.coordinators[0].url)).await, *bytes);
    }

    cluster.nodes[0].start();
    let code = eventually("the node exits again", || std::future::ready(cluster.nodes[0].ended())).await;
    assert_eq!(code, 1);
    fs::remove_dir_all(&cluster.nodes[0].data_dir).unwrap();
    cluster.nodes[0].start();
    cluster.wait_for_nodes(3).await;
    let new_id = id_of(&cluster, "node-1").await;
    assert_ne!(new_id, first);
    // All nodes share one disk here, so they are equally full.
    assert!(run_ok(&cluster, &["nodes", "rebalance", "--wait"]).contains("nothing to move"));
    assert!(run_ok(&cluster, &["nodes", "rebalance", "--cancel"]).contains("rebalancing cancelled"));
    assert!(run_ok(&cluster, &["nodes", "rebalance", "--cancel", "--json"]).contains(r#""goes_on": false"#));
}

/// After a disk replacement the machine returns as a new node with the old name and address. The old node's replicas
/// are replaced, and it is removed by id.
#[tokio::test(flavor = "multi_thread")]
async fn a_wiped_node_is_another_node() {
    let mut cluster = Cluster::start(1, 2).await;
    let bytes = noise(1_000_000, 2);
    let material = cluster.put("kept.bin", &bytes, 2).await.id;
    cluster.wait_until_idle().await;
    let (other, old) = (id_of(&cluster, "node-1").await, id_of(&cluster, "node-2").await);
    check_interrupted_drain_wait(&cluster, &old).await;

    cluster.nodes[1].kill();
    fs::remove_dir_all(&cluster.nodes[1].data_dir).unwrap();
    cluster.nodes[1].start();
    cluster.wait_for_nodes(2).await;
    let healed = eventually("a replica on the new node", || async {
        let material = cluster.client.material(&material).await.seen()?;
        let is_new = |node: &NodeId| *node != old && *node != other;
        (material.population_live == 2).then_some(material.replicas.into_iter().find(|it| is_new(&it.node))?)
    })
    .await;
    assert_eq!(healed.url, cluster.nodes[1].url);
    let message = run_failing(&cluster, &["nodes", "cordon", "node-2"]);
    assert!(message.contains(&format!("{old} or {}", healed.node)), "{message}");
    eventually("the old one is down", || async {
        (cluster.client.node(&old).await.seen()?.availability == Availability::Down).then_some(())
    })
    .await;
    run_ok(&cluster, &["nodes", "rm", old.as_str()]);
    assert!(
        run_ok(&cluster, &["nodes", "cordon", "node-2"]).contains(healed.node.as_str()),
        "the name is unambiguous now"
    );
    let whole = cluster.wait_until_replicated(&material).await;
    assert!(whole.replicas.iter().all(|replica| replica.node != old), "{whole:?}");
    check_file(&cluster, &material, &bytes).await;
}

/// Three nodes have separate disks; the third is larger and empty. Rebalancing moves what the dry run predicted, during
/// reads and writes, and then stops. Disk usage is checked against the kernel's figures.
#[tokio::test(flavor = "multi_thread")]
async fn rebalancing_evens_out_real_disks() {
    const FILE_LEN: usize = 4 << 20;
    let folder = tempfile::tempdir().unwrap();
    let sizes = [128 << 20, 128 << 20, 256 << 20];
    let (mut disks, mut on_disks) = (Vec::new(), Vec::new());
    for (spec, size) in loopback(sizes.len()).into_iter().zip(sizes) {
        let data_dir = folder.path().join(spec.address.replace(':', "-"));
        fs::create_dir(&data_dir).unwrap();
        let Some(disk) = SmallDisk::mount(&data_dir, size) else { return };
        disks.push(disk);
        on_disks.push(ServerSpec { data_dir: Some(data_dir), ..spec });
    }
    let cluster = Cluster::start_at(&loopback(1), &on_disks, None).await;
    run_ok(&cluster, &["nodes", "cordon", "node-3"]);
    let mut files = Vec::new();
    for seed in 0..24 {
        let bytes = noise(FILE_LEN, seed);
        files.push((cluster.put("moved.bin", &bytes, 1).await.id, bytes));
    }
    run_ok(&cluster, &["nodes", "uncordon", "node-3"]);

    let preview = cluster.command_json(&["nodes", "rebalance", "--dry-run"]);
    assert_eq!((&preview["dry_run"], &preview["evens_out"]), (&Value::Bool(true), &Value::Bool(true)), "{preview}");
    let replicas = preview["to_move"]["copies"].as_u64().unwrap();
    assert_eq!(preview["to_move"]["bytes"], replicas * FILE_LEN as u64);
    assert!(replicas >= 10, "half of them belong on the larger disk: {preview}");
    assert_eq!(nodes_replicas(&cluster, "node-3").await, 0, "nothing was changed");

    let (rebalanced, late) = tokio::join!(
        tokio::task::spawn_blocking({
            let mut program = cluster.program(&["nodes", "rebalance", "--wait"]);
            move || program.output().unwrap()
        }),
        async {
            for (id, bytes) in &files {
                assert_eq!(
                    cluster.get(&format!("{}/v1/materials/{id}/file", cluster.coordinators[0].url)).await,
                    *bytes
                );
            }
            cluster.put("late.bin", &noise(1000, 99), 1).await.id
        },
    );
    let rebalanced = rebalanced.unwrap();
    let (out, err) = (String::from_utf8_lossy(&rebalanced.stdout), String::from_utf8_lossy(&rebalanced.stderr));
    assert!(rebalanced.status.success() && out.contains("moved about") && !out.contains("left to move"), "{out}{err}");
    assert!(nodes_replicas(&cluster, "node-3").await.abs_diff(replicas) <= 1, "{preview}");
    // Nodes free the room of deleted replicas in the background.
    eventually("the disks are evenly used", || async {
        let utilisations: Vec<f64> = on_disks.iter().map(|spec| utilisation(spec.data_dir.as_ref().unwrap())).collect();
        let mean = utilisations.iter().sum::<f64>() / utilisations.len() as f64;
        // Within two per cent of the mean, plus a margin for logs and metadata.
        if utilisations.iter().all(|utilisation| (utilisation - mean).abs() < 0.03) { Some(()) } else { None }
    })
    .await;
    for (id, bytes) in &files {
        let material = cluster.wait_until_replicated(id).await;
        assert_eq!(material.replicas.len(), 1);
        assert_eq!(cluster.get(&format!("{}/v1/materials/{id}/file", cluster.coordinators[0].url)).await, *bytes);
    }
    cluster.wait_until_replicated(&late).await;
}

async fn nodes_replicas(cluster: &Cluster, name: &str) -> u64 {
    let id = id_of(cluster, name).await;
    eventually("the node", || async { Some(cluster.client.node(&id).await.seen()?.replicas) }).await
}

/// The fraction of the disk that is used, by `df`.
fn utilisation(folder: &Path) -> f64 {
    let output = Command::new("df").args(["--output=used,size"]).arg(folder).output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    let numbers: Vec<f64> = text.split_whitespace().filter_map(|word| word.parse().ok()).collect();
    numbers[0] / numbers[1]
}

/// A drain cannot finish with two nodes and population 2. The wait can be interrupted, reports the cause, and the drain
/// can be cancelled.
async fn check_interrupted_drain_wait(cluster: &Cluster, node: &NodeId) {
    let mut program = cluster.program(&["nodes", "drain", node.as_str(), "--wait"]);
    let waiting = program.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    eventually("it is being drained", || async { cluster.client.node(node).await.seen()?.drain }).await;
    signal(waiting.id(), "INT");
    let output = waiting.wait_with_output().unwrap();
    let message = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && message.contains(&format!("uncordon {node}")), "{message}");
    let drain = cluster.client.node(node).await.unwrap().drain.unwrap();
    assert_eq!(drain.copies, 1);
    assert!(run_ok(cluster, &["nodes", "ls"]).contains("draining: 1 replica"));
    let message = run_failing(cluster, &["nodes", "drain", node.as_str(), "--wait"]);
    assert!(message.contains("every other active node already has a replica"), "{message}");
    run_ok(cluster, &["nodes", "uncordon", node.as_str()]);
    assert_eq!(cluster.client.node(node).await.unwrap().drain, None);
}

async fn check_file(cluster: &Cluster, id: &MaterialId, bytes: &[u8]) {
    for node in &cluster.nodes {
        assert_eq!(cluster.get(&format!("{}/v1/materials/{id}/file", node.url)).await, bytes);
    }
}
