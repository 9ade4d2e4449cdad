//! Tests resource limits and traps.

use crate::harness::ModuleHarness;
use microtome_proto::pipeline::Resources;
use microtome_wasm::{ModuleExit, ModuleLimit};
use std::{
    fs::File,
    io::{self, Read as _},
    os::fd::OwnedFd,
    thread,
};

const ENDLESS: &str = r#"(func (export "_start") (loop $again (br $again)))"#;
/// Waits for an hour.
const ASLEEP: &str = r#"
(func (export "_start")
  (i32.store (i32.const 80) (i32.const 1))
  (i64.store (i32.const 88) (i64.const 3600000000000))
  (call $must (call $poll_oneoff (i32.const 64) (i32.const 128) (i32.const 1) (i32.const 0))))
"#;
#[tokio::test]
async fn an_endless_loop_hits_the_cpu_and_time_limits() {
    let harness = ModuleHarness::new();
    let outcome = harness.with(ENDLESS, |task| task.resources.cpu_s = 1).await;
    assert_eq!(outcome.ended, ModuleExit::Limit(ModuleLimit::Cpu));
    let outcome = harness.with(ENDLESS, |task| task.resources.time_s = 1).await;
    assert_eq!(outcome.ended, ModuleExit::Limit(ModuleLimit::Time));
}

#[tokio::test]
async fn a_sleeping_module_hits_the_time_limit() {
    let harness = ModuleHarness::new();
    let outcome =
        harness.with(ASLEEP, |task| task.resources = Resources { time_s: 1, cpu_s: 1, ..task.resources }).await;
    assert_eq!(outcome.ended, ModuleExit::Limit(ModuleLimit::Time), "{outcome:?}");
}

#[tokio::test]
async fn the_memory_limit_is_enforced() {
    let harness = ModuleHarness::new();
    for program in [
        r#"(func (export "_start") (loop $again (drop (memory.grow (i32.const 16))) (br $again)))"#,
        r#"(func (export "_start") (drop (memory.grow (i32.const 60000))))"#,
        r#"(table $all 0 funcref)
        (func (export "_start") (drop (table.grow $all (ref.null func) (i32.const 3000000))))"#,
        // The initial size is too large.
        r#"(table $all 3000000 funcref) (func (export "_start"))"#,
    ] {
        let outcome = harness.run(program).await;
        assert_eq!(outcome.ended, ModuleExit::Limit(ModuleLimit::Memory), "{program}: {outcome:?}");
    }
    // Exceeding the module's own maximum only fails the instruction.
    let program = r#"(table $all 0 9 funcref)
        (func (export "_start")
          (call $exit (i32.eq (i32.const -1) (table.grow $all (ref.null func) (i32.const 3000000)))))"#;
    assert_eq!(harness.run(program).await.ended, ModuleExit::Code(1));
}

#[tokio::test]
async fn traps_are_reported_with_their_cause() {
    let harness = ModuleHarness::new();
    for (program, why) in [
        (r#"(func (export "_start") unreachable)"#, "unreachable"),
        (r#"(func $deeper (export "_start") (call $deeper) (call $deeper))"#, "call stack exhausted"),
        (r#"(func (export "_start") (drop (i32.load (i32.const 131072))))"#, "out of bounds memory access"),
        (r#"(func (export "_start") (drop (i32.div_u (i32.const 1) (i32.const 0))))"#, "divide by zero"),
        // At the very start, before the program itself.
        (r#"(func $first unreachable) (start $first) (func (export "_start"))"#, "unreachable"),
    ] {
        let outcome = harness.run(program).await;
        assert!(outcome.ended == ModuleExit::Trapped && outcome.stderr.contains(why), "{program}: {outcome:?}");
    }
}

#[tokio::test]
async fn out_of_bounds_pointers_trap() {
    let harness = ModuleHarness::new();
    let region = |width: i32, height: i32, out: i32| {
        format!(
            "(call $region (i32.const 0) (i32.const 0) (i64.const 0) (i64.const 0) (i32.const {width}) (i32.const {height}) \
            (i32.const {out}))"
        )
    };
    for call in [
        "(call $slide (i32.const 0) (i32.const 131072) (i32.const 1))",
        "(call $slide (i32.const 0) (i32.const 64) (i32.const -1))",
        &region(1, 1, 131_070),
        &region(1, 1, -1),
        // The size overflows.
        &region(-1, -1, 64),
        "(i32.const 0) (call $progress (f64.const 0) (i32.const -8) (i32.const 16))",
    ] {
        let outcome = harness.run(&format!("(func (export \"_start\") {call} drop)")).await;
        assert!(
            outcome.ended == ModuleExit::Trapped && outcome.stderr.contains("outside its memory"),
            "{call}: {outcome:?}"
        );
    }
    assert!(harness.slide.reports.lock().is_empty());
}

#[tokio::test]
async fn the_exit_code_is_reported() {
    let outcome = ModuleHarness::new().run(r#"(func (export "_start") (call $exit (i32.const 3)))"#).await;
    assert_eq!((outcome.ended, &*outcome.stderr), (ModuleExit::Code(3), ""));
}

#[tokio::test]
async fn a_module_can_write_100_mb_of_output() {
    let (mut reader, stdout) = io::pipe().unwrap();
    let counted = thread::spawn(move || {
        let (mut count, mut piece) = (0, vec![0; 64 << 10]);
        while let len @ 1.. = reader.read(&mut piece).unwrap() {
            count += len;
        }
        count
    });
    let program = r#"
    (func (export "_start") (local $times i32)
      (loop $again
        (call $write (i32.const 1) (i32.const 64) (i32.const 100000))
        (local.set $times (i32.add (local.get $times) (i32.const 1)))
        (br_if $again (i32.lt_u (local.get $times) (i32.const 1000)))))
    "#;
    let outcome = ModuleHarness::new().with(program, |task| task.stdout = File::from(OwnedFd::from(stdout))).await;
    assert_eq!((outcome.ended, counted.join().unwrap()), (ModuleExit::Code(0), 100_000_000));
}

#[tokio::test]
async fn the_open_file_limit_is_enforced() {
    let program = r#"
    (data (i32.const 64) "slide.svs")
    (func (export "_start")
      (loop $again (drop (call $open (i32.const 5) (i32.const 64) (i32.const 9) (i32.const 0) (i64.const 2))) (br $again)))
    "#;
    let outcome = ModuleHarness::new().run(program).await;
    assert!(outcome.ended == ModuleExit::Trapped && outcome.stderr.contains("too many files"), "{outcome:?}");
}
