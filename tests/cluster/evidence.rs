//! Each fault of a disk, a folder, an archive and a peer must raise its alert, which must end with the fault.

use crate::{
    cluster::small_disk::SmallDisk,
    support::harness::{Cluster, Server, eventually, loopback, noise, with_short_timers},
};
use microtome_proto::{
    alert::{AlertState, Alerts},
    evidence::is_all_well,
    internal::HealthReport,
};
use std::{fs, path::Path, process::Command, time::Duration};
use test_servers::Seen as _;

#[derive(Debug, Clone, Copy)]
enum Target {
    Node,
    Follower,
    Archive,
    /// The folder of a material's only replica.
    OnlyReplica,
}

#[derive(Debug, Clone, Copy)]
enum Fault {
    /// Shell commands that cause and end it, with the target's folder in `$D`.
    Files(&'static str, &'static str),
    /// The same, but skipped without the permission to mount.
    Disk(&'static str, &'static str),
    Killed,
    Frozen,
}

const FULL: Fault =
    Fault::Disk("fallocate -l $(($(df --output=avail $D | tail -1) - 24000))K $D/../other", "rm $D/../other");
const READ_ONLY: Fault = Fault::Disk("mount --bind -o ro $D $D", "umount -l $D");
const OTHER_DISK: Fault = Fault::Disk("mount -t tmpfs tmpfs $D", "umount -l $D");
const NO_INODES: Fault = Fault::Disk(
    "mount -o remount,nr_inodes=$(($(df --output=iused $D | tail -1))) $D/..",
    "mount -o remount,nr_inodes=99999 $D/..",
);
const WRITES_FAIL: Fault = Fault::Files("ln -sf . $D/write-probe", "rm $D/write-probe");
const GONE: Fault = Fault::Files("mv $D away", "mv away $D");
const COPY: Fault = Fault::Files("cp -a $D $D.copy; mv $D $D.own; mv $D.copy $D", "mv $D $D.copy; mv $D.own $D");

/// Each fault, with the beginning of its alert's subject and a part of its summary.
const FAULTS: &[(Target, Fault, &str, &str)] = &[
    (Target::Node, FULL, "node", "% full"),
    (Target::Node, READ_ONLY, "disk of node", "Read-only"),
    (Target::Node, OTHER_DISK, "disk of node", "is not the one"),
    (Target::Node, NO_INODES, "disk of node", "no free inodes"),
    (Target::Node, WRITES_FAIL, "disk of node", "takes no write"),
    (Target::Node, COPY, "disk of node", "is not the one"),
    (Target::Node, Fault::Files("mv $D/node.json .", "mv node.json $D"), "disk of node", "node.json"),
    (Target::Node, Fault::Files("rmdir $D/incoming", "mkdir $D/incoming"), "disk of node", "incoming"),
    (Target::OnlyReplica, GONE, "node", "missing replicas"),
    (
        Target::OnlyReplica,
        Fault::Files("cp $D/file .; truncate -s 9 $D/file", "cp file $D"),
        "node",
        "missing replicas",
    ),
    (Target::Node, Fault::Killed, "node", "does not respond"),
    (Target::Node, Fault::Frozen, "node", "does not respond"),
    (Target::Archive, GONE, "cold", "cold"),
    (Target::Archive, READ_ONLY, "cold", "cold"),
    (Target::Archive, OTHER_DISK, "cold", "cold"),
    (Target::Follower, FULL, "coordinator", "% full"),
    (Target::Follower, WRITES_FAIL, "disk of coordinator", "takes no write"),
    (
        Target::Follower,
        Fault::Files("mv $D/coordinator.json .; echo {} > $D/coordinator.json", "mv coordinator.json $D"),
        "disk of coordinator",
        "damaged",
    ),
    (Target::Follower, Fault::Killed, "coordinator", "does not respond"),
    (Target::Follower, Fault::Frozen, "coordinator", "does not respond"),
];

impl Fault {
    fn set(self, is_on: bool, server: &mut Server, folder: &Path, scratch: &Path) {
        match self {
            Self::Files(on, off) | Self::Disk(on, off) => {
                let script = if is_on { on } else { off };
                let status = Command::new("sh").args(["-ec", script]).env("D", folder).current_dir(scratch).status();
                assert!(status.unwrap().success(), "{script}");
            }
            Self::Killed if is_on => server.kill(),
            Self::Killed => server.start(),
            Self::Frozen => server.signal(if is_on { "STOP" } else { "CONT" }),
        }
    }
}

async fn wait_for(cluster: &Cluster, what: &str, condition: impl Fn(&Alerts) -> bool) {
    eventually(what, || async {
        tokio::time::sleep(Duration::from_millis(150)).await;
        let status = cluster.client.alerts().await.seen()?;
        eprintln!("{what}: {:?}", status.evidence[0]);
        condition(&status).then_some(())
    })
    .await;
}

fn is_well(status: &Alerts) -> bool {
    status.items.is_empty() && is_all_well(&status.evidence)
}

