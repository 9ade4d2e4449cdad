//! Batches that get their runs step by step.

use crate::support::{
    harness::{Cluster, eventually},
    slides,
};
use microtome_proto::BatchId;
use test_servers::Seen as _;

#[tokio::test(flavor = "multi_thread")]
async fn a_new_leader_goes_on_with_a_backlog() {
    let mut cluster = Cluster::start(3, 1).await;
    let (_, bytes) = slides::generate(cluster.dir.path(), 300, 200);
    for number in 0..5 {
        cluster.put(&format!("{number}.svs"), &bytes, 1).await;
    }
    cluster.nodes[0].kill();
    // The second batch waits for the first, so all its files are still in its backlog when the leader dies.
    let [first, second]: [BatchId; 2] = std::array::from_fn(|_| {
        cluster.command_json(&["run", "tissue", "--filter", "kind = slide"])["id"].as_str().unwrap().parse().unwrap()
    });
    let leader = usize::try_from(cluster.client.cluster().await.unwrap().leader).unwrap() - 1;
    cluster.coordinators[leader].kill();
    eventually("a new leader", || async { cluster.client.cancel_batch(&first).await.seen() }).await;
    cluster.nodes[0].start();
    let ended = eventually("the end of the second batch", || async {
        cluster.client.batch(&second).await.seen().filter(|batch| batch.ended_at.is_some())
    })
    .await;
    assert_eq!((ended.runs.total, ended.runs.done, ended.runs.earlier), (5, 5, 0));
}
