//! Recovery after losing coordinator data: from a backup, from one survivor, or from the nodes only.

use crate::{
    stored_site::{quick_change_of_addresses, unpack},
    support::harness::{Cluster, TEST_TIMEOUT, client, eventually, loopback, noise, token},
};
use microtome_proto::{MaterialId, material::Material, page::PageQuery, review::EndReview};
use serde_json::{Value, json};
use std::{fs, os::unix::fs::PermissionsExt as _, path::Path, process::Output};
use test_servers::{Process, Seen as _, saw};

const SECRET: &str = "a secret for tests of backups";
const PASSWORD: &str = "correct horse battery";

async fn start_with_auth(coordinators: usize, nodes: usize) -> Cluster {
    let specs = loopback(coordinators + nodes);
    let auth = format!("secret = \"{SECRET}\"\n");
    Cluster::start_with(&specs[..coordinators], &specs[coordinators..], &auth, Some(token(SECRET))).await
}

/// Runs a command as an administrator.
fn run(cluster: &Cluster, arguments: &[&str]) -> Output {
    let output = cluster.program(arguments).env("MICROTOME_TOKEN", token(SECRET)).output().unwrap();
    assert!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    output
}

fn run_failing(cluster: &Cluster, arguments: &[&str]) -> String {
    let output = cluster.program(arguments).env("MICROTOME_TOKEN", token(SECRET)).output().unwrap();
    assert!(!output.status.success(), "{arguments:?} succeeded");
    String::from_utf8_lossy(&output.stderr).into_owned()
}

async fn post(cluster: &Cluster, path: &str, body: Value) -> reqwest::Response {
    let url = format!("{}{path}", cluster.coordinators[0].url);
    cluster.send(&cluster.http.post(url).bearer_auth(token(SECRET)).json(&body)).await
}

/// Arguments that restore coordinator 1 from `source`.
fn restore_args(cluster: &Cluster, source: &[&str]) -> Vec<String> {
    let config = cluster.dir.path().join("cluster.toml");
    let folder = &cluster.coordinators[0].data_dir;
    let target = ["--config", config.to_str().unwrap(), "--id", "1", "--data-dir", folder.to_str().unwrap()];
    ["cluster", "restore"].iter().chain(source).chain(&target).map(|word| (*word).to_owned()).collect()
}

fn restore(cluster: &Cluster, source: &[&str]) {
    let args = restore_args(cluster, source);
    run(cluster, &args.iter().map(String::as_str).collect::<Vec<_>>());
}

fn lose_coordinators(cluster: &mut Cluster) {
    cluster.coordinators.iter_mut().for_each(|coordinator| {
        coordinator.kill();
        fs::remove_dir_all(&coordinator.data_dir).unwrap();
    });
}

/// Uploads a file with two replicas.
async fn upload(cluster: &Cluster, bytes: &[u8]) -> MaterialId {
    let params = json!({ "name": "slide", "size": bytes.len(), "population": 2 });
    let created: Value = post(cluster, "/v1/materials", params).await.json().await.unwrap();
    let upload = cluster.http.patch(created["upload_url"].as_str().unwrap()).bearer_auth(token(SECRET));
    let upload = upload.header("Tus-Resumable", "1.0.0").header("Upload-Offset", 0);
    let sent = upload.header("Content-Type", "application/offset+octet-stream").body(bytes.to_vec()).send().await;
    assert_eq!(sent.unwrap().status(), 204);
    created["id"].as_str().unwrap().parse().unwrap()
}

/// Tokens from before a restore are suspended, and they carry whole seconds.
async fn renew_token(cluster: &mut Cluster) {
    cluster.client = eventually("a new token works", || async {
        let client = client(vec![cluster.coordinators[0].url.clone()], Some(SECRET));
        client.review().await.seen()?.state.awaits_review.then_some(client)
    })
    .await;
}

fn mode(path: &Path) -> u32 {
    fs::metadata(path).unwrap().permissions().mode() & 0o777
}

