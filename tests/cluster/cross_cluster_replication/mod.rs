//! `microtome cluster replicate` between two clusters.

mod second_site;
mod source_proxy;

use crate::support::harness::{Cluster, TEST_TIMEOUT, eventually, loopback, noise, signal, token};
use bytes::Bytes;
use microtome_proto::{
    archive::ArchiveState,
    material::{CreateMaterial, Material, MaterialState, PatchMaterial},
    page::PageQuery,
};
use serde_json::{Value, json};
use source_proxy::SourceProxy;
use std::{fs, process::Stdio, sync::Arc};
use test_servers::saw;
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    process::Command,
    time::timeout,
};

const SECRETS: [&str; 2] = ["the secret of the source cluster", "the secret of the target cluster"];

async fn start() -> (Cluster, Cluster) {
    tokio::join!(Cluster::start(1, 1), Cluster::start(1, 1))
}

fn new_file(name: &str, key: Option<&str>) -> CreateMaterial {
    let (space, key) = (Some("lab".to_owned()), key.map(str::to_owned));
    CreateMaterial { name: name.to_owned(), space, key, population: Some(1), ..CreateMaterial::default() }
}

async fn put(cluster: &Cluster, new: CreateMaterial, bytes: &[u8]) -> Material {
    let material = cluster.client.create_material(&CreateMaterial { size: bytes.len() as u64, ..new }).await.unwrap();
    cluster.client.upload(&material, Arc::new(Bytes::copy_from_slice(bytes)), &|_| {}).await.unwrap();
    cluster.wait_until_arrived(&material.id).await
}

async fn materials(cluster: &Cluster) -> Vec<Material> {
    let all = cluster.client.materials_in("lab", &PageQuery::default()).await.unwrap().items;
    all.into_iter().filter(|file| file.state != MaterialState::Deleting).collect()
}

/// Describes the current files of the space, with the bytes that a download returns.
async fn contents(cluster: &Cluster) -> Vec<String> {
    let mut all = Vec::new();
    // Only overwritten files expire in these tests.
    for mut file in materials(cluster).await.into_iter().filter(|file| file.terms.expires_at.is_none()) {
        let mut bytes = Vec::new();
        cluster.client.fetch(&file, None, &mut bytes).await.unwrap();
        file.terms.metadata.remove("replicated_from");
        let (name, terms, hash) = (file.name, file.terms, blake3::hash(&bytes));
        all.push(format!("{name} {:?} {} {:?} {hash}", terms.key, file.media_type, terms.metadata));
    }
    all.sort();
    all
}

fn command(source: &Cluster, to: &str, more: &[&str]) -> Command {
    let mut command =
        Command::from(source.program(&["cluster", "replicate", "lab", "--json", "--population", "1", "--to", to]));
    command.args(more).kill_on_drop(true);
    command
}

/// Returns the exit status, the printed status and the errors.
async fn run(source: &Cluster, to: &str, more: &[&str]) -> (i32, Value, String) {
    let output = command(source, to, more).output().await.unwrap();
    let status = serde_json::from_slice(&output.stdout).unwrap_or_default();
    (output.status.code().unwrap(), status, String::from_utf8(output.stderr).unwrap())
}

/// Runs the command, and asserts its exit status and the listed fields of its output. Returns its errors.
async fn expect(source: &Cluster, to: &str, more: &[&str], exit_status: i32, fields: Value) -> String {
    let (code, status, errors) = run(source, to, more).await;
    assert_eq!(code, exit_status, "{more:?}: {status} {errors}");
    for (name, value) in fields.as_object().unwrap() {
        assert_eq!(&status[name], value, "{more:?}: {name} in {status} {errors}");
    }
    errors
}

