//! Media types: guessed from file names, or our own for slides of several files.

/// Fallback media type.
pub const UNKNOWN: &str = "application/octet-stream";

/// An uncompressed ZIP with a slide of several files. Runs and exports get its files instead of it.
pub const SLIDE_ZIP: &str = "application/vnd.microtome.slide+zip";
/// Like [`SLIDE_ZIP`], as a tar file.
pub const SLIDE_TAR: &str = "application/vnd.microtome.slide+tar";
/// The package or the layer of a user's script. No link gives it out, even before or after it belongs to a pipeline.
pub const SCRIPT_PACKAGE: &str = "application/vnd.microtome.script-package";

/// Returns true for [`SLIDE_ZIP`] and [`SLIDE_TAR`].
pub fn is_slide_archive(media_type: &str) -> bool {
    [SLIDE_ZIP, SLIDE_TAR].iter().any(|own| own.eq_ignore_ascii_case(media_type))
}

/// Returns the name of the folder for the files of a slide archive: `a-mrxs` for `a.mrxs.zip`. It has no extension,
/// so that it is not taken for the slide's main file.
pub fn unpacked_name(name: &str) -> String {
    let stem = name.rsplit_once('.').filter(|(_, extension)| ["zip", "tar"].contains(&&*extension.to_lowercase()));
    let stem = stem.map_or(name, |(stem, _)| stem);
    let (folder, name) = stem.split_at(stem.rfind('/').map_or(0, |at| at + 1));
    if name.is_empty() { format!("{folder}slide") } else { format!("{folder}{}", name.replace('.', "-")) }
}

/// Extensions that the general list lacks, or that mean something else in a laboratory.
const OVERRIDES: [(&str, &[&str]); 5] = [
    ("image/tiff", &["svs", "btf", "scn", "bif", "ndpi"]),
    ("text/plain", &["bed", "fa", "fasta", "fastq", "fq", "gff", "gff3", "gtf", "sam", "vcf"]),
    ("application/geo+json", &["geojson"]),
    // Not registered with IANA.
    ("application/x-bam", &["bam"]),
    ("application/cram", &["cram"]),
];

/// Returns the media type for a file name's extension, ignoring case.
pub fn of_name(name: &str) -> &'static str {
    let Some((_, extension)) = name.rsplit_once('.') else { return UNKNOWN };
    let own = OVERRIDES.iter().find(|(_, extensions)| extensions.iter().any(|own| own.eq_ignore_ascii_case(extension)));
    own.map(|(media_type, _)| *media_type).or_else(|| mime_guess::from_ext(extension).first_raw()).unwrap_or(UNKNOWN)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_extension_determines_the_media_type() {
        for (name, media_type) in [
            ("S26-1202 B1 HE.svs", "image/tiff"),
            ("SLIDE.TIF", "image/tiff"),
            ("P/6/9107.pdf", "application/pdf"),
            ("aps_all.csv", "text/csv"),
            ("cells.geojson", "application/geo+json"),
            ("result.json", "application/json"),
            ("sample.vcf", "text/plain"),
            ("sample.vcf.gz", "application/gzip"),
            ("picture.jpeg", "image/jpeg"),
            ("picture.webp", "image/webp"),
            ("notes.txt", "text/plain"),
            ("packed.zip", "application/zip"),
            ("table.xlsx", "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet"),
            ("reads.bam", "application/x-bam"),
            ("README", UNKNOWN),
            ("odd.", UNKNOWN),
        ] {
            assert_eq!(of_name(name), media_type, "{name}");
        }
    }
}
