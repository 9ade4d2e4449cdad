//! Exporting a space to a folder. Tests that change file owners need root and are otherwise skipped with a message.

use super::address;
use crate::support::harness::{Cluster, eventually, for_good, noise, signal};
use serde_json::{Value, json};
use std::{
    fs,
    os::unix::fs::{MetadataExt as _, symlink},
    path::Path,
    process::Stdio,
};
use test_requirements::skip;
use test_servers::saw;

async fn put(cluster: &Cluster, key: &str, bytes: &[u8]) {
    let url = address(cluster, 0, "lab", key);
    let status = cluster.send(&cluster.http.put(&url).body(bytes.to_vec())).await.status().as_u16();
    assert!([201, 204].contains(&status), "{status}");
}

/// A misspelt name or an empty cluster must not empty the folder.
#[tokio::test(flavor = "multi_thread")]
async fn deleting_most_exported_files_requires_force() {
    let cluster = Cluster::start(1, 1).await;
    for key in ["a", "b", "c"] {
        put(&cluster, key, key.as_bytes()).await;
    }
    assert_eq!(cluster.command_json(&["spaces", "export", "lab", "tree"])["copied"], 3);
    let tree = cluster.dir.path().join("tree");
    fs::write(tree.join("mine.txt"), "by hand").unwrap();
    let count = || fs::read_dir(&tree).unwrap().count();
    let export = |args: &[&str]| {
        let output = cluster.command(&[&["spaces", "export"], args].concat());
        (output.status.code(), String::from_utf8(output.stderr).unwrap())
    };

    let (status, message) = export(&["lba", "tree", "--delete"]);
    assert!(status == Some(3) && message.contains("there is no space 'lba'"), "{status:?} {message}");
    let remove = async |key: &str| {
        let response = cluster.http.delete(address(&cluster, 0, "lab", key)).send().await.unwrap();
        assert_eq!(response.status(), 204);
    };
    remove("a").await;
    remove("b").await;
    let (status, message) = export(&["lab", "tree", "--delete"]);
    assert!(status == Some(4) && message.contains("2 of the 3 files") && message.contains("--force"), "{message}");
    assert_eq!(count(), 7);
    // Files exported from another space are kept too.
    let other = cluster.http.put(address(&cluster, 0, "other", "x")).body("x").send().await.unwrap();
    assert!(other.status().is_success());
    assert_eq!(export(&["other", "tree", "--delete"]).0, Some(0));
    assert_eq!(count(), 9);
    assert_eq!(export(&["lab", "tree", "--delete", "--force"]).0, Some(0));
    assert_eq!(count(), 5);
    assert_eq!(fs::read_to_string(tree.join("mine.txt")).unwrap(), "by hand");

    // A folder replaces a file of the same name.
    put(&cluster, "c/d", b"d").await;
    put(&cluster, "e", b"e").await;
    remove("c").await;
    assert_eq!(export(&["lab", "tree", "--delete", "--force"]), (Some(0), String::new()));
    assert_eq!(fs::read(tree.join("c/d")).unwrap(), b"d");

    // Regression test: the exported files of a removed space could not be removed.
    remove("c/d").await;
    remove("e").await;
    eventually("the space is gone", || async { cluster.client.delete_space("lab").await.ok() }).await;
    let (status, message) = export(&["lab", "tree", "--delete"]);
    assert!(status == Some(4) && message.contains("2 of the 2 files"), "{message}");
    assert_eq!(export(&["lab", "tree", "--delete", "--force"]), (Some(0), String::new()));
    assert_eq!(count(), 3);
    assert_eq!(export(&["lab", "tree", "--delete", "--force"]).0, Some(3));
}

