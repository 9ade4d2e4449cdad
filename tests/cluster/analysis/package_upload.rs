//! A package from its resumable upload to a run with a database, as Pirus' users know it.

use super::{has_sandbox, log, submit, wait_for_end, write_pipeline};
use crate::support::harness::{Cluster, eventually};
use microtome_proto::{
    material::{CreateMaterial, MaterialState},
    run::{CreateRun, RunState},
};
use std::fs;
use test_servers::Seen as _;

#[tokio::test(flavor = "multi_thread")]
async fn a_package_shows_its_upload_progress_and_runs_with_a_database() {
    if !has_sandbox() {
        return;
    }
    let cluster = Cluster::start(1, 1).await;
    let (folder, client) = (cluster.dir.path(), &cluster.client);
    let manifest = "licence = 'MIT'\ncontacts = ['lab@lab.example']\ndatabases = ['hg19']\n[inputs]\nmin = 0";
    write_pipeline(&folder.join("genes"), "genes", "cat /databases/hg19/chr1.fa", manifest);
    fs::write(folder.join("chr1.fa"), "GATTACA").unwrap();
    assert!(cluster.command(&["put", "chr1.fa", "--space", "databases", "--path", "hg19/"]).status.success());
    assert!(cluster.command(&["pipelines", "pack", "genes", "-o", "genes.zip"]).status.success());

    let bytes = fs::read(folder.join("genes.zip")).unwrap();
    let request =
        CreateMaterial { name: "genes.zip".to_owned(), size: bytes.len() as u64, ..CreateMaterial::default() };
    let package = client.create_material(&request).await.unwrap();
    let url = package.upload_url.unwrap();
    assert_eq!(cluster.patch(&url, 0, bytes[..100].to_vec()).await.status(), 204);
    let partial = eventually("the upload offset is reported", || async {
        client.material(&package.id).await.seen().filter(|material| material.replicas[0].offset == Some(100))
    })
    .await;
    assert_eq!((partial.state, partial.size), (MaterialState::Receiving, request.size));
    assert_eq!(cluster.patch(&url, 100, bytes[100..].to_vec()).await.status(), 204);

    client.install_pipeline(&package.id).await.unwrap();
    let manifest =
        eventually("the pipeline is installed", || async { client.pipeline("genes").await.seen()?.manifest }).await;
    assert_eq!((manifest.licence.as_deref(), manifest.contacts), (Some("MIT"), vec!["lab@lab.example".to_owned()]));
    assert_eq!(cluster.get(&format!("{}/v1/materials/{}/file", cluster.nodes[0].url, package.id)).await, bytes);
    let run = submit(&cluster, &CreateRun::of("genes", Vec::new())).await;
    assert_eq!(wait_for_end(&cluster, &run.id).await.state, RunState::Done);
    assert_eq!(log(&cluster, &run.id, false).await, "GATTACA");
}
