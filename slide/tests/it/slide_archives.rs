//! Unpacking the archive of a slide.

use crate::{
    common::archives::{Files, without, zip},
    dicom,
    mirax::{self, Positions},
    ome_sets, vms, vsi,
};
use microtome_slide::SlideArchive;
use std::fs;

#[test]
fn the_files_are_unpacked_and_the_main_one_is_found() {
    let mirax = mirax::files(Positions::Grid, "JPEG");
    for (files, main) in [
        (without(&mirax, ".mrxs"), "a.mrxs"),
        (mirax, "a.mrxs"),
        (vsi::brightfield(), "a.vsi"),
        (vms::vms(), "a.vms"),
        (ome_sets::set(true), "z0.ome.tif"),
        (dicom::series(), "series/1.dcm"),
    ] {
        let (bytes, folder) = (zip(&files), tempfile::tempdir().unwrap());
        let archive = SlideArchive::open(&bytes).unwrap();
        archive.unpack(&bytes, folder.path(), |_| Ok(())).unwrap();
        assert_eq!(archive.main_file().as_deref(), Some(main));
        assert!(folder.path().join(main).is_file());
        assert!(files.iter().all(|(path, bytes)| fs::read(folder.path().join(path)).unwrap() == *bytes));
    }
}

#[test]
fn paths_cannot_leave_the_folder() {
    let paths = |path: &str| {
        let files: Files = vec![(path.to_owned(), vec![1])];
        SlideArchive::open(&zip(&files)).map(|archive| archive.files().keys().cloned().collect::<Vec<_>>())
    };
    for path in ["../a", "a/../../b", "a\\..\\..\\b", "a\0b", "."] {
        assert!(paths(path).is_err(), "{path}");
    }
    assert_eq!(paths("/./etc//a").unwrap(), ["etc/a"]);
}
