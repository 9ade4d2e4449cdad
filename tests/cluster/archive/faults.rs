//! Each fault of an archive or a backup is repaired, or has an alert that ends with it.

use super::{
    download, error_of, flip_bit, put_archived, reconfigure, start_with_folder, wait_for_evidence, wait_until,
    wait_until_freed,
};
use crate::support::harness::{Cluster, noise};
use microtome_proto::evidence::EvidenceState::{Failed, Good, NotSetUp, Unknown};
use rustix::fs::{CWD, RenameFlags, inotify, renameat_with};
use std::{fs, path::Path, sync::mpsc, thread, time::Duration};

#[tokio::test(flavor = "multi_thread")]
async fn each_fault_of_an_archive_has_an_alert_that_ends() {
    type Step<'a> = &'a dyn Fn();
    let parent = tempfile::tempdir().unwrap();
    let (mut cluster, bytes) = (start_with_folder(parent.path(), "scrub_every = '1s'").await, noise(100_000, 1));
    let id = put_archived(&cluster, "a", &bytes).await;
    let (folder, away) = (parent.path().join("first"), parent.path().join("away"));
    let (file, id_file, probe) =
        (folder.join(format!("{id}/file")), folder.join("cold.archive-id"), folder.join("cold.write-probe"));
    let put_back = || fs::write(&file, &bytes).unwrap();
    let (unmount, mount) = (|| fs::rename(&folder, &away).unwrap(), || fs::rename(&away, &folder).unwrap());
    let faults: [(&str, Step<'_>, Step<'_>); 8] = [
        ("wrong bytes", &|| flip_bit(&file), &put_back),
        ("0 bytes instead of 100000", &|| fs::write(&file, "").unwrap(), &put_back),
        ("is missing", &|| fs::remove_file(&file).unwrap(), &put_back),
        // A file that gives an I/O error.
        (
            "symbolic links",
            &|| fs::remove_file(&file).and_then(|()| std::os::unix::fs::symlink("file", &file)).unwrap(),
            &|| {
                fs::remove_file(&file).unwrap();
                put_back();
            },
        ),
        // The file keeps a write that is under way from creating the folder again.
        (
            "does not exist",
            &|| {
                unmount();
                fs::write(&folder, "").unwrap();
            },
            &|| {
                fs::remove_file(&folder).unwrap();
                mount();
            },
        ),
        // `mount` fails if anything was written to the empty mount point.
        (
            "not mounted or was replaced",
            &|| {
                unmount();
                fs::create_dir(&folder).unwrap();
            },
            &mount,
        ),
        ("c-other", &|| fs::write(&id_file, "copy 1 of cluster c-other").unwrap(), &|| {
            fs::write(&id_file, "").unwrap();
        }),
        // Permissions would not stop root.
        ("takes no write", &|| while fs::create_dir(&probe).is_err() {}, &|| fs::remove_dir(&probe).unwrap()),
    ];
    for (text, begin, end) in faults {
        begin();
        wait_for_evidence(&cluster, "archive", Failed, text).await;
        end();
        wait_for_evidence(&cluster, "archive", Good, "took a write").await;
    }
    reconfigure(&mut cluster, "disk_percent = 100", "disk_percent = 1").await;
    wait_for_evidence(&cluster, "archive", Failed, "% full").await;
    reconfigure(&mut cluster, "disk_percent = 1\n[archives.cold]", "disk_percent = 100\n[archives.renamed]").await;
    wait_for_evidence(&cluster, "archive", Failed, "not in the leader's configuration").await;
    reconfigure(&mut cluster, "[archives.renamed]", "[archives.cold]").await;
    wait_for_evidence(&cluster, "archive", Good, "'cold'").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_scrub_that_loses_its_mount_writes_nothing_to_the_mount_point() {
    for has_source in [false, true] {
        let parent = tempfile::tempdir().unwrap();
        let [first, second, empty] = ["first", "second", "empty"].map(|name| parent.path().join(name));
        fs::create_dir(&second).and_then(|()| fs::create_dir(&empty)).unwrap();
        let source = if has_source { format!("second_copy.location = {second:?}") } else { String::new() };
        let cluster = start_with_folder(parent.path(), &format!("scrub_every = '1s'\n{source}")).await;
        let id = put_archived(&cluster, "a", &noise(16 << 20, 1)).await;
        wait_for_evidence(&cluster, "archive", Good, "took a write").await;

        let reads = inotify::init(inotify::CreateFlags::CLOEXEC).unwrap();
        inotify::add_watch(&reads, first.join(format!("{id}/file")), inotify::WatchFlags::ACCESS).unwrap();
        let (sender, scrub_reads) = mpsc::channel();
        thread::spawn(move || sender.send(rustix::io::read(reads, &mut [0; 64])));
        scrub_reads.recv_timeout(Duration::from_secs(60)).unwrap().unwrap();
        renameat_with(CWD, &first, CWD, &empty, RenameFlags::EXCHANGE).unwrap();

        wait_for_evidence(&cluster, "archive", Failed, "not mounted or was replaced").await;
        assert!(!first.join(id.as_str()).exists(), "with a source for a repair: {has_source}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_copy_is_added_required_repaired_and_restored_from() {
    let parent = tempfile::tempdir().unwrap();
    let (mut cluster, bytes) = (start_with_folder(parent.path(), "# more").await, noise(100_000, 1));
    let id = put_archived(&cluster, "a", &bytes).await;
    let [first, second, away] = ["first", "second", "away"].map(|name| parent.path().join(name));
    reconfigure(&mut cluster, "# more", &format!("scrub_every = '1s'\nsecond_copy.location = {second:?}")).await;
    let later = cluster.put("b", b"later", 1).await.id;
    assert!(error_of(&cluster, &["materials", "archive", later.as_str()]).contains("'cold' fails"));
    assert_eq!(cluster.client.material(&later).await.unwrap().population_live, 1);
    fs::create_dir(&second).unwrap();
    wait_until_freed(&cluster, &later).await;

    let paths = |folder: &Path| ["file", "leaves", "manifest.json"].map(|name| folder.join(format!("{id}/{name}")));
    let contents = |folder: &Path| paths(folder).map(|path| fs::read(path).ok());
    let intact = contents(&first);
    wait_until("the earlier material has its second copy", || contents(&second) == intact).await;
    for folder in [&first, &second] {
        for path in paths(folder) {
            flip_bit(&path);
        }
        wait_until("the copy is repaired", || contents(folder) == intact).await;
    }
    // A scrub that has opened the folder would write it again, which is in the way of its return.
    cluster.nodes[0].kill();
    fs::rename(&first, &away).unwrap();
    cluster.nodes[0].start();
    cluster.wait_for_nodes(1).await;
    assert!(download(&cluster, &id) == bytes);
    for folder in [&away, &second] {
        flip_bit(&paths(folder)[0]);
    }
    fs::rename(&away, &first).unwrap();
    wait_until("both are repaired from the replica", || contents(&first) == intact && contents(&second) == intact)
        .await;
    wait_for_evidence(&cluster, "archive", Good, "").await;
    cluster.delete_for_good(&later).await;
    wait_until("both are deleted", || !first.join(later.as_str()).exists() && !second.join(later.as_str()).exists())
        .await;
}

/// A backup counted as soon as it was sent, even if it could not be saved.
#[tokio::test(flavor = "multi_thread")]
async fn only_a_backup_that_was_read_back_is_evidence() {
    let cluster = Cluster::start(1, 0).await;
    let file = cluster.dir.path().join("piped");
    wait_for_evidence(&cluster, "backup", NotSetUp, "No backup").await;
    fs::write(&file, cluster.command(&["cluster", "backup", "-"]).stdout).unwrap();
    wait_for_evidence(&cluster, "backup", Unknown, "--check").await;
    cluster.command_json(&["cluster", "backup", "--check", "piped"]);
    wait_for_evidence(&cluster, "backup", Good, "").await;
    flip_bit(&file);
    for (arguments, cause) in [
        (&["cluster", "backup", "--check", "piped"][..], "damaged"),
        (&["cluster", "backup", "no/folder"], "cannot write"),
    ] {
        assert!(error_of(&cluster, arguments).contains(cause));
        wait_for_evidence(&cluster, "backup", Failed, cause).await;
        cluster.command_json(&["cluster", "backup", "new"]);
        wait_for_evidence(&cluster, "backup", Good, "").await;
    }
}
