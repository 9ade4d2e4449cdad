//! Limits on what one file or request may decode, allocate and read. Slides are untrusted: every number in a file must
//! be checked against the file size or one of these limits.

/// Maximum pixels in a requested region or an associated image.
pub(crate) const REGION_PIXELS_MAX: u64 = 64 << 20;
/// Maximum source pixels for one downscaled image.
pub(crate) const RENDER_PIXELS_MAX: u64 = 256 << 20;
/// Maximum pixels in memory after the first downscaling step.
pub(crate) const INTERMEDIATE_PIXELS_MAX: u64 = 32 << 20;
/// Maximum pixels in an IIIF image, advertised as `maxArea`. With this value, size `max` stays within the limits above
/// for any slide whose levels are a factor of 4 apart.
pub(crate) const IIIF_PIXELS_MAX: u64 = 16 << 20;
/// Maximum width or height of an IIIF image. This is JPEG's limit.
pub(crate) const IIIF_SIDE_MAX: u32 = 65_535;
/// Maximum width and height of a transcoded image. Larger ones are rendered, in bands.
pub(crate) const TRANSCODED_SIDE_MAX: u32 = 2048;
/// Maximum working pixels while rendering an IIIF image, excluding the output.
pub(crate) const IIIF_BAND_PIXELS_MAX: u64 = 4 << 20;
/// Maximum total pixels of the tiles decoded for one request. Tiles can be much larger than the requested area.
pub(crate) const DECODED_PIXELS_MAX: u64 = 1 << 30;
/// Base decoding budget of every request: four tiles of maximum size.
pub(crate) const DECODED_PIXELS_BASE: u64 = 4 * TILE_PIXELS_MAX;
/// Additional budget per requested pixel. It allows for strips as wide as the slide, which are mostly discarded, but
/// prevents a few pixels from costing as much as a thousand tiles.
pub(crate) const DECODED_PER_PIXEL_MAX: u64 = 64;
/// Minimum cost of a tile in the decoding budget. Locating and reading any tile takes about as long as decoding this
/// many pixels.
pub(crate) const TILE_COST_PIXELS: u64 = 1024;
/// Maximum length in bytes of a tile served unchanged. Longer tiles are rendered, on the caller's bounded pool.
pub(crate) const NATIVE_LEN_MAX: usize = 4 << 20;
/// Maximum pixels in a tile or strip, for example 4096 × 4096.
pub(crate) const TILE_PIXELS_MAX: u64 = 16 << 20;
/// Maximum number of TIFF directories in a file. Each focal plane of each channel has one.
pub(crate) const DIRECTORIES_MAX: usize = 50_000;
/// Maximum number of fields in all directories of a file, which may overlap.
pub(crate) const FILE_FIELDS_MAX: usize = 1_500_000;
/// Maximum number of bytes of field values read while a file is opened. Many fields may point to the same long value.
pub(crate) const FIELD_BYTES_MAX: u64 = 192 << 20;
/// Maximum number of directories that an open slide keeps: its levels, for each channel or scanned area.
pub(crate) const RASTERS_MAX: usize = 1000;
/// Maximum number of images that a file lists for selection.
pub(crate) const IMAGES_MAX: usize = 10_000;
/// Maximum number of fields in a TIFF directory.
pub(crate) const FIELDS_MAX: u64 = 1000;
/// Length in bytes at which text fields such as ImageDescription are truncated.
pub(crate) const TEXT_LEN_MAX: u64 = 64 << 10;
/// Maximum length of JPEG tables in bytes.
pub(crate) const JPEG_TABLES_LEN_MAX: u64 = 64 << 10;
/// Maximum length of an ICC profile in bytes.
pub(crate) const ICC_PROFILE_LEN_MAX: u64 = 16 << 20;
/// Maximum scale between two levels for a missing tile to be filled from the finer one.
pub(crate) const FILL_RATIO_MAX: f64 = 4.5;
/// Maximum number of further missing tiles filled recursively while filling one tile.
pub(crate) const FILLS_MAX: u32 = 3;
/// Maximum tile rows or columns per level searched for holes under one tile.
pub(crate) const TILES_COVERED_MAX: usize = 64;
/// Maximum number of levels searched for holes under one tile.
pub(crate) const LEVELS_COVERED_MAX: usize = 4;
/// Maximum number of tiles per level for which holes are tracked.
pub(crate) const HOLES_TILES_MAX: u64 = 64 << 20;
/// Maximum pixels in a standalone image, which is decoded whole: 192 MiB of RGB.
pub(crate) const IMAGE_PIXELS_MAX: u64 = 64 << 20;
/// Maximum pixels in a standalone JPEG 2000 image. The decoder needs about 30 bytes per pixel.
pub(crate) const JPEG_2000_IMAGE_PIXELS_MAX: u64 = 16 << 20;
/// Maximum file size in bytes of a standalone image, which is read whole.
pub(crate) const IMAGE_LEN_MAX: u64 = 512 << 20;
/// Capacity in bytes of the process-wide cache of decoded pieces. Must exceed the largest piece.
pub(crate) const CACHE_LEN_MAX: usize = 256 << 20;
/// Pieces with more pixels than this are decoded one at a time.
pub(crate) const CONCURRENT_DECODE_PIXELS_MAX: u64 = 8 << 20;
/// Maximum number of marker segments or boxes skipped while looking for the image size.
pub(crate) const IMAGE_SEGMENTS_MAX: usize = 1000;
/// Maximum header length in bytes of a JPEG that is decoded in parts. The header stays in memory.
pub(crate) const JPEG_HEADER_LEN_MAX: u64 = 64 << 10;
/// Maximum length in bytes of a JPEG scanned for restart markers. This takes about a second.
pub(crate) const RESTART_SCAN_LEN_MAX: u64 = 1 << 30;
/// Maximum length in bytes of XML in a tag. It is large because some slides list every tile there.
pub(crate) const XML_LEN_MAX: u64 = 16 << 20;
/// Bytes of plain text that redaction searches for pictures. Every directory could point to the same long text.
pub(crate) const REDACTED_TEXTS_LEN_MAX: u64 = 64 << 20;
/// Maximum number of element and text nodes in an XML document.
pub(crate) const XML_NODES_MAX: u32 = 500_000;
/// Maximum number of attributes on an XML element.
pub(crate) const XML_ATTRIBUTES_MAX: usize = 500;
/// Maximum number of namespace declarations in an XML document.
pub(crate) const XML_NAMESPACES_MAX: usize = 1000;
/// Maximum number of channels in an image.
pub(crate) const CHANNELS_MAX: usize = 100;
/// Maximum pixels decoded to find the value ranges of all channels.
pub(crate) const RANGE_PIXELS_MAX: u64 = 16 << 20;
/// Maximum number of samples in a region of stored samples.
pub(crate) const REGION_SAMPLES_MAX: u64 = 64 << 20;
/// Maximum pixels decoded for one tile of a mosaic of overlapping areas.
pub(crate) const MOSAIC_PIXELS_MAX: u64 = 64 << 20;
/// Maximum number of reduced levels in a file or its XML. Each level is smaller than the previous one.
pub(crate) const LEVELS_MAX: usize = 64;
/// Maximum number of areas in a mosaic.
pub(crate) const AREAS_MAX: usize = 1000;
/// Maximum length in bytes of an associated image embedded in XML as text.
pub(crate) const ENCODED_IMAGE_LEN_MAX: usize = 8 << 20;
/// Maximum total bytes of property names and values. Further properties are dropped.
pub(crate) const PROPERTIES_LEN_MAX: usize = 512 << 10;
/// Maximum number of files in an archive that holds a slide. Each chunk of an OME-Zarr may be one.
pub const ARCHIVE_FILES_MAX: usize = 500_000;
/// Maximum number of bytes read to list a tar archive, where each file costs 512 of them and a seek.
pub(crate) const TAR_LISTING_LEN_MAX: u64 = 16 << 20;
/// Maximum number of bytes read to list a ZIP archive.
pub(crate) const ZIP_LISTING_LEN_MAX: u64 = 96 << 20;
/// Maximum number of tiles in the index that an open slide keeps in memory, at 16 bytes each.
pub(crate) const INDEXED_TILES_MAX: usize = 8 << 20;
/// Maximum length of an INI file in bytes.
pub(crate) const INI_LEN_MAX: u64 = 1 << 20;
/// Maximum number of camera positions of a MIRAX slide.
pub(crate) const PHOTOS_MAX: u64 = 4 << 20;
/// Maximum number of files that are searched for a DICOM slide.
pub(crate) const DICOM_FILES_MAX: usize = 10_000;
/// Maximum number of data elements in all files of a DICOM slide.
pub(crate) const DICOM_ELEMENTS_MAX: u64 = 50_000_000;
/// Maximum number of focal planes in all channels and levels of a DICOM slide.
pub(crate) const DICOM_PLANES_MAX: usize = 50_000;
/// Maximum number of freely placed pieces of a slide, such as the subblocks of a CZI.
pub(crate) const PIECES_MAX: usize = 1 << 20;
/// Maximum number of records read from the metadata of a VSI.
pub(crate) const VSI_RECORDS_MAX: u32 = 500_000;
/// Maximum length in bytes of a row in an SQLite database.
pub(crate) const SQLITE_ROW_LEN_MAX: u64 = 64 << 20;
/// Maximum number of bytes read while listing one table or index of an SQLite database.
pub(crate) const SQLITE_SCAN_LEN_MAX: u64 = 512 << 20;
/// Maximum number of characters in the name of an image or channel.
pub(crate) const NAME_LEN_MAX: usize = 200;
/// Maximum total length in bytes of the JSON files that are read of an OME-Zarr.
pub(crate) const ZARR_METADATA_LEN_MAX: u64 = 16 << 20;
/// Maximum length in bytes of a decoded CZI subblock or Zarr chunk.
pub(crate) const SUBBLOCK_LEN_MAX: u64 = 192 << 20;
/// Maximum number of tiles in one image of a file that is redacted.
pub(crate) const REDACTED_TILES_MAX: u64 = 8 << 20;
/// Maximum number of tiles in a file whose JPEG comments are erased. Each has to be read.
pub(crate) const COMMENTED_TILES_MAX: usize = 10_000;
