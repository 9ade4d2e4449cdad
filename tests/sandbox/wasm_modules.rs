//! Tests that WebAssembly modules get the same inputs, limits and controls as other programs.

use crate::harness::{SandboxHarness, mount, until};
use microtome_pipeline::{ExceededLimit, ProgramControl, ProgramExit};
use microtome_proto::pipeline::{Kind, Resources};
use std::fs;

const LOW_LIMITS: Resources = Resources { time_s: 60, cpu_s: 60, memory_mb: 20, processes: 1, files: 64, disk_mb: 20 };

/// Common imports and memory. `$write` writes 64 KiB to a file.
const PRELUDE: &str = r#"
(import "wasi_snapshot_preview1" "fd_read" (func $fd_read (param i32 i32 i32 i32) (result i32)))
(import "wasi_snapshot_preview1" "fd_write" (func $fd_write (param i32 i32 i32 i32) (result i32)))
(import "wasi_snapshot_preview1" "path_create_directory" (func $folder (param i32 i32 i32) (result i32)))
(import "wasi_snapshot_preview1" "path_open"
  (func $path_open (param i32 i32 i32 i32 i32 i64 i64 i32 i32) (result i32)))
(import "wasi_snapshot_preview1" "path_unlink_file" (func $remove (param i32 i32 i32) (result i32)))
(import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
(memory (export "memory") 2)
(func $must (param i32) (if (local.get 0) (then (call $exit (local.get 0)))))
(func $write (param $file i32)
  (i64.store (i32.const 0) (i64.const 0x1000000000000))
  (call $must (call $fd_write (local.get $file) (i32.const 0) (i32.const 1) (i32.const 8))))
"#;

impl SandboxHarness {
    async fn modules() -> Option<Self> {
        Self::of(Kind::Wasm, |_| {}).await
    }

    fn module(&self, functions: &str) -> [&'static str; 1] {
        let module = wat::parse_str(format!("(module {PRELUDE} {functions})")).unwrap();
        fs::write(self.package.folder.join("main.wasm"), module).unwrap();
        ["main.wasm"]
    }
}

#[tokio::test]
async fn a_module_reads_an_input() {
    let Some(harness) = SandboxHarness::modules().await else { return };
    let command = harness.module(
        r#"(data (i32.const 64) "slide.svs")
        (func (export "_start")
          (call $must (call $path_open (i32.const 3) (i32.const 0) (i32.const 64) (i32.const 9) (i32.const 0)
            (i64.const 2) (i64.const 0) (i32.const 0) (i32.const 12)))
          (i32.store (i32.const 0) (i32.const 128))
          (i32.store (i32.const 4) (i32.const 99))
          (call $must (call $fd_read (i32.load (i32.const 12)) (i32.const 0) (i32.const 1) (i32.const 4)))
          (call $must (call $fd_write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 8)))
          unreachable)"#,
    );
    let slide = harness.dir.path().join("slide");
    fs::write(&slide, "a slide").unwrap();
    let outcome = harness.with(&command, |task| task.inputs = vec![mount(&slide, "slide.svs").unwrap()]).await;
    assert_eq!((outcome.ended, &*outcome.stdout), (ProgramExit::Trapped, "a slide"));
    assert!(outcome.stderr.contains("unreachable"), "{}", outcome.stderr);
}

#[tokio::test]
async fn the_disk_limit_is_enforced() {
    let Some(harness) = SandboxHarness::modules().await else { return };
    // The folders are those of inputs, logs, outputs, the package and temporary files, from descriptor 3 on.
    let opened = r#"(data (i32.const 64) "large")
        (func $open (param $folder i32) (result i32)
          (call $must (call $path_open (local.get $folder) (i32.const 0) (i32.const 64) (i32.const 5) (i32.const 1)
            (i64.const 64) (i64.const 0) (i32.const 0) (i32.const 12)))
          (i32.load (i32.const 12)))"#;
    for program in [
        r#"(func (export "_start") (local $file i32)
          (local.set $file (call $open (i32.const 5)))
          (loop $again (call $write (local.get $file)) (br $again)))"#,
        // The file is unlinked while it grows.
        r#"(func (export "_start") (local $file i32)
          (local.set $file (call $open (i32.const 7)))
          (call $must (call $remove (i32.const 7) (i32.const 64) (i32.const 5)))
          (loop $again (call $write (local.get $file)) (br $again)))"#,
    ] {
        let command = harness.module(&format!("{opened} {program}"));
        let outcome = harness.with(&command, |task| task.resources = LOW_LIMITS).await;
        assert_eq!(outcome.ended, ProgramExit::Limit(ExceededLimit::Disk(20)), "{program}: {outcome:?}");
    }
}

#[tokio::test]
async fn a_module_can_be_paused_and_stopped() {
    let Some(harness) = SandboxHarness::modules().await else { return };
    let command = harness.module(r#"(func (export "_start") (loop $again (call $write (i32.const 1)) (br $again)))"#);
    let control = ProgramControl::default();
    let running = harness.execute(&command, &control, |task| task.resources = LOW_LIMITS);
    let controller = async {
        let stdout = harness.dir.path().join("stdout");
        until("it begins", || fs::metadata(&stdout).is_ok_and(|file| file.len() > 0)).await;
        control.pause();
        control.stop();
    };
    let (outcome, ()) = tokio::join!(running, controller);
    assert_eq!(outcome.unwrap().ended, ProgramExit::Stopped);
}
