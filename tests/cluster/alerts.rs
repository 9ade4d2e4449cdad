//! Alerts by e-mail and webhook, and `microtome status`.

use crate::{
    cluster::analysis::Sink,
    support::{
        clocks::Clocks,
        harness::{Cluster, eventually, loopback, token},
    },
};
use microtome_proto::{alert::AlertKind, material::CreateMaterial};
use serde_json::Value;
use std::{collections::BTreeSet, fs};
use test_servers::{Seen as _, saw};

/// Waits for the webhook's message about the beginning or end of an alert.
async fn wait_for(webhook: &Sink, kind: &str, is_end: bool) {
    eventually(&format!("a message about {kind}"), || async { (saw(count(webhook, kind, is_end)) > 0).then_some(()) })
        .await;
}

fn count(webhook: &Sink, kind: &str, is_end: bool) -> usize {
    let bodies = webhook.received().into_iter().map(|body| serde_json::from_str::<Value>(&body).unwrap());
    let bodies = bodies.inspect(|body| assert!(body["about"] != "alert" || body["id"]["alert"]["topic"].is_string()));
    bodies.filter(|body| body["id"]["alert"]["kind"] == kind && body["id"]["ended_at"].is_string() == is_end).count()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_outage_is_reported_once_at_its_beginning_and_end_also_by_another_leader() {
    let (mail, webhook, slack, teams) =
        (Sink::smtp().await, Sink::webhook().await, Sink::webhook().await, Sink::webhook().await);
    let config = format!(
        "[messages]\nsmtp = 'smtp://{}'\nsmtp_from = 'microtome@lab.example'\n[alerts]\nto = ['ops@lab.example']\n\
         webhook = 'http://{}/'\nslack = 'http://{}/slack-secret'\nteams = 'http://{}/'\ndelay = '1s'\ndisk_percent = 100\n",
        mail.address, webhook.address, slack.address, teams.address
    );
    let specs = loopback(4);
    let mut cluster = Cluster::start_with(&specs[..3], &specs[3..], &config, None).await;
    let status = |cluster: &Cluster| {
        let output = cluster.command(&["status"]);
        (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    };
    eventually("all is well", || async {
        matches!(status(&cluster), (0, text) if text.contains("All is well")).then_some(())
    })
    .await;

    cluster.nodes[0].kill();
    wait_for(&webhook, "node_down", false).await;
    // Its removal is proposed only once its heartbeats are overdue.
    eventually("the advice", || async {
        let (code, text) = saw(status(&cluster));
        (code == 1 && text.contains("node-1 (n-1) does not respond") && text.contains("microtome nodes rm n-1"))
            .then_some(())
    })
    .await;
    // A message is sent again if its leader dies before it has recorded the delivery.
    let has = |sink: &Sink, text: &str| sink.received().iter().filter(|message| message.contains(text)).count();
    let begin = "[test] Alert: Node node-1 (n-1) does not respond";
    eventually("all recipients", || async {
        [&mail, &slack, &teams].iter().all(|sink| has(sink, begin) == 1).then_some(())
    })
    .await;
    let backup = eventually("an empty queue", || async {
        Some(cluster.command(&["cluster", "backup", "-"]).stdout)
            .filter(|state| !String::from_utf8_lossy(state).contains("\"about\":\"alert\""))
    })
    .await;
    assert!(!String::from_utf8_lossy(&backup).contains("slack-secret"));

    let leader = cluster.client.cluster().await.unwrap().leader as usize - 1;
    cluster.coordinators[leader].kill();
    wait_for(&webhook, "coordinator_down", false).await;
    cluster.nodes[0].start();
    wait_for(&webhook, "node_down", true).await;
    let end = "[test] Resolved: Node node-1";
    eventually("all recipients", || async {
        [&mail, &slack, &teams].iter().all(|sink| has(sink, end) == 1).then_some(())
    })
    .await;
    assert_eq!((count(&webhook, "node_down", false), count(&webhook, "node_down", true), has(&mail, begin)), (1, 1, 1));
    let card: Value = serde_json::from_str(&teams.received()[0]).unwrap();
    assert_eq!(card["attachments"][0]["content"]["type"], "AdaptiveCard");

    cluster.coordinators[(leader + 1) % 3].kill();
    wait_for(&webhook, "no_leader", false).await;
    cluster.coordinators[leader].start();
    wait_for(&webhook, "no_leader", true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn certificates_clocks_backups_disks_scanners_and_providers_are_watched() {
    const SECRET: &str = "a secret for tests of alerts";
    let folder = tempfile::tempdir().unwrap();
    let file = |name: &str| folder.path().join(name);
    let key = rcgen::KeyPair::generate().unwrap();
    let write_certificate = |year| {
        let mut params = rcgen::CertificateParams::new(vec!["127.0.0.1".to_owned()]).unwrap();
        params.not_after = rcgen::date_time_ymd(year, 1, 1);
        fs::write(file("own.pem"), params.self_signed(&key).unwrap().pem()).unwrap();
    };
    fs::write(file("key.pem"), key.serialize_pem()).unwrap();
    write_certificate(2020);
    // The webhook's empty response is not a key set.
    let provider = Sink::webhook().await;
    let config = format!(
        "secret = '{SECRET}'\n[[auth.providers]]\nissuer = 'https://login.lab.example'\naudience = 'microtome'\njwks_url = 'http://{}/'\n\
         [tls]\ncertificate_file = {1:?}\nca_file = {1:?}\nkey_file = {2:?}\nbetween_servers = 'off'\n\
         [checks]\nprogram = ['/bin/sh', '-c', 'test -e {3} || exit 2']\nrefuse_on = [1]\n\
         [alerts]\ndelay = '1s'\ndisk_percent = 1\nbackup_older_than = '5s'\n",
        provider.address,
        file("own.pem"),
        file("key.pem"),
        file("scanner").display()
    );
    let mut specs = loopback(3);
    let clocks = Clocks::new(&mut specs);
    let cluster = Cluster::start_with(&specs[..1], &specs[1..], &config, Some(token(SECRET))).await;
    let request = CreateMaterial { name: "a".to_owned(), size: 1, population: Some(1), ..CreateMaterial::default() };
    let upload = cluster.client.create_material(&request).await.unwrap().upload_url.unwrap();
    assert_eq!(cluster.patch(&format!("{upload}?token={}", token(SECRET)), 0, vec![1]).await.status(), 503);
    let wait_until = async |condition: &dyn Fn(&BTreeSet<AlertKind>) -> bool| {
        eventually("the expected alerts", || async {
            condition(&cluster.client.alerts().await.seen()?.items.iter().map(|alert| alert.kind).collect())
                .then_some(())
        })
        .await;
    };
    let mut expected = BTreeSet::from([AlertKind::DiskUsage, AlertKind::IdentityProviderUnreachable]);
    let repairable = BTreeSet::from([AlertKind::CertificateExpiring, AlertKind::UploadCheckFailing]);
    expected.extend(&repairable);
    if let Some(clocks) = &clocks {
        clocks.set(2, 20);
        expected.insert(AlertKind::ClockSkew);
    }
    wait_until(&|kinds| kinds.is_superset(&expected)).await;
    write_certificate(2999);
    fs::write(file("scanner"), "").unwrap();
    wait_until(&|kinds| kinds.is_disjoint(&repairable)).await;
    assert_eq!(cluster.client.alerts().await.unwrap().backup_at, None);
    assert!(cluster.command(&["cluster", "backup", "-", "--token", &token(SECRET)]).status.success());
    assert!(cluster.client.alerts().await.unwrap().backup_at.is_some());
    wait_until(&|kinds| kinds.contains(&AlertKind::BackupTooOld)).await;
}
