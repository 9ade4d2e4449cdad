//! Importing files from other systems.

mod migration_guides;
mod object_stores;
mod web;

use crate::support::harness::{Cluster, noise};
use serde_json::{Value, json};
use std::{fs, os::unix::fs::MetadataExt as _, path::Path};

/// Writes an upload in goup's on-disk layout.
fn tusd_upload(store: &Path, id: &str, ending: &str, bytes: &[u8], size: usize, metadata: &Value) {
    fs::write(store.join(format!("{id}{ending}")), bytes).unwrap();
    let info = json!({
        "ID": id, "Size": size, "SizeIsDeferred": false, "Offset": 0, "MetaData": metadata, "IsPartial": false,
        "IsFinal": false, "PartialUploads": null, "Storage": { "Path": format!("/goup/tusd/{id}"), "Type": "filestore" },
    });
    fs::write(store.join(format!("{id}.info")), info.to_string()).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn goup_files_are_imported_with_names_metadata_and_spaces() {
    let cluster = Cluster::start(1, 1).await;
    let base = cluster.dir.path().join("goup");
    for folder in ["tusd", "public", "user1"] {
        fs::create_dir_all(base.join(folder)).unwrap();
    }
    let store = base.join("tusd");
    let metadata = |name: &str, private: &str| json!({ "filename": name, "filetype": "text/csv", "private": private, "goup-path": "user1", "batch": "1903" });
    tusd_upload(&store, "aa", "", b"shared", 6, &metadata("Effectif été.csv", "false"));
    tusd_upload(&store, "bb", ".bin", &noise(100_000, 1), 100_000, &metadata("secret.csv", "true"));
    // Same name, different contents: both are kept.
    tusd_upload(&store, "cc", ".bin", b"second", 6, &metadata("secret.csv", "true"));
    tusd_upload(&store, "dd", ".bin", b"half", 8, &metadata("half.csv", "true"));
    fs::hard_link(store.join("aa"), base.join("public/aa")).unwrap();
    let output = cluster.command(&["materials", "import", "goup"]);
    let err = String::from_utf8(output.stderr).unwrap();
    assert!(
        output.status.success() && err.contains("half.csv) is unfinished and was skipped: it has 4 of 8 bytes"),
        "{err}"
    );
    let listed = |space: &str| {
        let list = cluster.command_json(&["ls", "--space", space]);
        let mut names: Vec<_> =
            list.as_array().unwrap().iter().map(|item| item["name"].as_str().unwrap().to_owned()).collect();
        names.sort();
        (names, list)
    };
    let (names, list) = listed("public");
    assert_eq!(names, ["Effectif été.csv"]);
    assert_eq!((&list[0]["metadata"]["batch"], &list[0]["media_type"]), (&"1903".into(), &"text/csv".into()));
    assert_eq!(listed("user1").0, ["secret.csv", "secret.csv"]);
    let again = cluster.command_json(&["materials", "import", "goup/tusd"]);
    assert_eq!((&again["stored"], &again["already_there"]), (&0.into(), &3.into()));
    // With keys the two names collide, so only one is stored.
    let keyed = cluster.command(&["materials", "import", "goup", "--space", "archive", "--path", "old/"]);
    assert_eq!(keyed.status.code(), Some(6));
    assert_eq!(listed("archive").0.len(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_local_node_imports_files_by_hard_link() {
    let cluster = Cluster::start(1, 2).await;
    let folder = cluster.dir.path().join("scans");
    fs::create_dir_all(folder.join("monday")).unwrap();
    let files = [("monday/long.svs", noise(9_000_000, 1)), ("short.csv", b"a;b".to_vec()), ("empty", Vec::new())];
    for (path, bytes) in &files {
        fs::write(folder.join(path), bytes).unwrap();
    }
    let node = &cluster.nodes[1].data_dir;
    let arguments = ["materials", "import", "scans", "--space", "lab", "--data-dir", node.to_str().unwrap()];
    let report = cluster.command_json(&arguments);
    assert_eq!((&report["stored"], &report["failed"]), (&3.into(), &0.into()), "{report}");
    let listed = cluster.command_json(&["ls", "--space", "lab"]);
    for (path, bytes) in &files {
        let key = format!("scans/{path}");
        let material = listed.as_array().unwrap().iter().find(|material| material["key"] == key.as_str()).unwrap();
        assert_eq!(material["blake3"], blake3::hash(bytes).to_hex().as_str());
        let stored = node.join("materials").join(material["id"].as_str().unwrap());
        if !bytes.is_empty() {
            let inode = |path: &Path| fs::metadata(path).unwrap().ino();
            assert_eq!(inode(&stored.join("file")), inode(&folder.join(path)), "{path} was copied");
            assert!(!stored.join("linked").exists());
        }
    }
    let again = cluster.command_json(&arguments);
    assert_eq!((&again["stored"], &again["already_there"]), (&0.into(), &3.into()));

    // Files that cannot be linked are copied.
    let elsewhere = tempfile::tempdir_in("/dev/shm").unwrap();
    let path = elsewhere.path().join("far.csv");
    fs::write(&path, "1;2").unwrap();
    let output = cluster.command(&["put", path.to_str().unwrap(), "--data-dir", node.to_str().unwrap()]);
    let err = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.success() && err.contains("is copied instead of linked"), "{err}");
}
