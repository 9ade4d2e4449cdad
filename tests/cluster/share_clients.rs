//! Share links with real clients: rclone, OpenSlide on a mount, fsspec, tifffile, Zarr, wsidicom and dicomweb-client.

use super::{python, slides_of_several_files::write_mirax};
use crate::{
    cluster::has_python,
    support::{
        harness::{Cluster, eventually, signal},
        slides,
    },
};
use std::{fs, path::Path, process::Command};
use test_requirements::{has_program, require};

const PACKAGES: [&str; 11] = [
    "aiohttp==3.14.5",
    "boto3==1.45.8",
    "dicomweb-client==0.61.2",
    "fsspec==2026.9.0",
    "imagecodecs==2026.3.6",
    "ome-zarr-models==1.7",
    "openslide-bin==4.0.1.2",
    "openslide-python==1.4.7",
    "tifffile==2026.3.3",
    "wsidicom==0.36.1",
    "zarr==3.1.6",
];

fn run_python(cluster: &Cluster, arguments: &[&str]) {
    run_script(cluster, include_str!("share_clients.py"), arguments);
}

pub(super) fn run_script(cluster: &Cluster, script: &str, arguments: &[&str]) {
    let mut command = Command::new(python::venv(&PACKAGES).unwrap());
    command.args(["-c", script]).args(arguments);
    let output = command.current_dir(cluster.dir.path()).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

/// Returns a folder with `slide.svs`, and MIRAX as `a.mrxs`.
fn write_slides(cluster: &Cluster) -> &Path {
    let folder = cluster.dir.path();
    fs::write(folder.join("slide.svs"), slides::generate(folder, 900, 700).1).unwrap();
    write_mirax(folder);
    folder
}

fn share(cluster: &Cluster, files: &[&str]) -> String {
    assert!(cluster.command(&[&["put", "--space", "lab", "--path", "März 2026/"], files].concat()).status.success());
    cluster.command_json(&["shares", "add", "lab", "--hide", "nothing"])["url"].as_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn python_reads_files_and_references() {
    if !has_python() {
        return;
    }
    let cluster = Cluster::start(1, 1).await;
    write_slides(&cluster);
    run_python(&cluster, &["write_tiffs"]);
    let tiffs = ["none.tif", "zlib.tif", "lzw.tif", "zstd.tif", "jpeg.tif", "jpeg2000.tif"];
    let link = share(&cluster, &[&["slide.svs", "a.mrxs"], &tiffs[..]].concat());
    run_python(&cluster, &["read_link", &link]);
}

#[tokio::test(flavor = "multi_thread")]
async fn dicomweb_and_zarr_clients_get_the_pixels_of_the_files() {
    if !has_python() {
        return;
    }
    let cluster = Cluster::start(1, 2).await;
    write_slides(&cluster);
    let run = |arguments: &[&str]| run_script(&cluster, include_str!("share_image_clients.py"), arguments);
    run(&["write_images"]);
    let link = share(&cluster, &["slide.svs", "a.mrxs", "strips.tif", "stack.ome.tif", "--population", "1"]);
    let de_identified = cluster.command_json(&["shares", "add", "lab", "--hide", "identifiers"]);
    run(&["read", &link, de_identified["url"].as_str().unwrap()]);
}

#[tokio::test(flavor = "multi_thread")]
async fn rclone_copies_and_mounts_a_link() {
    if !has_program("rclone") {
        return;
    }
    let cluster = Cluster::start(1, 1).await;
    let folder = write_slides(&cluster);
    let link = share(&cluster, &["slide.svs", "a.mrxs"]);
    let rclone = |arguments: &[&str]| {
        let mut command = Command::new("rclone");
        command.args(arguments).args(["--http-url", &link, "--config", "", "--cache-dir", "cache"]).current_dir(folder);
        command
    };
    let copied = rclone(&["copy", ":http:", "copy"]).output().unwrap();
    assert!(copied.status.success(), "{copied:?}");
    for (inside, file) in [("", "slide.svs"), ("a.mrxs.zip", "a.mrxs"), ("a.mrxs.zip", "a/Index.dat")] {
        let copy = folder.join("copy/März 2026").join(inside).join(file);
        assert_eq!(fs::read(copy).unwrap(), fs::read(folder.join(file)).unwrap(), "{file}");
    }

    if !has_program("fusermount3") || !require(fs::File::open("/dev/fuse").is_ok(), "FUSE") || !has_python() {
        return;
    }
    fs::create_dir(folder.join("mount")).unwrap();
    let options = ["--read-only", "--vfs-cache-mode", "full", "--vfs-read-chunk-size", "1M"];
    let _mount = Mount(rclone(&["mount", ":http:", "mount"]).args(options).spawn().unwrap());
    eventually("the mount", || async { folder.join("mount/März 2026").is_dir().then_some(()) }).await;
    run_python(&cluster, &["read_mount", "mount/März 2026"]);
}

/// A running `rclone mount`.
pub(super) struct Mount(pub(super) std::process::Child);

impl Drop for Mount {
    fn drop(&mut self) {
        // Unlike SIGKILL, this unmounts.
        signal(self.0.id(), "TERM");
        let _ = self.0.wait();
    }
}
