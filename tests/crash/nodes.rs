//! Upload offsets and replicas that a node acknowledged survive a power failure.

use crate::{
    crash::disk_io_recorder::{AckLog, Crash, Recorder, faults, seed},
    support::harness::{Cluster, Server, eventually, noise},
};
use microtome_client::Client;
use microtome_proto::{
    MaterialId,
    material::{CreateMaterial, ReplicaState},
    page::PageQuery,
    tus::format_metadata,
};
use rand::{Rng as _, SeedableRng as _, rngs::StdRng};
use std::{collections::BTreeSet, fs, sync::Arc, time::Duration};

const SENDERS: u64 = 2;
const LEN_MAX: usize = 2_000_000;
/// The seeds of files that are sent in parts.
const SENT_IN_PARTS_FROM: u64 = 500_000_000;

/// A file's seed, length and acknowledged offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct AckedUpload {
    seed: u64,
    len: usize,
    offset: usize,
}

/// Uploads files in several requests each and records the acknowledgements of the node at `base`.
async fn send(http: reqwest::Client, client: Client, base: String, acks: Arc<AckLog<AckedUpload>>, nth: u64) {
    let mut rng = StdRng::seed_from_u64(seed() * 1000 + nth);
    for seed in (0..).map(|count| nth * 1_000_000 + count) {
        let len = rng.random_range(1..LEN_MAX) >> rng.random_range(0..9);
        let bytes = noise(len, seed);
        let request = CreateMaterial {
            name: seed.to_string(),
            size: len as u64,
            media_type: None,
            blake3: None,
            population: Some(2),
            ..CreateMaterial::default()
        };
        let Ok(material) = client.create_material(&request).await else { continue };
        let (id, url) = (material.id, material.upload_url.unwrap());
        let mut offset = 0;
        // Retry a few times, because of the injected faults.
        let mut retries = 5;
        while offset < len && retries > 0 {
            let end = (offset + 1 + rng.random_range(0..len)).min(len);
            let response = http
                .patch(&url)
                .header("Tus-Resumable", "1.0.0")
                .header("Upload-Offset", offset)
                .header("Content-Type", "application/offset+octet-stream")
                .body(bytes[offset..end].to_vec())
                .send()
                .await;
            if response.is_ok_and(|response| response.status() == 204) {
                offset = end;
            } else {
                retries -= 1;
                tokio::time::sleep(Duration::from_millis(100)).await;
                let Some(present) = upload_offset(&http, &url).await else { continue };
                offset = present;
            }
            if url.starts_with(&base) {
                acks.record(&id, AckedUpload { seed, len, offset });
            }
        }
    }
}

