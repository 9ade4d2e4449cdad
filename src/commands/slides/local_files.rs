//! Reads local slide files without a cluster.

use crate::terminal::{DataOutput, Terminal, note};
use anyhow::{Context as _, bail};
use clap::{Args, Subcommand, ValueEnum};
use comfy_table::Cell;
use microtome_client::transfer::{failure::WrongUsage, slide_files::SlideFiles};
use microtome_slide::{
    ChannelList, FileSource, ReadAt, Selection, Slide, encode,
    redaction::{self, Identifiers},
};
use serde_json::json;
use std::{
    cell::RefCell,
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

/// JPEG encoding quality.
const QUALITY: u8 = 90;

/// Reads slides.
#[derive(Debug, Subcommand)]
pub(crate) enum SlideCommand {
    /// Show a local file's vendor, levels, tile sizes and associated images
    Show(InfoArgs),
    /// List the images and texts that may identify a patient
    Identifiers(IdentifiersArgs),
    /// Extract a tile, as the stored JPEG bytes where possible, or as PNG
    Tile(TileArgs),
    /// Extract a region, like OpenSlide's read_region
    Region(RegionArgs),
}

/// A file, and what is selected in it.
#[derive(Debug, Args)]
struct InputArgs {
    /// Slide file, or the folder of a DICOM slide
    file: PathBuf,
    /// Which image to read if the file has several, counted from 0
    #[arg(long, value_name = "INDEX")]
    image: Option<usize>,
    /// Focal plane, from 0; defaults to the middle one
    #[arg(long, value_name = "INDEX")]
    z: Option<usize>,
    /// Time point, from 0
    #[arg(long, value_name = "INDEX")]
    t: Option<usize>,
    /// Channels, each as INDEX[:RRGGBB][:MIN-MAX], such as 0,2:ff00ff:100-3000
    #[arg(long, value_name = "LIST")]
    channels: Option<ChannelList>,
}

/// Shows a slide's properties.
#[derive(Debug, Args)]
pub(crate) struct InfoArgs {
    #[command(flatten)]
    input: InputArgs,
}

/// Lists what a file reveals.
#[derive(Debug, Args)]
pub(crate) struct IdentifiersArgs {
    /// Slide file, or the folder of a DICOM slide
    file: PathBuf,
}

/// Extracts a tile.
#[derive(Debug, Args)]
pub(crate) struct TileArgs {
    #[command(flatten)]
    input: InputArgs,
    /// Pyramid level; 0 is the full resolution
    level: usize,
    /// Tile column
    column: u32,
    /// Tile row
    row: u32,
    /// Output file, or '-' for standard output; a name ending in .png selects PNG
    #[arg(short, long, value_name = "FILE")]
    output: PathBuf,
}

/// Extracts a region.
#[derive(Debug, Args)]
pub(crate) struct RegionArgs {
    #[command(flatten)]
    input: InputArgs,
    /// Left edge in pixels of level 0
    #[arg(allow_negative_numbers = true)]
    x: i64,
    /// Top edge in pixels of level 0
    #[arg(allow_negative_numbers = true)]
    y: i64,
    /// Pyramid level; 0 is the full resolution
    level: usize,
    /// Width in pixels of the level
    width: u32,
    /// Height in pixels of the level
    height: u32,
    /// Output format; by default inferred from the file extension
    #[arg(long, value_enum)]
    format: Option<FormatArg>,
    /// Bits per sample; 16 gives the stored values of the channels instead of colours
    #[arg(long, value_enum)]
    bits: Option<BitsArg>,
    /// Output file, or '-' for standard output
    #[arg(short, long, value_name = "FILE")]
    output: PathBuf,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum FormatArg {
    Png,
    Jpg,
    /// Samples in row-major order, little-endian
    Raw,
    /// Always with 16 bits
    Tiff,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum BitsArg {
    #[value(name = "8")]
    Eight,
    #[value(name = "16")]
    Sixteen,
}

pub(crate) fn run(terminal: Terminal, command: SlideCommand) -> anyhow::Result<()> {
    match command {
        SlideCommand::Show(options) => info(terminal, &options),
        SlideCommand::Identifiers(options) => identifiers(terminal, &options.file),
        SlideCommand::Tile(options) => tile(terminal, &options),
        SlideCommand::Region(options) => region(terminal, &options),
    }
}

fn open(InputArgs { file, image, z, t, channels }: &InputArgs) -> anyhow::Result<(Slide, Arc<dyn ReadAt>)> {
    let source = source(file)?;
    let selection = Selection { image: *image, z: *z, t: *t, channels: channels.clone() };
    Ok((Slide::open_selection(Arc::clone(&source), &selection).with_context(|| file.display().to_string())?, source))
}

fn source(file: &Path) -> anyhow::Result<Arc<dyn ReadAt>> {
    let remark = RefCell::new(None);
    let source: Arc<dyn ReadAt> = match SlideFiles::find(file, &|text| *remark.borrow_mut() = Some(text.to_owned()))? {
        Some(slide) => slide.for_reading(),
        None if file.is_dir() => bail!(remark.take().unwrap_or_else(|| format!(
            "{} is a folder, but not that of one DICOM series or OME-Zarr: name a slide inside it",
            file.display()
        ))),
        None => Arc::new(FileSource::open(file).with_context(|| file.display().to_string())?),
    };
    // A refusal gives its own reason.
    if let Some(remark) = remark.take().filter(|_| Slide::open(Arc::clone(&source)).is_ok()) {
        note(&remark);
    }
    Ok(source)
}

fn identifiers(terminal: Terminal, file: &Path) -> anyhow::Result<()> {
    const SHOWN_CHARS_MAX: usize = 100;
    let Identifiers { found, no_overlay } =
        redaction::identifiers(&source(file)?).with_context(|| file.display().to_string())?;
    let doubt = Slide::open(source(file)?)?.doubt_about_tissue();
    if terminal.json {
        let found: Vec<_> = found.iter().map(|found| json!({ "name": found.name, "value": found.value })).collect();
        return terminal.document(&json!({ "identifiers": found, "tiles_only": no_overlay, "withheld": doubt }));
    }
    let shown =
        |text: &str| Cell::new(text.chars().take(SHOWN_CHARS_MAX).collect::<String>().replace(char::is_control, " "));
    terminal.table(
        &["NAME", "VALUE"],
        found.iter().map(|found| vec![shown(&found.name), shown(&found.value)]).collect(),
        &[],
    )?;
    if let Some(doubt) = doubt {
        note(&format!("a share that hides anything does not give out this file, because {doubt}"));
        return Ok(());
    }
    note(&no_overlay.map_or_else(
        || {
            "'microtome shares add --hide identifiers' gives this file out without its name and identifying values. \
             The technical part of a header and a thumbnail of the tissue may stay"
                .to_owned()
        },
        |why| format!("the file may reveal more. A share that hides anything gives out only its tiles, because {why}"),
    ));
    Ok(())
}

fn info(terminal: Terminal, options: &InfoArgs) -> anyhow::Result<()> {
    let (slide, _) = open(&options.input)?;
    let first = slide.levels().first().context("the slide has no level")?;
    if terminal.json {
        let level = |level: &microtome_slide::Level| {
            json!({
                "width": level.width, "height": level.height, "downsample": level.downsample,
                "tile_width": level.tile_width, "tile_height": level.tile_height,
                "columns": level.columns, "rows": level.rows,
                "compression": level.compression.to_string(), "native": level.native,
            })
        };
        let image = |image: &microtome_slide::Associated| json!({ "name": image.name, "width": image.width, "height": image.height });
        let listed = |image: &microtome_slide::Image| json!({ "name": image.name, "width": image.width, "height": image.height });
        let axis = |axis: microtome_slide::Axis| json!({ "count": axis.count, "index": axis.index });
        let channel = |channel: &microtome_slide::Channel| {
            json!({
                "name": channel.name, "bits": channel.bits, "shown": channel.shown,
                "color": hex::encode(channel.color), "min": channel.min, "max": channel.max,
            })
        };
        return terminal.document(&json!({
            "images": slide.images().iter().map(listed).collect::<Vec<_>>(), "image": slide.image(),
            "z": axis(slide.focal_planes()), "t": axis(slide.time_points()),
            "channels": slide.channels().iter().map(channel).collect::<Vec<_>>(), "warnings": slide.warnings(),
            "vendor": slide.vendor(), "width": first.width, "height": first.height,
            "mpp_x": slide.mpp().map(|mpp| mpp.0), "mpp_y": slide.mpp().map(|mpp| mpp.1),
            "objective_power": slide.objective_power(),
            "levels": slide.levels().iter().map(level).collect::<Vec<_>>(),
            "associated": slide.associated().iter().map(image).collect::<Vec<_>>(),
            "properties": slide.properties(),
        }));
    }
    let mut pairs = vec![("vendor", slide.vendor().to_owned())];
    pairs.push(("size", format!("{} × {} pixels", first.width, first.height)));
    pairs.extend(slide.mpp().map(|(x, y)| ("resolution", format!("{x} × {y} µm per pixel"))));
    pairs.extend(slide.objective_power().map(|power| ("objective", format!("{power} ×"))));
    for image in slide.associated() {
        pairs.push(("associated", format!("{}, {} × {}", image.name, image.width, image.height)));
    }
    for (index, image) in slide.images().iter().enumerate().filter(|_| slide.images().len() > 1) {
        pairs.push(("image", format!("{index}: {} × {} {}", image.width, image.height, image.name.escape_debug())));
    }
    for (name, axis) in [("focal planes", slide.focal_planes()), ("time points", slide.time_points())] {
        pairs.extend((axis.count > 1).then(|| (name, format!("0 to {}, {} is selected", axis.count - 1, axis.index))));
    }
    for (index, microtome_slide::Channel { name, bits, color, min, max, .. }) in slide.channels().iter().enumerate() {
        pairs.push((
            "channel",
            format!("{index}:{}:{min}-{max}, {bits} bits {}", hex::encode(color), name.escape_debug()),
        ));
    }
    pairs.extend(slide.warnings().into_iter().map(|warning| ("warning", warning)));
    terminal.pairs(&pairs)?;
    terminal.line("")?;
    let row = |(index, level): (usize, &microtome_slide::Level)| {
        vec![
            Cell::new(index),
            Cell::new(format!("{} × {}", level.width, level.height)),
            Cell::new(format!("{:.2}", level.downsample)),
            Cell::new(format!("{} × {}", level.tile_width, level.tile_height)),
            Cell::new(format!("{} × {}", level.columns, level.rows)),
            Cell::new(level.compression),
            Cell::new(if level.native { "native" } else { "rendered" }),
        ]
    };
    let rows = slide.levels().iter().enumerate().map(row).collect();
    terminal.table(&["LEVEL", "PIXELS", "DOWNSAMPLE", "TILE", "TILES", "COMPRESSION", "SERVED"], rows, &[0, 1, 2, 3, 4])
}

fn tile(terminal: Terminal, options: &TileArgs) -> anyhow::Result<()> {
    let (slide, source) = open(&options.input)?;
    let decoded = extension(&options.output) == "png";
    let mut bytes = Vec::new();
    let native = !decoded && slide.native_tile(&*source, options.level, options.column, options.row, &mut bytes)?;
    if !native {
        let pixels = slide.tile(options.level, options.column, options.row)?;
        bytes = if decoded { encode::png(&pixels)? } else { encode::jpeg(&pixels, QUALITY)? };
    }
    write(&options.output, &bytes)?;
    print_result(terminal, &options.output, &json!({ "path": options.output, "bytes": bytes.len(), "native": native }))
}

fn region(terminal: Terminal, options: &RegionArgs) -> anyhow::Result<()> {
    let format = match (options.format, extension(&options.output).as_str()) {
        (Some(format), _) => format,
        (None, "png") => FormatArg::Png,
        (None, "jpg" | "jpeg") => FormatArg::Jpg,
        (None, "raw" | "rgb") => FormatArg::Raw,
        (None, "tif" | "tiff") => FormatArg::Tiff,
        (None, _) => {
            return Err(
                WrongUsage("cannot infer the output format: pass --format png, jpg, raw or tiff".to_owned()).into()
            );
        }
    };
    let (slide, _) = open(&options.input)?;
    let RegionArgs { x, y, level, width, height, .. } = *options;
    let (pixels, samples) = (|| slide.region(x, y, level, width, height), || slide.samples(x, y, level, width, height));
    let bytes = match (format, options.bits) {
        (FormatArg::Png, None | Some(BitsArg::Eight)) => encode::png(&pixels()?)?,
        (FormatArg::Jpg, None | Some(BitsArg::Eight)) => encode::jpeg(&pixels()?, QUALITY)?,
        (FormatArg::Raw, None | Some(BitsArg::Eight)) => pixels()?.data,
        (FormatArg::Png, Some(BitsArg::Sixteen)) => encode::png_samples(&samples()?)?,
        (FormatArg::Raw, Some(BitsArg::Sixteen)) => samples()?.to_le_bytes(),
        (FormatArg::Tiff, None | Some(BitsArg::Sixteen)) => encode::tiff_samples(&samples()?)?,
        _ => return Err(WrongUsage("jpg has only 8 bits and tiff only 16: pass --format png or raw".to_owned()).into()),
    };
    write(&options.output, &bytes)?;
    print_result(terminal, &options.output, &json!({ "path": options.output, "bytes": bytes.len() }))
}

fn extension(path: &Path) -> String {
    path.extension().unwrap_or_default().to_string_lossy().to_ascii_lowercase()
}

fn is_stdout(path: &Path) -> bool {
    path == Path::new("-")
}

fn write(path: &Path, bytes: &[u8]) -> anyhow::Result<()> {
    if is_stdout(path) {
        return DataOutput::new().write(bytes);
    }
    fs::write(path, bytes).with_context(|| format!("cannot write {}", path.display()))
}

/// Prints the result, unless the image itself went to standard output.
fn print_result(terminal: Terminal, path: &Path, result: &serde_json::Value) -> anyhow::Result<()> {
    match (terminal.json, is_stdout(path)) {
        (_, true) => Ok(()),
        (true, false) => terminal.document(result),
        (false, false) => terminal.data(&path.display().to_string()),
    }
}
