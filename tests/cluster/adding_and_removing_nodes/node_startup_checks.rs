//! Startup checks of a node: data folder identity, reachability at its URL, and disk mount.

use crate::support::harness::{Cluster, PROGRAM, eventually, loopback, noise, wrapped};
use microtome_proto::{
    node::{Availability, Node},
    page::PageQuery,
};
use std::{
    fs,
    path::Path,
    process::{Command, Stdio},
};
use test_requirements::skip;
use test_servers::{Process, Seen as _, saw};

/// Starts a further node, on a data folder of this name in the cluster's folder.
fn start_node(cluster: &Cluster, folder: &str, arguments: &[&str]) -> Process {
    start_server(cluster, ("node", folder), arguments, &[], &[])
}

/// Starts any kind of server, with extra environment variables and a wrapper command.
fn start_server(
    cluster: &Cluster,
    (server, folder): (&str, &str),
    arguments: &[&str],
    variables: &[(&str, &str)],
    prefix: &[String],
) -> Process {
    let dir = cluster.dir.path();
    let mut command = wrapped(prefix, Path::new(PROGRAM));
    command.arg(server).arg("--config").arg(dir.join("cluster.toml")).arg("--data-dir").arg(dir.join(folder));
    Process::start(command.args(arguments).envs(variables.iter().copied()), &dir.join("extra.log")).unwrap()
}

fn assert_gives_up(mut server: Process, reasons: &[&str]) {
    let status = server.wait_for_exit();
    let log = server.log();
    assert!(status.code() == Some(1) && reasons.iter().all(|reason| log.contains(reason)), "{status}: {log}");
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        if entry.file_type().unwrap().is_dir() {
            copy(&entry.path(), &to.join(entry.file_name()));
        } else {
            fs::copy(entry.path(), to.join(entry.file_name())).unwrap();
        }
    }
}