/// All coordinator data is lost. A backup taken through any coordinator restores files, users and passwords. The other
/// coordinators rejoin with empty folders.
#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_is_restored_from_a_backup_and_its_nodes_join_with_their_files() {
    let mut cluster = start_with_auth(2, 2).await;
    let bytes = [noise(300_000, 1), noise(200_000, 2)];
    let id = upload(&cluster, &bytes[0]).await;
    cluster.wait_until_idle().await;
    let user: Value =
        post(&cluster, "/v1/users", json!({ "name": "ada", "password": PASSWORD })).await.json().await.unwrap();
    let team = post(&cluster, "/v1/teams", json!({ "name": "pathology", "administrator": user["id"] })).await;
    assert!(team.status().is_success());
    run(&cluster, &["schedules", "add", "30 2 * * 1-5", "tissue", "--space", "lab", "--name", "nightly"]);
    let login: Value =
        post(&cluster, "/v1/login", json!({ "name": "ada", "password": PASSWORD })).await.json().await.unwrap();
    let before = cluster.client.cluster().await.unwrap();

    let file = cluster.dir.path().join("cluster.backup");
    let file = file.to_str().unwrap();
    run(&cluster, &["cluster", "backup", file]);
    assert_eq!(mode(Path::new(file)), 0o600);
    let piped = run(&cluster, &["cluster", "backup", "-"]).stdout;
    assert!(piped.starts_with(b"mtbackup") && !String::from_utf8_lossy(&piped).contains(SECRET));
    assert!(run_failing(&cluster, &["cluster", "restore", file, "--data-dir", "coordinator-1"]).contains("not empty"));

    let newer = upload(&cluster, &bytes[1]).await;
    cluster.wait_until_idle().await;

    lose_coordinators(&mut cluster);
    let report = run(&cluster, &["cluster", "restore", file, "--dry-run", "--json"]).stdout;
    let report: Value = serde_json::from_slice(&report).unwrap();
    assert_eq!((&report["materials"], &report["cluster"]), (&json!(1), &json!(before.id)));
    assert!(!cluster.coordinators[0].data_dir.exists());
    // An empty coordinator that starts first waits for one that may have the state.
    cluster.coordinators[1].start();
    let config = cluster.dir.path().join("restored.toml");
    restore(&cluster, &[file, "--write-config", config.to_str().unwrap()]);
    let config = fs::read_to_string(config).unwrap();
    assert!(config.contains("[[coordinators]]") && config.contains("LEFT OUT") && !config.contains(SECRET), "{config}");
    cluster.coordinators[0].start();
    renew_token(&mut cluster).await;
    cluster.wait_for_nodes(2).await;
    let after = cluster.client.cluster().await.unwrap();
    assert_eq!((after.id, after.materials, after.coordinators.len()), (before.id, 1, 1));
    // All sessions are revoked, because any of them may have been revoked after the backup.
    let again = post(&cluster, "/v1/login/refresh", json!({ "refresh_token": login["refresh_token"] })).await;
    assert_eq!(again.status(), 401);
    let login = post(&cluster, "/v1/login", json!({ "name": "ada", "password": PASSWORD })).await;
    assert!(login.status().is_success(), "{}", login.text().await.unwrap());
    let material = cluster.wait_until_replicated(&id).await;
    assert_eq!(material.replicas.len(), 2);
    for (path, name) in [("teams", "pathology"), ("schedules", "nightly")] {
        let list = cluster.http.get(format!("{}/v1/{path}", cluster.coordinators[0].url)).bearer_auth(token(SECRET));
        assert!(cluster.send(&list).await.text().await.unwrap().contains(name), "{path}");
    }

    // Files newer than the backup are recovered from the nodes.
    eventually("the newer file is found", || async {
        let output = saw(cluster
            .program(&["cluster", "recover", "--dry-run"])
            .env("MICROTOME_TOKEN", token(SECRET))
            .output()
            .unwrap());
        (output.status.success() && String::from_utf8_lossy(&output.stdout).contains(newer.as_str())).then_some(())
    })
    .await;
    run(&cluster, &["cluster", "recover"]);
    cluster.wait_until_replicated(&newer).await;
    for (id, bytes) in [&id, &newer].into_iter().zip(&bytes) {
        let file = format!("{}/v1/materials/{id}/file", cluster.nodes[0].url);
        let read = cluster.http.get(file).bearer_auth(token(SECRET));
        assert_eq!(cluster.send(&read).await.bytes().await.unwrap(), bytes);
    }
    let second = cluster.coordinators[1].url.clone();
    run(&cluster, &["coordinators", "add", "2", &second]);
}

