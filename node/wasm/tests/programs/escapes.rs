//! Tests that modules cannot escape the sandbox.

use crate::harness::{FOLDERS, INPUTS, ModuleHarness, OUTPUTS};
use microtome_wasm::{ModuleExit, ModuleMount};
use std::{fs, os::unix::fs::symlink};

/// How a file is opened.
#[derive(Debug, Clone, Copy)]
enum OpenFor {
    Read,
    Create,
    Truncate,
}

impl ModuleHarness {
    /// Opens a file from a module and returns the errno, or 0 on success.
    async fn open(&self, folder: i32, path: &str, to: OpenFor) -> i32 {
        let (how, rights) = match to {
            OpenFor::Read => (0, 2),
            OpenFor::Create => (1, 64),
            OpenFor::Truncate => (8, 64),
        };
        let len = path.len();
        let program = format!(
            r#"(data (i32.const 64) "{path}")
            (func (export "_start") (drop
              (call $open (i32.const {folder}) (i32.const 64) (i32.const {len}) (i32.const {how}) (i64.const {rights}))))"#
        );
        match self.run(&program).await.ended {
            ModuleExit::Code(why) => why,
            other => panic!("{path}: {other:?}"),
        }
    }
}

#[tokio::test]
async fn a_module_sees_only_what_it_is_given() {
    let harness = ModuleHarness::new();
    let program = r#"
    (data (i32.const 64) "\n")
    (func (export "_start") (local $folder i32)
      (local.set $folder (i32.const 3))
      (block $over
        (loop $next
          (br_if $over (call $fd_prestat_get (local.get $folder) (i32.const 72)))
          (call $must (call $fd_prestat_dir_name (local.get $folder) (i32.const 128) (i32.load (i32.const 76))))
          (call $write (i32.const 1) (i32.const 128) (i32.load (i32.const 76)))
          (call $write (i32.const 1) (i32.const 64) (i32.const 1))
          (local.set $folder (i32.add (local.get $folder) (i32.const 1)))
          (br $next)))
      (call $must (call $args_sizes_get (i32.const 72) (i32.const 76)))
      (call $must (call $args_get (i32.const 128) (i32.const 256)))
      (call $write (i32.const 1) (i32.const 256) (i32.load (i32.const 76)))
      (call $must (call $environ_sizes_get (i32.const 72) (i32.const 76)))
      (call $must (call $environ_get (i32.const 128) (i32.const 256)))
      (call $write (i32.const 1) (i32.const 256) (i32.load (i32.const 76))))
    "#;
    let outcome = harness.run(program).await;
    assert_eq!(outcome.ended, ModuleExit::Code(0), "{outcome:?}");
    assert_eq!(outcome.stdout, format!("{}\nmain.wasm\0two words\0RUN=r-1\0", FOLDERS.join("\n")));
}

#[tokio::test]
async fn no_path_leads_out() {
    let harness = ModuleHarness::new();
    symlink("/etc/passwd", harness.path("outputs/absolute")).unwrap();
    symlink("../secret", harness.path("outputs/relative")).unwrap();
    symlink("..", harness.path("outputs/up")).unwrap();
    for path in ["slide.svs", "../inputs/slide.svs", "/inputs/slide.svs"] {
        assert_eq!(harness.open(INPUTS, path, OpenFor::Read).await == 0, path == "slide.svs", "{path}");
    }
    for path in [
        "/etc/passwd",
        "../../../../../../../../etc/passwd",
        "..",
        "../secret",
        "./../secret",
        "absolute",
        "relative",
        "up/secret",
        "/proc/self/environ",
        "",
    ] {
        for folder in 3..9 {
            assert_ne!(harness.open(folder, path, OpenFor::Read).await, 0, "{path} below {folder}");
        }
    }
    assert_ne!(harness.open(OUTPUTS, "../new", OpenFor::Create).await, 0);
    assert_ne!(harness.open(OUTPUTS, "relative", OpenFor::Truncate).await, 0);
    assert_eq!(fs::read_to_string(harness.path("secret")).unwrap(), "of somebody else");
}

#[tokio::test]
async fn read_only_mounts_cannot_be_modified() {
    let harness = ModuleHarness::new();
    for folder in 3..9 {
        let may_write = FOLDERS[folder as usize - 3] == "/outputs" || FOLDERS[folder as usize - 3] == "/tmp";
        assert_eq!(harness.open(folder, "new", OpenFor::Create).await == 0, may_write, "{folder}");
    }
    assert_ne!(harness.open(INPUTS, "slide.svs", OpenFor::Truncate).await, 0);
    // Each call would modify an input or move it to a writable folder.
    let program = r#"
    (data (i32.const 64) "slide.svs")
    (func $refused (param $errno i32) (if (i32.eqz (local.get $errno)) (then (call $exit (i32.const 1)))))
    (func (export "_start") (local $open i32)
      (call $refused (call $path_unlink_file (i32.const 5) (i32.const 64) (i32.const 9)))
      (call $refused
        (call $path_rename (i32.const 5) (i32.const 64) (i32.const 9) (i32.const 6) (i32.const 64) (i32.const 9)))
      (call $refused
        (call $path_link (i32.const 5) (i32.const 0) (i32.const 64) (i32.const 9) (i32.const 6) (i32.const 64) (i32.const 9)))
      (call $refused (call $path_filestat_set_times (i32.const 5) (i32.const 0) (i32.const 64) (i32.const 9)
        (i64.const 0) (i64.const 0) (i32.const 5)))
      (local.set $open (call $open (i32.const 5) (i32.const 64) (i32.const 9) (i32.const 0) (i64.const 2)))
      (call $refused (call $fd_filestat_set_size (local.get $open) (i64.const 0)))
      (call $refused (call $fd_filestat_set_times (local.get $open) (i64.const 0) (i64.const 0) (i32.const 5)))
      (i32.store (i32.const 0) (i32.const 64))
      (i32.store (i32.const 4) (i32.const 9))
      (call $refused (call $fd_write (local.get $open) (i32.const 0) (i32.const 1) (i32.const 8))))
    "#;
    let before = fs::metadata(harness.path("slide")).unwrap().modified().unwrap();
    let outcome = harness.run(program).await;
    assert_eq!(outcome.ended, ModuleExit::Code(0), "{outcome:?}");
    assert_eq!(fs::read_to_string(harness.path("slide")).unwrap(), "a slide");
    assert_eq!(fs::metadata(harness.path("slide")).unwrap().modified().unwrap(), before);
}

#[tokio::test]
async fn files_on_other_file_systems_are_copied() {
    let harness = ModuleHarness::new();
    let program = r#"
    (data (i32.const 64) "version")
    (func (export "_start") (drop
      (call $open (i32.const 5) (i32.const 64) (i32.const 7) (i32.const 0) (i64.const 2))))
    "#;
    let version = ModuleMount { host: "/proc/version".into(), guest: "/inputs/version".to_owned(), writable: false };
    assert_eq!(harness.with(program, |task| task.mounts.push(version)).await.ended, ModuleExit::Code(0));
}
