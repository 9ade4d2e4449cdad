//! Files that expire after a minute flow through disks of a fifth of their size, while a node and the leader are killed.
//! Outside the soak they live for seconds, and are only as large as the disks.

use super::small_disks::{MIB, RESERVE, SmallDisks};
use crate::support::harness::{Bytes, Cluster, eventually, leader, noise};
use microtome_client::{Client, ClientError};
use microtome_proto::material::CreateMaterial;
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use test_requirements::quick_or_long;
use tokio::{sync::watch, time::sleep};

const NODES: u64 = 4;
const SENDERS: u64 = 3;
/// Longer than it takes to count as down.
const OUTAGE: Duration = Duration::from_secs(10);

struct Flow {
    client: Client,
    file_len: u64,
    files: u64,
    life_s: u64,
    /// The senders pause while so many bytes are live.
    live_max: u64,
    begun: watch::Sender<u64>,
}

impl Flow {
    /// Returns the longest time that an upload took.
    async fn send(&self) -> Duration {
        let mut longest = Duration::ZERO;
        loop {
            while self.client.cluster().await.map_or(true, |cluster| cluster.bytes >= self.live_max) {
                sleep(Duration::from_millis(200)).await;
            }
            // All senders run in one task, so none comes between these two.
            let nth = *self.begun.borrow();
            self.begun.send_replace(nth + 1);
            if nth >= self.files {
                return longest;
            }
            let began = Instant::now();
            self.upload(nth).await.unwrap_or_else(|error| panic!("upload {nth} was refused: {error}"));
            longest = longest.max(began.elapsed());
        }
    }

    async fn upload(&self, nth: u64) -> Result<(), ClientError> {
        let request = CreateMaterial {
            name: format!("{nth}.bin"),
            size: self.file_len,
            expires_in_s: Some(self.life_s),
            ..CreateMaterial::default()
        };
        let material = self.client.create_material(&request).await?;
        self.client.upload(&material, Arc::new(Bytes(noise(self.file_len as usize, nth))), &|_| ()).await
    }

    async fn reaches(&self, files: u64) {
        self.begun.subscribe().wait_for(|begun| *begun >= files).await.unwrap();
    }

    async fn kill_servers(&self, cluster: &mut Cluster) {
        self.reaches(self.files / 3).await;
        cluster.nodes[0].kill();
        sleep(OUTAGE).await;
        cluster.nodes[0].start();
        self.reaches(self.files * 2 / 3).await;
        let leader = leader(cluster).await;
        cluster.coordinators[leader].kill();
        sleep(OUTAGE).await;
        cluster.coordinators[leader].start();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn short_lived_files_flow_through_and_spare_what_a_person_has_deleted() {
    let room = quick_or_long(24, 112) * MIB;
    let Some(mut disks) = SmallDisks::start(3, NODES as usize, room).await else { return };
    let cluster = &mut disks.cluster;
    let bytes = noise(MIB as usize, u64::MAX);
    let removed = cluster.put("removed.bin", &bytes, 2).await.id;
    cluster.wait_until_idle().await;
    assert!(cluster.command(&["rm", removed.as_str()]).status.success());

    let file_len = quick_or_long(1, 2) * MIB;
    let flow = Flow {
        client: cluster.client.clone(),
        file_len,
        files: quick_or_long(1, 5) * NODES * (RESERVE + room) / file_len,
        life_s: quick_or_long(2, 60),
        // Both replicas fit with ease while a node is away.
        live_max: (NODES - 1) * room / 2 * 7 / 10 - SENDERS * file_len,
        begun: watch::Sender::new(0),
    };
    let began = Instant::now();
    let senders = futures_util::future::join_all((0..SENDERS).map(|_| flow.send()));
    let (longest, ()) = tokio::join!(senders, flow.kill_servers(cluster));
    eprintln!(
        "{} files of {} MiB in {} s through {NODES} disks of {} MiB; none refused, the slowest took {:.1} s",
        flow.files,
        file_len / MIB,
        began.elapsed().as_secs(),
        (RESERVE + room) / MIB,
        longest.into_iter().max().unwrap().as_secs_f64(),
    );

    let placement = cluster.client.placement().await.unwrap();
    assert!(placement.removed_back_to.is_some(), "the trash was never full");
    assert_eq!(placement.trash.unwrap().reaches_back_to, None);
    assert_eq!(cluster.client.restore_materials(std::slice::from_ref(&removed), false).await.unwrap().done, 1);
    let url = format!("{}/v1/materials/{removed}/file", cluster.nodes[1].url);
    assert!(cluster.get(&url).await == bytes);
    eventually("status finds no problem", || async { cluster.command(&["status"]).status.success().then_some(()) })
        .await;
}
