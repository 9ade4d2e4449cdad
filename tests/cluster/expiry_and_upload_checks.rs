//! Material lifecycle: expiry, idle expiry and upload checks.

use crate::support::harness::{Cluster, ServerSpec, blake3, eventually, loopback, noise, without_trash};
use microtome_proto::{
    Code, MaterialId,
    material::{CreateMaterial, Material, MaterialState, PatchMaterial},
    page::PageQuery,
};
use std::{
    fs,
    os::unix::fs::PermissionsExt as _,
    path::Path,
    time::{Duration, Instant},
};
use test_servers::{Seen as _, saw};

fn expire_in(seconds: u64) -> PatchMaterial {
    PatchMaterial { expires_in_s: Some(Some(seconds)), ..PatchMaterial::default() }
}

/// One node is down at expiry. The others delete their replicas at once; it does so when it returns.
#[tokio::test(flavor = "multi_thread")]
async fn an_expired_material_is_also_deleted_on_a_node_that_returns_later() {
    let specs = without_trash(4);
    let mut cluster = Cluster::start_at(&specs[..1], &specs[1..], None).await;
    let material = cluster.put("short.svs", &noise(300_000, 1), 2).await;
    let whole = cluster.wait_until_replicated(&material.id).await;
    let (away, other) = (whole.replicas[0].url.clone(), whole.replicas[1].url.clone());
    cluster.node_at(&away).kill();
    let patched = cluster.client.patch_material(&material.id, &expire_in(1)).await.unwrap();
    assert!(patched.terms.expires_at.is_some());
    eventually("the reachable replicas are deleted", || async {
        let here = cluster.nodes.iter().filter(|node| node.url != away);
        let is_gone = !here.into_iter().any(|node| Cluster::holds(node, &material.id));
        let state = cluster.client.material(&material.id).await.seen()?.state;
        (is_gone && state == MaterialState::Deleting).then_some(())
    })
    .await;
    assert!(Cluster::holds(cluster.node_at(&away), &material.id), "the stopped node still has its replica");
    // A node serves a replica until the removal of its folder is durable.
    let file = format!("{other}/v1/materials/{}/file", material.id);
    eventually("the file is not found", || async {
        (saw(cluster.get_response(&file).await.status()) == 404).then_some(())
    })
    .await;
    cluster.node_at(&away).start();
    cluster.wait_until_gone(&material.id).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn reads_prevent_idle_expiry_across_leader_changes() {
    const IDLE: Duration = Duration::from_secs(6);
    let specs = without_trash(5);
    let mut cluster = Cluster::start_at(&specs[..3], &specs[3..], None).await;
    let bytes = noise(100_000, 2);
    let params = CreateMaterial {
        name: "read.svs".to_owned(),
        size: bytes.len() as u64,
        population: Some(2),
        idle_expires_in_s: Some(IDLE.as_secs()),
        ..CreateMaterial::default()
    };
    let material = cluster.client.create_material(&params).await.unwrap();
    assert_eq!(cluster.patch(material.upload_url.as_ref().unwrap(), 0, bytes.clone()).await.status(), 204);
    let material = cluster.wait_until_replicated(&material.id).await;
    let first_use = material.used_at.unwrap();
    let file = format!("{}/v1/materials/{}/file", material.replicas[1].url, material.id);
    let read_until = async |cluster: &Cluster, ms: u64| {
        eventually("the read is recorded", || async {
            assert_eq!(cluster.get(&file).await, bytes, "it is in use");
            let used_at = cluster.client.material(&material.id).await.seen()?.used_at?;
            (used_at.millis_since(first_use) >= ms).then_some(())
        })
        .await;
    };
    let idle_ms = IDLE.as_millis() as u64;
    read_until(&cluster, 2 * idle_ms).await;
    let leader = cluster.client.cluster().await.unwrap().coordinators.into_iter().find(|one| one.leader).unwrap();
    let index = cluster.coordinators.iter().position(|server| server.url == leader.url).unwrap();
    cluster.coordinators[index].kill();
    read_until(&cluster, 4 * idle_ms).await;
    assert_eq!(cluster.get(&file).await, bytes);
    let last = Instant::now();
    eventually("the material expires", || async {
        match cluster.client.material(&material.id).await {
            Ok(material) => (saw(material.state) == MaterialState::Deleting).then_some(()),
            Err(error) => (error.code() == Some(Code::NotFound)).then_some(()),
        }
    })
    .await;
    assert!(last.elapsed() >= IDLE, "it expired {:?} after it was read", last.elapsed());
    cluster.wait_until_gone(&material.id).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn expiry_can_be_set_changed_and_cleared() {
    let cluster = Cluster::start(1, 1).await;
    fs::write(cluster.dir.path().join("a.svs"), noise(1000, 1)).unwrap();
    let put = ["put", "a.svs", "--population", "1", "--expires-in", "30min", "--idle", "10min"];
    let created = cluster.command_json(&put);
    assert_eq!(created["idle_s"], 600);
    let id: MaterialId = created["id"].as_str().unwrap().parse().unwrap();
    let material = cluster.wait_until_arrived(&id).await;
    let lives_ms = material.terms.expires_at.unwrap().millis_since(material.created_at);
    assert!((1_800_000..1_860_000).contains(&lives_ms), "{lives_ms}");
    assert!(material.used_at.is_some(), "the upload counts as a use");
    for (arguments, word) in
        [(vec!["ls"], "unread for 10 minutes"), (vec!["materials", "show", id.as_str()], "last read")]
    {
        let output = cluster.command(&arguments);
        let text = String::from_utf8_lossy(&output.stdout);
        assert!(text.contains(word), "{text}");
    }
    // Omitted fields are unchanged; null clears them.
    let url = format!("{}/v1/materials/{id}", cluster.coordinators[0].url);
    let patch = async |body: &str| {
        let request = cluster.http.patch(&url).header("content-type", "application/json").body(body.to_owned());
        let response = cluster.send(&request).await;
        (response.status().as_u16(), response.json::<serde_json::Value>().await.unwrap())
    };
    let (_, renamed) = patch(r#"{"name":"b.svs"}"#).await;
    assert_eq!((&renamed["name"], &renamed["idle_s"]), (&"b.svs".into(), &600.into()));
    let (_, never) = patch(r#"{"name":"c.svs","expires_in_s":null}"#).await;
    assert_eq!((&never["name"], never.get("expires_at"), &never["idle_s"]), (&"c.svs".into(), None, &600.into()));
    let (_, never) = patch(r#"{"idle_expires_in_s":null}"#).await;
    assert_eq!((never.get("idle_s"), never.get("used_at")), (None, None));
    for wrong in [r#"{"expires_in_s":0}"#, r#"{"idle_expires_in_s":9999999999}"#, r#"{"expires_in_s":-1}"#] {
        assert_eq!(patch(wrong).await.0, 400, "{wrong}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_short_lived_file_arrives_late_expires_into_the_trash_and_returns() {
    let cluster = Cluster::start(1, 1).await;
    let says = |line: &str| {
        let output = cluster.command(&line.split(' ').collect::<Vec<_>>());
        assert!(output.status.success(), "{line}: {output:?}");
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    let expired = async |id: &MaterialId| {
        eventually(&format!("{id} expires"), || async { saw(cluster.client.material(id).await).err() }).await;
    };
    let bytes = noise(100_000, 1);
    let begin = async |name: &str, space: &str, expires_in_s: Option<u64>| {
        let request = CreateMaterial {
            name: name.to_owned(),
            size: bytes.len() as u64,
            space: Some(space.to_owned()),
            expires_in_s,
            ..CreateMaterial::default()
        };
        let material = cluster.client.create_material(&request).await.unwrap();
        let url = material.upload_url.unwrap();
        assert_eq!(cluster.patch(&url, 0, bytes[..1000].to_vec()).await.status(), 204);
        (material.id, url)
    };
    let finish = async |url: &str| assert_eq!(cluster.patch(url, 1000, bytes[1000..].to_vec()).await.status(), 204);
    says("users add ada --service");
    says("teams add lab --administrator ada");
    says("cases add lab S26-1");
    says("spaces set brief --expires-in 1h");
    let (moved, url) = begin("moved", "brief", None).await;
    finish(&url).await;
    says(&format!("materials mv {moved} --case S26-1"));
    let rule = says("spaces set brief --expires-in 1s");
    assert!(rule.contains("to the trash 1 second after they arrive, and are gone for good 2 weeks later"), "{rule}");

    let (following, following_url) = begin("following", "brief", None).await;
    let (own, own_url) = begin("own", "other", Some(1)).await;
    // A file that began later has come and gone, so both uploads have outlasted their periods.
    let (quick, url) = begin("quick", "brief", None).await;
    finish(&url).await;
    expired(&quick).await;
    finish(&following_url).await;
    finish(&own_url).await;
    expired(&following).await;
    expired(&own).await;
    assert!(says("materials deletions").contains("expired file in other"));

    says("spaces set brief --expires-in none");
    assert!(says("materials undo --space brief").contains("restored 2 files"));
    for id in [&following, &moved] {
        assert_eq!(cluster.client.material(id).await.unwrap().terms.expires_at, None);
        assert_eq!(cluster.get(&format!("{}/v1/materials/{id}/file", cluster.coordinators[0].url)).await, bytes);
    }

    says(&format!("materials set {following} --expires-in never"));
    assert!(says("spaces set brief --expires-in 1d").contains("which can be 'never': 1."));
    says("materials set --space brief --expires-in place");
    assert!(cluster.client.material(&following).await.unwrap().terms.expires_at.is_some());
}

/// An abandoned upload expires, and the coordinators see its reservation released.
#[tokio::test(flavor = "multi_thread")]
async fn an_abandoned_upload_releases_its_reservation() {
    let mut specs = loopback(2);
    specs[1].environment = vec![("MICROTOME_NODE_UPLOADS_EXPIRE_AFTER".to_owned(), "3s".to_owned())];
    let cluster = Cluster::start_at(&specs[..1], &specs[1..], None).await;
    let size = 64 << 20;
    let params = CreateMaterial { name: "left.svs".to_owned(), size, ..CreateMaterial::default() };
    let material = cluster.client.create_material(&params).await.unwrap();
    let url = material.upload_url.unwrap();
    assert_eq!(cluster.patch(&url, 0, noise(1000, 1)).await.status(), 204);
    let reserved = async || {
        let nodes = cluster.client.nodes(&PageQuery::default()).await.ok()?.items;
        nodes[0].report.as_ref().map(|report| report.disk_promised)
    };
    eventually("space is reserved", || async { saw(reserved().await).filter(|bytes| *bytes > size / 2) }).await;
    eventually("the reservation is released", || async { saw(reserved().await).filter(|bytes| *bytes == 0) }).await;
    cluster.wait_until_gone(&material.id).await;
    let late = cluster.patch(&url, 1000, noise(1000, 1)).await.status();
    assert!([404, 410].contains(&late.as_u16()), "{late}");
}

/// Writes a check script that rejects files containing `VIRUS` and is unavailable while the file `away` exists.
fn script(folder: &Path) -> String {
    let path = folder.join("check.sh");
    let away = folder.join("away");
    let text = format!(
        "#!/bin/sh\n[ -e {} ] && exit 127\nif grep -q VIRUS \"$1\"; then echo \"$MICROTOME_NAME: VIRUS found\"; exit 1; fi\n",
        away.display()
    );
    fs::write(&path, text).unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
    path.to_str().unwrap().to_owned()
}

async fn start_with_check() -> (Cluster, tempfile::TempDir) {
    let folder = tempfile::tempdir().unwrap();
    let mut specs = loopback(3);
    let program = format!("{},{{file}}", script(folder.path()));
    for spec in &mut specs[1..] {
        *spec = ServerSpec {
            environment: vec![("MICROTOME_CHECKS_PROGRAM".to_owned(), program.clone())],
            ..std::mem::take(spec)
        };
    }
    (Cluster::start_at(&specs[..1], &specs[1..], None).await, folder)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_rejected_by_the_check_is_not_published_and_reports_why() {
    let (cluster, _folder) = start_with_check().await;
    let good = cluster.put("good.svs", &noise(100_000, 1), 2).await;
    cluster.wait_until_idle().await;
    let mut bad = noise(100_000, 2);
    bad[50_000..50_005].copy_from_slice(b"VIRUS");

    let params = CreateMaterial { name: "bad.svs".to_owned(), size: bad.len() as u64, ..CreateMaterial::default() };
    let material = cluster.client.create_material(&params).await.unwrap();
    let url = material.upload_url.unwrap();
    let response = cluster.patch(&url, 0, bad.clone()).await;
    assert_eq!(response.status(), 422);
    let problem: serde_json::Value = response.json().await.unwrap();
    assert_eq!((&problem["code"], &problem["detail"]), (&"refused_by_check".into(), &"bad.svs: VIRUS found".into()));
    assert_eq!(cluster.http.head(&url).header("Tus-Resumable", "1.0.0").send().await.unwrap().status(), 422);
    cluster.wait_until_gone(&material.id).await;
    assert!(!cluster.nodes.iter().any(|node| node.data_dir.join("incoming").join(material.id.as_str()).exists()));

    // Creation-with-upload, then the command line.
    let creation = cluster.http.post(format!("{}/v1/uploads", cluster.coordinators[0].url));
    let creation = creation.header("Tus-Resumable", "1.0.0").header("Upload-Length", bad.len());
    let creation = creation.header("Content-Type", "application/offset+octet-stream").body(bad.clone());
    let created = cluster.send(&creation).await;
    assert_eq!(created.status(), 422);
    fs::write(cluster.dir.path().join("bad.svs"), &bad).unwrap();
    let output = cluster.command(&["put", "bad.svs"]);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success() && stderr.contains("bad.svs: VIRUS found"), "{stderr}");
    // The node responds to the client before it reports the rejection.
    eventually("only the accepted file is listed", || async {
        let all = saw(cluster.client.materials(&PageQuery::default()).await.unwrap().items);
        all.iter().map(|material| &material.id).eq([&good.id]).then_some(())
    })
    .await;
}

/// While the scanner is unavailable the upload stays unpublished and shows the reason. It need not be sent again.
#[tokio::test(flavor = "multi_thread")]
async fn an_upload_waits_for_an_unavailable_check_across_a_restart() {
    let (mut cluster, folder) = start_with_check().await;
    fs::write(folder.path().join("away"), "").unwrap();
    let bytes = noise(100_000, 3);
    let size = bytes.len() as u64;
    let params = CreateMaterial { name: "waits.svs".to_owned(), size, ..CreateMaterial::default() };
    let material = cluster.client.create_material(&params).await.unwrap();
    let url = material.upload_url.unwrap();
    let response = cluster.patch(&url, 0, bytes.clone()).await;
    assert_eq!(response.status(), 503);
    let is_reported = |material: &Material| {
        let check = material.replicas[0].check.as_deref().unwrap_or_default();
        material.state == MaterialState::Receiving && check.starts_with("cannot be checked: ")
    };
    let wait_for_report = async |cluster: &Cluster| {
        eventually("the pending check is reported", || async {
            cluster.client.material(&material.id).await.seen().filter(is_reported)
        })
        .await
    };
    wait_for_report(&cluster).await;
    let node_url = url.split("/v1/").next().unwrap().to_owned();
    let node = cluster.node_at(&node_url);
    node.kill();
    node.start();
    cluster.wait_for_nodes(2).await;
    wait_for_report(&cluster).await;
    fs::remove_file(folder.path().join("away")).unwrap();
    let arrived = cluster.wait_until_arrived(&material.id).await;
    assert_eq!(arrived.blake3, Some(blake3(&bytes)));
    let head = cluster.http.head(&url).header("Tus-Resumable", "1.0.0").send().await.unwrap();
    assert_eq!(head.headers()["upload-offset"].to_str().unwrap(), size.to_string());
}
