//! Reads tiles and regions from whole-slide image files.
//!
//! [`Slide`] is the entry point, and a [`Selection`] chooses among a file's images, focal planes and channels.
//! [`deep_zoom`] and [`iiif`](mod@iiif) re-tile a slide for viewers, [`icc`] converts
//! colours to sRGB, [`encode`] writes JPEG and PNG, and [`redaction`] hides what identifies a patient.
//!
//! Internally, a [`ReadAt`] supplies bytes, `tiff` parses directories, `archive` lists a slide's files, `vendor` decides which images are levels and
//! which are associated images, `raster` locates a tile, and `jpeg` or `codec` decodes it.
//!
//! The crate uses no network, async runtime or clock, and of our crates only `text`. Reading starts no threads. Threads
//! share one process-wide `decoded_piece_cache` of images that are expensive to decode.
//!
//! Files are untrusted. Every count, offset and length is checked against the file size or a limit (see `limits`)
//! before it sizes an allocation. `libs/slide/.fuzz` tests this, and `cargo xtask agree` compares pixels, levels and
//! properties with OpenSlide.
#![warn(missing_docs)]
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod archive;
mod channels;
mod codec;
mod decoded_piece_cache;
pub mod deep_zoom;
pub mod dicom;
mod edge_interpolation;
pub mod encode;
mod error;
mod file_part;
mod grid;
pub mod icc;
pub mod iiif;
mod jpeg;
mod level;
mod limits;
mod missing_tiles;
mod number;
mod raster;
pub mod redaction;
mod region;
mod resample;
mod rgb;
mod sample_region;
mod scaled_region;
mod selection;
mod slide;
mod source;
mod stored_tiles;
mod subpixel;
pub mod synthetic;
mod tiff;
mod transcode;
mod vendor;
mod ycbcr_image;

pub use archive::{SlideArchive, ZipOfFiles};
pub use channels::Channel;
pub use error::SlideError;
pub use jpeg::JpegColor;
pub use level::{Associated, Compression, Level};
pub use limits::ARCHIVE_FILES_MAX;
pub use rgb::Rgb;
pub use sample_region::Samples;
pub use selection::{Axis, ChannelList, Image, Selection};
pub use slide::Slide;
pub use source::{FileSource, ReadAt};
pub use stored_tiles::StoredEncoding;
pub use tiff::is_tiff_complete;
pub use vendor::{companion_paths, is_zarr_metadata};
