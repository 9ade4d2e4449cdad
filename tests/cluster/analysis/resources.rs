//! Memory, disks, GPUs and databases in placement.

use super::{
    has_podman, has_sandbox, install, install_container, log, printed, start_with_nodes, submit, wait_for_end,
};
use crate::{
    cluster::small_disk::SmallDisk,
    support::harness::{Cluster, blake3, eventually, loopback},
};
use microtome_proto::run::{CreateRun, Run, RunState};
use serde_json::json;
use std::{
    fs,
    io::{BufRead as _, BufReader},
    path::Path,
    process::Stdio,
};
use test_servers::{Seen as _, saw};

pub(super) const NO_INPUTS: &str = "inputs = { min = 0 }";

pub(super) async fn start(cluster: &Cluster, pipeline: &str) -> Run {
    submit(cluster, &CreateRun::of(pipeline, Vec::new())).await
}

/// Waits until the run has written `text`, and returns all that it has written.
pub(super) async fn wait_for_output(cluster: &Cluster, run: &Run, text: &str) -> String {
    eventually(&format!("{} writes '{text}'", run.id), || async {
        let now = saw(cluster.client.run(&run.id).await.unwrap());
        let written = if now.started_at.is_some() { log(cluster, &run.id, false).await } else { String::new() };
        assert!(written.contains(text) || !now.state.is_final(), "{now:?}");
        written.contains(text).then_some(written)
    })
    .await
}

/// Writes a CDI file with two stand-ins for GPUs. Each has a device, and both share a library with a short name.
pub(super) fn write_cdi_file(folder: &Path) -> String {
    fs::write(folder.join("libstandin.so.5.2"), "driver\n").unwrap();
    std::os::unix::fs::symlink("libstandin.so.5.2", folder.join("libstandin.so.1")).unwrap();
    let device = |name: &str, host: &str| json!({ "name": name, "containerEdits": { "deviceNodes": [{ "path": format!("/dev/standin-{name}"), "hostPath": host }] } });
    let library =
        json!({ "hostPath": folder.join("libstandin.so.5.2"), "containerPath": "/opt/lib/libstandin.so.5.2" });
    let spec = json!({
        "cdiVersion": "0.5.0",
        "kind": "microtome.test/gpu",
        "devices": [device("a", "/dev/null"), device("b", "/dev/zero")],
        "containerEdits": { "env": ["STANDIN=yes"], "mounts": [library] },
    });
    fs::write(folder.join("cdi.json"), spec.to_string()).unwrap();
    folder.join("cdi.json").display().to_string()
}

/// Prints what it sees of the stand-ins, and waits.
pub(super) const SHOW_GPUS: &str = r#"
    for device in /dev/standin-*; do echo > $device && echo $device; done
    echo $STANDIN $(cat /opt/lib/libstandin.so.1) $MICROTOME_GPUS end; sleep 600"#;