#[tokio::test(flavor = "multi_thread")]
async fn a_space_is_copied_with_its_descriptions_and_deleted_from_only_on_request() {
    let (source, target) = start().await;
    let to = &target.coordinators[0].url;
    let metadata = [("batch".to_owned(), "2412 ä".to_owned())].into();
    let described =
        CreateMaterial { media_type: Some("text/x-report".to_owned()), metadata, ..new_file("r", Some("P/ä b")) };
    put(&source, described.clone(), b"first").await;
    put(&source, new_file("empty", Some("empty")), b"").await;
    put(&source, new_file("large.svs", None), &noise(3_000_000, 1)).await;
    let twin = put(&source, new_file("twin", None), b"same").await;
    let other_twin = put(&source, new_file("twin", None), b"same").await;
    source.client.create_material(&CreateMaterial { size: 9, ..new_file("unfinished", None) }).await.unwrap();

    let errors = expect(&source, to, &["--status", "--max-delay", "0s"], 1, json!({ "files": 5, "missing": 5 })).await;
    assert!(errors.contains("the delay is longer") && materials(&target).await.is_empty(), "{errors}");
    expect(&source, to, &["--jobs", "1"], 0, json!({ "copied": 5, "missing": 0, "delay_s": 0 })).await;
    let unfinished = materials(&source).await.into_iter().find(|file| file.blake3.is_none()).unwrap();
    source.client.delete_material(&unfinished.id).await.unwrap();
    assert_eq!(contents(&target).await, contents(&source).await);
    expect(&source, to, &[], 0, json!({ "copied": 0, "files": 5, "bytes": 3_000_013 })).await;

    // A key is overwritten with new bytes, then with new metadata only.
    let bare = CreateMaterial { metadata: Default::default(), ..described.clone() };
    for (new, change) in [(described, "copied"), (bare, "attributes")] {
        put(&source, new, b"second").await;
        expect(&source, to, &[], 0, json!({ change: 1, "gone": 0 })).await;
        assert_eq!(contents(&target).await, contents(&source).await);
    }
    let rename = PatchMaterial { name: Some("renamed".to_owned()), ..PatchMaterial::default() };
    source.client.patch_material(&twin.id, &rename).await.unwrap();
    expect(&source, to, &[], 0, json!({ "copied": 0, "renamed": 1 })).await;
    assert_eq!(contents(&target).await, contents(&source).await);

    // The target's own files are safe.
    put(&target, new_file("own", None), b"own").await;
    put(&target, new_file("taken", Some("taken")), b"theirs").await;
    put(&source, new_file("taken", Some("taken")), b"ours").await;
    source.client.delete_material(&other_twin.id).await.unwrap();
    let before = contents(&target).await;
    let errors = expect(&source, to, &[], 4, json!({ "missing": 1, "gone": 1, "deleted": 0 })).await;
    assert!(errors.contains("--overwrite"), "{errors}");
    assert_eq!(contents(&target).await, before);
    expect(&source, to, &["--overwrite", "--delete"], 0, json!({ "copied": 1, "gone": 0, "deleted": 1 })).await;

    // The source loses everything, and gets it back from the target.
    let complete = contents(&target).await;
    for file in materials(&source).await {
        source.client.delete_material(&file.id).await.unwrap();
    }
    let errors = expect(&source, to, &["--delete"], 4, json!({ "gone": 5, "deleted": 0 })).await;
    assert!(errors.contains("5 of the 5") && errors.contains("--force"), "{errors}");
    expect(&target, &source.coordinators[0].url, &[], 0, json!({ "copied": 6 })).await;
    assert_eq!(contents(&source).await, complete);
    expect(&source, to, &["--delete"], 0, json!({ "copied": 0, "deleted": 0 })).await;

    assert!(expect(&target, to, &[], 2, json!({})).await.contains("the same space"));
    assert_eq!(source.command(&["cluster", "replicate", "lba", "--to", to]).status.code(), Some(3));
}

