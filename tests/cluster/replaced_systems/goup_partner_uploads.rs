//! goup: partners upload files by tus, which are then processed.

use super::{cluster, partner_token};
use crate::{
    cluster::analysis::Sink,
    support::{
        harness::{Cluster, eventually, loopback, token},
        slides,
    },
};
use microtome_proto::{
    batch::{CreateBatch, CreateSchedule, Missed, Overlap},
    run::Destination,
    tus::format_metadata,
};
use test_servers::saw;

/// A partner uploads without a key. The file is found by its metadata and analysed on arrival, and a second pipeline
/// follows. A failure sends one notification.
#[tokio::test(flavor = "multi_thread")]
async fn partner_uploads_are_searchable_and_processed_automatically() {
    let mail = Sink::smtp().await;
    let settings = [
        ("MICROTOME_MESSAGES_SMTP", format!("smtp://{}", mail.address)),
        ("MICROTOME_MESSAGES_SMTP_FROM", "Microtome <microtome@lab.example>".to_owned()),
    ];
    let cluster = cluster(1, &settings).await;
    let batch = |pipeline: &str, key: &str| CreateBatch {
        space: Some("public".to_owned()),
        to: Some(Destination { space: "results".to_owned(), key: key.to_owned() }),
        notify: vec!["mailto:ops@lab.example".to_owned()],
        notify_failures_only: true,
        ..CreateBatch::of(pipeline, vec![])
    };
    let schedule = CreateSchedule {
        name: "import".to_owned(),
        cron: String::new(),
        on_arrival: true,
        after: None,
        batch: batch("tissue", "{date}/{name}/{output}"),
        overlap: Overlap::Queue,
        missed: Missed::Skip,
    };
    let import = cluster.client.create_schedule(&schedule).await.unwrap();
    let then = CreateSchedule {
        name: "refine".to_owned(),
        on_arrival: false,
        after: Some(import.id.clone()),
        batch: batch("focus", "latest/{name}/{output}"),
        ..schedule
    };
    let refine = cluster.client.create_schedule(&then).await.unwrap();

    let (_, slide_bytes) = slides::generate(cluster.dir.path(), 700, 500);
    let partner = partner_token("user1", "partner@agency.example");
    let drop_off = async |name: &str, batch: &str, bytes: &[u8]| {
        let metadata = format_metadata([("filename", name), ("batch", batch), ("typeSignauxFaibles", "raw")]);
        let request = cluster.http.post(format!("{}/files/", cluster.coordinators[0].url)).bearer_auth(&partner);
        let request = request.header("Tus-Resumable", "1.0.0").header("Upload-Length", bytes.len());
        let created = cluster.send(&request.header("Upload-Metadata", metadata)).await;
        assert_eq!(created.status(), 201);
        let url = created.headers()["location"].to_str().unwrap().to_owned();
        let request = cluster.http.patch(&url).bearer_auth(&partner).header("Tus-Resumable", "1.0.0");
        let request = request.header("Upload-Offset", 0).header("Content-Type", "application/offset+octet-stream");
        assert_eq!(cluster.send(&request.body(bytes.to_vec())).await.status(), 204);
    };
    drop_off("first.svs", "2412", &slide_bytes).await;
    let token = token(super::SECRET);
    let listed = cluster.command_json(&["ls", "--where", "batch=2412", "--token", &token]);
    assert_eq!((listed[0]["name"].as_str(), listed.as_array().unwrap().len()), (Some("first.svs"), 1), "{listed}");
    assert_eq!(listed[0]["metadata"]["typeSignauxFaibles"], "raw");
    assert!(cluster.command_json(&["ls", "--where", "batch=1", "--token", &token]).as_array().unwrap().is_empty());

    let keys = async || {
        let files = cluster.client.files("results", &Default::default()).await.ok()?.items;
        Some(files.into_iter().map(|file| file.key).collect::<Vec<_>>())
    };
    eventually("both pipelines have left their results", || async {
        let keys = saw(keys().await?);
        let has = |part: &str| keys.iter().any(|key| key.contains(part) && key.contains("first"));
        (has("latest/") && has("tissue")).then_some(())
    })
    .await;
    let emails = mail.received();
    assert!(
        emails.len() == 1 && emails[0].contains("partner@agency.example"),
        "expected only the uploader's notification: {emails:?}"
    );
    assert!(emails[0].contains("first.svs") && emails[0].contains("has arrived"), "{emails:?}");
    assert!(
        cluster.client.schedules().await.unwrap().items.iter().any(|it| it.id == refine.id && it.last_batch.is_some())
    );

    // Repeating a run from the command line overwrites its outputs under their keys.
    let run = |args: &[&str]| {
        let output = cluster.command(&[args, &["--token", &token]].concat());
        assert!(output.status.success(), "{args:?}: {}", String::from_utf8_lossy(&output.stderr));
    };
    let slide = listed[0]["id"].as_str().unwrap();
    for _ in 0..2 {
        run(&["run", "tissue", slide, "--to", "tables", "--path", "all/{output}", "--follow"]);
    }
    let tables = cluster.client.files("tables", &Default::default()).await.unwrap().items;
    assert!(!tables.is_empty() && tables.iter().all(|file| file.key.starts_with("all/")), "{tables:?}");
    let names: std::collections::BTreeSet<_> = tables.iter().map(|file| &file.key).collect();
    assert_eq!(names.len(), tables.len(), "the second run has overwritten the files of the first");

    drop_off("torn.svs", "2501", &slide_bytes[..100]).await;
    let email = eventually("the failure notification", || async {
        saw(mail.received()).into_iter().find(|email| email.contains("ops@lab.example"))
    })
    .await;
    assert!(email.contains("torn.svs") && email.contains("import"), "{email}");

    // The next batch reports its own failure, and does not repeat the earlier one.
    drop_off("other.svs", "2502", &slide_bytes[..101]).await;
    let reports = |name: &str| {
        mail.received().iter().filter(|email| email.contains("ops@lab.example") && email.contains(name)).count()
    };
    eventually("the second failure is reported", || async { (saw(reports("other.svs")) > 0).then_some(()) }).await;
    assert_eq!(reports("torn.svs"), 1);
}