#[tokio::test(flavor = "multi_thread")]
async fn memory_is_counted_and_a_run_that_fits_nowhere_is_refused() {
    if !has_sandbox() {
        return;
    }
    let cluster = start_with_nodes(&[&[("MICROTOME_PROGRAMS_MEMORY_MB", "24000")]]).await;
    for (name, memory_mb) in [("half", 15_000), ("huge", 30_000)] {
        install(
            &cluster,
            name,
            "echo begun; sleep 600",
            &format!("{NO_INPUTS}\nresources = {{ memory_mb = {memory_mb} }}"),
        );
    }
    let refusal = printed(&cluster, &["run", "huge"]);
    assert!(refusal.contains("needs 30000 MiB of memory, but the largest node, 'node-1', has 24000 MiB"), "{refusal}");
    let (first, second) = (start(&cluster, "half").await, start(&cluster, "half").await);
    wait_for_output(&cluster, &first, "begun").await;
    let waiting = cluster.client.run(&second.id).await.unwrap();
    assert!(waiting.state == RunState::Waiting && waiting.reason.unwrap().contains("15000 MiB"));
    cluster.client.cancel_run(&first.id).await.unwrap();
    wait_for_output(&cluster, &second, "begun").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_run_gets_its_own_gpu_as_a_process_or_a_container() {
    if !has_sandbox() || !has_podman() {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let cdi_file = write_cdi_file(folder.path());
    let gpus = [
        ("MICROTOME_PROGRAMS_CDI_FILE", &*cdi_file),
        ("MICROTOME_PROGRAMS_GPUS", "a,b"),
        ("MICROTOME_PROGRAMS_GPU_MEMORY_MB", "8000"),
        ("MICROTOME_NODE_RUNS_MAX", "4"),
    ];
    let cluster = start_with_nodes(&[&[], &gpus]).await;
    install(&cluster, "process", SHOW_GPUS, &format!("{NO_INPUTS}\ngpus = 1"));
    install_container(&cluster, "container", SHOW_GPUS, &format!("{NO_INPUTS}\ngpus = 1"));
    install(&cluster, "large", SHOW_GPUS, &format!("{NO_INPUTS}\ngpus = 1\ngpu_memory_mb = 16000"));
    install(&cluster, "plain", "ls /dev; echo end", NO_INPUTS);
    let refusal = printed(&cluster, &["run", "large"]);
    assert!(refusal.contains("1 GPU with 16000 MiB") && refusal.contains("2 GPUs with 8000 MiB"), "{refusal}");

    let first = start(&cluster, "process").await;
    assert_eq!(wait_for_output(&cluster, &first, "end").await, "/dev/standin-a\nyes driver a end\n");
    let second = start(&cluster, "container").await;
    assert_eq!(wait_for_output(&cluster, &second, "end").await, "/dev/standin-b\nyes driver b end\n");
    // A paused run keeps its GPU, and a run that waits for one does not hold up others.
    cluster.client.pause_run(&first.id).await.unwrap();
    let third = start(&cluster, "process").await;
    assert!(!wait_for_output(&cluster, &start(&cluster, "plain").await, "end").await.contains("standin"));
    assert_eq!(cluster.client.run(&third.id).await.unwrap().state, RunState::Waiting);
    cluster.client.cancel_run(&second.id).await.unwrap();
    assert_eq!(wait_for_output(&cluster, &third, "end").await, "/dev/standin-b\nyes driver b end\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_says_which_kind_of_node_it_waits_for() {
    let cluster = start_with_nodes(&[&[("PATH", "/nowhere")]]).await;
    install(&cluster, "script", "", NO_INPUTS);
    let mut following = cluster.program(&["run", "script", "--follow"]).stderr(Stdio::piped()).spawn().unwrap();
    let lines = BufReader::new(following.stderr.take().unwrap()).lines();
    let said = lines.map_while(Result::ok).find(|line| line.contains("waiting"));
    following.kill().and_then(|()| following.wait()).unwrap();
    assert!(said.as_ref().is_some_and(|line| line.contains("needs bubblewrap")), "{said:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_database_of_many_files_is_sent_once_and_attracts_later_runs() {
    if !has_sandbox() {
        return;
    }
    let cluster = start_with_nodes(&[&[("MICROTOME_NODE_RUNS_MAX", "0")], &[], &[]]).await;
    let genome = cluster.dir.path().join("genome");
    fs::create_dir_all(genome.join("index")).unwrap();
    let mut lines = String::new();
    for number in 100..220 {
        fs::write(genome.join(format!("index/{number}")), number.to_string()).unwrap();
        lines.push_str(&format!("{}  genome/index/{number}\n", blake3(number.to_string().as_bytes())));
    }
    let schedule = |command: &str| {
        ["node-2", "node-3"].map(|node| assert!(cluster.command(&["nodes", command, node]).status.success()))
    };
    schedule("cordon");
    let put = cluster.command(&["put", "genome", "--space", "databases", "--population", "1"]);
    assert!(put.status.success(), "{put:?}");
    schedule("uncordon");
    install(
        &cluster,
        "count",
        "cat /databases/genome/index/* | wc -c",
        &format!("{NO_INPUTS}\ndatabases = ['genome']"),
    );

    let first = wait_for_end(&cluster, &start(&cluster, "count").await.id).await;
    assert!(first.logs.stdout.trim() == "360" && first.bytes_moved >= 360, "{first:?}");
    let provenance = cluster.client.provenance(&first.id).await.unwrap();
    assert_eq!(provenance.large_databases[0].blake3, blake3(lines.as_bytes()));
    eventually("the node reports its cache", || async {
        let node = cluster.client.node(first.node.as_ref()?).await.seen()?;
        node.report?.programs?.cached.contains(&"genome".to_owned()).then_some(())
    })
    .await;
    for _ in 0..3 {
        let later = wait_for_end(&cluster, &start(&cluster, "count").await.id).await;
        assert_eq!((&later.node, later.bytes_moved, &later.logs.stdout), (&first.node, 0, &first.logs.stdout));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_that_fills_a_disk_is_repeated_elsewhere_even_if_it_cleans_up_or_ignores_the_error() {
    let (folder, mut specs) = (tempfile::tempdir().unwrap(), loopback(3));
    let Some(_disk) = SmallDisk::mount(folder.path(), 16 << 20).filter(|_| has_sandbox()) else { return };
    specs[1].data_dir = Some(folder.path().to_owned());
    specs[1].environment = vec![("MICROTOME_NODE_RESERVE".to_owned(), "2 MiB".to_owned())];
    let cluster = Cluster::start_at(&specs[..1], &specs[1..], None).await;
    fs::write(cluster.dir.path().join("input"), "text").unwrap();
    let input = cluster.command_json(&["put", "input", "--node", "node-1!", "--population", "1"]);
    for (name, on_error) in [("cleans-up", "rm /outputs/large; exit 1"), ("ignores", "true")] {
        install(&cluster, name, &format!("head -c 17000000 /dev/zero > /outputs/large || {{ {on_error}; }}"), "");
        eventually("both nodes have room", || async {
            cluster.client.candidates(8 << 20).await.seen().filter(|page| page.items.len() == 2)
        })
        .await;
        let run = submit(&cluster, &CreateRun::of(name, vec![input["id"].as_str().unwrap().parse().unwrap()])).await;
        let run = wait_for_end(&cluster, &run.id).await;
        assert_eq!((run.state, run.attempts), (RunState::Done, 2), "{run:?}");
        assert_eq!(cluster.client.material(&run.outputs[0].material).await.unwrap().size, 17_000_000);
    }
}
