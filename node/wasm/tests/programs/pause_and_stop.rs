//! Tests pausing and stopping.

use crate::harness::{ModuleHarness, until};
use microtome_wasm::{ModuleExit, ProgramControl};
use std::{
    fs,
    sync::Arc,
    time::{Duration, Instant},
};

/// Reports progress in a loop until a file appears.
const BUSY: &str = r#"
(data (i32.const 64) "enough")
(func (export "_start")
  (loop $again
    (call $progress (f64.const 0) (i32.const 64) (i32.const 0))
    (br_if $again (call $path_open (i32.const 6) (i32.const 0) (i32.const 64) (i32.const 6) (i32.const 0) (i64.const 2)
      (i64.const 0) (i32.const 0) (i32.const 12)))))
"#;

#[tokio::test]
async fn a_pause_does_not_count_towards_the_time_limit() {
    let harness = ModuleHarness::new();
    let control = ProgramControl::default();
    let mut task = harness.task(BUSY);
    task.resources.time_s = 2;
    let report_count = || harness.slide.reports.lock().len();
    let controller = async {
        until("it begins", || report_count() > 0).await;
        control.pause();
        let (mut before, mut since) = (report_count(), Instant::now());
        // Longer than the time limit.
        until("it is paused", || {
            if report_count() != before {
                (before, since) = (report_count(), Instant::now());
            }
            since.elapsed() > Duration::from_secs(3)
        })
        .await;
        fs::write(harness.path("outputs/enough"), "").unwrap();
        control.resume();
    };
    let (outcome, ()) = tokio::join!(harness.execute(task, &control), controller);
    assert_eq!(outcome.unwrap().ended, ModuleExit::Code(0));
}

#[tokio::test]
async fn a_stop_is_final() {
    let harness = ModuleHarness::new();
    let control = ProgramControl::default();
    let controller = async {
        until("it begins", || !harness.slide.reports.lock().is_empty()).await;
        control.pause();
        // Stopping also works while paused.
        control.stop();
        control.resume();
    };
    let (outcome, ()) = tokio::join!(harness.execute(harness.task(BUSY), &control), controller);
    assert_eq!(outcome.unwrap().ended, ModuleExit::Stopped);
    harness.slide.reports.lock().clear();
    assert_eq!(harness.execute(harness.task(BUSY), &control).await.unwrap().ended, ModuleExit::Stopped);
    assert!(harness.slide.reports.lock().is_empty(), "it does not start any more");
}

#[tokio::test]
async fn dropping_the_future_stops_the_module() {
    let (harness, control) = (ModuleHarness::new(), ProgramControl::default());
    tokio::select! {
        came = harness.execute(harness.task(BUSY), &control) => panic!("{came:?}"),
        () = until("it begins", || !harness.slide.reports.lock().is_empty()) => {}
    }
    until("it is ended", || Arc::strong_count(&harness.slide) == 1).await;
}