/// goup's layout: one common folder, plus a private folder of links for each space.
#[tokio::test(flavor = "multi_thread")]
async fn all_spaces_are_exported_in_the_layout_of_tusd() {
    let cluster = Cluster::start(1, 1).await;
    let tree = cluster.dir.path().join("goup");
    if fs::metadata(cluster.dir.path()).unwrap().uid() != 0 {
        skip("root");
        return;
    }
    for (name, space) in [("shared.csv", "public"), ("secret.csv", "user1")] {
        fs::write(cluster.dir.path().join(name), name).unwrap();
        let args = ["put", name, "--space", space, "--attribute", "batch=1903"];
        assert!(cluster.command(&args).status.success());
    }
    let export = |more: &[&str]| {
        let args =
            ["spaces", "export", "--all", "goup", "--layout", "tusd", "--owner", "root", "--folder-mode", "0750"];
        cluster.command_json(&[&args, more].concat())
    };
    assert_eq!(export(&["--group", "nogroup"])["user1"]["copied"], 1);
    let secret = cluster.command_json(&["ls", "--space", "user1"])[0]["id"].as_str().unwrap().to_owned();
    let (own, common) = (tree.join(format!("user1/{secret}.bin")), tree.join(format!("tusd/{secret}.bin")));
    assert_eq!(fs::read(&own).unwrap(), b"secret.csv");
    assert_eq!(inode(&own), inode(&common));
    let info: Value = serde_json::from_slice(&fs::read(common.with_extension("info")).unwrap()).unwrap();
    let expected = json!({
        "batch": "1903", "filename": "secret.csv", "filetype": "text/csv", "goup-path": "user1", "private": "true",
    });
    assert_eq!((&info["ID"], &info["Size"], &info["MetaData"]), (&secret.as_str().into(), &10.into(), &expected));
    let folder = fs::metadata(tree.join("user1")).unwrap();
    assert_eq!((folder.mode() & 0o7777, folder.uid()), (0o750, 0));
    assert_ne!((folder.gid(), fs::metadata(&own).unwrap().gid()), (0, 0));
    assert_eq!(fs::metadata(tree.join("tusd")).unwrap().mode() & 0o7777, 0o750);
    // Importing the export finds nothing new.
    let imported = cluster.command_json(&["materials", "import", "goup"]);
    assert_eq!((&imported["stored"], &imported["already_there"]), (&0.into(), &2.into()));

    cluster.client.delete_material(&secret.parse().unwrap()).await.unwrap();
    eventually("the space is gone", || async { cluster.client.delete_space("user1").await.ok() }).await;
    assert_eq!(export(&["--delete", "--force"])["user1"]["removed"], 1);
    assert!(!own.exists() && !common.exists() && !common.with_extension("info").exists());
    let unknown = cluster.command(&["spaces", "export", "--all", "goup", "--owner", "no such user"]);
    assert_eq!(unknown.status.code(), Some(2), "{unknown:?}");
    assert_eq!(cluster.command(&["spaces", "export", "lab"]).status.code(), Some(2));
}

/// Covers new spaces and a coordinator restart.
#[tokio::test(flavor = "multi_thread")]
async fn export_follow_writes_files_as_they_arrive() {
    let mut cluster = Cluster::start(1, 1).await;
    put(&cluster, "first", b"1").await;
    put(&cluster, "other", b"2").await;
    let tree = cluster.dir.path().join("tree");
    let args = ["spaces", "export", "--follow", "tree", "--delete"];
    let mut follow = cluster.program(&args).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let appears = async |path: &str, bytes: &[u8]| {
        eventually(&format!("{path} is written"), || async {
            (saw(fs::read(tree.join(path)).ok()?) == bytes).then_some(())
        })
        .await;
    };
    appears("lab/first", b"1").await;
    put(&cluster, "P/6/a.pdf", b"new").await;
    appears("lab/P/6/a.pdf", b"new").await;
    put(&cluster, "P/6/a.pdf", b"newer").await;
    appears("lab/P/6/a.pdf", b"newer").await;
    let response = cluster.http.put(address(&cluster, 0, "second", "x")).body("x").send().await.unwrap();
    assert!(response.status().is_success());
    appears("second/x", b"x").await;
    cluster.coordinators[0].kill();
    cluster.coordinators[0].start();
    cluster.wait_for_nodes(1).await;
    put(&cluster, "late", b"late").await;
    appears("lab/late", b"late").await;
    let removed = cluster.http.delete(address(&cluster, 0, "lab", "first")).send().await.unwrap();
    assert_eq!(removed.status(), 204);
    eventually("it is removed", || async { (!tree.join("lab/first").exists()).then_some(()) }).await;
    for (path, body) in [
        ("users", json!({ "name": "scanner", "service": true })),
        ("teams", json!({ "name": "lab", "administrator": "scanner" })),
        ("cases", json!({ "team": "t-1", "name": "S26-1" })),
    ] {
        let created =
            cluster.send(&cluster.http.post(format!("{}/v1/{path}", cluster.coordinators[0].url)).json(&body)).await;
        assert_eq!(created.status(), 201, "{:?}", created.text().await);
    }
    let late = cluster.client.file_under("lab", "late").await.unwrap().unwrap().material;
    for (command, is_exported) in [
        (&["materials", "trash"][..], false),
        (&["materials", "untrash"], true),
        (&["materials", "mv", "--case", "case-1"], false),
    ] {
        cluster.command_json(&[command, &[late.as_str()]].concat());
        eventually(command[1], || async { (saw(tree.join("lab/late").exists()) == is_exported).then_some(()) }).await;
    }
    assert!(tree.join("lab/other").exists());
    signal(follow.id(), "INT");
    assert_eq!(tokio::task::spawn_blocking(move || follow.wait()).await.unwrap().unwrap().code(), Some(1));
}