/// The uploader has no read access, so the reason is sent by e-mail.
#[tokio::test(flavor = "multi_thread")]
async fn a_partner_is_notified_why_the_check_rejected_a_file() {
    let mail = Sink::smtp().await;
    let mut specs = loopback(2);
    specs[0].environment = vec![
        ("MICROTOME_MESSAGES_SMTP".to_owned(), format!("smtp://{}", mail.address)),
        ("MICROTOME_MESSAGES_SMTP_FROM".to_owned(), "microtome@lab.example".to_owned()),
    ];
    let check = "/bin/sh,-c,echo a virus; exit 1".to_owned();
    specs[1].environment = vec![("MICROTOME_CHECKS_PROGRAM".to_owned(), check)];
    let cluster = Cluster::start_at(&specs[..1], &specs[1..], Some(super::SECRET)).await;
    let partner = partner_token("user1", "partner@agency.example");
    let request = cluster.http.post(format!("{}/files/", cluster.coordinators[0].url)).bearer_auth(&partner);
    let request = request.header("Tus-Resumable", "1.0.0").header("Upload-Length", 5);
    let created = cluster.send(&request.header("Upload-Metadata", format_metadata([("filename", "bad.csv")]))).await;
    let url = created.headers()["location"].to_str().unwrap().to_owned();
    let request = cluster.http.patch(&url).bearer_auth(&partner).header("Tus-Resumable", "1.0.0");
    let request = request.header("Upload-Offset", 0).header("Content-Type", "application/offset+octet-stream");
    assert_eq!(cluster.send(&request.body("bytes")).await.status(), 422);
    let email = eventually("the uploader's notification", || async { saw(mail.received()).into_iter().next() }).await;
    assert!(email.contains("partner@agency.example") && email.contains("rejected"), "{email}");
    assert!(email.contains("a virus"), "{email}");
}
