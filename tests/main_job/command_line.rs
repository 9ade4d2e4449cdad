//! The command line, as a person or a script uses it.

use crate::support::{
    harness::{Cluster, eventually, signal},
    slides,
};
use microtome_proto::{material::MaterialState, page::PageQuery};
use serde_json::Value;
use std::{
    fs::{self, File},
    io::Write as _,
    process::Stdio,
};
use test_servers::Seen as _;

/// A typical first session: put, ls, show, get, run, runs, nodes, cluster, rm.
#[tokio::test(flavor = "multi_thread")]
async fn basic_commands_work() {
    let cluster = Cluster::start(1, 2).await;
    let (_, bytes) = slides::generate(cluster.dir.path(), 1500, 1000);
    let put = cluster.command(&["put", "drawn.svs", "--population", "2"]);
    assert!(put.status.success(), "{}", String::from_utf8_lossy(&put.stderr));
    let printed = String::from_utf8(put.stdout).unwrap();
    let id = printed.split_whitespace().find(|word| word.starts_with("m-")).expect("an id").to_owned();
    assert!(printed.contains(&format!("/view/{id}")), "{printed}");
    cluster.wait_until_idle().await;

    let list = cluster.command_json(&["ls"]);
    assert!(list.to_string().contains(&id), "{list}");
    let details = cluster.command_json(&["materials", "show", &id]);
    assert_eq!(details["name"], "drawn.svs");
    eventually("both replicas are shown", || async {
        let human = String::from_utf8(cluster.command(&["materials", "show", &id]).stdout).unwrap();
        (human.contains("drawn.svs") && human.contains("copies      2 of 2")).then_some(())
    })
    .await;
    let got = cluster.command(&["get", &id, "-o", "back.svs"]);
    assert!(got.status.success(), "{}", String::from_utf8_lossy(&got.stderr));
    assert_eq!(fs::read(cluster.dir.path().join("back.svs")).unwrap(), bytes);

    let run = cluster.command(&["run", "tissue", &id, "--follow"]);
    assert!(run.status.success(), "{}", String::from_utf8_lossy(&run.stderr));
    let text = String::from_utf8(run.stdout).unwrap();
    assert!(text.contains("fraction"), "{text}");
    assert!(cluster.command_json(&["runs", "ls"]).to_string().contains("tissue"));
    assert!(cluster.command_json(&["nodes", "ls"]).to_string().contains("node-2"));
    assert!(cluster.command_json(&["cluster", "show"]).to_string().contains("test"));

    assert!(cluster.command(&["cluster", "backup", "cluster.backup"]).status.success());
    let restored = cluster.command_json(&["cluster", "restore", "cluster.backup", "--data-dir", "restored"]);
    assert_eq!(restored["coordinator"], 1);

    assert!(cluster.command(&["rm", &id, "--for-good"]).status.success());
    cluster.wait_until_gone(&id.parse().unwrap()).await;
    let missing = cluster.command(&["get", &id]);
    assert_eq!(missing.status.code(), Some(3));
    assert!(String::from_utf8(missing.stderr).unwrap().contains(&id));
}

/// A scanner keeps writing during the upload: `put` fails and the cluster keeps nothing.
#[tokio::test(flavor = "multi_thread")]
async fn put_refuses_a_file_that_grows_while_it_is_sent() {
    let cluster = Cluster::start(1, 1).await;
    let path = cluster.dir.path().join("scan.svs");
    // Retry with a larger file if the upload finishes before the test can pause it.
    for len in (27..33).map(|bits| 1 << bits) {
        File::create(&path).unwrap().set_len(len).unwrap();
        let put = cluster.program(&["put", "scan.svs"]).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let material = eventually("the upload has started", || async {
            cluster.client.materials(&PageQuery::default()).await.seen()?.items.pop()
        })
        .await;
        signal(put.id(), "STOP");
        let is_sending = cluster.client.material(&material.id).await.unwrap().state == MaterialState::Receiving;
        if is_sending {
            File::options().append(true).open(&path).unwrap().write_all(b"the last directory").unwrap();
        }
        signal(put.id(), "CONT");
        let output = tokio::task::spawn_blocking(|| put.wait_with_output()).await.unwrap().unwrap();
        if is_sending {
            let message = String::from_utf8_lossy(&output.stderr);
            assert!(!output.status.success() && message.contains("changed while it was sent"), "{message}");
            return cluster.wait_until_gone(&material.id).await;
        }
        cluster.delete_for_good(&material.id).await;
        cluster.wait_until_gone(&material.id).await;
    }
    panic!("every file was sent before it could be written to");
}

