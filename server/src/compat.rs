//! The names that metrics had in released versions.

/// Each name with its earlier one.
const RENAMED: &[(&str, &str)] = &[
    ("under_replicated_materials", "healing_materials"),
    ("single_replica_materials", "healing_single_copy"),
    ("repair_waiting_materials", "healing_waiting"),
    ("repair_clones", "healing_copies"),
    ("repair_left_bytes", "healing_bytes_left"),
    ("damaged_replicas", "damaged_copies"),
    ("repaired_groups", "mended_groups"),
    ("tiles_fast_path", "tiles_at_hand"),
    ("images_rendered", "pictures_drawn"),
    ("images_rendered_uncached", "regions_cut"),
];
const END: &str = "# EOF\n";

/// Repeats the renamed metrics of a scrape under their earlier names.
pub(crate) fn with_earlier_metric_names(scrape: &str) -> String {
    let (mut text, mut renamed) = (scrape.trim_end_matches(END).to_owned(), None);
    for line in scrape.trim_end_matches(END).split_inclusive('\n') {
        if let Some((metric, _)) = line.strip_prefix("# HELP microtome_").and_then(|rest| rest.split_once(' ')) {
            renamed = RENAMED.iter().find(|(name, _)| *name == metric);
        }
        text.extend(renamed.map(|(name, earlier)| line.replacen(name, earlier, 1)));
    }
    text + END
}
