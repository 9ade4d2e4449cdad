//! Runs under faults. Every submitted run must finish, match the fault-free result and be published exactly once.

use crate::{
    chaos::{invariants, load},
    support::{
        harness::{Bytes, Cluster, TEST_TIMEOUT, eventually},
        slides,
    },
};
use microtome_client::Client;
use microtome_proto::{
    MaterialId, RunId,
    material::{CreateMaterial, MaterialState},
    run::{CreateRun, Run, RunState},
};
use std::{
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};
use test_servers::Seen as _;
use tokio::task::JoinHandle;

/// Pause between two submissions.
const PAUSE: Duration = Duration::from_millis(700);
/// Name of the deterministic output.
const MASK: &str = "mask";

/// Submits runs on one slide until stopped.
pub struct Runs {
    client: Client,
    baseline: Run,
    mask: Option<String>,
    submitted: Arc<Mutex<Vec<RunId>>>,
    submitting: JoinHandle<()>,
}

impl Runs {
    /// Uploads a slide to most nodes and records a baseline run before any fault.
    pub async fn start(cluster: &Cluster, secret: &str) -> Self {
        let client = invariants::client(cluster, secret);
        let (_, bytes) = slides::generate(cluster.dir.path(), 1200, 900);
        let request = CreateMaterial {
            name: "slide.svs".to_owned(),
            size: bytes.len() as u64,
            media_type: None,
            blake3: None,
            population: Some(3),
            ..CreateMaterial::default()
        };
        let slide = client.create_material(&request).await.unwrap();
        client.upload(&slide, Arc::new(Bytes(bytes)), &|_| ()).await.unwrap();
        eventually("the slide on three nodes", || async {
            (client.material(&slide.id).await.seen()?.state == MaterialState::Ready).then_some(())
        })
        .await;
        let run = client.create_run(&tissue(&slide.id)).await.unwrap();
        let baseline = eventually("a run before all faults", || ended(&client, &run.id)).await;
        assert_eq!(baseline.state, RunState::Done, "{:?}", baseline.reason);
        let mask = mask(&client, &baseline).await;
        let submitted = Arc::<Mutex<Vec<RunId>>>::default();
        let (submitter, kept) = (client.clone(), Arc::clone(&submitted));
        let submitting = tokio::spawn(async move {
            loop {
                if let Ok(run) = submitter.create_run(&tissue(&slide.id)).await {
                    kept.lock().unwrap().push(run.id);
                }
                tokio::time::sleep(PAUSE).await;
            }
        });
        Self { client, baseline, mask, submitted, submitting }
    }

    /// Checks all runs after the last fault and returns their number.
    pub async fn verify(self, seed: u64) -> usize {
        self.submitting.abort();
        let submitted = self.submitted.lock().unwrap().clone();
        // Includes runs whose submission got no response.
        let all = eventually("all runs", || async { invariants::runs(&self.client).await.seen() }).await;
        assert!(submitted.iter().all(|id| all.contains(id)), "seed {seed}: submitted {submitted:?}, found {all:?}");
        let start = Instant::now();
        for id in &all {
            let run = loop {
                match self.client.run(id).await {
                    Ok(run) if run.state.is_final() => break run,
                    result => assert!(start.elapsed() < TEST_TIMEOUT, "seed {seed}: {id} does not end: {result:?}"),
                }
                tokio::time::sleep(load::REQUEST_TIMEOUT / 100).await;
            };
            assert_eq!(run.state, RunState::Done, "seed {seed}: {run:?}");
            assert_eq!(run.result, self.baseline.result, "seed {seed}: {id} has a different result");
            assert_eq!(mask(&self.client, &run).await, self.mask, "seed {seed}: {id} has a different mask");
        }
        // Outputs of unfinished attempts must be deleted.
        for material in eventually("all materials", || async { invariants::materials(&self.client).await.seen() }).await
        {
            let Some(origin) = material.origin.filter(|_| material.state != MaterialState::Deleting) else { continue };
            let run = eventually("a run", || async { self.client.run(&origin.run).await.seen() }).await;
            let is_published = run.outputs.iter().any(|output| output.material == material.id);
            assert!(
                is_published,
                "seed {seed}: {} comes from {}, which did not publish it: {run:?}",
                material.id, origin.run
            );
        }
        all.len()
    }
}

fn tissue(slide: &MaterialId) -> CreateRun {
    CreateRun::of("tissue", vec![slide.clone()])
}

async fn ended(client: &Client, id: &RunId) -> Option<Run> {
    client.run(id).await.ok().filter(|run| run.state.is_final())
}

/// Returns the hash of a run's mask.
async fn mask(client: &Client, run: &Run) -> Option<String> {
    let output = run.outputs.iter().find(|output| output.name == MASK).expect("a mask");
    eventually("the mask", || async { client.material(&output.material).await.seen() }).await.blake3
}
