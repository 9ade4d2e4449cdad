//! Scheduled batches.

use crate::support::{
    clocks::Clocks,
    harness::{Cluster, eventually, loopback},
    slides,
};
use microtome_proto::{
    batch::{CreateBatch, CreateSchedule, Missed, Overlap},
    page::PageQuery,
    token::now_s,
};
use std::collections::BTreeSet;

#[tokio::test(flavor = "multi_thread")]
async fn a_schedule_fires_once_per_minute_across_a_leader_change() {
    let mut specs = loopback(4);
    let Some(clocks) = Clocks::new(&mut specs) else { return };
    // The servers start shortly before the end of a minute.
    let offset_s = 45 - (now_s() % 60) as i64;
    for server in 0..specs.len() {
        clocks.set(server, offset_s);
    }
    let mut cluster = Cluster::start_at(&specs[..3], &specs[3..], None).await;
    let (_, bytes) = slides::generate(cluster.dir.path(), 700, 500);
    let slide = cluster.put("nightly.svs", &bytes, 1).await;
    let request = CreateSchedule {
        name: "nightly".to_owned(),
        cron: "* * * * *".to_owned(),
        on_arrival: false,
        after: None,
        batch: CreateBatch { force: true, ..CreateBatch::of("tissue", vec![slide.id]) },
        overlap: Overlap::Skip,
        missed: Missed::Once,
    };
    let schedule = cluster.client.create_schedule(&request).await.unwrap();
    assert!(schedule.next_at.is_some() && schedule.last_batch.is_none());
    let leader = usize::try_from(cluster.client.cluster().await.unwrap().leader).unwrap() - 1;
    cluster.coordinators[leader].kill();
    let started = || async {
        let batches = cluster.client.batches(&PageQuery::default()).await.ok()?.items;
        (!batches.is_empty()).then_some(batches)
    };
    eventually("the minute is over", started).await;
    cluster.coordinators[leader].start();
    let batches = eventually("a finished batch", || async {
        started().await.filter(|batches| batches.iter().any(|batch| batch.ended_at.is_some()))
    })
    .await;
    assert!(batches.iter().all(|batch| batch.schedule.as_ref() == Some(&schedule.id)));
    let minutes: BTreeSet<_> = batches.iter().map(|batch| batch.created_at.as_millis() / 60_000).collect();
    assert_eq!(minutes.len(), batches.len(), "{batches:?}");
    cluster.client.delete_schedule(&schedule.id).await.unwrap();
}
