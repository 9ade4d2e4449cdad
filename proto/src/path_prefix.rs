//! The prefix that people type: it ends at a `/`, or is a whole path. `P1` is another patient than `P10`.

/// Whether `whole_names` makes a difference for this prefix.
pub fn may_end_within_a_name(prefix: &str) -> bool {
    !prefix.is_empty() && !prefix.ends_with('/')
}

/// Whether a prefix takes this path. Without `whole_names`, it takes all that begin like it, as in S3.
pub fn covers(prefix: &str, path: &str, whole_names: bool) -> bool {
    let Some(rest) = path.strip_prefix(prefix) else { return false };
    !whole_names || !may_end_within_a_name(prefix) || rest.is_empty() || rest.starts_with('/')
}

/// Refuses a prefix that is no folder and no file, but the beginning of `path`.
pub fn within_a_name(prefix: &str, path: &str) -> String {
    let quoted = prefix.replace('"', "\"\"");
    format!(
        "the prefix '{prefix}' is neither a folder nor a file, and matches only within a name, as in '{path}'. If such \
         files are meant, use the filter: path starts with \"{quoted}\""
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_ends_at_a_slash_or_is_a_whole_path() {
        for (prefix, path, is_covered) in [
            ("P1", "P1/HE.svs", true),
            ("P1/", "P1/HE.svs", true),
            ("P1/HE.svs", "P1/HE.svs", true),
            ("", "P1/HE.svs", true),
            ("P1", "P10/HE.svs", false),
            ("P1", "P1_HE.svs", false),
            ("P1/HE.svs", "P1/HE.svs.bak", false),
        ] {
            assert_eq!(covers(prefix, path, true), is_covered, "{prefix} {path}");
            assert!(covers(prefix, path, false), "{prefix} {path}");
        }
        assert!(!covers("P1/", "P1", true));
        assert!(!covers("p1", "P1/HE.svs", true));
    }
}