fn inode(path: &Path) -> (u64, u64) {
    let found = fs::symlink_metadata(path).unwrap();
    (found.dev(), found.ino())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_uses_hard_links_and_is_incremental() {
    let cluster = Cluster::start(1, 1).await;
    let tree = cluster.dir.path().join("tree");
    fs::create_dir(&tree).unwrap();
    if fs::metadata(&tree).unwrap().uid() != 0 {
        skip("root");
        return;
    }
    put(&cluster, "P/6/a.pdf", b"first").await;
    put(&cluster, "P/6/b.pdf", &noise(100_000, 1)).await;
    put(&cluster, "P", b"a file where others have a folder").await;
    let keyless = cluster.dir.path().join("slide.svs");
    fs::write(&keyless, noise(50_000, 2)).unwrap();
    let slide = cluster.command_json(&["put", "slide.svs", "--space", "lab"]);
    fs::write(tree.join("foreign.info"), "not ours").unwrap();
    let data_dir = cluster.nodes[0].data_dir.to_str().unwrap().to_owned();
    let owned = ["--owner", "12345", "--group", "54321", "--mode", "0440"];
    let export = |more: &[&str]| {
        let args = ["spaces", "export", "lab", "tree", "--data-dir", &data_dir];
        cluster.command_json(&[&args[..], &owned, more].concat())
    };
    assert_eq!(export(&[]), json!({ "linked": 4, "copied": 0, "unchanged": 0, "removed": 0, "gone": 0 }));
    let a = tree.join("P/6/a.pdf");
    assert_eq!(fs::read(&a).unwrap(), b"first");
    let found = fs::metadata(&a).unwrap();
    assert_eq!((found.uid(), found.gid(), found.mode() & 0o7777, found.nlink()), (12_345, 54_321, 0o440, 2));
    let info: Value = serde_json::from_slice(&fs::read(tree.join("P/6/a.pdf.info")).unwrap()).unwrap();
    assert_eq!(
        (&info["key"], &info["size"], &info["blake3"]),
        (&"P/6/a.pdf".into(), &5.into(), &blake3::hash(b"first").to_hex().as_str().into())
    );
    let id = info["id"].as_str().unwrap();
    let original = cluster.nodes[0].data_dir.join("materials").join(id).join("file");
    assert_eq!(inode(&a), inode(&original), "a hard link to the node's file");
    assert_eq!(
        inode(&tree.join("slide.svs")),
        inode(&cluster.nodes[0].data_dir.join("materials").join(slide["id"].as_str().unwrap()).join("file"))
    );
    let entries: Vec<_> =
        fs::read_dir(&tree).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    assert!(entries.iter().any(|name| name.starts_with("P~m-")), "{entries:?}");
    assert!(!entries.iter().any(|name| name.starts_with('.')), "{entries:?}");
    // The node still serves the file after the owner change.
    assert_eq!(cluster.get(&address(&cluster, 0, "lab", "P/6/a.pdf")).await, b"first");
    assert_eq!(export(&[])["unchanged"], 4);

    // Only changed files are rewritten. Deleted files stay until `--delete` is given.
    put(&cluster, "P/6/a.pdf", b"second").await;
    let removed = cluster.http.delete(address(&cluster, 0, "lab", "P/6/b.pdf")).send().await.unwrap();
    assert_eq!(removed.status(), 204);
    assert_eq!(export(&[]), json!({ "linked": 1, "copied": 0, "unchanged": 2, "removed": 0, "gone": 1 }));
    assert_eq!(fs::read(&a).unwrap(), b"second");
    assert_eq!(fs::read(tree.join("P/6/b.pdf")).unwrap(), noise(100_000, 1));
    assert_eq!(export(&["--delete"])["removed"], 1);
    assert!(!tree.join("P/6/b.pdf").exists() && !tree.join("P/6/b.pdf.info").exists());
    assert_eq!(fs::read_to_string(tree.join("foreign.info")).unwrap(), "not ours");

    // Without the node's folder, files are copied. Symbolic links in the target are not followed.
    let outside = cluster.dir.path().join("outside");
    fs::create_dir(&outside).unwrap();
    fs::create_dir(cluster.dir.path().join("other")).unwrap();
    symlink(&outside, cluster.dir.path().join("other/P")).unwrap();
    let rejected = cluster.command(&["spaces", "export", "lab", "other"]);
    assert!(
        !rejected.status.success() && String::from_utf8_lossy(&rejected.stderr).contains("in the way"),
        "{rejected:?}"
    );
    fs::remove_file(cluster.dir.path().join("other/P")).unwrap();
    let copied = cluster.command_json(&["spaces", "export", "lab", "other"]);
    assert_eq!(copied["copied"], 3);
    assert_eq!(fs::metadata(cluster.dir.path().join("other/P/6/a.pdf")).unwrap().mode() & 0o777, 0o440);
    assert_eq!(fs::read_dir(&outside).unwrap().count(), 0);
    let writable = cluster.command(&["spaces", "export", "lab", "tree", "--mode", "0640"]);
    assert_eq!(writable.status.code(), Some(2));
    // Exported files outlive the space.
    let all = cluster.client.files("lab", &microtome_proto::space::FilesQuery::default()).await.unwrap().items;
    for file in &all {
        cluster.client.delete_material_with(&file.material, &for_good()).await.unwrap();
    }
    cluster.wait_until_idle().await;
    assert!(all.iter().all(|file| !Cluster::holds(&cluster.nodes[0], &file.material)));
    assert_eq!(fs::read(&a).unwrap(), b"second");
}