/// No backup at all: the nodes join a state that has nothing but the cluster's id, and keep their files.
#[tokio::test(flavor = "multi_thread")]
async fn without_a_backup_nodes_join_an_empty_state_of_their_cluster_and_keep_their_files() {
    let mut cluster = Cluster::start(1, 1).await;
    let material = cluster.put("slide", &noise(100_000, 1), 1).await;
    let before = cluster.client.cluster().await.unwrap();
    lose_coordinators(&mut cluster);
    restore(&cluster, &["--cluster", before.id.as_str()]);
    cluster.coordinators[0].start();
    cluster.wait_for_nodes(1).await;
    assert_eq!(cluster.client.cluster().await.unwrap().id, before.id);
    assert!(cluster.client.nodes(&PageQuery::default()).await.unwrap().items[0].id.as_str().len() > "n-1".len());
    assert!(Cluster::holds(&cluster.nodes[0], &material.id));
}

/// Two of three coordinators are lost. The survivor keeps all writes and accepts new members. A lost coordinator that
/// returns is rejected.
#[tokio::test(flavor = "multi_thread")]
async fn the_survivor_of_a_lost_majority_becomes_the_only_coordinator_and_loses_nothing() {
    let mut cluster = Cluster::start(3, 1).await;
    let material = cluster.put("slide", &noise(100_000, 1), 1).await;
    let before = cluster.client.cluster().await.unwrap();
    // A follower without lag has all writes.
    eventually("all followers have caught up", || async {
        let cluster = cluster.client.cluster().await.seen()?;
        cluster.coordinators.iter().all(|one| one.lag == Some(0)).then_some(())
    })
    .await;
    cluster.coordinators.iter_mut().for_each(|coordinator| coordinator.kill());
    restore(&cluster, &["--survivor"]);
    cluster.coordinators[0].start();
    cluster.wait_for_nodes(1).await;
    let after = cluster.client.cluster().await.unwrap();
    assert_eq!((after.id, after.coordinators.len()), (before.id, 1));
    assert_eq!(cluster.client.material(&material.id).await.unwrap().blake3, material.blake3);
    let kept = fs::read_dir(&cluster.coordinators[0].data_dir).unwrap().flatten();
    let kept = kept.map(|entry| entry.path()).find(|path| path.to_string_lossy().contains("/replaced-")).unwrap();
    assert!(kept.join("log").exists());

    let address = loopback(1).remove(0).address;
    let (first, fourth) = (format!("1={}", cluster.coordinators[0].url), format!("4=http://{address}"));
    let own = std::process::id().to_string();
    let args = ["coordinator", "--id", "4", "--coordinator", &first, "--coordinator", &fourth];
    let mut new = cluster.program(&[&args[..], &["--data-dir", "coordinator-4", "--exit-with-parent", &own]].concat());
    let _new = Process::start(&mut new, &cluster.dir.path().join("coordinator-4.log")).unwrap();
    eventually("another coordinator is added", || async {
        cluster.command(&["coordinators", "add", "4", &format!("http://{address}")]).status.success().then_some(())
    })
    .await;
    assert_eq!(cluster.client.cluster().await.unwrap().coordinators.len(), 2);

    // The lost coordinators would form a majority and outvote the survivor.
    cluster.coordinators[1].start();
    cluster.coordinators[2].start();
    eventually("the old ones are refused", || async {
        cluster.coordinators[0].log().contains("rejected a coordinator with a different state").then_some(())
    })
    .await;
    let ready = cluster.http.get(format!("{}/readyz", cluster.coordinators[0].url)).timeout(TEST_TIMEOUT).send().await;
    assert_eq!(ready.unwrap().status(), 200);
}

/// Returns whether each of a link, a token and no credential at all reads the file, from the coordinator or the node.
async fn readers(cluster: &Cluster, link: &str, token: &str, id: &MaterialId) -> [bool; 3] {
    let mut reads = [false; 3];
    for server in [&cluster.coordinators[0].url, &cluster.nodes[0].url] {
        let requests = [
            cluster.http.get(format!("{link}a")),
            cluster.http.get(format!("{server}/v1/materials/{id}/file")).bearer_auth(token),
            cluster.http.get(format!("{server}/v1/spaces/open/files/a")),
        ];
        for (reads, request) in reads.iter_mut().zip(requests) {
            *reads |= cluster.send(&request).await.status().is_success();
        }
    }
    reads
}

