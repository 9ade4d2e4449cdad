//! Startup checks of a node: data folder identity, reachability at its URL, and disk mount.

use crate::support::harness::{Cluster, eventually, loopback, noise};
use microtome_proto::{
    node::{Availability, Node},
    page::PageQuery,
};
use std::{
    ffi::OsStr,
    fs,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};
use test_requirements::skip;
use test_servers::{Seen as _, saw};

/// An additional server, killed on drop.
struct ExtraServer {
    child: Child,
    log: PathBuf,
}

impl ExtraServer {
    /// Starts a node on a data folder of this name in the cluster's folder.
    fn start(cluster: &Cluster, folder: &str, arguments: &[&str]) -> Self {
        Self::start_with(cluster, ("node", folder), arguments, &[], &[])
    }

    /// Starts any kind of server, with extra environment variables and a wrapper command.
    fn start_with(
        cluster: &Cluster,
        (server, folder): (&str, &str),
        arguments: &[&str],
        variables: &[(&str, &str)],
        prefix: &[String],
    ) -> Self {
        let log = cluster.dir.path().join("extra.log");
        let file = fs::File::create(&log).unwrap();
        let config = cluster.dir.path().join("cluster.toml");
        let data_dir = cluster.dir.path().join(folder);
        let args = [server, "--config", config.to_str().unwrap(), "--data-dir", data_dir.to_str().unwrap()];
        let server = cluster.program(&[args.as_slice(), arguments].concat());
        let args = prefix.iter().map(OsStr::new).chain([server.get_program()]).chain(server.get_args());
        let args: Vec<_> = args.collect();
        let mut command = Command::new(args[0]);
        command.args(&args[1..]).envs(variables.iter().copied());
        let child = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(file).spawn().unwrap();
        Self { child, log }
    }

    fn log(&self) -> String {
        fs::read_to_string(&self.log).unwrap()
    }

    /// Waits for the server to exit. Returns its exit status and log.
    async fn wait_for_exit(&mut self) -> (Option<i32>, String) {
        let status = eventually("the server exits", || std::future::ready(self.child.try_wait().unwrap())).await;
        (status.code(), self.log())
    }

    async fn wait_for_log(&self, text: &str) {
        eventually(text, || std::future::ready(self.log().contains(text).then_some(()))).await;
    }
}

impl Drop for ExtraServer {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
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
    let (status, log) = ExtraServer::start(&cluster, "copy", &["--listen", &listen]).wait_for_exit().await;
    assert_eq!(status, Some(1), "{log}");
    assert!(log.contains("identity is taken") && log.contains("--new-identity"), "{log}");
    let first = nodes(&cluster).await;
    assert_eq!((first.len(), first[0].url.as_str()), (1, cluster.nodes[0].url.as_str()));
    assert_eq!(cluster.get(&format!("{}/v1/materials/{id}/file", cluster.coordinators[0].url)).await, bytes);

    // The original may be killed and started again meanwhile.
    cluster.nodes[0].kill();
    cluster.nodes[0].start();
    cluster.wait_for_nodes(1).await;
    let new_identity = ["--listen", &listen, "--new-identity"];
    let second = ExtraServer::start(&cluster, "copy", &new_identity);
    cluster.wait_for_nodes(2).await;
    drop(second);
    // The flag may stay in a service's command line.
    let _second = ExtraServer::start(&cluster, "copy", &new_identity);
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
    let second = ExtraServer::start(&cluster, "copy", &["--listen", &listen]);
    second.wait_for_log("may come back there").await;
    second.wait_for_log("registered").await;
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
    let mut second = ExtraServer::start(&cluster, "copy", &["--listen", &listen]);
    second.wait_for_log("may come back there").await;
    original.signal("CONT");
    let (status, log) = second.wait_for_exit().await;
    assert!(status == Some(1) && log.contains("identity is taken"), "{log}");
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
        let wrong = ExtraServer::start(&cluster, "wrong", &["--listen", listen, "--url", &url]);
        wrong.wait_for_log(&cause).await;
        assert_eq!(nodes(&cluster).await.len(), 1);
    }
    let coordinator = cluster.coordinators[0].url.as_str();
    let wrong = ExtraServer::start(&cluster, "wrong", &["--listen", listen, "--url", coordinator]);
    wrong.wait_for_log("not a storage node of this version").await;
    drop(wrong);
    let _right = ExtraServer::start(&cluster, "wrong", &["--listen", listen]);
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
    let (status, log) = ExtraServer::start_with(&cluster, node, &arguments, &required, &[]).wait_for_exit().await;
    assert!(status == Some(1) && log.contains("nothing is mounted there"), "{log}");
    let Some(prefix) = with_fstab(&cluster, &format!("UUID=1 {disk} ext4 defaults 0 2\n")) else {
        skip("root");
        return;
    };
    let (status, log) = ExtraServer::start_with(&cluster, node, &arguments, &[], &prefix).wait_for_exit().await;
    assert!(status == Some(1) && log.contains("is configured in /etc/fstab and not mounted"), "{log}");
    let own = ["--id", "9", "--coordinator", &format!("9=http://{listen}")];
    let coordinator = ("coordinator", "disk/coordinator");
    let (status, log) = ExtraServer::start_with(&cluster, coordinator, &own, &[], &prefix).wait_for_exit().await;
    assert!(status == Some(1) && log.contains("is configured in /etc/fstab and not mounted"), "{log}");
    assert!(fs::read_dir(disk).unwrap().next().is_none(), "nothing is written to the system disk");
    let allowed = [("MICROTOME_NODE_REQUIRE_MOUNT", "false")];
    let first = ExtraServer::start_with(&cluster, node, &arguments, &allowed, &prefix);
    cluster.wait_for_nodes(2).await;
    drop(first);
    // The folder now has data, so the check no longer applies.
    let again = ExtraServer::start_with(&cluster, node, &arguments, &[], &prefix);
    again.wait_for_log("registered").await;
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
    let empty = ExtraServer::start(&cluster, "empty", &["--listen", &listen, "--name", "node-1"]);
    empty.wait_for_log(&format!("the node {id} (node-1 at ")).await;
}
