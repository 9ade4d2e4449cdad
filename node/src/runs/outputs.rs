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

/// Names an output after its input: `CMU-1.svs` gives `CMU-1 tissue mask.png`. Truncates to the maximum name length.
pub(super) fn output_name(name: &str, what: &str) -> String {
    let stem = match name.rsplit_once('.') {
        Some((stem, _)) if !stem.is_empty() => stem,
        _ => name,
    };
    let what = &what[what.ceil_char_boundary(what.len().saturating_sub(NAME_LEN_MAX - 1))..];
    let stem = &stem[..stem.floor_char_boundary(NAME_LEN_MAX - what.len() - 1)];
    format!("{stem} {what}").trim_start().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outputs_are_named_after_their_slide() {
        assert_eq!(output_name("CMU-1.svs", "tissue mask.png"), "CMU-1 tissue mask.png");
        assert_eq!(output_name(".svs", "x"), ".svs x");
        let long = output_name(&"ä".repeat(200), "tissue mask.png");
        assert!(long.len() <= NAME_LEN_MAX && long.starts_with('ä') && long.ends_with(" tissue mask.png"));
        assert!(output_name("a.svs", &format!("{}.csv", "ä".repeat(200))).len() <= NAME_LEN_MAX);
    }
}
