//! Final checks: acknowledged files are intact and fully replicated, and deleted files are gone.

use crate::{
    chaos::{faults::Faults, invariants, load::History, multipart_uploads},
    support::harness::{Cluster, TEST_TIMEOUT, token},
};
use microtome_client::Client;
use microtome_proto::{
    Code, MaterialId,
    material::{Material, MaterialState},
    search::MaterialSearch,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    sync::atomic::Ordering,
    time::{Duration, Instant},
};

pub async fn verify(cluster: &Cluster, secret: &str, seed: u64, history: &History, faults: &Faults<'_>) {
    let start = Instant::now();
    let client = invariants::client(cluster, secret);
    let violations = history.violations.lock().unwrap().clone();
    assert!(violations.is_empty(), "seed {seed}: {violations:#?}; {faults}");
    let files = history.files.lock().unwrap().clone();
    let mut materials = BTreeMap::new();
    for (id, file) in &files {
        let settled = loop {
            let reason = match settled(&client, id).await {
                Ok(settled) => break settled,
                Err(reason) => reason,
            };
            assert!(start.elapsed() < TEST_TIMEOUT, "seed {seed}: {id} did not recover: {reason}; {faults}");
            tokio::time::sleep(Duration::from_millis(50)).await;
        };
        match settled {
            Some(material) => drop(materials.insert(id.clone(), material)),
            None if file.deleting => {}
            None => history.lost.lock().unwrap().push(format!("{id}: not found")),
        }
    }
    let healed = start.elapsed();
    for (id, material) in &materials {
        let file = &files[id];
        assert!(!file.deleted, "{id} was deleted but still exists: {material:?}");
        for replica in &material.replicas {
            let holder = Client::new(vec![replica.url.clone()], Some(token(secret)));
            let mut bytes = Vec::new();
            let mut stream = holder.file(id, None).await.unwrap();
            while let Some(piece) = stream.chunk().await.unwrap() {
                bytes.extend_from_slice(&piece);
            }
            if bytes != file.bytes() {
                history.wrong.lock().unwrap().push(format!("{id} on {}", replica.node));
            }
        }
    }
    multipart_uploads::clean_up(&client, history, start + 2 * TEST_TIMEOUT).await;
    loop {
        let orphans = orphans(cluster).await;
        if orphans.is_empty() {
            break;
        }
        assert!(
            start.elapsed() < 2 * TEST_TIMEOUT,
            "seed {seed}: on disk but not in the cluster state: {orphans:?}; {faults}"
        );
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    let (wrong, lost) = (history.wrong.lock().unwrap().clone(), history.lost.lock().unwrap().clone());
    eprintln!(
        "seed {seed}: acknowledged uploads {}, lost {}; wrong bytes served {}; reads {}, refused {}; uploads refused {}; \
         {faults}; recovered after {:.1} s",
        history.acknowledged(),
        lost.len(),
        wrong.len(),
        history.reads.load(Ordering::Relaxed),
        history.refused_reads.load(Ordering::Relaxed),
        history.failed_uploads.load(Ordering::Relaxed),
        healed.as_secs_f64(),
    );
    assert!(wrong.is_empty() && lost.is_empty(), "seed {seed}: wrong {wrong:?}, lost {lost:?}");
    assert!(history.acknowledged() > 0, "seed {seed}: nothing was acknowledged");
}

/// Returns the material if it is fully replicated, `None` if it does not exist, and otherwise the reason to wait.
async fn settled(client: &Client, id: &MaterialId) -> Result<Option<Material>, String> {
    match client.material(id).await {
        Ok(material) => {
            let is_replicated = material.state == MaterialState::Ready
                && material.replicas.len() == material.population as usize
                && material.population_live == material.population;
            if is_replicated { Ok(Some(material)) } else { Err(format!("{material:?}")) }
        }
        Err(error) if error.code() == Some(Code::NotFound) => Ok(None),
        Err(error) => Err(error.to_string()),
    }
}

/// Replicas on disk that the cluster state does not list for that node.
async fn orphans(cluster: &Cluster) -> BTreeSet<String> {
    let mut counted = BTreeSet::new();
    let mut materials = invariants::materials(&cluster.client).await.unwrap();
    let search = MaterialSearch { trashed: Some(true), limit: Some(1_000), ..MaterialSearch::default() };
    let in_trash = cluster.client.search_materials(&search).await.unwrap().items;
    materials.extend(in_trash.into_iter().map(|found| found.material));
    for material in materials {
        let urls = material.replicas.iter().map(|replica| replica.url.clone());
        counted.extend(urls.map(|url| format!("{url} {}", material.id)));
    }
    let mut found = BTreeSet::new();
    for node in &cluster.nodes {
        for entry in fs::read_dir(node.data_dir.join("materials")).unwrap() {
            found.insert(format!("{} {}", node.url, entry.unwrap().file_name().to_string_lossy()));
        }
    }
    found.difference(&counted).cloned().collect()
}
