//! Programs that work on slides.

use crate::harness::{MockSlide, ModuleHarness};
use microtome_wasm::ModuleExit;
use std::fs;

/// Reads a region of 4 × 2 pixels, and writes its mean colour.
const MEAN: &str = r#"
(data (i32.const 512) "{\"mean_colour\":[...,...,...]}")
(data (i32.const 600) "result.json")
(data (i32.const 620) "measured")
(func $three_digits (param $at i32) (param $number i32)
  (i32.store8 offset=0 (local.get $at) (i32.add (i32.const 48) (i32.div_u (local.get $number) (i32.const 100))))
  (i32.store8 offset=1 (local.get $at)
    (i32.add (i32.const 48) (i32.rem_u (i32.div_u (local.get $number) (i32.const 10)) (i32.const 10))))
  (i32.store8 offset=2 (local.get $at) (i32.add (i32.const 48) (i32.rem_u (local.get $number) (i32.const 10)))))
(func (export "_start") (local $colour i32) (local $at i32) (local $sum i32)
  (call $must (call $region (i32.const 0) (i32.const 0) (i64.const 10) (i64.const 20) (i32.const 4) (i32.const 2)
    (i32.const 1024)))
  (loop $colours
    (local.set $sum (i32.const 0))
    (local.set $at (local.get $colour))
    (loop $pixels
      (local.set $sum (i32.add (local.get $sum) (i32.load8_u offset=1024 (local.get $at))))
      (local.set $at (i32.add (local.get $at) (i32.const 3)))
      (br_if $pixels (i32.lt_u (local.get $at) (i32.const 24))))
    (call $three_digits (i32.add (i32.const 528) (i32.mul (local.get $colour) (i32.const 4)))
      (i32.div_u (local.get $sum) (i32.const 8)))
    (local.set $colour (i32.add (local.get $colour) (i32.const 1)))
    (br_if $colours (i32.lt_u (local.get $colour) (i32.const 3))))
  (call $write (call $open (i32.const 6) (i32.const 600) (i32.const 11) (i32.const 1) (i64.const 64))
    (i32.const 512) (i32.const 29))
  (call $progress (f64.const 1) (i32.const 620) (i32.const 8)))
"#;

#[tokio::test]
async fn a_module_computes_the_mean_colour_of_a_region() {
    let harness = ModuleHarness::new();
    let outcome = harness.run(MEAN).await;
    assert_eq!((outcome.ended, &*outcome.stderr), (ModuleExit::Code(0), ""));
    let pixels: Vec<_> = (20..22).flat_map(|y| (10..14).map(move |x| MockSlide::colour(x, y))).collect();
    let mean = [0, 1, 2].map(|colour| pixels.iter().map(|pixel| u32::from(pixel[colour])).sum::<u32>() / 8);
    let result = fs::read_to_string(harness.path("outputs/result.json")).unwrap();
    assert_eq!(result, format!(r#"{{"mean_colour":[{},{},{}]}}"#, mean[0], mean[1], mean[2]));
    assert_eq!(*harness.slide.reports.lock(), [(1.0, "measured".to_owned())]);
}

#[tokio::test]
async fn slide_metadata_is_written_only_if_it_fits() {
    let harness = ModuleHarness::new();
    let program = r#"
    (func (export "_start") (local $len i32)
      (local.set $len (call $slide (i32.const 0) (i32.const 0) (i32.const 0)))
      (if (i32.load (i32.const 64)) (then (call $exit (i32.const 1))))
      (drop (call $slide (i32.const 0) (i32.const 64) (local.get $len)))
      (call $write (i32.const 1) (i32.const 64) (local.get $len)))
    "#;
    let outcome = harness.run(program).await;
    assert_eq!((outcome.ended, &*outcome.stdout), (ModuleExit::Code(0), r#"{"width":1000,"height":1000}"#));
}

#[tokio::test]
async fn missing_inputs_and_levels_return_error_codes() {
    let harness = ModuleHarness::new();
    let region = |input: i32, level: i32| {
        format!(
            "(call $region (i32.const {input}) (i32.const {level}) (i64.const 0) (i64.const 0) (i32.const 1) (i32.const 1) \
            (i32.const 64))"
        )
    };
    for (call, code) in [
        ("(call $slide (i32.const 1) (i32.const 64) (i32.const 9))", 1),
        ("(call $slide (i32.const -1) (i32.const 64) (i32.const 9))", 1),
        (&region(1, 0), 1),
        (&region(0, 5), 3),
    ] {
        let outcome =
            harness.run(&format!("(func (export \"_start\") (call $exit (i32.sub (i32.const 0) {call})))")).await;
        assert_eq!(outcome.ended, ModuleExit::Code(code), "{call}: {outcome:?}");
    }
}

#[tokio::test]
async fn progress_is_clamped() {
    let harness = ModuleHarness::new();
    let calls = ["nan", "-1", "7"]
        .map(|number| format!("(call $progress (f64.const {number}) (i32.const 64) (i32.const 2000))"));
    let outcome = harness.run(&format!("(func (export \"_start\") {})", calls.concat())).await;
    assert_eq!(outcome.ended, ModuleExit::Code(0));
    let reports = harness.slide.reports.lock();
    assert!(reports.iter().map(|reports| reports.0).eq([0.0, 0.0, 1.0]) && reports[0].1.len() == 1024, "{reports:?}");
}
