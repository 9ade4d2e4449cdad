//! Results are byte-identical for any number of shards, and analyses can be cancelled.

use super::{merge, parts, synthetic_slide};
use crate::{Analysis, AnalysisError, Request, SlideShard, steps};
use microtome_slide::{ReadAt, Slide};
use std::{
    io,
    ops::ControlFlow,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

#[test]
fn any_number_of_shards_produces_the_same_files() {
    // Wide enough for several blocks per row.
    let (slide, _) = synthetic_slide(17_500, 1300, 5);
    for &analysis in Analysis::ALL {
        let (result, files) = merge(analysis, &slide, &parts(analysis, &slide, 1)).unwrap();
        assert_eq!(files.len(), if matches!(analysis, Analysis::Nuclei | Analysis::Ihc) { 5 } else { 3 });
        let summary: serde_json::Value = serde_json::from_slice(&files[1].1).unwrap();
        assert_eq!(summary, result);
        for count in [2, 3, 7] {
            let mut parts = parts(analysis, &slide, count);
            parts.rotate_left(1);
            parts.reverse();
            let (again, files_again) = merge(analysis, &slide, &parts).unwrap();
            assert_eq!(again, result, "{analysis:?} in {count} shards");
            assert!(files_again == files, "{analysis:?} in {count} shards");
        }
    }
}

#[test]
fn output_names_and_image_sizes_match_the_result() {
    let (slide, _) = synthetic_slide(1500, 1300, 9);
    let mut names = Vec::new();
    for &analysis in Analysis::ALL {
        assert_eq!(Analysis::from_name(analysis.name()), Some(analysis));
        let (result, files) = merge(analysis, &slide, &parts(analysis, &slide, 1)).unwrap();
        let decoded = image::load_from_memory(&files[0].1).unwrap();
        let (key, colour) = match analysis {
            Analysis::Tissue => ("mask", image::ColorType::L8),
            _ => ("overlay", image::ColorType::Rgba8),
        };
        let shape = &result[key];
        assert_eq!((Some(u64::from(decoded.width())), decoded.color()), (shape["width"].as_u64(), colour));
        assert_eq!(Some(u64::from(decoded.height())), shape["height"].as_u64());
        let covered = f64::from(decoded.width()) * shape["downsample"].as_f64().unwrap();
        assert!((1500.0..1564.0).contains(&covered), "{analysis:?}: {covered}");
        let table = String::from_utf8(files[2].1.clone()).unwrap();
        // All analyses use the same table rows.
        assert_eq!(table.lines().count(), 1 + 3 * 3, "{table}");
        assert!(table.lines().next().unwrap().starts_with(if analysis == Analysis::Ihc {
            "x,y,width,height,cells"
        } else {
            "x,y,width,height,tissue"
        }));
        assert!(table.lines().last().unwrap().starts_with("1024,1024,476,276,"), "{table}");
        assert!(result.to_string().len() < 2000);
        names.extend(files.into_iter().map(|(name, _)| name));
    }
    assert_eq!(
        names[..4],
        [
            "mask 'tissue mask.png' image/png",
            "summary 'tissue summary.json' application/json",
            "table 'tissue table.csv' text/csv",
            "overlay 'stain overlay.png' image/png"
        ]
    );
    assert_eq!(Analysis::from_name("Tissue"), None);
}

/// Counts the bytes read.
struct CountingSource(Vec<u8>, Arc<AtomicU64>);

impl ReadAt for CountingSource {
    fn len(&self) -> u64 {
        self.0.len() as u64
    }

    fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        self.1.fetch_add(buf.len() as u64, Ordering::Relaxed);
        self.0.read_exact_at(buf, offset)
    }
}

#[test]
fn a_cancelled_analysis_stops_after_the_current_block() {
    // A narrow slide of many blocks: however many threads there are, most of it is not read.
    let file = tempfile::NamedTempFile::new().unwrap();
    let options = microtome_slide::synthetic::Options { width: 500, height: 24_000, seed: 3 };
    microtome_slide::synthetic::write(file.path(), &options, &mut |_| {}).unwrap();
    let bytes = std::fs::read(file.path()).unwrap();
    let (whole, read) = (bytes.len() as u64, Arc::new(AtomicU64::new(0)));
    let slide = Slide::open(Arc::new(CountingSource(bytes, read.clone()))).unwrap();
    for &analysis in Analysis::ALL {
        let mut reported = Vec::new();
        let mut step = |done| {
            reported.push(done);
            ControlFlow::Continue(())
        };
        steps::measure(analysis, &Request::new(&slide, &std::env::temp_dir()), SlideShard::WHOLE, &mut step).unwrap();
        assert!(
            reported.is_sorted() && reported[0] == 0.0 && reported.last().unwrap() > &0.999,
            "{analysis:?}: {reported:?}"
        );
        for after in [1, reported.len().div_ceil(3), reported.len().div_ceil(2)] {
            let mut steps = 0;
            read.store(0, Ordering::Relaxed);
            let result =
                steps::measure(analysis, &Request::new(&slide, &std::env::temp_dir()), SlideShard::WHOLE, &mut |_| {
                    steps += 1;
                    if steps == after { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
                });
            assert!(matches!(result, Err(AnalysisError::Stopped)));
            assert_eq!(steps, after, "{analysis:?}");
            let read = read.load(Ordering::Relaxed);
            assert!(read < whole * 9 / 10, "{analysis:?}: read {read} of {whole} bytes");
        }
    }
}
