//! Tests pausing and stopping.

use crate::bench::{Bench, until};
use microtome_wasm::{Control, Ended};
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
    let bench = Bench::new();
    let control = Control::default();
    let mut task = bench.task(BUSY);
    task.resources.time_s = 2;
    let said = || bench.slide.told.lock().len();
    let turning = async {
        until("it begins", || said() > 0).await;
        control.pause();
        let (mut before, mut since) = (said(), Instant::now());
        // Longer than the time limit.
        until("it is paused", || {
            if said() != before {
                (before, since) = (said(), Instant::now());
            }
            since.elapsed() > Duration::from_secs(3)
        })
        .await;
        fs::write(bench.path("outputs/enough"), "").unwrap();
        control.resume();
    };
    let (came, ()) = tokio::join!(bench.carry_out(task, &control), turning);
    assert_eq!(came.unwrap().ended, Ended::Code(0));
}

#[tokio::test]
async fn a_stop_is_final() {
    let bench = Bench::new();
    let control = Control::default();
    let turning = async {
        until("it begins", || !bench.slide.told.lock().is_empty()).await;
        control.pause();
        // Stopping also works while paused.
        control.stop();
        control.resume();
    };
    let (came, ()) = tokio::join!(bench.carry_out(bench.task(BUSY), &control), turning);
    assert_eq!(came.unwrap().ended, Ended::Stopped);
    bench.slide.told.lock().clear();
    assert_eq!(bench.carry_out(bench.task(BUSY), &control).await.unwrap().ended, Ended::Stopped);
    assert!(bench.slide.told.lock().is_empty(), "it does not start any more");
}

#[tokio::test]
async fn dropping_the_future_stops_the_module() {
    let (bench, control) = (Bench::new(), Control::default());
    tokio::select! {
        came = bench.carry_out(bench.task(BUSY), &control) => panic!("{came:?}"),
        () = until("it begins", || !bench.slide.told.lock().is_empty()) => {}
    }
    until("it is ended", || Arc::strong_count(&bench.slide) == 1).await;
}
