//! A script patches three servers one after the other, and a single server is told that it cannot be patched safely.

use super::adding_and_removing_nodes::{run_failing, run_ok};
use crate::support::harness::{Cluster, ServerSpec, eventually, loopback, noise};
use microtome_proto::material::{Material, MaterialState};
use std::{
    fs,
    io::{BufRead as _, BufReader},
    process::Stdio,
};
use test_servers::{Seen as _, free_port};

/// A coordinator and a node on each of three machines, which their addresses and labels tell apart.
async fn three_servers() -> Cluster {
    let on = |machine: u8| ServerSpec {
        address: format!("127.0.0.{}:{}", machine + 1, free_port()),
        environment: vec![("MICROTOME_NODE_LABELS".to_owned(), format!("machine=host-{machine}"))],
        ..ServerSpec::default()
    };
    Cluster::start_at(&[1, 2, 3].map(on), &[1, 2, 3].map(on), None).await
}

fn switch_off(cluster: &mut Cluster, server: usize) {
    cluster.coordinators[server].kill();
    cluster.nodes[server].kill();
}

fn switch_on(cluster: &mut Cluster, server: usize) {
    cluster.coordinators[server].start();
    cluster.nodes[server].start();
}

fn status_text(cluster: &Cluster) -> String {
    String::from_utf8(cluster.command(&["status"]).stdout).unwrap()
}

async fn assert_works_without(cluster: &Cluster, server: usize, files: &[Material]) {
    let url = &cluster.coordinators[(server + 1) % 3].url;
    for (seed, file) in (0..).zip(files) {
        // Until the node is missed, a download may be sent there.
        let bytes = eventually("the file is read", || async {
            let response = cluster.http.get(format!("{url}/v1/materials/{}/file", file.id)).send().await.seen()?;
            response.error_for_status().seen()?.bytes().await.seen()
        })
        .await;
        assert!(bytes == noise(20_000, seed), "{file:?}");
    }
}

/// The first server did not come back, and the second was announced with an exit code of 0.
#[tokio::test(flavor = "multi_thread")]
async fn a_script_patches_three_servers_and_waits_for_one_that_does_not_come_back() {
    let mut cluster = three_servers().await;
    let mut files = Vec::new();
    for seed in 0..6 {
        let id = cluster.put("a.bin", &noise(20_000, seed), 2).await.id;
        files.push(cluster.material_when_idle(&id).await);
    }
    let begin = |node| ["nodes", "maintenance", node, "--for", "1h"];
    run_ok(&cluster, &[&begin("node-1")[..], &["--wait", "--dry-run"]].concat());
    let status = status_text(&cluster);
    assert!(status.contains("the loss of any one machine\n") && status.contains("enough to replace"), "{status}");

    let at_once = ["node-1", "node-2", "node-3"]
        .map(|node| cluster.program(&begin(node)).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap());
    let passed = at_once.map(|mut request| request.wait().unwrap().success());
    assert_eq!(passed.iter().filter(|passed| **passed).count(), 1, "{passed:?}");
    let first = passed.iter().position(|passed| *passed).unwrap();
    let [first, second, third] = [0, 1, 2].map(|step| (first + step) % 3);
    let name = |server: usize| ["node-1", "node-2", "node-3"][server];

    switch_off(&mut cluster, first);
    assert_works_without(&cluster, first, &files).await;
    run_ok(&cluster, &["nodes", "maintenance", name(first), "--end"]);
    let refusal = run_failing(&cluster, &begin(name(second)));
    assert!(refusal.contains("would stop the cluster") && refusal.contains("--wait"), "{refusal}");
    let mut waiting = cluster.program(&[&begin(name(second))[..], &["--wait"]].concat());
    let mut waiting = waiting.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let mut notes = BufReader::new(waiting.stderr.take().unwrap()).lines();
    assert!(notes.any(|note| note.unwrap().contains("waiting: stopping the machine of")));
    switch_on(&mut cluster, first);
    assert!(waiting.wait().unwrap().success());

    for server in [second, third] {
        run_ok(&cluster, &[&begin(name(server))[..], &["--wait"]].concat());
        switch_off(&mut cluster, server);
        assert_works_without(&cluster, server, &files).await;
        switch_on(&mut cluster, server);
        run_ok(&cluster, &["nodes", "maintenance", name(server), "--end"]);
    }
}

/// With one server, `status` failed for ever and `put --wait` never ended.
#[tokio::test(flavor = "multi_thread")]
async fn one_server_is_well_and_is_told_that_no_safe_moment_will_come() {
    let specs = loopback(2);
    let cluster = Cluster::start_with(&specs[..1], &specs[1..], "[alerts]\ndisk_percent = 100\n", None).await;
    fs::write(cluster.dir.path().join("a.bin"), noise(20_000, 0)).unwrap();
    let file: Material = serde_json::from_value(cluster.command_json(&["put", "a.bin", "--wait"])).unwrap();
    assert_eq!((file.state, file.population, file.population_live), (MaterialState::Ready, 2, 1));
    let status = run_ok(&cluster, &["status"]);
    assert!(status.contains("one copy of a file counts as complete"), "{status}");

    let begin = ["nodes", "maintenance", "node-1", "--for", "1h"];
    for option in [&[][..], &["--wait"], &["--dry-run"]] {
        let refusal = run_failing(&cluster, &[&begin[..], option].concat());
        assert!(refusal.contains("No safe moment will come"), "{refusal}");
    }
    assert!(run_ok(&cluster, &[&begin[..], &["--force"]].concat()).contains("not safe"));
}
