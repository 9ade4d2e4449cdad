//! Reads the barcodes of a new slide and checks its scan, behind the viewers.

use super::{
    PixelEngine,
    calibration::{memo_of, open_corrected},
    error,
    readability_check::printable,
};
use crate::{
    dicom_json,
    pixels::readability_check::{printable_barcode, stated_barcodes},
    storage::blobs::Blob,
};
use microtome_analysis::{CalibrationMemo, ScanCheck, check_scan, label_barcodes};
use microtome_incoming_http::dicom::attributes as tag;
use microtome_proto::{
    Problem,
    intake::{DefectKind, NumberSource, ScanDefect, ScanReport, Verdict},
};
use microtome_slide::{ReadAt, Selection, Slide, SlideError};
use std::{
    io,
    panic::{self, AssertUnwindSafe},
    sync::Arc,
};

/// The cluster state stores the report.
const AREAS_MAX: usize = 100;
const BARCODES_MAX: usize = 16;

struct YieldingReader(Arc<Blob>);

impl ReadAt for YieldingReader {
    fn len(&self) -> u64 {
        self.0.len()
    }

    fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.0.give_way();
        self.0.read_exact_at(buffer, offset)
    }
}

impl PixelEngine {
    /// # Errors
    /// Fails if this replica cannot be read now.
    pub(crate) async fn scan_report(&self, blob: Arc<Blob>) -> Result<ScanReport, Problem> {
        let latency = Arc::clone(&blob.latency);
        let id = blob.manifest().replica.material.clone();
        let size = blob.corrected_pixel_size();
        let read = move || {
            let slide = open_corrected(Arc::new(YieldingReader(Arc::clone(&blob))), &Selection::default(), size)?;
            report(&slide, &memo_of(&blob, &Selection::default(), &slide))
        };
        // A file that defeats the check must still reach its case.
        match self.scan_checker.run(latency, || panic::catch_unwind(AssertUnwindSafe(read))).await? {
            Ok(Ok(report)) => Ok(report),
            Ok(Err(SlideError::Io(cause))) if cause.kind() != io::ErrorKind::UnexpectedEof => {
                Err(error::problem(&id, &cause.into()))
            }
            _ => Ok(ScanReport::default()),
        }
    }
}

fn report(slide: &Slide, memo: &CalibrationMemo) -> Result<ScanReport, SlideError> {
    let [accession, container] = [tag::AccessionNumber, tag::ContainerIdentifier].map(|wanted| {
        let text = printable(&dicom_json::attributes(slide.dicom_instances().first()?, &[wanted]).text(wanted));
        Some(text).filter(|text| !text.is_empty())
    });
    let on_label = label_barcodes(slide).into_iter().map(|code| (NumberSource::Label, printable_barcode(&code)));
    // The inspection has recorded the first.
    let stated = stated_barcodes(slide).into_iter().skip(1).map(|code| (NumberSource::Metadata, code));
    let codes = container
        .map(|code| (NumberSource::Dicom, code))
        .into_iter()
        .chain(stated)
        .chain(on_label)
        .take(BARCODES_MAX)
        .collect();
    // What the slide says about its case counts even if its pixels defeat the check.
    let defects = match panic::catch_unwind(AssertUnwindSafe(|| check_scan(slide, memo))) {
        Ok(Err(SlideError::Io(cause))) if cause.kind() != io::ErrorKind::UnexpectedEof => return Err(cause.into()),
        Ok(Ok(Some(check))) => Some(defects(slide, check)),
        _ => None,
    };
    let verdict = defects.as_ref().map(|defects| if defects.is_empty() { Verdict::Good } else { Verdict::Look });
    Ok(ScanReport { verdict, defects: defects.unwrap_or_default(), codes, accession })
}

fn defects(slide: &Slide, check: ScanCheck) -> Vec<ScanDefect> {
    let somewhere = |areas: Vec<_>| Some(joined(areas)).filter(|areas| !areas.is_empty());
    let blurred = format!("{:.0} % of the tissue is blurred", check.blurred_share * 100.0);
    let is_stated = slide.properties().contains_key("openslide.mpp-x");
    let no_size = if is_stated { "The file states an impossible pixel size" } else { "The file states no pixel size" };
    let all = [
        (DefectKind::UnreadableTiles, "Some tiles cannot be read", somewhere(check.unreadable)),
        (DefectKind::UnreadableTiles, "The file lacks tiles in the tissue", somewhere(check.holes)),
        (DefectKind::NoTissue, "No tissue was found", check.lacks_tissue.then(Vec::new)),
        (DefectKind::Blurred, &blurred, somewhere(check.blurred)),
        (DefectKind::CutOff, "Tissue is cut off by the edge of the scan", somewhere(check.cut_off)),
        (DefectKind::PenMarks, "The slide has pen marks", somewhere(check.pen_marks)),
        (DefectKind::Stripes, "The scan has stripes", somewhere(check.stripes)),
        (DefectKind::NoPixelSize, no_size, slide.mpp().is_none().then(Vec::new)),
    ];
    all.into_iter()
        .filter_map(|(kind, text, areas)| Some(ScanDefect { kind, text: text.to_owned(), areas: areas? }))
        .collect()
}

/// Joins neighbours in a row.
fn joined(mut areas: Vec<[u64; 4]>) -> Vec<[u64; 4]> {
    areas.dedup_by(|[x, y, width, height], before| {
        let adjoins = (*x, *y, *height) == (before[0] + before[2], before[1], before[3]);
        before[2] += if adjoins { *width } else { 0 };
        adjoins
    });
    areas.truncate(AREAS_MAX);
    areas
}
