//! Uploading folders from the command line.

use crate::{
    cluster::recording_proxy::Recorder,
    support::harness::{Cluster, eventually, loopback, noise, signal},
};
use microtome_proto::{page::PageQuery, space::FilesQuery};
use std::{
    collections::BTreeMap,
    ffi::OsStr,
    fs,
    os::unix::{ffi::OsStrExt as _, fs::symlink},
    path::Path,
    process::Stdio,
};
use test_servers::saw;

/// The keys of a space and the lengths of their files.
async fn keys(cluster: &Cluster, space: &str) -> BTreeMap<String, u64> {
    let query = FilesQuery { limit: Some(1000), ..FilesQuery::default() };
    let files = cluster.client.files(space, &query).await.unwrap().items;
    files.into_iter().map(|file| (file.key, file.size)).collect()
}

fn write(folder: &Path, files: &[(&str, &[u8])]) {
    for (name, bytes) in files {
        let path = folder.join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, bytes).unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_folder_is_stored_by_path_and_only_changes_are_uploaded_again() {
    let cluster = Cluster::start(1, 1).await;
    let folder = cluster.dir.path().join("scans");
    write(
        &folder,
        &[
            ("a b.svs", b"first"),
            ("Mu\u{308}ller/\u{fc}.txt", b"umlauts in both forms"),
            ("deep/er/empty", b""),
            (".hidden/x", b"x"),
            ("deep/half.part", b"x"),
        ],
    );
    fs::write(folder.join(OsStr::from_bytes(b"caf\xe9.txt")), "from an old system").unwrap();
    symlink("a b.svs", folder.join("link.svs")).unwrap();
    let first = cluster.command_json(&["put", "scans", "--space", "lab"]);
    assert_eq!((&first["stored"], &first["already_there"], &first["failed"]), (&4.into(), &0.into(), &0.into()));
    assert_eq!(first["left_out"].as_object().unwrap().values().filter_map(|count| count.as_u64()).sum::<u64>(), 3);
    let expected = [("a b.svs", 5), ("caf\u{e9}.txt", 18), ("deep/er/empty", 0), ("M\u{fc}ller/\u{fc}.txt", 21)];
    let expected: BTreeMap<_, _> = expected.iter().map(|(key, size)| (format!("scans/{key}"), *size)).collect();
    assert_eq!(keys(&cluster, "lab").await, expected);

    let again = |args: &[&str]| {
        let report = cluster.command_json(&[&["put", "scans", "--space", "lab"], args].concat());
        (report["stored"].as_u64().unwrap(), report["already_there"].as_u64().unwrap())
    };
    assert_eq!(again(&[]), (0, 4));
    // Without the previous run's local state, files are compared by hash.
    fs::remove_dir_all(cluster.dir.path().join(".local/state/microtome/sent")).unwrap();
    assert_eq!(again(&[]), (0, 4));
    fs::write(folder.join("a b.svs"), "other").unwrap();
    assert_eq!(again(&["--follow-links"]), (2, 3));
    let url = format!("{}/v1/spaces/lab/files/scans/a%20b.svs", cluster.coordinators[0].url);
    assert_eq!(cluster.get(&url).await, b"other");

    // Like `cp -r` with an existing folder and with a new name as the target.
    assert!(cluster.command(&["put", "scans", "--space", "second", "--path", "2026/"]).status.success());
    assert!(cluster.command(&["put", "scans/deep", "--space", "second", "--path", "renamed"]).status.success());
    assert!(cluster.command(&["put", "scans/a b.svs", "--space", "second", "--path", "one/"]).status.success());
    let second = keys(&cluster, "second").await;
    for key in ["2026/scans/deep/er/empty", "renamed/er/empty", "one/a b.svs"] {
        assert!(second.contains_key(key), "{key}: {second:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_files_are_listed_and_the_rest_of_the_folder_is_stored() {
    let cluster = Cluster::start(1, 1).await;
    let folder = cluster.dir.path().join("scans");
    write(&folder, &[("a", b"a"), ("line\nbreak", b"b"), ("Cafe\u{301}", b"c"), ("Caf\u{e9}", b"d")]);
    let output = cluster.command(&["put", "scans", "--space", "lab"]);
    let (out, err) = (String::from_utf8(output.stdout).unwrap(), String::from_utf8(output.stderr).unwrap());
    assert_eq!(output.status.code(), Some(6), "{err}");
    assert!(out.starts_with("2 stored (2 B), 0 already present, 2 failed"), "{out}");
    assert!(err.contains("control character") && err.contains("another file has the same key"), "{err}");
    assert!(err.trim_end().lines().last().unwrap().contains("2 of 4 stored"), "{err}");
    assert_eq!(keys(&cluster, "lab").await.len(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_folder_upload_resumes_without_duplicates() {
    let cluster = Cluster::start(1, 1).await;
    let folder = cluster.dir.path().join("many");
    fs::create_dir(&folder).unwrap();
    for i in 0..300 {
        fs::write(folder.join(format!("{i:03}.txt")), i.to_string()).unwrap();
    }
    fs::write(folder.join("large.svs"), noise(40_000_000, 1)).unwrap();
    let args = ["put", "many", "--space", "lab"];
    let put = cluster.program(&args).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    eventually("some are stored", || async { (saw(keys(&cluster, "lab").await.len()) > 20).then_some(()) }).await;
    signal(put.id(), "INT");
    let output = tokio::task::spawn_blocking(|| put.wait_with_output()).await.unwrap().unwrap();
    let err = String::from_utf8(output.stderr).unwrap();
    assert!(!output.status.success() && err.contains("run the same command to resume"), "{err}");
    let report = cluster.command_json(&args);
    assert!(report["already_there"].as_u64().unwrap() >= 20, "{report}");
    assert_eq!(report["stored"].as_u64().unwrap() + report["already_there"].as_u64().unwrap(), 301);
    assert_eq!(keys(&cluster, "lab").await.len(), 301);
    let query = PageQuery { limit: Some(1000), cursor: None };
    let whole = cluster.client.materials_in("lab", &query).await.unwrap().items;
    assert_eq!(whole.iter().filter(|material| material.blake3.is_some()).count(), 301);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_small_file_is_only_created_and_sent() {
    let mut specs = loopback(2);
    let (coordinator, node) = (Recorder::start(&specs[0].address).await, Recorder::start(&specs[1].address).await);
    specs[1].through = Some(node.address.clone());
    let cluster = Cluster::start_at(&specs[..1], &specs[1..], None).await;
    write(&cluster.dir.path().join("scans"), &[("a.txt", b"first"), ("b.txt", b"second")]);
    let server = format!("http://{}", coordinator.address);
    assert_eq!(cluster.command_json(&["put", "scans", "--space", "lab", "--server", &server])["stored"], 2);
    assert!(coordinator.contains(b"POST /v1/materials") && !coordinator.contains(b"GET /v1/materials/"));
    assert!(node.contains(b"PATCH /") && !node.contains(b"HEAD /"));
}
