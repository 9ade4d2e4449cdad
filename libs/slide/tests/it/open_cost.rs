//! Opening a slide of any size reads kilobytes, and fetching a tile reads little more than the tile.

use crate::common::{
    FILES, JPEG, LZW, TiffImage, TiffKind, TileLayout, Value, image, memory_and_cpu_usage::cost, pixels,
    real_slide_files,
};
use microtome_slide::{FileSource, ReadAt, Slide};
use std::{
    collections::BTreeMap,
    io::{self, Seek as _, Write as _},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

/// Counts the reads and bytes of a source.
struct CountingSource<S> {
    source: S,
    bytes: AtomicU64,
    reads: AtomicU64,
}

impl<S> CountingSource<S> {
    fn new(source: S) -> Arc<Self> {
        Arc::new(Self { source, bytes: AtomicU64::new(0), reads: AtomicU64::new(0) })
    }

    fn take(&self) -> (u64, u64) {
        (self.bytes.swap(0, Ordering::Relaxed), self.reads.swap(0, Ordering::Relaxed))
    }
}

impl<S: ReadAt> ReadAt for CountingSource<S> {
    fn len(&self) -> u64 {
        self.source.len()
    }

    fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        self.bytes.fetch_add(buf.len() as u64, Ordering::Relaxed);
        self.reads.fetch_add(1, Ordering::Relaxed);
        self.source.read_exact_at(buf, offset)
    }
}

/// A large file that is zero except for `parts`.
struct SparseSource {
    len: u64,
    parts: BTreeMap<u64, Vec<u8>>,
}

impl ReadAt for SparseSource {
    fn len(&self) -> u64 {
        self.len
    }

    fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        if offset.checked_add(buf.len() as u64).is_none_or(|end| end > self.len) {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        buf.fill(0);
        for (&start, part) in &self.parts {
            for (index, byte) in part.iter().enumerate() {
                if let Some(at) = (start + index as u64).checked_sub(offset).filter(|&at| at < buf.len() as u64) {
                    buf[at as usize] = *byte;
                }
            }
        }
        Ok(())
    }
}

const SIDE: u64 = 240;
const COLUMNS: u64 = 1200;
const ROWS: u64 = 1000;

/// Builds a BigTIFF with 1.2 million tiles: 24 GB of tile data followed by 19 MB of tables.
fn huge() -> SparseSource {
    let file = TiffKind { big_endian: false, big: true };
    let (tables, tile) = pixels::jpeg_tile(&pixels::picture(SIDE as u32, SIDE as u32), false);
    let stride = 20_000;
    let mut parts = BTreeMap::new();
    let tables_at = 16 + COLUMNS * ROWS * stride;
    let lens_at = tables_at + COLUMNS * ROWS * 8;
    let directory_at = lens_at + COLUMNS * ROWS * 8;
    // Only the last tile and its table entries exist.
    let last = COLUMNS * ROWS - 1;
    parts.insert(tables_at + last * 8, (16 + last * stride).to_le_bytes().to_vec());
    parts.insert(lens_at + last * 8, (tile.len() as u64).to_le_bytes().to_vec());
    parts.insert(16 + last * stride, tile);
    parts.insert(0, file.header(directory_at));

    let short = |value| Value::Short(vec![value]);
    let image = TiffImage::default()
        .with(256, Value::Long(vec![(SIDE * COLUMNS) as u32]))
        .with(257, Value::Long(vec![(SIDE * ROWS) as u32]))
        .with(258, Value::Short(vec![8; 3]))
        .with(259, short(JPEG))
        .with(262, short(2))
        .with(277, short(3))
        .with(322, Value::Long(vec![SIDE as u32]))
        .with(323, Value::Long(vec![SIDE as u32]))
        .with(324, Value::Offset(vec![0, 0]))
        .with(325, Value::Offset(vec![0, 0]))
        .with(347, Value::Bytes(tables))
        .described("Aperio Image Library|MPP = 0.25");
    let mut directory = file.directory(&image.fields, directory_at, 0);
    // The tables are too long for the helper, so patch in their counts and offsets.
    for (tag, at) in [(324u16, tables_at), (325, lens_at)] {
        let entry = (8..directory.len()).step_by(20).find(|&at| directory[at..at + 2] == tag.to_le_bytes()).unwrap();
        directory[entry + 4..entry + 12].copy_from_slice(&(COLUMNS * ROWS).to_le_bytes());
        directory[entry + 12..entry + 20].copy_from_slice(&at.to_le_bytes());
    }
    let len = directory_at + directory.len() as u64;
    parts.insert(directory_at, directory);
    SparseSource { len, parts }
}