#[tokio::test(flavor = "multi_thread")]
async fn each_side_has_its_own_token_and_certificate_authority() {
    let specs = loopback(4);
    let (source, target) = tokio::join!(
        Cluster::start_at(&specs[..1], &specs[1..2], Some(SECRETS[0])),
        Cluster::start_at(&specs[2..3], &specs[3..], Some(SECRETS[1]))
    );
    let printed = |cluster: &Cluster, arguments: &[&str]| {
        let output = cluster.command(&[arguments, &["--config", "cluster.toml"]].concat());
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    };
    for (cluster, file) in [(&source, "source.pem"), (&target, "target.pem")] {
        fs::write(source.dir.path().join(file), printed(cluster, &["cluster", "ca"])).unwrap();
    }
    let member = |cluster, space| printed(cluster, &["cluster", "token", "--role", "member", "--space", space]);
    let [from, to] = [&source, &target].map(|cluster| cluster.coordinators[0].url.replace("http:", "https:"));
    let file = put(&source, new_file("a", Some("a")), b"patient data").await;
    let (source_token, target_token) = (member(&source, "lab"), member(&target, "lab"));
    let source_side = ["--server", &from, "--ca", "source.pem", "--token", &source_token];
    let replicate =
        async |more: &[&str], status| expect(&source, &to, &[&source_side, more].concat(), status, json!({})).await;

    // The server's words show that the source's token was not sent.
    let errors = replicate(&["--to-ca", "target.pem"], 4).await;
    assert!(errors.contains("carries no token") && errors.contains("--to-token"), "{errors}");
    // A token for another space must not put the file there, or into the public space.
    let open = serde_json::from_value(json!({ "visibility": "public" })).unwrap();
    target.client.put_space("lab", &open).await.unwrap();
    let errors = replicate(&["--to-ca", "target.pem", "--to-token", &member(&target, "other")], 4).await;
    assert!(errors.contains("you may not send files to the space 'lab'"), "{errors}");
    let stored = target.client.materials(&PageQuery::default()).await.unwrap().items;
    assert!(stored.iter().all(|file| file.blake3.is_none()), "{stored:?}");

    // A member's token is enough to copy, rename, delete and follow.
    let as_member = ["--to-ca", "target.pem", "--to-token", &target_token, "--delete"];
    let deleted = put(&source, new_file("deleted", None), b"deleted").await;
    replicate(&as_member, 0).await;
    let rename = PatchMaterial { name: Some("renamed".to_owned()), ..PatchMaterial::default() };
    source.client.patch_material(&file.id, &rename).await.unwrap();
    source.client.delete_material(&deleted.id).await.unwrap();
    let mut follow = command(&source, &to, &[&source_side[..], &as_member, &["--follow"]].concat());
    let mut follow = follow.stdout(Stdio::piped()).spawn().unwrap();
    let line = BufReader::new(follow.stdout.take().unwrap()).lines().next_line().await.unwrap().unwrap();
    assert!(line.contains(r#""renamed":1,"deleted":1"#), "{line}");
    follow.kill().await.unwrap();
    assert_eq!(contents(&target).await, contents(&source).await);
    replicate(&["--to-ca", "target.pem", "--to-token", &token(SECRETS[1]), "--to-space", "annex"], 0).await;
    assert!(target.client.file_under("annex", "a").await.unwrap().is_some());
    let errors = replicate(&["--to-ca", "source.pem", "--to-token", &target_token], 5).await;
    assert!(errors.contains("is not trusted") && errors.contains("--to-ca"), "{errors}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_killed_copy_resumes_where_the_target_stopped() {
    let (source, mut target) = start().await;
    let (proxy, to) = (SourceProxy::start(&source).await, target.coordinators[0].url.clone());
    let bytes = noise(12 << 20, 1);
    let file = put(&source, new_file("slide.svs", Some("slide.svs")), &bytes).await;
    proxy.state().stall_at = Some(8 << 20);
    let mut killed = command(&source, &to, &["--server", &proxy.url]).stdout(Stdio::null()).spawn().unwrap();
    eventually("a part has arrived", || async {
        let upload = saw(saw(materials(&target).await.pop())?);
        let written = fs::read(target.nodes[0].data_dir.join("incoming").join(upload.id.as_str()).join("file")).ok()?;
        written.starts_with(&bytes[..4 << 20]).then_some(())
    })
    .await;
    killed.kill().await.unwrap();
    let upload = eventually("the part is durable", || async {
        materials(&target).await.pop().filter(|upload| upload.replicas[0].offset >= Some(4 << 20))
    })
    .await;
    target.nodes[0].kill();
    target.nodes[0].start();
    target.wait_for_nodes(1).await;
    assert_eq!(target.client.file_under("lab", "slide.svs").await.unwrap(), None);

    *proxy.state() = Default::default();
    expect(&source, &to, &["--server", &proxy.url], 0, json!({ "copied": 1, "missing": 0 })).await;
    let reads = proxy.state().reads.clone();
    assert!(
        matches!(&reads[..], [(id, offset)] if *id == file.id && Some(*offset) >= upload.replicas[0].offset),
        "{reads:?}"
    );
    assert_eq!(materials(&target).await.iter().map(|file| &file.id).collect::<Vec<_>>(), [&upload.id]);
    assert_eq!(contents(&target).await, contents(&source).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn bytes_that_change_on_the_way_do_not_replace_the_copy() {
    let (source, target) = start().await;
    let (proxy, to) = (SourceProxy::start(&source).await, &target.coordinators[0].url);
    put(&source, new_file("a", Some("a")), b"first").await;
    expect(&source, to, &[], 0, json!({ "copied": 1 })).await;
    let good = target.client.file_under("lab", "a").await.unwrap();
    put(&source, new_file("a", Some("a")), b"second").await;
    proxy.state().corrupts = true;
    let errors = expect(&source, to, &["--server", &proxy.url], 4, json!({ "copied": 0, "missing": 1 })).await;
    assert!(errors.contains("hash_mismatch"), "{errors}");
    assert_eq!(target.client.file_under("lab", "a").await.unwrap(), good);
    expect(&source, to, &[], 0, json!({ "copied": 1 })).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_archived_file_is_restored_only_if_the_target_lacks_it() {
    let (archive, specs) = (tempfile::tempdir().unwrap(), loopback(2));
    let config = format!("[archives.cold]\nlocation = {:?}\n", archive.path());
    let (source, target) =
        tokio::join!(Cluster::start_with(&specs[..1], &specs[1..], &config, None), Cluster::start(1, 1));
    let to = &target.coordinators[0].url;
    let copied = put(&source, new_file("copied", None), b"copied").await;
    expect(&source, to, &[], 0, json!({ "copied": 1 })).await;
    let archived = put(&source, new_file("archived", None), b"archived").await;
    put(&source, new_file("local", None), b"local").await;
    assert!(source.command(&["materials", "archive", copied.id.as_str(), archived.id.as_str()]).status.success());
    expect(&source, to, &["--status"], 0, json!({ "missing": 2, "archived": 1 })).await;

    let (folder, away) = (archive.path().join(archived.id.as_str()), archive.path().join("away"));
    fs::rename(&folder, &away).unwrap();
    let errors =
        expect(&source, to, &["--restore-timeout", "0s"], 1, json!({ "copied": 1, "missing": 1, "archived": 1 })).await;
    assert!(errors.contains("--restore-timeout"), "{errors}");
    fs::rename(&away, &folder).unwrap();
    expect(&source, to, &[], 0, json!({ "copied": 1, "missing": 0 })).await;
    assert_eq!(source.client.material(&copied.id).await.unwrap().archive.unwrap().state, ArchiveState::Archived);
    assert_eq!(contents(&target).await, contents(&source).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn following_outlasts_restarts_of_both_clusters() {
    let (mut source, mut target) = start().await;
    put(&source, new_file("a", Some("a")), b"a").await;
    let errors = source.dir.path().join("errors");
    let mut follow = command(&source, &target.coordinators[0].url, &["--follow", "--delete"]);
    let mut follow = follow.stdout(Stdio::piped()).stderr(fs::File::create(&errors).unwrap()).spawn().unwrap();
    let mut lines = BufReader::new(follow.stdout.take().unwrap()).lines();
    let mut wait_for = async |field: &str, value: u64| loop {
        let line = timeout(TEST_TIMEOUT, lines.next_line()).await.unwrap().unwrap();
        let line = line.unwrap_or_else(|| panic!("it has ended: {}", fs::read_to_string(&errors).unwrap()));
        let status: Value = serde_json::from_str(&line).unwrap();
        if status[field] == value && status["missing"] == 0 {
            break;
        }
    };
    wait_for("files", 1).await;
    let keyless = put(&source, new_file("b", None), b"b").await;
    wait_for("files", 2).await;

    target.coordinators[0].kill();
    put(&source, new_file("c", Some("c")), b"c").await;
    eventually("an error", || async {
        saw(fs::read_to_string(&errors)).unwrap().contains("at the target").then_some(())
    })
    .await;
    target.coordinators[0].start();
    wait_for("files", 3).await;

    source.coordinators[0].kill();
    source.coordinators[0].start();
    source.wait_for_nodes(1).await;
    put(&source, new_file("a", Some("a")), b"overwritten").await;
    wait_for("bytes", 13).await;
    source.client.delete_material(&keyless.id).await.unwrap();
    wait_for("deleted", 1).await;
    assert_eq!(contents(&target).await, contents(&source).await);
    signal(follow.id().unwrap(), "INT");
    assert_eq!(follow.wait().await.unwrap().code(), Some(1));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_that_the_target_rejects_is_sent_once_and_does_not_block_others() {
    let (specs, folder) = (loopback(2), tempfile::tempdir().unwrap());
    let checked = folder.path().join("checked");
    let script = format!("cat $0 >> {}; ! grep -q virus $0", checked.display());
    let config = format!("[checks]\nprogram = ['/bin/sh', '-c', '{script}', '{{file}}']\n");
    let (source, target) =
        tokio::join!(Cluster::start(1, 1), Cluster::start_with(&specs[..1], &specs[1..], &config, None));
    put(&source, new_file("a", None), b"virus,").await;
    put(&source, new_file("b", None), b"clean,").await;
    let mut follow = command(&source, &target.coordinators[0].url, &["--follow", "--jobs", "1"]);
    let mut follow = follow.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    let mut lines = BufReader::new(follow.stdout.take().unwrap()).lines();
    for copied in [1, 0] {
        let line = timeout(TEST_TIMEOUT, lines.next_line()).await.unwrap().unwrap().unwrap();
        let status: Value = serde_json::from_str(&line).unwrap();
        assert!(status["copied"] == copied && status["missing"] == 1 && status["delay_s"] != 0, "{status}");
    }
    assert_eq!(fs::read_to_string(checked).unwrap(), "virus,clean,");
}