#[tokio::test(flavor = "multi_thread")]
async fn each_fault_raises_its_alert_which_ends_with_it() {
    let scratch = tempfile::tempdir().unwrap();
    let mut specs = with_short_timers("archives", 4);
    let mut disks = Vec::new();
    let mut folders = Vec::new();
    for nth in 0..=specs.len() {
        let disk = scratch.path().join(nth.to_string());
        fs::create_dir(&disk).unwrap();
        disks.extend(SmallDisk::mount(&disk, 200 << 20));
        fs::create_dir(disk.join("data")).unwrap();
        folders.push(disk.join("data"));
    }
    let archive = folders.pop().unwrap();
    specs.iter_mut().zip(folders).for_each(|(spec, folder)| spec.data_dir = Some(folder));
    let percent = if disks.is_empty() { 100 } else { 85 };
    let config = format!("[alerts]\ndelay = '0s'\ndisk_percent = {percent}\n[archives.cold]\nlocation = {archive:?}\n");
    let mut cluster = Cluster::start_with(&specs[..3], &specs[3..], &config, None).await;
    let archived = cluster.put("archived", &noise(1_000, 1), 1).await.id;
    cluster.command_json(&["materials", "archive", archived.as_str()]);
    eventually("it is archived", || async {
        cluster.client.material(&archived).await.seen().filter(|it| it.replicas.is_empty())
    })
    .await;
    let material = cluster.put("only", &noise(1_100_000, 2), 1).await.id;
    wait_for(&cluster, "all is well at first", is_well).await;

    for &(target, fault, subject, text) in FAULTS {
        if matches!(fault, Fault::Disk(..)) && disks.is_empty() {
            continue;
        }
        // The client asks the first coordinator, and would wait for it if that were frozen.
        let follower = if cluster.client.cluster().await.unwrap().leader == 3 { 1 } else { 2 };
        let set = |cluster: &mut Cluster, is_on| {
            let server = match target {
                Target::Follower => &mut cluster.coordinators[follower],
                _ => &mut cluster.nodes[0],
            };
            let folder = match target {
                Target::Node | Target::Follower => server.data_dir.clone(),
                Target::OnlyReplica => server.data_dir.join("materials").join(material.as_str()),
                Target::Archive => archive.clone(),
            };
            fault.set(is_on, server, &folder, scratch.path());
        };
        set(&mut cluster, true);
        wait_for(&cluster, &format!("the alert of {target:?} {fault:?}"), |status| {
            let mut active = status.items.iter().filter(|alert| alert.state == AlertState::Active);
            !is_all_well(&status.evidence)
                && active.any(|alert| {
                    alert.kind.key(&alert.subject).contains(&format!(",\"{subject}")) && alert.summary.contains(text)
                })
        })
        .await;
        set(&mut cluster, false);
        wait_for(&cluster, &format!("the end of {target:?} {fault:?}"), is_well).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn all_is_well_only_when_vanished_files_are_back_and_every_node_is_seen() {
    let specs = loopback(4);
    let mut cluster = Cluster::start_with(&specs[..1], &specs[1..], "[alerts]\ndisk_percent = 100\n", None).await;
    let status = |cluster: &Cluster| {
        let output = cluster.command(&["status", "--verbose"]);
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    let bytes = noise(1_100_000, 3);
    let id = cluster.put("a", &bytes, 2).await.id;
    let text = status(&cluster);
    assert_eq!((text.matches("took a write").count(), text.matches(" encrypted").count()), (4, 4), "{text}");
    wait_for(&cluster, "the clone", is_well).await;
    let health = cluster.get(&format!("{}/internal/v1/health?applied=1000000", cluster.coordinators[0].url)).await;
    assert!(serde_json::from_slice::<HealthReport>(&health).unwrap().entries_behind > Some(990_000));
    let metrics = String::from_utf8(cluster.get(&format!("{}/metrics", cluster.coordinators[0].url)).await).unwrap();
    for sample in [
        r#"evidence{topic="backup",subject="",state="not_set_up"} 1"#,
        r#"evidence_age_seconds{topic="disk",subject="coordinator 1"}"#,
    ] {
        assert!(metrics.contains(sample), "{sample}: {metrics}");
    }

    let holders = || cluster.nodes.iter().filter(|node| Cluster::holds(node, &id));
    let folder = holders().next().unwrap().data_dir.join("materials").join(id.as_str());
    for path in ["manifest.json", "leaves"].map(|name| folder.join(name)) {
        fs::remove_file(&path).unwrap();
        wait_for(&cluster, "the repair", |status| is_well(status) && path.exists()).await;
    }
    fs::rename(&folder, cluster.dir.path().join("away")).unwrap();
    wait_for(&cluster, "another clone", |status| is_well(status) && holders().count() == 2).await;

    cluster.command_json(&["nodes", "maintenance", "node-1", "--for", "1h", "--force"]);
    cluster.nodes[0].kill();
    let text = status(&cluster);
    assert!(text.contains("not everything is known") && !text.contains("All is well"), "{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_gets_no_uploads_or_clones_while_its_disk_is_faulty() {
    let specs = loopback(3);
    let mut cluster = Cluster::start_with(&specs[..1], &specs[1..], "[alerts]\ndisk_percent = 100\n", None).await;
    let folder = cluster.nodes[0].data_dir.clone();
    WRITES_FAIL.set(true, &mut cluster.nodes[0], &folder, &folder);
    wait_for(&cluster, "the fault", |status| status.evidence.iter().any(|it| it.summary.contains("takes no write")))
        .await;
    let mut ids = Vec::new();
    for seed in 0..4 {
        ids.push(cluster.put("a", &noise(1_100_000, seed), 1).await.id);
    }
    cluster.command_json(&["materials", "population", "2", "--all", "--force"]);
    eventually("the wait names the disk", || async {
        let waits = cluster.client.placement().await.seen()?.waits;
        waits.into_iter().find(|wait| wait.text.contains("faulty disk"))
    })
    .await;
    assert!(!ids.iter().any(|id| Cluster::holds(&cluster.nodes[0], id)));
    WRITES_FAIL.set(false, &mut cluster.nodes[0], &folder, &folder);
    wait_for(&cluster, "the clones", |_| ids.iter().all(|id| Cluster::holds(&cluster.nodes[0], id))).await;
}