#[tokio::test(flavor = "multi_thread")]
async fn earlier_credentials_wait_for_the_review_which_can_revoke_them() {
    let mut cluster = start_with_auth(1, 1).await;
    let document = |arguments: &[&str]| -> Value {
        serde_json::from_slice(&run(&cluster, &[arguments, &["--json"]].concat()).stdout).unwrap()
    };
    fs::write(cluster.dir.path().join("a"), "text").unwrap();
    let [id, _] =
        ["lab", "open"].map(|space| document(&["put", "a", "--space", space, "--path", "a", "--population", "1"]));
    let id: MaterialId = id["id"].as_str().unwrap().parse().unwrap();
    cluster
        .client
        .put_space("open", &serde_json::from_value(json!({ "visibility": "anonymous" })).unwrap())
        .await
        .unwrap();
    let share = document(&["shares", "add", "lab", "--hide", "nothing"]);
    let old_token = token(SECRET);
    let expect = async |cluster: &Cluster, expected| {
        let link = share["url"].as_str().unwrap();
        eventually(&format!("{expected:?}"), || async {
            (saw(readers(cluster, link, &old_token, &id).await) == expected).then_some(())
        })
        .await;
    };
    expect(&cluster, [true; 3]).await;
    run(&cluster, &["cluster", "backup", "cluster.backup"]);
    tokio::time::sleep(std::time::Duration::from_secs(1)).await;

    for revoke in [false, true] {
        lose_coordinators(&mut cluster);
        restore(&cluster, &["cluster.backup"]);
        cluster.coordinators[0].start();
        renew_token(&mut cluster).await;
        cluster.wait_for_nodes(1).await;
        expect(&cluster, [false; 3]).await;
        let review = String::from_utf8(run(&cluster, &["cluster", "review"]).stdout).unwrap();
        assert!(review.contains(share["id"].as_str().unwrap()) && review.contains("the space 'open'"), "{review}");
        eventually("the review ends", || async {
            cluster.client.end_review(&EndReview { revoke, force: false }).await.seen()
        })
        .await;
        expect(&cluster, [!revoke, !revoke, true]).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_only_copy_of_an_unknown_file_blocks_removal_and_keeps_its_hold() {
    let mut cluster = Cluster::start(1, 2).await;
    run(&cluster, &["cluster", "backup", "cluster.backup"]);
    let id = cluster.put("newer.svs", b"text", 1).await.id;
    let holder = cluster.nodes.iter().find(|node| Cluster::holds(node, &id)).unwrap().name.clone();
    hold(&cluster, &id).await;
    lose_coordinators(&mut cluster);
    restore(&cluster, &["cluster.backup"]);
    cluster.coordinators[0].start();
    eventually("the nodes have reported", || async {
        (cluster.client.review().await.seen()?.sections.first()?.topic == "unknown").then_some(())
    })
    .await;

    assert!(run_failing(&cluster, &["nodes", "rm", &holder]).contains(id.as_str()));
    assert!(run_failing(&cluster, &["cluster", "review", "--end"]).contains("microtome cluster recover"));
    run_failing(&cluster, &["cluster", "recover", "--delete", id.as_str()]);
    run(&cluster, &["cluster", "recover"]);
    assert!(run_failing(&cluster, &["rm", id.as_str()]).contains("Claim 17"));
}

async fn hold(cluster: &Cluster, id: &MaterialId) {
    run(cluster, &["materials", "hold", id.as_str(), "--legal", "Claim 17"]);
    cluster.wait_until_idle().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_is_not_deleted_before_its_node_has_reported_a_newer_hold() {
    let mut cluster = Cluster::start(1, 1).await;
    fs::write(cluster.dir.path().join("a.txt"), "text").unwrap();
    let put = cluster.command_json(&["put", "a.txt", "--space", "lab", "--path", "a.txt", "--population", "1"]);
    let id: MaterialId = put["id"].as_str().unwrap().parse().unwrap();
    run(&cluster, &["cluster", "backup", "cluster.backup"]);
    hold(&cluster, &id).await;
    cluster.nodes[0].kill();
    lose_coordinators(&mut cluster);
    restore(&cluster, &["cluster.backup"]);
    cluster.coordinators[0].start();

    assert!(run_failing(&cluster, &["rm", id.as_str()]).contains("may know of a hold"));
    let by_key = cluster.http.delete(format!("{}/v1/spaces/lab/files/a.txt", cluster.coordinators[0].url));
    assert!(by_key.send().await.unwrap().text().await.unwrap().contains("may know of a hold"));
    cluster.nodes[0].start();
    eventually("the hold is in force again", || async { cluster.client.material(&id).await.seen()?.hold.legal_hold })
        .await;

    let has_alert = || String::from_utf8_lossy(&cluster.command(&["status"]).stdout).contains("as old as the backup");
    assert!(has_alert());
    eventually("the review ends", || async {
        cluster.command(&["cluster", "review", "--end"]).status.success().then_some(())
    })
    .await;
    assert!(!has_alert());
}

/// Four files whose contents are their names. Two are archived. Two, and a hold, are newer than the backup. Generated by
/// `stored/make-protocol-7-stopped.sh`.
const STOPPED_BY_PROTOCOL_7: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/tests/main_job/stored/protocol-7-stopped.tar.gz");

async fn start_protocol_7(unpacked: &Path) -> Cluster {
    let mut specs = loopback(2);
    specs[0].environment.push(quick_change_of_addresses());
    for (spec, name) in specs.iter_mut().zip(["coordinator-1", "node-1"]) {
        spec.data_dir = Some(unpacked.join(name));
    }
    let settings = format!("[archives.cold]\nlocation = {:?}\n", unpacked.join("cold"));
    Cluster::start_with(&specs[..1], &specs[1..], &settings, None).await
}

fn assert_content_is_name(cluster: &Cluster, material: &Material) {
    run(cluster, &["get", material.id.as_str(), "-o", &material.name]);
    assert_eq!(fs::read_to_string(cluster.dir.path().join(&material.name)).unwrap(), material.name);
}

#[tokio::test(flavor = "multi_thread")]
async fn protocol_7_after_a_normal_stop() {
    let dir = unpack(STOPPED_BY_PROTOCOL_7);
    let cluster = start_protocol_7(dir.path()).await;
    let all = cluster.client.materials(&PageQuery::default()).await.unwrap().items;
    let names: Vec<_> = all.iter().map(|material| material.name.as_str()).collect();
    assert_eq!(names.len(), 4, "{names:?}");
    for material in &all {
        assert_eq!(material.hold.legal_hold.is_some(), material.name == "held");
        assert_content_is_name(&cluster, material);
    }
}

/// The backup also has another address of the node, which the restored cluster kept calling.
#[tokio::test(flavor = "multi_thread")]
async fn protocol_7_from_its_backup_and_archive() {
    let dir = unpack(STOPPED_BY_PROTOCOL_7);
    let mut cluster = start_protocol_7(dir.path()).await;
    let all = cluster.client.materials(&PageQuery::default()).await.unwrap().items;
    assert_eq!(all.len(), 4);
    let held = &all.iter().find(|material| material.name == "held").unwrap().id;
    // That version did not store it there. Nothing is pending for it until the protocol has been raised.
    eventually("the hold is beside the replica", || async {
        let manifest = cluster.nodes[0].data_dir.join(format!("materials/{held}/manifest.json"));
        fs::read_to_string(manifest).seen().filter(|text| text.contains("Claim 17"))
    })
    .await;

    lose_coordinators(&mut cluster);
    restore(&cluster, &[dir.path().join("cluster.backup").to_str().unwrap()]);
    cluster.coordinators[0].start();
    let commands: [&[&str]; 3] =
        [&["cluster", "recover"], &["cluster", "recover", "--archive", "cold"], &["cluster", "review", "--end"]];
    eventually("the review ends", || async {
        commands.iter().all(|command| cluster.command(command).status.success()).then_some(())
    })
    .await;
    for before in all {
        let after = cluster.client.material(&before.id).await.unwrap();
        assert_eq!((&after.name, &after.hold), (&before.name, &before.hold));
        assert_content_is_name(&cluster, &after);
    }
}
