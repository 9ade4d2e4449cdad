//! Slides of several files: uploads, downloads, runs and exports. The tests of the crate `slide` cover the formats' variants.

use crate::support::harness::{Cluster, noise};
use microtome_slide::{Rgb, encode};
use serde_json::{Value, json};
use std::{fs, path::Path, process::Command};

const SIDE: u16 = 32;

fn pixels() -> Vec<u8> {
    noise(usize::from(SIDE).pow(2) * 3, 1)
}

/// Writes `a.mrxs` and its folder, with one level of one image.
pub(super) fn write_mirax(folder: &Path) {
    let image = encode::png(&Rgb { width: SIDE.into(), height: SIDE.into(), data: pixels() }).unwrap();
    let settings = format!(
        "[GENERAL]\nSLIDE_ID=one\nSLIDE_VERSION=01.03\nOBJECTIVE_MAGNIFICATION=20\nIMAGENUMBER_X=1\nIMAGENUMBER_Y=1\n\
         [DATAFILE]\nFILE_COUNT=1\nFILE_0=Data0000.dat\n\
         [HIERARCHICAL]\nINDEXFILE=Index.dat\nHIER_COUNT=1\nHIER_0_NAME=Slide zoom level\nHIER_0_COUNT=1\n\
         HIER_0_VAL_0_SECTION=LEVEL\nNONHIER_COUNT=0\n[LEVEL]\nIMAGE_CONCAT_FACTOR=0\nOVERLAP_X=0\nOVERLAP_Y=0\n\
         IMAGE_FILL_COLOR_BGR=0\nDIGITIZER_WIDTH={SIDE}\nDIGITIZER_HEIGHT={SIDE}\nIMAGE_FORMAT=PNG\n\
         MICROMETER_PER_PIXEL_X=1\nMICROMETER_PER_PIXEL_Y=1\n"
    );
    // Offsets of the tables, the level's empty first page, and a page with the image.
    let words = [16, 0, 20, 0, 28, 1, 0, 0, 0, image.len() as u32, 0];
    let index: Vec<u8> = b"01.02one".iter().copied().chain(words.into_iter().flat_map(u32::to_le_bytes)).collect();
    fs::create_dir(folder.join("a")).unwrap();
    fs::write(folder.join("a.mrxs"), &image).unwrap();
    fs::write(folder.join("a/Data0000.dat"), &image).unwrap();
    fs::write(folder.join("a/Index.dat"), index).unwrap();
    fs::write(folder.join("a/Slidedat.ini"), settings).unwrap();
    fs::write(folder.join("a/Thumbs.db"), "not a part of the slide").unwrap();
}

/// A DICOM file with one uncompressed frame.
fn dicom(class: &str, kind: &str) -> Vec<u8> {
    let (side, matrix) = (SIDE.to_le_bytes(), u32::from(SIDE).to_le_bytes());
    let (image_type, instance) = (format!("ORIGINAL\\PRIMARY\\{kind}\\NONE"), format!("1.2.{}", kind.len()));
    let elements: [(u16, u16, &str, &[u8]); 15] = [
        (2, 2, "UI", class.as_bytes()),
        (2, 0x10, "UI", b"1.2.840.10008.1.2.1"),
        (8, 8, "CS", image_type.as_bytes()),
        (8, 0x16, "UI", class.as_bytes()),
        (8, 0x18, "UI", instance.as_bytes()),
        (0x20, 0x9311, "CS", b"TILED_FULL"),
        (0x28, 2, "US", &[3, 0]),
        (0x28, 4, "CS", b"RGB"),
        (0x28, 8, "IS", b"1"),
        (0x28, 0x10, "US", &side),
        (0x28, 0x11, "US", &side),
        (0x28, 0x100, "US", &[8, 0]),
        (0x48, 6, "UL", &matrix),
        (0x48, 7, "UL", &matrix),
        (0x7fe0, 0x10, "OB", &pixels()),
    ];
    let mut file = [&[0; 128][..], b"DICM"].concat();
    for (group, element, form, value) in elements {
        let len = value.len().next_multiple_of(2);
        file.extend([&group.to_le_bytes(), &element.to_le_bytes(), form.as_bytes()].concat());
        match form {
            "OB" => file.extend([0, 0].into_iter().chain((len as u32).to_le_bytes())),
            _ => file.extend((len as u16).to_le_bytes()),
        }
        file.extend(value.iter().chain(&[0]).take(len));
    }
    file
}

