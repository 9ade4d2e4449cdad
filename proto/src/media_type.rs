//! Guesses media types from file names.

/// Fallback media type.
pub const UNKNOWN: &str = "application/octet-stream";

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