/// Uploads files in two parts each. [`watch`] records them after concatenation, when the parts are deleted.
async fn send_in_parts(http: reqwest::Client, coordinator: String) {
    let mut rng = StdRng::seed_from_u64(seed() * 1000 + 500);
    let tus = |request: reqwest::RequestBuilder| request.header("Tus-Resumable", "1.0.0").send();
    let create = async |concat: &str, header: &str, value: &str| {
        let creation = http.post(format!("{coordinator}/v1/uploads")).header("Upload-Concat", concat);
        let response = tus(creation.header(header, value)).await.ok()?;
        Some(response.headers().get("location")?.to_str().unwrap().to_owned())
    };
    for seed in SENT_IN_PARTS_FROM.. {
        let bytes = noise(rng.random_range(2..LEN_MAX) >> rng.random_range(0..9) | 2, seed);
        let mut parts = Vec::new();
        for piece in bytes.chunks(bytes.len().div_ceil(2)) {
            let Some(part) = create("partial", "Upload-Length", &piece.len().to_string()).await else { break };
            let patch = http.patch(&part).header("Upload-Offset", 0).body(piece.to_vec());
            let sent = tus(patch.header("Content-Type", "application/offset+octet-stream")).await;
            if sent.is_ok_and(|response| response.status() == 204) {
                parts.push(part);
            }
        }
        // Injected faults can fail a part. The other part is then abandoned.
        if parts.len() == 2 {
            let name = format_metadata([("filename", seed.to_string().as_str()), ("population", "2")]);
            create(&format!("final;{}", parts.join(" ")), "Upload-Metadata", &name).await;
        } else {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }
}

async fn upload_offset(http: &reqwest::Client, url: &str) -> Option<usize> {
    let head = http.head(url).header("Tus-Resumable", "1.0.0").send().await.ok()?;
    head.headers().get("upload-offset")?.to_str().ok()?.parse().ok()
}

/// Records the replicas that the coordinators list as verified on the node at `base`.
async fn watch(client: Client, base: String, acks: Arc<AckLog<AckedUpload>>) {
    let mut seen = BTreeSet::new();
    loop {
        tokio::time::sleep(Duration::from_millis(50)).await;
        let Ok(page) = client.materials(&PageQuery { limit: Some(1000), cursor: None }).await else { continue };
        for material in page.items {
            let counted = |state| state == ReplicaState::Verified;
            let is_verified = material.replicas.iter().any(|replica| replica.url == base && counted(replica.state));
            if is_verified && seen.insert(material.id.clone()) {
                let len = material.size as usize;
                acks.record(&material.id, AckedUpload { seed: material.name.parse().unwrap(), len, offset: len });
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_data_survives_power_failures_and_io_errors() {
    for fault in
        faults(&["read:short:1+2", "write:short:1+2", "sync:5:20+5", "write:28:20+9", "rename:5:6+4", "sync:die:15+40"])
    {
        let Some(recorder) = Recorder::new(fault) else { return };
        run_scenario(&recorder).await;
    }
}

async fn run_scenario(recorder: &Arc<Recorder>) {
    let Some(mut cluster) = recorder.start(3, 1).await else { return };
    let acks = AckLog::new(recorder);
    let base = cluster.nodes[0].url.clone();
    let watching = tokio::spawn(watch(cluster.client.clone(), base.clone(), Arc::clone(&acks)));
    let send = |nth| send(cluster.http.clone(), cluster.client.clone(), base.clone(), Arc::clone(&acks), nth);
    let mut sending: Vec<_> = (0..SENDERS).map(|nth| tokio::spawn(send(nth))).collect();
    sending.push(tokio::spawn(send_in_parts(cluster.http.clone(), cluster.coordinators[0].url.clone())));
    recorder.work(&mut cluster.nodes[0], &acks).await;
    // A kill is not a power failure. Data that the node finds after this restart must still survive one.
    recorder.kill(&mut cluster.nodes[0]);
    cluster.nodes[0].start();
    recorder.work(&mut cluster.nodes[0], &acks).await;
    recorder.kill(&mut cluster.nodes[0]);
    sending.iter().chain([&watching]).for_each(tokio::task::JoinHandle::abort);
    let injected = recorder.injected();
    let crashes = recorder.crashes(&acks);
    // The node serves its data without a coordinator, and no repair can hide a loss.
    cluster.coordinators[0].kill();
    cluster.nodes[0].without_environment();
    let (mut whole, mut partial, mut concatenated) = (0, 0, 0);
    for crash in &crashes {
        crash.start(&mut cluster.nodes[0], &cluster.http).await;
        for (id, sent) in &crash.acknowledged {
            *if sent.offset == sent.len { &mut whole } else { &mut partial } += 1;
            concatenated += usize::from(sent.seed >= SENT_IN_PARTS_FROM);
            check(&cluster, recorder, crash, id, *sent).await;
        }
        cluster.nodes[0].kill();
    }
    let summary = format!(
        "{} crashes, {injected} injected faults, {} acknowledgements: verified {whole} replicas ({concatenated} \
         concatenated) and {partial} partial uploads",
        crashes.len(),
        acks.count(),
    );
    eprintln!("{}", recorder.labelled(&summary));
}

/// Checks that acknowledged data is on the node or, with injected read errors, on the other node.
async fn check(cluster: &Cluster, recorder: &Recorder, crash: &Crash<AckedUpload>, id: &MaterialId, sent: AckedUpload) {
    let context = format!("{}: {id} {sent:?}", crash.name);
    let bytes = noise(sent.len, sent.seed);
    let file = |node: &Server| format!("{}/v1/materials/{id}/file", node.url);
    let upload = format!("{}/v1/uploads/{id}", cluster.nodes[0].url);
    // An upload that received all bytes may have become a replica.
    if sent.offset < sent.len
        && let Some(offset) = upload_offset(&cluster.http, &upload).await
    {
        assert!(offset >= sent.offset, "{context}: the resume offset {offset} is below the acknowledged one");
        if offset < sent.len {
            let file = fs::read(crash.folder.join("incoming").join(id.as_str()).join("file")).unwrap();
            assert!(file[..offset] == bytes[..offset], "{context}: the first {offset} bytes differ from the upload");
            return;
        }
    }
    let read = async |node: &Server| {
        let response = cluster.http.get(file(node)).send().await.unwrap();
        if response.status() == 200 { Ok(response.bytes().await.unwrap()) } else { Err(response.text().await.unwrap()) }
    };
    let has_read_faults =
        recorder.fault().is_some_and(|fault| fault.starts_with("read:") || fault.starts_with("open:"));
    let found = match read(&cluster.nodes[0]).await {
        // A complete upload that could not be published is published after the restart, or the other node has it.
        Err(_) if has_read_faults => {
            let either = async || match read(&cluster.nodes[0]).await {
                Ok(bytes) => Some(bytes),
                Err(_) => read(&cluster.nodes[1]).await.ok(),
            };
            eventually(&context, either).await
        }
        other => other.unwrap_or_else(|response| panic!("{context}: it is lost: {response}")),
    };
    assert!(found == bytes, "{context}: the contents differ from the upload");
}
