//! Batches and their notifications.

use super::{mock_mail_and_webhook::Sink, wait_for_end};
use crate::support::{
    harness::{Cluster, eventually, loopback},
    slides,
};
use microtome_proto::{
    batch::{Batch, BatchState, CreateBatch},
    event::Event,
    page::PageQuery,
};
use serde_json::Value;
use test_requirements::quick_or_long;
use test_servers::{Seen as _, saw};

/// Analyses have a low priority, so on a busy machine the time limit holds for each run.
async fn wait_for_batch(cluster: &Cluster, batch: &Batch) -> Batch {
    let mut done = 0;
    loop {
        let has_advanced = |batch: &Batch| batch.state != BatchState::Running || batch.runs.done > done;
        let poll = || async { cluster.client.batch(&batch.id).await.seen().filter(has_advanced) };
        let now = eventually("the batch advances", poll).await;
        if now.state != BatchState::Running {
            return now;
        }
        done = now.runs.done;
    }
}

/// The valid slides succeed, one notification covers the batch, and repeating the batch reuses all results.
#[tokio::test(flavor = "multi_thread")]
async fn a_batch_with_some_files_that_are_no_slides_completes() {
    let total = quick_or_long(20, 100);
    let failed = total / 20;
    let valid = total - failed;
    let (mail, hooks) = (Sink::smtp().await, Sink::webhook().await);
    let mut specs = loopback(3);
    let variables = [
        ("MICROTOME_MESSAGES_SMTP", format!("smtp://{}", mail.address)),
        ("MICROTOME_MESSAGES_SMTP_FROM", "Microtome <microtome@lab.example>".to_owned()),
        ("MICROTOME_MESSAGES_MAIL_DOMAINS", "lab.example".to_owned()),
        ("MICROTOME_MESSAGES_WEBHOOKS", format!("http://{}/hook", hooks.address)),
    ];
    specs[0].environment = variables.map(|(name, value)| (name.to_owned(), value)).to_vec();
    let cluster = Cluster::start_at(&specs[..1], &specs[1..], None).await;
    let (_, bytes) = slides::generate(cluster.dir.path(), 700, 500);
    let mut inputs = Vec::new();
    for number in 0..total {
        let is_slide = number % 20 != 7;
        let bytes = if is_slide { &bytes[..] } else { b"no slide at all" };
        inputs.push(cluster.put(&format!("{number:03}.svs"), bytes, 1).await.id);
    }
    let notify = vec!["mailto:ada@lab.example".to_owned(), format!("http://{}/hook/7", hooks.address)];
    let request = CreateBatch {
        name: Some("Monday's slides".to_owned()),
        notify: notify.clone(),
        ..CreateBatch::of("tissue", inputs.clone())
    };
    let batch = cluster.client.create_batch(&request).await.unwrap();
    assert_eq!(batch.runs.total, total);
    let done = wait_for_batch(&cluster, &batch).await;
    assert_eq!((done.state, done.runs.done, done.runs.failed), (BatchState::Done, valid, failed), "{done:?}");
    assert!(done.failures.iter().any(|failure| failure.name == "007.svs" && failure.reason.contains("slide")));
    let runs = cluster.client.batch_runs(&batch.id, &PageQuery { limit: Some(1000), cursor: None }).await.unwrap();
    assert_eq!(runs.items.len(), inputs.len());

    let email = eventually("an e-mail", || async { saw(mail.received()).into_iter().next() }).await;
    assert!(email.contains("ada@lab.example") && email.contains("007.svs"), "{email}");
    let payload = eventually("the webhook is called", || async { saw(hooks.received()).into_iter().next() }).await;
    let text = serde_json::from_str::<Value>(&payload).unwrap()["text"].clone();
    assert!(text.as_str().unwrap().contains(&format!("{valid} of {total} done")), "what Slack and Teams show: {text}");
    let Event::Batch(payload) = serde_json::from_str(&payload).unwrap() else { panic!("{payload}") };
    assert_eq!((payload.id, payload.runs), (batch.id, done.runs));

    // The repeat has nothing to do, and the first notification is not sent again.
    let again = wait_for_batch(&cluster, &cluster.client.create_batch(&request).await.unwrap()).await;
    assert_eq!((again.runs.earlier, again.runs.done, again.runs.failed), (total, valid, failed));
    eventually("one e-mail per batch", || async { (saw(mail.received().len()) == 2).then_some(()) }).await;

    // The operator restricts the recipients.
    let elsewhere = CreateBatch { notify: vec!["mailto:eve@elsewhere.example".to_owned()], ..request };
    let rejected = cluster.client.create_batch(&elsewhere).await.unwrap_err();
    assert!(rejected.to_string().contains("elsewhere.example"), "{rejected}");
}

/// The command line waits for the batch while the event stream reports its progress.
#[tokio::test(flavor = "multi_thread")]
async fn the_event_stream_reports_materials_runs_and_batches() {
    use futures_util::StreamExt as _;
    let cluster = Cluster::start(1, 1).await;
    let response = cluster.http.get(format!("{}/v1/events", cluster.coordinators[0].url)).send().await.unwrap();
    assert_eq!(response.headers()["content-type"], "text/event-stream");
    let mut stream = response.bytes_stream();
    let (_, bytes) = slides::generate(cluster.dir.path(), 700, 500);
    let slide = cluster.put("told.svs", &bytes, 1).await;
    let output = cluster.command(&["run", "tissue", slide.id.as_str(), "--each", "--follow"]);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let runs = cluster.command_json(&["runs", "ls"]);
    let id = runs[0]["id"].as_str().unwrap().parse().unwrap();
    wait_for_end(&cluster, &id).await;
    let mut text = String::new();
    let mut events = Vec::<(String, Value)>::new();
    // Changes that come close together are sent in any order.
    while !events.iter().any(|(event, data)| event == "batch" && data["state"] == "done")
        || !events.iter().any(|(event, data)| event == "material" && data["id"] == slide.id.as_str())
    {
        text.push_str(std::str::from_utf8(&stream.next().await.expect("the stream stays open").unwrap()).unwrap());
        while let Some((event, rest)) = text.split_once("\n\n") {
            let line = |name: &str| event.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
            if let (Some(event), Some(data)) = (line("event:"), line("data:")) {
                events.push((event.to_owned(), serde_json::from_str(data).unwrap()));
            }
            text = rest.to_owned();
        }
    }
    let about = |kind: &str, id: &str| events.iter().any(|(event, data)| event == kind && data["id"] == id);
    assert!(about("material", slide.id.as_str()) && about("run", &id.to_string()), "{events:?}");
}