/// Scripts identify a failure by the exit status and, with `--json`, by the last line of standard error.
#[tokio::test(flavor = "multi_thread")]
async fn failures_have_distinct_exit_statuses_and_json_output() {
    let mut cluster = Cluster::start(1, 1).await;
    fs::write(cluster.dir.path().join("a.txt"), "a").unwrap();
    fs::create_dir(cluster.dir.path().join("folder")).unwrap();
    let run = |args: &[&str]| {
        let output = cluster.command(args);
        let (out, err) = (String::from_utf8(output.stdout).unwrap(), String::from_utf8(output.stderr).unwrap());
        (output.status.code().unwrap(), out, err)
    };
    let error = |args: &[&str]| {
        let (status, _, err) = run(&[args, &["--json"]].concat());
        let lines: Vec<Value> = err.lines().map(|line| serde_json::from_str(line).expect(line)).collect();
        let last = lines.last().expect("an error").clone();
        assert_eq!(last["exit_status"], status, "{last}");
        assert!(last["status"].is_u64() && last["way_out"].is_string() && last["detail"].is_string(), "{last}");
        (status, last["code"].as_str().unwrap().to_owned())
    };
    let named = |status: i32, code: &str| (status, code.to_owned());
    assert_eq!(error(&["materials", "show", "m-0123456789"]), named(3, "not_found"));
    assert_eq!(error(&["nodes", "rm", "99"]), named(3, "not_found"));
    assert_eq!(error(&["coordinators", "rm", "99"]), named(3, "not_found"));
    assert_eq!(error(&["coordinators", "rm", "1"]), named(4, "conflict"));
    assert_eq!(error(&["materials", "show"]), named(2, "wrong_usage"));
    let (status, _, err) = run(&["backup", "--json"]);
    assert!(status == 2 && err.contains("'microtome cluster backup'"), "{err}");
    assert_eq!(error(&["put", "folder"]), named(2, "wrong_usage"));
    assert_eq!(error(&["ls", "--server", "127.0.0.1:1"]), named(5, "unreachable"));

    // The other files are stored, and the summary lists the failures.
    let (status, out, err) = run(&["put", "missing.txt", "a.txt", "folder"]);
    assert_eq!((status, out.lines().count()), (6, 1), "{err}");
    assert!(err.ends_with("1 of 3 stored; failed: missing.txt, folder\n"), "{err}");
    assert!(err.contains("microtome watch folder --once"), "{err}");
    assert_eq!(err.matches("os error 2").count(), 1, "{err}");

    let output = cluster.program(&["ls"]).env("MICROTOME_SEVER", "x").output().unwrap();
    let err = String::from_utf8(output.stderr).unwrap();
    assert!(err.contains("MICROTOME_SEVER") && err.contains("MICROTOME_SERVER"), "{err}");

    // The contents of an unreachable node are unknown.
    cluster.nodes[0].kill();
    eventually("the node is named", || async {
        let output = cluster.command(&["cluster", "recover", "--dry-run"]);
        let err = String::from_utf8(output.stderr).unwrap();
        (output.status.code() == Some(6) && err.contains("not examined: node-1 (n-")).then_some(())
    })
    .await;
}

#[test]
fn the_slide_reader_needs_no_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let (slide, bytes) = slides::generate(dir.path(), 1500, 1000);
    let run = |arguments: &[&str]| {
        let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_microtome"));
        let output = command.arg("slides").args(arguments).current_dir(dir.path()).output().unwrap();
        assert!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
        output
    };
    let info: Value = serde_json::from_slice(&run(&["show", "drawn.svs", "--json"]).stdout).unwrap();
    assert_eq!((&info["width"], &info["vendor"]), (&1500.into(), &"aperio".into()));
    run(&["tile", "drawn.svs", "0", "1", "1", "-o", "tile.jpg"]);
    let mut native = Vec::new();
    slide.native_tile(&bytes, 0, 1, 1, &mut native).unwrap();
    assert_eq!(fs::read(dir.path().join("tile.jpg")).unwrap(), native);
    run(&["region", "drawn.svs", "100", "100", "0", "64", "48", "--format", "raw", "-o", "region.rgb"]);
    assert_eq!(fs::read(dir.path().join("region.rgb")).unwrap(), slide.region(100, 100, 0, 64, 48).unwrap().data);
}
