//! Unpacking the archive of a slide.

use crate::{
    common::archives::{Files, without, zip},
    dicom,
    mirax::{self, Positions},
    ome_sets, vms, vsi,
};
use microtome_slide::{ReadAt, SlideArchive};
use std::{
    fs,
    sync::atomic::{AtomicUsize, Ordering},
};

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

#[test]
fn many_files_are_listed_without_a_read_for_each() {
    struct Counted(Vec<u8>, AtomicUsize);
    impl ReadAt for Counted {
        fn len(&self) -> u64 {
            ReadAt::len(&self.0)
        }

        fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> std::io::Result<()> {
            self.1.fetch_add(1, Ordering::Relaxed);
            self.0.read_exact_at(buf, offset)
        }
    }
    let source =
        Counted(zip(&(0..30_000).map(|number| (number.to_string(), number.to_string().into())).collect()), 0.into());
    let archive = SlideArchive::open(&source).unwrap();
    assert!(archive.files().len() == 30_000 && source.1.load(Ordering::Relaxed) < 500);
    for (path, bytes) in archive.files() {
        assert_eq!(&source.0[bytes.start as usize..bytes.end as usize], path.as_bytes());
    }
}