fn write_dicom(folder: &Path, class: &str) {
    fs::create_dir(folder).unwrap();
    fs::write(folder.join("label"), dicom(class, "LABEL")).unwrap();
    fs::write(folder.join("level.dcm"), dicom(class, "VOLUME")).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slide_is_stored_as_one_archive_and_read_in_place() {
    if !super::has_python() {
        return;
    }
    let cluster = Cluster::start(1, 1).await;
    let (folder, server) = (cluster.dir.path(), &cluster.coordinators[0].url);
    write_mirax(folder);
    write_dicom(&folder.join("series"), "1.2.840.10008.5.1.4.1.1.77.1.6");
    let mirax = ["a.mrxs", "a/Data0000.dat", "a/Index.dat", "a/Slidedat.ini"];
    for (path, name, files) in
        [("a.mrxs", "a.mrxs.zip", &mirax[..]), ("series/", "series.zip", &["series/label", "series/level.dcm"])]
    {
        let stored = cluster.command_json(&["put", path]);
        assert_eq!(stored["name"], name);
        assert_eq!(cluster.command_json(&["put", path, "--once"])["id"], stored["id"]);
        let id = stored["id"].as_str().unwrap();
        let region = format!("{server}/regions/{id}?level=0&x=0&y=0&w={SIDE}&h={SIDE}&format=raw");
        assert_eq!(cluster.get(&region).await, pixels(), "{path}");
        let local = cluster.command(&["slides", "region", path, "0", "0", "0", "32", "32", "--format=raw", "-o-"]);
        assert_eq!(local.stdout, pixels(), "{local:?}");

        assert!(cluster.command(&["get", id]).status.success());
        let unpack = Command::new("python3").args(["-m", "zipfile", "-e", name, "out"]).current_dir(folder).status();
        assert!(unpack.unwrap().success());
        for file in files {
            assert_eq!(fs::read(folder.join("out").join(file)).unwrap(), fs::read(folder.join(file)).unwrap());
        }
    }
    assert!(!folder.join("out/a/Thumbs.db").exists());

    // Computed tomography is not a slide.
    write_dicom(&folder.join("ct"), "1.2.840.10008.5.1.4.1.1.2");
    assert_eq!(cluster.command_json(&["put", "ct", "--space", "lab"])["stored"], 2);

    fs::remove_file(folder.join("a/Data0000.dat")).unwrap();
    let incomplete = cluster.command(&["put", "a.mrxs"]);
    assert_eq!(incomplete.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&incomplete.stderr).contains("lacks Data0000.dat"), "{incomplete:?}");

    fs::remove_dir_all(folder.join("a")).unwrap();
    let preview = cluster.command(&["put", "a.mrxs"]);
    assert!(preview.status.success());
    assert!(String::from_utf8_lossy(&preview.stderr).contains("it needs a beside it"), "{preview:?}");
}

/// Writes a VMU whose two images are equal, and whose settings spell one of them in another letter case.
fn write_vmu(folder: &Path) {
    let header = [0x4e47, SIDE.into(), SIDE.into(), SIDE.into(), 0, 0, 28].into_iter().flat_map(u32::to_le_bytes);
    let image: Vec<u8> =
        header.chain(pixels().into_iter().flat_map(|value| (u16::from(value) << 4).to_le_bytes())).collect();
    let settings = "[Uncompressed Virtual Microscope Specimen]\nImageFile=B.NGR\nMapFile=b_map.ngr\nBitsPerPixel=36\nPixelOrder=RGB\n";
    for (name, bytes) in [("b.ngr", &image[..]), ("b_map.ngr", &image), ("b.vmu", settings.as_bytes())] {
        fs::write(folder.join(name), bytes).unwrap();
    }
}

async fn names(cluster: &Cluster) -> Vec<String> {
    let page: Value =
        serde_json::from_slice(&cluster.get(&format!("{}/v1/materials", cluster.coordinators[0].url)).await).unwrap();
    let mut names: Vec<_> =
        page["items"].as_array().unwrap().iter().map(|item| item["name"].as_str().unwrap().to_owned()).collect();
    names.sort();
    names
}

/// The first expects an empty cluster, and the last changes the slide.
#[tokio::test(flavor = "multi_thread")]
async fn one_cluster_takes_and_returns_the_files_of_slides() {
    let cluster = Cluster::start(1, 1).await;
    write_mirax(cluster.dir.path());
    files_that_are_named_with_their_slide_are_sent_once(&cluster).await;
    the_slide_command_selects_and_returns_stored_values(&cluster);
    downloads_and_exports_give_the_files(&cluster).await;
}