async fn nodes(cluster: &Cluster) -> Vec<Node> {
    eventually("the nodes", || async { Some(cluster.client.nodes(&PageQuery::default()).await.seen()?.items) }).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_on_a_copied_data_folder_is_refused_and_joins_with_a_new_identity() {
    let mut cluster = Cluster::start(1, 1).await;
    let bytes = noise(300_000, 1);
    let id = cluster.put("a.svs", &bytes, 1).await.id;
    copy(&cluster.nodes[0].data_dir, &cluster.dir.path().join("copy"));
    let listen = loopback(1).remove(0).address;
    assert_gives_up(start_node(&cluster, "copy", &["--listen", &listen]), &["identity is taken", "--new-identity"]);
    let first = nodes(&cluster).await;
    assert_eq!((first.len(), first[0].url.as_str()), (1, cluster.nodes[0].url.as_str()));
    assert_eq!(cluster.get(&format!("{}/v1/materials/{id}/file", cluster.coordinators[0].url)).await, bytes);

    // The original may be killed and started again meanwhile.
    cluster.nodes[0].kill();
    cluster.nodes[0].start();
    cluster.wait_for_nodes(1).await;
    let new_identity = ["--listen", &listen, "--new-identity"];
    let second = start_node(&cluster, "copy", &new_identity);
    cluster.wait_for_nodes(2).await;
    drop(second);
    // The flag may stay in a service's command line.
    let _second = start_node(&cluster, "copy", &new_identity);
    cluster.wait_for_nodes(2).await;
    assert_eq!(nodes(&cluster).await.len(), 2);
}

/// A copy takes over while the original is frozen for long, and the original returns once the copy stops. During a
/// short freeze the copy is rejected.
#[tokio::test(flavor = "multi_thread")]
async fn the_original_of_a_copied_data_folder_keeps_or_regains_its_identity() {
    let cluster = Cluster::start(1, 1).await;
    let original = &cluster.nodes[0];
    copy(&original.data_dir, &cluster.dir.path().join("copy"));
    let listen = loopback(1).remove(0).address;
    original.signal("STOP");
    let second = start_node(&cluster, "copy", &["--listen", &listen]);
    second.wait_for_log("may come back there").unwrap();
    second.wait_for_log("registered").unwrap();
    original.signal("CONT");
    eventually("the original is refused", || {
        std::future::ready(original.log().contains("identity is taken").then_some(()))
    })
    .await;
    drop(second);
    eventually("the original is back", || async {
        let nodes = saw(nodes(&cluster).await);
        (nodes.len() == 1 && nodes[0].url == original.url).then_some(())
    })
    .await;
    cluster.wait_for_nodes(1).await;

    original.signal("STOP");
    let second = start_node(&cluster, "copy", &["--listen", &listen]);
    second.wait_for_log("may come back there").unwrap();
    original.signal("CONT");
    assert_gives_up(second, &["identity is taken"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_with_a_wrong_url_is_rejected_with_the_cause() {
    let cluster = Cluster::start(1, 1).await;
    let [listen, unused] = [(); 2].map(|()| loopback(1).remove(0).address);
    let listen = listen.as_str();
    let taken = cluster.nodes[0].url.clone();
    for (url, cause) in [
        (taken.clone(), format!("the coordinator called {taken}, and the node n-1 responded")),
        (format!("http://{unused}"), format!("cannot call {unused}: the connection is refused")),
    ] {
        let wrong = start_node(&cluster, "wrong", &["--listen", listen, "--url", &url]);
        wrong.wait_for_log(&cause).unwrap();
        assert_eq!(nodes(&cluster).await.len(), 1);
    }
    let coordinator = cluster.coordinators[0].url.as_str();
    let wrong = start_node(&cluster, "wrong", &["--listen", listen, "--url", coordinator]);
    wrong.wait_for_log("not a storage node of this version").unwrap();
    drop(wrong);
    let _right = start_node(&cluster, "wrong", &["--listen", listen]);
    cluster.wait_for_nodes(2).await;
}

/// Returns a wrapper command that replaces `/etc/fstab`, or `None` without the privileges.
fn with_fstab(cluster: &Cluster, line: &str) -> Option<Vec<String>> {
    let fstab = cluster.dir.path().join("fstab");
    fs::write(&fstab, line).unwrap();
    let script = format!("mount --bind {} /etc/fstab && exec \"$@\"", fstab.display());
    let args = ["unshare", "--mount", "sh", "-c", &script, "sh"].map(str::to_owned).to_vec();
    let works = Command::new(&args[0]).args(&args[1..]).arg("true").stderr(Stdio::null()).status();
    works.is_ok_and(|status| status.success()).then_some(args)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_does_not_start_while_the_disk_of_its_data_folder_is_not_mounted() {
    let cluster = Cluster::start(1, 1).await;
    let listen = loopback(1).remove(0).address;
    let disk = cluster.dir.path().join("disk");
    fs::create_dir(&disk).unwrap();
    let disk = disk.to_str().unwrap();
    let (node, arguments) = (("node", "disk/node"), ["--listen", &listen]);
    let required = [("MICROTOME_NODE_REQUIRE_MOUNT", disk)];
    assert_gives_up(start_server(&cluster, node, &arguments, &required, &[]), &["nothing is mounted there"]);
    let Some(prefix) = with_fstab(&cluster, &format!("UUID=1 {disk} ext4 defaults 0 2\n")) else {
        skip("root");
        return;
    };
    assert_gives_up(
        start_server(&cluster, node, &arguments, &[], &prefix),
        &["is configured in /etc/fstab and not mounted"],
    );
    let own = ["--id", "9", "--coordinator", &format!("9=http://{listen}")];
    let coordinator = ("coordinator", "disk/coordinator");
    assert_gives_up(
        start_server(&cluster, coordinator, &own, &[], &prefix),
        &["is configured in /etc/fstab and not mounted"],
    );
    assert!(fs::read_dir(disk).unwrap().next().is_none(), "nothing is written to the system disk");
    let allowed = [("MICROTOME_NODE_REQUIRE_MOUNT", "false")];
    let first = start_server(&cluster, node, &arguments, &allowed, &prefix);
    cluster.wait_for_nodes(2).await;
    drop(first);
    // The folder now has data, so the check no longer applies.
    let again = start_server(&cluster, node, &arguments, &[], &prefix);
    again.wait_for_log("registered").unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_node_is_warned_about_an_unreachable_namesake_with_files() {
    let mut cluster = Cluster::start(1, 1).await;
    cluster.put("a.svs", &noise(1_000, 1), 1).await;
    let id = nodes(&cluster).await[0].id.clone();
    cluster.nodes[0].kill();
    eventually("the node is no longer up", || async {
        (saw(nodes(&cluster).await[0].availability) != Availability::Up).then_some(())
    })
    .await;
    let listen = loopback(1).remove(0).address;
    let empty = start_node(&cluster, "empty", &["--listen", &listen, "--name", "node-1"]);
    empty.wait_for_log(&format!("the node {id} (node-1 at ")).unwrap();
}