#[test]
fn a_slide_of_24_gb_opens_with_a_few_small_reads() {
    let source = CountingSource::new(huge());
    assert!(source.len() > 24_000_000_000);
    let slide = Slide::open(source.clone()).unwrap();
    let (bytes, reads) = source.take();
    eprintln!("opened with {reads} reads of {bytes} bytes");
    assert!(bytes < 8 << 10 && reads < 60, "{reads} reads of {bytes} bytes");
    assert_eq!(slide.levels()[0].columns, COLUMNS as u32);

    let mut out = Vec::new();
    let (column, row) = (COLUMNS as u32 - 1, ROWS as u32 - 1);
    assert!(slide.native_tile(&*source, 0, column, row, &mut out).unwrap());
    let (bytes, reads) = source.take();
    assert!(reads == 3 && bytes < out.len() as u64 + 16, "{reads} reads of {bytes} bytes for {}", out.len());
    let off = pixels::difference(&slide.tile(0, column, row).unwrap(), &pixels::picture(SIDE as u32, SIDE as u32));
    assert!(off < 2.0, "{off}");
}

#[test]
#[ignore = "needs real slides"]
fn a_real_slide_opens_with_kilobytes() {
    let Some(folder) = real_slide_files::folder() else { return };
    let source = CountingSource::new(FileSource::open(folder.join("CMU-1-Small-Region.svs")).unwrap());
    let slide = Slide::open(source.clone()).unwrap();
    let (bytes, reads) = source.take();
    eprintln!("opened with {reads} reads of {bytes} bytes");
    assert!(bytes < 8 << 10 && reads < 150, "{reads} reads of {bytes} bytes");
    assert_eq!(slide.levels().len(), 1);
}

/// Uses a sparse file on disk whose tables alone are 19 MB.
#[test]
fn a_sparse_file_of_24_gb_opens_and_serves_a_tile_quickly() {
    let sparse = huge();
    let mut file = tempfile::NamedTempFile::new().unwrap();
    file.as_file().set_len(sparse.len).unwrap();
    for (&at, part) in &sparse.parts {
        file.seek(io::SeekFrom::Start(at)).unwrap();
        file.write_all(part).unwrap();
    }
    let source = CountingSource::new(FileSource::open(file.path()).unwrap());
    let mut out = Vec::new();
    let (slide, opened) = cost(|| Slide::open(source.clone()).unwrap());
    let (_, first) = cost(|| slide.native_tile(&*source, 0, COLUMNS as u32 - 1, ROWS as u32 - 1, &mut out).unwrap());
    let ((bytes, reads), time) = (source.take(), opened.time + first.time);
    eprintln!(
        "opened and a tile cut in {time:?} with {reads} reads of {bytes} bytes; the slide holds {} bytes",
        opened.retained
    );
    assert!(bytes < out.len() as u64 + (4 << 10) && reads < 60, "{reads} reads of {bytes} bytes for {}", out.len());
    assert!(time.as_millis() < 20, "{time:?}");
}

const EACH_MAX: u64 = 15_000;

/// Nodes cache open slides, so ten thousand with typical scanner metadata must use little memory.
#[test]
fn ten_thousand_slides_stay_open_in_less_than_150_mb() {
    let strips = |name: &str| image(FILES[0], &pixels::picture(12, 9), TileLayout::strips(LZW, 4)).described(name);
    let level = |side: u32| {
        let image = image(FILES[0], &pixels::picture(side, side), TileLayout::tiles(JPEG, 16));
        image.described(&format!("Aperio Image Library v12.0.15\r\n{}", "|Key of some length = a value".repeat(30)))
    };
    let pyramid = [
        level(96),
        strips("Aperio\nthumbnail"),
        level(48),
        level(24),
        strips("Aperio\nlabel"),
        strips("Aperio\nmacro"),
    ];
    let source = Arc::new(FILES[0].write(&pyramid));
    let (slides, usage) = cost(|| (0..10_000).map(|_| Slide::open(source.clone()).unwrap()).collect::<Vec<_>>());
    eprintln!("an open slide holds {} bytes", usage.retained / 10_000);
    assert_eq!((slides.len(), slides[9_999].levels().len(), slides[0].associated().len()), (10_000, 3, 3));
    assert!(usage.retained < 10_000 * EACH_MAX, "{} bytes each", usage.retained / 10_000);

    // The huge slide uses no more, because its tables stay in the file.
    let source = Arc::new(huge());
    let (_slide, huge) = cost(|| Slide::open(source.clone()).unwrap());
    eprintln!("the 24 GB slide holds {} bytes", huge.retained);
    assert!(huge.retained < EACH_MAX, "{} bytes", huge.retained);
}

#[test]
#[ignore = "needs real slides"]
fn an_open_real_slide_holds_little_memory() {
    let Some(folder) = real_slide_files::folder() else { return };
    let (_slide, real) =
        cost(|| Slide::open(real_slide_files::source(&folder.join("CMU-1-Small-Region.svs"))).unwrap());
    eprintln!("a real slide holds {} bytes", real.retained);
    assert!(real.retained < EACH_MAX, "{} bytes", real.retained);
}