async fn files_that_are_named_with_their_slide_are_sent_once(cluster: &Cluster) {
    write_vmu(cluster.dir.path());
    let stored = cluster.command(&["put", "a", "a.mrxs", "b.ngr", "b.vmu", "b_map.ngr"]);
    assert!(stored.status.success(), "{stored:?}");
    assert!(cluster.command(&["put", "b.vmu", "--media-type", "text/plain"]).status.success());
    assert_eq!(names(cluster).await, ["a.mrxs.zip", "b.vmu", "b.vmu.zip"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn watch_waits_for_all_files_of_a_slide() {
    let cluster = Cluster::start(1, 1).await;
    let (outside, scans) = (cluster.dir.path(), cluster.dir.path().join("scans"));
    fs::create_dir(&scans).unwrap();
    write_mirax(&scans);
    write_vmu(&scans);
    write_dicom(&scans.join("series"), "1.2.840.10008.5.1.4.1.1.77.1.6");
    write_dicom(&scans.join("ct"), "1.2.840.10008.5.1.4.1.1.2");
    let late = ["a.mrxs", "b_map.ngr", "series/level.dcm"];
    for (nth, path) in late.iter().enumerate() {
        fs::rename(scans.join(path), outside.join(nth.to_string())).unwrap();
    }
    let watch = || cluster.command(&["watch", "scans", "--once", "--settled", "1s"]);
    let said = String::from_utf8(watch().stderr).unwrap();
    for reason in ["a.mrxs is not ready yet", "lacks b_map.ngr", "the files of its levels are missing"] {
        assert!(said.contains(reason), "{said}");
    }
    assert_eq!(names(&cluster).await, ["label", "level.dcm"], "computed tomography is not a slide");

    std::os::unix::fs::symlink(outside.join("1"), scans.join("b_map.ngr")).unwrap();
    assert!(String::from_utf8(watch().stderr).unwrap().contains("b_map.ngr is behind a symbolic link"));
    for (nth, path) in late.iter().enumerate() {
        fs::rename(outside.join(nth.to_string()), scans.join(path)).unwrap();
    }
    for _ in 0..2 {
        assert!(watch().status.success());
        assert_eq!(names(&cluster).await, ["a.mrxs.zip", "b.vmu.zip", "label", "level.dcm", "series.zip"]);
    }
}

async fn downloads_and_exports_give_the_files(cluster: &Cluster) {
    let folder = cluster.dir.path();
    let put = || {
        cluster.command_json(&["put", "a.mrxs", "--space", "lab", "--path", "scans/"])["id"]
            .as_str()
            .unwrap()
            .to_owned()
    };
    let files = format!("{}/v1/materials/{}/files", cluster.coordinators[0].url, put());
    let index = fs::read(folder.join("a/Index.dat")).unwrap();
    let listed: Value = serde_json::from_slice(&cluster.get(&files).await).unwrap();
    assert_eq!(listed["files"][2], json!({ "path": "a/Index.dat", "size": index.len() }));
    assert_eq!(cluster.get(&format!("{files}/a/Index.dat")).await, index);
    let range =
        cluster.send(&Cluster::fresh_http().get(format!("{files}/a/Index.dat")).header("Range", "bytes=5-")).await;
    assert_eq!((range.status().as_u16(), &range.bytes().await.unwrap()[..]), (206, &index[5..]));
    assert_eq!(cluster.get_problem(&format!("{files}/a/Other.dat")).await.0, 404);
    assert_eq!(cluster.get(&format!("{files}.zip")).await, cluster.get(files.trim_end_matches('s')).await);

    let export = || cluster.command_json(&["spaces", "export", "lab", "out", "--delete", "--force"]);
    let exported = folder.join("out/scans/a-mrxs");
    assert_eq!((&export()["copied"], &export()["unchanged"]), (&json!(1), &json!(1)));
    let region = cluster.command(&[
        "slides",
        "region",
        "out/scans/a-mrxs/a.mrxs",
        "0",
        "0",
        "0",
        "32",
        "32",
        "--format=raw",
        "-o-",
    ]);
    assert_eq!(region.stdout, pixels(), "{region:?}");
    fs::write(folder.join("a/Notes.txt"), "added").unwrap();
    let second = put();
    assert_eq!(export()["copied"], 1);
    assert_eq!(fs::read(exported.join("a/Notes.txt")).unwrap(), b"added");
    cluster.client.delete_material(&second.parse().unwrap()).await.unwrap();
    assert_eq!(export()["removed"], 1);
    assert!(!exported.exists());
}

fn the_slide_command_selects_and_returns_stored_values(cluster: &Cluster) {
    let region = |flags: &[&str]| {
        cluster.command(&[&["slides", "region", "a.mrxs", "0", "0", "0", "32", "32", "-o-"], flags].concat())
    };
    let values: Vec<u8> = pixels().into_iter().flat_map(|value| [value, 0]).collect();
    assert_eq!(region(&["--format=raw", "--bits=16", "--z=0"]).stdout, values);
    let missing = region(&["--format=raw", "--z=1"]);
    assert!(String::from_utf8_lossy(&missing.stderr).contains("focal plane"), "{missing:?}");
}
