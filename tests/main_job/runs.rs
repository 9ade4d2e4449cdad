//! Runs execute on the nodes that hold their input.

use crate::support::{
    harness::{Cluster, eventually},
    slides,
};
use microtome_proto::{
    material::{CreateMaterial, Material, MaterialState},
    run::{CreateRun, Run, RunState},
};
use test_servers::Seen as _;

async fn wait_for_end(cluster: &Cluster, run: &Run) -> Run {
    eventually("the run ends", || async {
        let now = cluster.client.run(&run.id).await.seen()?;
        now.state.is_final().then_some(now)
    })
    .await
}

fn tissue(input: &microtome_proto::MaterialId) -> CreateRun {
    CreateRun::of("tissue", vec![input.clone()])
}

/// A tissue run finds the generated tissue on a node that holds the slide, transfers no bytes and stores its mask as a
/// material.
#[tokio::test(flavor = "multi_thread")]
async fn tissue_is_found_where_the_slide_is() {
    let cluster = Cluster::start(1, 3).await;
    let path = cluster.dir.path().join("truth.svs");
    let options = microtome_slide::synthetic::Options { width: 3000, height: 2400, seed: 3 };
    let truth = microtome_slide::synthetic::write(&path, &options, &mut |_| {}).unwrap();
    let material = cluster.put("truth.svs", &std::fs::read(&path).unwrap(), 1).await;
    let run = cluster.client.create_run(&tissue(&material.id)).await.unwrap();
    let done = wait_for_end(&cluster, &run).await;
    assert_eq!(done.state, RunState::Done, "{:?}", done.reason);
    assert_eq!(done.bytes_moved, 0);
    assert_eq!(done.node.as_ref(), Some(&material.replicas[0].node));
    let fraction = done.result.as_ref().unwrap()["fraction"].as_f64().unwrap();
    assert!((fraction - truth.tissue_fraction).abs() < 0.1, "{fraction}, drawn {}", truth.tissue_fraction);

    let mask = done.outputs.iter().find(|output| output.name == "mask").expect("a mask");
    let mask = cluster.material_when_idle(&mask.material).await;
    assert_eq!(mask.population_live, mask.population);
    assert_eq!(mask.origin.unwrap().run, run.id);
    let png = cluster.get(&format!("{}/v1/materials/{}/file", cluster.coordinators[0].url, mask.id)).await;
    assert_eq!(&png[..8], b"\x89PNG\r\n\x1a\n");
}

/// A run starts automatically when the upload of its input completes.
#[tokio::test(flavor = "multi_thread")]
async fn a_run_waits_for_its_input() {
    let cluster = Cluster::start(1, 1).await;
    let (_, bytes) = slides::generate(cluster.dir.path(), 1500, 1200);
    let request = CreateMaterial {
        name: "late.svs".to_owned(),
        size: bytes.len() as u64,
        media_type: None,
        blake3: None,
        population: Some(1),
        ..CreateMaterial::default()
    };
    let material = cluster.client.create_material(&request).await.unwrap();
    let run = cluster.client.create_run(&tissue(&material.id)).await.unwrap();
    assert_eq!(run.state, RunState::Waiting);
    cluster.patch(&material.upload_url.unwrap(), 0, bytes).await;
    assert_eq!(wait_for_end(&cluster, &run).await.state, RunState::Done);
}

/// The run's node is killed. Another node with a replica retries, and the outputs are published once.
#[tokio::test(flavor = "multi_thread")]
async fn a_run_outlives_its_node() {
    let mut cluster = Cluster::start(1, 3).await;
    let (_, bytes) = slides::generate(cluster.dir.path(), 9000, 7000);
    let material = cluster.put("run.svs", &bytes, 2).await;
    cluster.wait_until_idle().await;
    let (run, first) = loop {
        let run = cluster.client.create_run(&tissue(&material.id)).await.unwrap();
        let first =
            eventually("the run is assigned", || async { cluster.client.run(&run.id).await.seen()?.node }).await;
        let url = cluster.client.node(&first).await.unwrap().url;
        cluster.node_at(&url).kill();
        if cluster.client.run(&run.id).await.unwrap().state != RunState::Done {
            break (run, first);
        }
        // The run finished before the kill. Try again.
        cluster.node_at(&url).start();
        cluster.wait_for_nodes(3).await;
    };
    let done = wait_for_end(&cluster, &run).await;
    assert_eq!(done.state, RunState::Done, "{:?}", done.reason);
    assert_ne!(done.node, Some(first));
    assert_eq!(done.attempts, 2);
    assert_eq!(done.bytes_moved, 0);
    let page = cluster.client.materials(&microtome_proto::page::PageQuery::default()).await.unwrap();
    // Partial outputs of the killed node stay in `Deleting` until it returns.
    let is_output = |m: &&Material| {
        m.state != MaterialState::Deleting && m.origin.as_ref().is_some_and(|origin| origin.run == run.id)
    };
    let outputs: Vec<_> = page.items.iter().filter(is_output).collect();
    assert_eq!(outputs.len(), done.outputs.len(), "published once: {outputs:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_on_a_non_slide_fails_with_a_reason() {
    let cluster = Cluster::start(1, 1).await;
    let material = cluster.put("notes.txt", b"no slide at all", 1).await;
    let run = cluster.client.create_run(&tissue(&material.id)).await.unwrap();
    let failed = wait_for_end(&cluster, &run).await;
    assert_eq!(failed.state, RunState::Error);
    assert!(failed.reason.unwrap().contains("slide"));
}
