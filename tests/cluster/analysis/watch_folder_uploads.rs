//! Automatic uploads with `microtome watch`.

use super::{has_sandbox, install, mock_mail_and_webhook::Sink, wait_for_end};
use crate::support::{
    harness::{Cluster, eventually, loopback, noise},
    slides,
};
use microtome_proto::{page::PageQuery, run::RunState, space::FilesQuery};
use std::{
    fs::{self, File},
    io::Write as _,
};
use test_servers::{Seen as _, saw};

/// A scanner pauses in the middle of a file, and other programs leave their files in the folder.
#[tokio::test(flavor = "multi_thread")]
async fn only_complete_files_are_uploaded() {
    let cluster = Cluster::start(1, 1).await;
    let (_, bytes) = slides::generate(cluster.dir.path(), 700, 500);
    let folder = cluster.dir.path().join("scanner");
    fs::create_dir(&folder).unwrap();
    for name in ["Thumbs.db", "~$list.docx", "b.svs.partial", "run.log"] {
        fs::write(folder.join(name), name).unwrap();
    }
    fs::write(folder.join("empty.svs"), "").unwrap();
    let slide = folder.join("a.svs");
    fs::write(&slide, &bytes[..bytes.len() / 2]).unwrap();
    let watch = || {
        let args = ["watch", "scanner", "--run", "tissue", "--settled", "1s", "--ignore", "*.log", "--once"];
        let output = cluster.command(&args);
        (output.status.code(), String::from_utf8(output.stderr).unwrap())
    };
    let stored = async || cluster.client.materials(&PageQuery::default()).await.unwrap().items;

    let (status, message) = watch();
    assert!(status == Some(6) && message.contains("a.svs is not ready yet: it is a truncated TIFF file"), "{message}");
    assert!(message.contains("Thumbs.db") && message.contains("*.log"), "{message}");
    assert_eq!(stored().await, []);
    let mut scanner = File::options().append(true).open(&slide).unwrap();
    scanner.write_all(&bytes[bytes.len() / 2..]).unwrap();
    let (status, message) = watch();
    assert!(status == Some(6) && message.contains("has it open for writing"), "{message}");
    assert_eq!(stored().await, []);
    drop(scanner);
    let (status, message) = watch();
    assert_eq!(status, Some(0), "{message}");
    let names: Vec<_> = stored().await.into_iter().map(|material| (material.name, material.size)).collect();
    assert!(names.contains(&("a.svs".to_owned(), bytes.len() as u64)), "{names:?}");
    assert!(!names.iter().any(|(name, _)| name.contains("partial") || name.contains("Thumbs")), "{names:?}");
    assert_eq!(cluster.client.runs(&PageQuery::default()).await.unwrap().items.len(), 1);
}

/// Truncation cannot be detected in every format.
#[tokio::test(flavor = "multi_thread")]
async fn a_file_that_grows_after_it_was_sent_replaces_its_part() {
    let cluster = Cluster::start(1, 1).await;
    let folder = cluster.dir.path().join("scanner");
    fs::create_dir(&folder).unwrap();
    let bytes = noise(300_000, 1);
    let watch = ["watch", "scanner", "--settled", "1s", "--once"];
    for (name, len) in [("a.dcm", 200_000), ("b.dcm", 1000)] {
        fs::write(folder.join(name), &bytes[..len]).unwrap();
    }
    assert!(cluster.command(&watch).status.success());
    File::options().append(true).open(folder.join("a.dcm")).unwrap().write_all(&bytes[200_000..]).unwrap();
    // An unrelated file with the same name does not replace the earlier one.
    fs::write(folder.join("b.dcm"), noise(2000, 2)).unwrap();
    let output = cluster.command(&watch);
    assert!(output.status.success(), "{output:?}");
    eventually("the part of a.dcm is gone, and nothing else", || async {
        let all = cluster.client.materials(&PageQuery::default()).await.seen()?.items;
        let mut all: Vec<_> = all.into_iter().map(|material| (material.name, material.size)).collect();
        all.sort();
        let expected = [("a.dcm", 300_000), ("b.dcm", 1000), ("b.dcm", 2000)];
        (all == expected.map(|(name, size)| (name.to_owned(), size))).then_some(())
    })
    .await;
}

/// A scan with the name, size and date of the last was skipped, and a larger one deleted the last as its "beginning".
#[tokio::test(flavor = "multi_thread")]
async fn scans_and_runs_under_a_reused_name_are_all_kept() {
    let cluster = Cluster::start(1, 1).await;
    let scan = cluster.dir.path().join("scanner/run/scan.raw");
    fs::create_dir_all(scan.parent().unwrap()).unwrap();
    // The second is the first, written again.
    for (patient, len) in [(1, 900_000), (1, 900_000), (2, 900_000), (3, 990_000)] {
        let mut bytes = vec![0xff; len];
        (bytes[100], bytes[30_000]) = (0, patient);
        fs::write(&scan, bytes).unwrap();
        File::open(&scan).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
        for more in [&["files"][..], &["runs", "--as-folders"]] {
            let output =
                cluster.command(&[&["watch", "scanner", "--settled", "0s", "--once", "--space"], more].concat());
            assert!(output.status.success(), "{output:?}");
        }
    }
    let files = cluster.client.materials_in("files", &PageQuery::default()).await.unwrap().items;
    assert_eq!(files.iter().filter(|file| file.population_live == 1).count(), 3, "{files:?}");
    let keys = cluster.client.files("runs", &FilesQuery::default()).await.unwrap().items;
    let keys: Vec<_> = keys.into_iter().map(|file| file.key).collect();
    assert_eq!(keys, ["reused-1/run/scan.raw", "reused-2/run/scan.raw", "run/scan.raw"]);
}

