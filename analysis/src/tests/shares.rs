//! Results are byte-identical for any number of shards, and analyses can be cancelled.

use super::{conclude, drawn, parts};
use crate::{Analysis, AnalysisError, Share};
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
    let (slide, _) = drawn(17_500, 1300, 5);
    for &analysis in Analysis::ALL {
        let (result, files) = conclude(analysis, &slide, &parts(analysis, &slide, 1)).unwrap();
        assert_eq!(files.len(), 3);
        let summary: serde_json::Value = serde_json::from_slice(&files[1].1).unwrap();
        assert_eq!(summary, result);
        for count in [2, 3, 7] {
            let mut parts = parts(analysis, &slide, count);
            parts.rotate_left(1);
            parts.reverse();
            let (again, files_again) = conclude(analysis, &slide, &parts).unwrap();
            assert_eq!(again, result, "{analysis:?} in {count} shards");
            assert!(files_again == files, "{analysis:?} in {count} shards");
        }
    }
}

#[test]
fn output_names_and_image_sizes_match_the_result() {
    let (slide, _) = drawn(1500, 1300, 9);
    let mut names = Vec::new();
    for &analysis in Analysis::ALL {
        assert_eq!(Analysis::named(analysis.name()), Some(analysis));
        let (result, files) = conclude(analysis, &slide, &parts(analysis, &slide, 1)).unwrap();
        let picture = image::load_from_memory(&files[0].1).unwrap();
        let (key, colour) = match analysis {
            Analysis::Tissue => ("mask", image::ColorType::L8),
            _ => ("overlay", image::ColorType::Rgba8),
        };
        let shape = &result[key];
        assert_eq!((Some(u64::from(picture.width())), picture.color()), (shape["width"].as_u64(), colour));
        assert_eq!(Some(u64::from(picture.height())), shape["height"].as_u64());
        let covered = f64::from(picture.width()) * shape["downsample"].as_f64().unwrap();
        assert!((1500.0..1564.0).contains(&covered), "{analysis:?}: {covered}");
        let table = String::from_utf8(files[2].1.clone()).unwrap();
        // All analyses use the same table rows.
        assert_eq!(table.lines().count(), 1 + 3 * 3, "{table}");
        assert!(table.lines().next().unwrap().starts_with("x,y,width,height,tissue"));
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
    assert_eq!(Analysis::named("Tissue"), None);
}

/// Counts the bytes read.
struct Counted(Vec<u8>, Arc<AtomicU64>);

impl ReadAt for Counted {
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
    let slide = Slide::open(Arc::new(Counted(bytes, read.clone()))).unwrap();
    for &analysis in Analysis::ALL {
        let mut heard = Vec::new();
        let mut step = |done| {
            heard.push(done);
            ControlFlow::Continue(())
        };
        analysis.measure(&slide, Share::WHOLE, &mut step).unwrap();
        assert!(heard.is_sorted() && heard[0] == 0.0 && heard.last().unwrap() > &0.999, "{analysis:?}: {heard:?}");
        for after in [1, heard.len().div_ceil(3), heard.len().div_ceil(2)] {
            let mut steps = 0;
            read.store(0, Ordering::Relaxed);
            let result = analysis.measure(&slide, Share::WHOLE, &mut |_| {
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
