//! The outputs of a run before they are published.

use microtome_proto::{limits::NAME_LEN_MAX, run::Tails};
use std::path::PathBuf;

#[derive(Debug)]
pub(super) struct AttemptOutputs {
    pub(super) result: serde_json::Value,
    pub(super) files: Vec<PendingOutput>,
    /// The last lines of the program's logs.
    pub(super) logs: Tails,
}

/// A file that becomes a material.
#[derive(Debug)]
pub(super) struct PendingOutput {
    /// The output's name in the pipeline.
    pub(super) output: String,
    /// Path below the output folder. It becomes part of the key if outputs are stored under keys.
    pub(super) relative_path: String,
    /// The material's name.
    pub(super) name: String,
    pub(super) media_type: String,
    pub(super) path: PathBuf,
}

/// Names an output after its input: `CMU-1.svs` and `masks/tissue.png` give `CMU-1.masks.tissue.png`. Truncates to the
/// maximum name length.
pub(super) fn output_name(input: &str, path: &str) -> String {
    let without_extension = |name: &str| name.rfind('.').filter(|at| *at > 0).unwrap_or(name.len());
    let mut stem = &input[..without_extension(input)];
    // `reads.fastq.gz` has two extensions.
    if [".gz", ".bz2", ".xz", ".zst"].iter().any(|compressed| input[stem.len()..].eq_ignore_ascii_case(compressed)) {
        stem = &stem[..without_extension(stem)];
    }
    let file = path.replace('/', ".");
    let file = &file[file.ceil_char_boundary(file.len().saturating_sub(NAME_LEN_MAX - 1))..];
    let stem = &stem[..stem.floor_char_boundary(NAME_LEN_MAX - file.len() - 1)];
    if stem.is_empty() || file.strip_prefix(stem).is_some_and(|rest| rest.starts_with(['.', '_', '-'])) {
        file.to_owned()
    } else {
        format!("{stem}.{file}")
    }
}

/// Tells the outputs for a named region from others of the same slide: `Tumour 1.`
pub(super) fn region_prefix(parameters: &serde_json::Value) -> String {
    let safe = |char: char| if char.is_alphanumeric() || " +-()".contains(char) { char } else { '_' };
    let name: String =
        parameters["region"]["name"].as_str().unwrap_or_default().trim().chars().take(40).map(safe).collect();
    if name.is_empty() { name } else { name + "." }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outputs_are_named_after_their_input() {
        for (input, path, name) in [
            ("S26-1201 A1 HE.svs", "tissue.csv", "S26-1201 A1 HE.tissue.csv"),
            ("S1_R1.fastq.gz", "qc/report.html", "S1_R1.qc.report.html"),
            ("S1.bam", "S1.sorted.bam", "S1.sorted.bam"),
            ("t.bam", "table.csv", "t.table.csv"),
            (".svs", "x", ".svs.x"),
            ("", "x", "x"),
        ] {
            assert_eq!(output_name(input, path), name);
        }
        let long = output_name(&"ä".repeat(200), "tissue.png");
        assert!(long.len() <= NAME_LEN_MAX && long.starts_with('ä') && long.ends_with(".tissue.png"));
        assert!(output_name("a.svs", &format!("{}.csv", "ä".repeat(200))).len() <= NAME_LEN_MAX);
    }
}