/// Finished files are uploaded and analysed once. Unfinished files are skipped.
#[tokio::test(flavor = "multi_thread")]
async fn each_file_is_uploaded_and_analysed_once() {
    let cluster = Cluster::start(1, 1).await;
    let (_, bytes) = slides::generate(cluster.dir.path(), 700, 500);
    let folder = cluster.dir.path().join("scanner");
    fs::create_dir_all(folder.join("monday")).unwrap();
    fs::write(folder.join("monday/a.svs"), &bytes).unwrap();
    fs::write(folder.join(".half-written.svs"), &bytes[..100]).unwrap();
    let watch = ["watch", "scanner", "--run", "tissue", "--settled", "1s", "--once"];
    for _ in 0..2 {
        let output = cluster.command(&watch);
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }
    let runs = cluster.client.runs(&PageQuery::default()).await.unwrap().items;
    assert_eq!(runs.len(), 1);
    assert_eq!(wait_for_end(&cluster, &runs[0].id).await.state, RunState::Done);
    fs::write(folder.join("b.svs"), &bytes).unwrap();
    assert!(cluster.command(&watch).status.success());
    assert_eq!(cluster.client.runs(&PageQuery::default()).await.unwrap().items.len(), 2);
}

/// A sequencer run is a folder tree that is complete when its marker file appears. Each folder gets one notification.
#[tokio::test(flavor = "multi_thread")]
async fn a_run_folder_is_uploaded_as_a_unit() {
    let mail = Sink::smtp().await;
    let mut specs = loopback(2);
    let variables = [
        ("MICROTOME_MESSAGES_SMTP", format!("smtp://{}", mail.address)),
        ("MICROTOME_MESSAGES_SMTP_FROM", "Microtome <microtome@lab.example>".to_owned()),
        ("MICROTOME_MESSAGES_MAIL_DOMAINS", "lab.example".to_owned()),
    ];
    specs[0].environment = variables.map(|(name, value)| (name.to_owned(), value)).to_vec();
    let cluster = Cluster::start_at(&specs[..1], &specs[1..], None).await;
    let runs = cluster.dir.path().join("runs");
    let write = |path: &str, text: &str| {
        let path = runs.join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    };
    for run in ["260101_M1", "260102_M1"] {
        write(&format!("{run}/RunInfo.xml"), run);
        write(&format!("{run}/Data/Intensities/L001/s_1.bcl"), "cycles");
    }
    write("260101_M1/RTAComplete.txt", "");
    // Not a sequencer folder: complete once it stops changing.
    write("plain/a.txt", "a");
    let watch = |args: &[&str]| {
        let own = ["watch", "runs", "--as-folders", "--space", "lab", "--settled", "1s", "--once"];
        let output = cluster.command(&[&own, args].concat());
        let text = |bytes| String::from_utf8(bytes).unwrap();
        (output.status.code(), text(output.stdout), text(output.stderr))
    };
    let notify = ["--notify", "mailto:ada@lab.example"];
    let (status, out, err) = watch(&notify);
    assert!(status == Some(6) && err.contains("260102_M1 is not ready yet: there is no RTAComplete.txt"), "{err}");
    assert!(out.contains("260101_M1  3 files, 15 B") && out.contains("/spaces/lab/260101_M1/"), "{out}");
    let emails = eventually("an e-mail for each folder", || async {
        Some(saw(mail.received())).filter(|emails| emails.len() == 2)
    })
    .await;
    assert!(emails.iter().any(|email| email.contains("260101_M1") && email.contains("/spaces/lab/")), "{emails:?}");

    write("260102_M1/RTAComplete.txt", "");
    let (status, out, err) = watch(&notify);
    assert!(status == Some(0) && out.lines().count() == 1 && out.contains("260102_M1"), "{out} {err}");
    assert_eq!(watch(&notify).1, "", "each is uploaded once");
    let keys = cluster.client.files("lab", &FilesQuery::default()).await.unwrap().items;
    let keys: Vec<_> = keys.into_iter().map(|file| file.key).collect();
    assert_eq!(keys.len(), 7, "{keys:?}");
    assert!(keys.contains(&"260102_M1/Data/Intensities/L001/s_1.bcl".to_owned()), "{keys:?}");
    eventually("an e-mail for the third one", || async { (saw(mail.received().len()) == 3).then_some(()) }).await;
    let unclear = cluster.command(&["watch", "runs", "--as-folders"]);
    assert_eq!(unclear.status.code(), Some(2));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_folder_is_analysed_in_one_run() {
    if !has_sandbox() {
        return;
    }
    let cluster = Cluster::start(1, 1).await;
    let script = "cat /inputs/*.txt | wc -c > /outputs/count.csv";
    install(&cluster, "count", script, "[inputs]\nmin = 1\nmax = 100");
    let folder = cluster.dir.path().join("runs/260101_M1");
    fs::create_dir_all(&folder).unwrap();
    for name in ["a.txt", "b.txt", "RTAComplete.txt"] {
        fs::write(folder.join(name), "four").unwrap();
    }
    let args = ["watch", "runs", "--as-folders", "--space", "lab", "--run", "count", "--settled", "1s", "--once"];
    let output = cluster.command(&args);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let runs = eventually("a run", || async {
        let runs = cluster.client.runs(&PageQuery::default()).await.seen()?.items;
        let counts: Vec<_> =
            runs.into_iter().filter(|run| run.pipeline.contains("count") && run.inputs.len() == 3).collect();
        (!counts.is_empty()).then_some(counts)
    })
    .await;
    assert_eq!(runs.len(), 1);
    assert_eq!(wait_for_end(&cluster, &runs[0].id).await.state, RunState::Done);
}
