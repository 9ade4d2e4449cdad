//! Every change that a coordinator acknowledged survives a power failure.

use crate::{
    crash::disk_io_recorder::{AckLog, Recorder, faults, seed},
    support::harness::Cluster,
};
use microtome_proto::{
    MaterialId,
    material::{CreateMaterial, MaterialState, PatchMaterial},
    page::PageQuery,
};
use rand::{Rng as _, SeedableRng as _, rngs::StdRng};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

const CLIENTS: u64 = 4;

/// The last acknowledged state of a material.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum AckedState {
    Population(u32),
    Deleted,
    /// A change was requested but not acknowledged.
    Pending,
}

async fn change(client: microtome_client::Client, acks: Arc<AckLog<AckedState>>, nth: u64) {
    let client = client.with_deadline(Duration::from_secs(2));
    let mut rng = StdRng::seed_from_u64(seed() * 1000 + nth);
    let mut own = Vec::new();
    for count in 0.. {
        match rng.random_range(0..4) {
            0 => {
                let request = CreateMaterial {
                    name: format!("{nth}-{count}"),
                    size: 0,
                    media_type: None,
                    blake3: None,
                    population: Some(1),
                    ..CreateMaterial::default()
                };
                if let Ok(material) = client.create_material(&request).await {
                    assert!(!acks.contains(&material.id), "{} was assigned to two materials", material.id);
                    acks.record(&material.id, AckedState::Population(1));
                    own.push(material.id);
                }
            }
            1 | 2 if !own.is_empty() => {
                let id: &MaterialId = &own[rng.random_range(0..own.len())];
                let population = rng.random_range(1..9);
                acks.record(id, AckedState::Pending);
                let patch = PatchMaterial { population: Some(population), ..PatchMaterial::default() };
                if client.patch_material(id, &patch).await.is_ok() {
                    acks.record(id, AckedState::Population(population));
                }
            }
            3 if own.len() > 5 => {
                let id = own.swap_remove(rng.random_range(0..own.len()));
                acks.record(&id, AckedState::Pending);
                if client.delete_material(&id).await.is_ok() {
                    acks.record(&id, AckedState::Deleted);
                }
            }
            _ => {}
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_changes_survive_power_failures_and_io_errors() {
    for fault in faults(&["read:short:1+2", "write:short:1+2", "sync:5:60+90", "sync:die:50+40"]) {
        let Some(recorder) = Recorder::new(fault) else { return };
        run_scenario(&recorder).await;
    }
}

async fn run_scenario(recorder: &Arc<Recorder>) {
    let Some(mut cluster) = recorder.start(2, 0).await else { return };
    let acks = AckLog::new(recorder);
    let change = |nth| tokio::spawn(change(cluster.client.clone(), Arc::clone(&acks), nth));
    let changing: Vec<_> = (0..CLIENTS).map(change).collect();
    recorder.work(&mut cluster.coordinators[0], &acks).await;
    recorder.kill(&mut cluster.coordinators[0]);
    cluster.coordinators[0].start();
    recorder.work(&mut cluster.coordinators[0], &acks).await;
    recorder.kill(&mut cluster.coordinators[0]);
    for task in changing {
        task.abort();
        assert!(task.await.is_err_and(|error| error.is_cancelled()), "{}", recorder.labelled("see above"));
    }
    let injected = recorder.injected();
    let crashes = recorder.crashes(&acks);
    cluster.coordinators[0].without_environment();
    // It knows the changes after each crash, and would bring them back.
    cluster.nodes[0].kill();
    let mut checked = 0;
    for crash in &crashes {
        crash.start(&mut cluster.coordinators[0], &cluster.http).await;
        let found = materials(&cluster, &crash.name).await;
        for (id, last) in &crash.acknowledged {
            let context = format!("{}: {id}", crash.name);
            let material = found.get(id);
            match last {
                AckedState::Population(population) => {
                    assert_eq!(material, Some(population), "{context}: the acknowledged population was lost");
                }
                AckedState::Deleted => assert_eq!(material, None, "{context}: the acknowledged deletion was lost"),
                AckedState::Pending => {}
            }
            checked += 1;
        }
        cluster.coordinators[0].kill();
    }
    let summary = format!(
        "{} crashes, {injected} injected faults, {} acknowledgements: {checked} acknowledged changes verified",
        crashes.len(),
        acks.count(),
    );
    eprintln!("{}", recorder.labelled(&summary));
}

/// Returns the populations of all undeleted materials. Asserts that replica generations are unique.
async fn materials(cluster: &Cluster, context: &str) -> BTreeMap<MaterialId, u32> {
    let (mut found, mut generations) = (BTreeMap::new(), BTreeMap::new());
    let mut query = PageQuery { limit: Some(1000), cursor: None };
    loop {
        let page = cluster.client.materials(&query).await.unwrap_or_else(|error| panic!("{context}: {error}"));
        for material in &page.items {
            for replica in &material.replicas {
                let has = format!("{} on {}", material.id, replica.node);
                let had = generations.insert(replica.generation, has.clone());
                assert!(
                    had.is_none(),
                    "{context}: generation {} was assigned to {had:?} and {has}",
                    replica.generation
                );
            }
        }
        let live = page.items.into_iter().filter(|material| material.state != MaterialState::Deleting);
        found.extend(live.map(|material| (material.id, material.population)));
        query.cursor = page.next_cursor;
        if query.cursor.is_none() {
            return found;
        }
    }
}
