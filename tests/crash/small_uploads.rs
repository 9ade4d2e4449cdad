//! Small uploads, which a node acknowledges from its journal, survive a power failure, and deleted ones do not return.

use crate::{
    crash::disk_io_recorder::{AckLog, Recorder, faults},
    support::harness::noise,
};
use microtome_client::Client;
use microtome_proto::material::CreateMaterial;
use std::{sync::Arc, time::Duration};

const SENDERS: u64 = 4;
/// The first sender deletes one of this many files, which flushes the journal.
const DELETED_EVERY: u64 = 5;

#[derive(Debug, Clone, Copy)]
enum Acked {
    /// With the seed of its bytes.
    Stored(u64),
    Deleting,
    Deleted,
}

fn bytes_of(seed: u64) -> Vec<u8> {
    noise(1 + (seed * 7919 % 60_000) as usize, seed)
}

async fn send(http: reqwest::Client, client: Client, acks: Arc<AckLog<Acked>>, nth: u64) {
    for seed in nth * 1_000_000.. {
        let bytes = bytes_of(seed);
        let size = bytes.len() as u64;
        let request = CreateMaterial { name: seed.to_string(), size, population: Some(1), ..CreateMaterial::default() };
        let Ok(material) = client.create_material(&request).await else { continue };
        let url = material.upload_url.unwrap();
        if client.upload_once(&url, size, bytes.into()).await.is_err() {
            tokio::time::sleep(Duration::from_millis(20)).await;
            continue;
        }
        acks.record(&material.id, Acked::Stored(seed));
        if nth == 0 && seed.is_multiple_of(DELETED_EVERY) {
            acks.record(&material.id, Acked::Deleting);
            let deleted = http.delete(&url).header("Tus-Resumable", "1.0.0").send().await;
            if deleted.is_ok_and(|response| response.status() == 204) {
                acks.record(&material.id, Acked::Deleted);
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn small_uploads_and_their_deletion_survive_power_failures_and_io_errors() {
    for fault in faults(&["sync:5:30+61", "write:28:20+37", "rename:5:6+13", "sync:die:15+60"]) {
        let Some(recorder) = Recorder::new(fault) else { return };
        let Some(mut cluster) = recorder.start(2, 1).await else { continue };
        let acks = AckLog::new(&recorder);
        let send = |nth| tokio::spawn(send(cluster.http.clone(), cluster.client.clone(), Arc::clone(&acks), nth));
        let sending: Vec<_> = (0..SENDERS).map(send).collect();
        recorder.work(&mut cluster.nodes[0], &acks).await;
        recorder.kill(&mut cluster.nodes[0]);
        cluster.nodes[0].start();
        recorder.work(&mut cluster.nodes[0], &acks).await;
        recorder.kill(&mut cluster.nodes[0]);
        sending.iter().for_each(tokio::task::JoinHandle::abort);
        cluster.coordinators[0].kill();
        cluster.nodes[0].without_environment();

        let mut restored = 0;
        for crash in recorder.crashes(&acks) {
            let folder = |id| crash.folder.join("materials").join(format!("{id}"));
            let stored = crash.acknowledged.iter().filter(|(_, acked)| matches!(acked, Acked::Stored(_)));
            restored += stored.filter(|(id, _)| !folder(*id).join("file").exists()).count();
            crash.start(&mut cluster.nodes[0], &cluster.http).await;
            for (id, acked) in &crash.acknowledged {
                match acked {
                    Acked::Stored(seed) => {
                        let url = format!("{}/v1/materials/{id}/file", cluster.nodes[0].url);
                        let found = cluster.http.get(url).send().await.unwrap().bytes().await.unwrap();
                        assert!(found == bytes_of(*seed), "{}: {id} is lost or differs", crash.name);
                    }
                    Acked::Deleting => {}
                    Acked::Deleted => assert!(!folder(id).exists(), "{}: {id} has returned", crash.name),
                }
            }
            cluster.nodes[0].kill();
        }
        let summary = format!("{} acknowledgements, {restored} replicas restored from the journal", acks.count());
        eprintln!("{}", recorder.labelled(&summary));
    }
}
