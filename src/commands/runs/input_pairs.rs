//! `run --pair`: finds files of a space that belong together, such as the two reads of a sample.

use crate::{commands::Context, terminal::note};
use anyhow::bail;
use microtome_proto::MaterialId;
use std::collections::BTreeMap;

/// Unmatched files that are named in a message.
const NAMED_MAX: usize = 10;

/// Splits a pattern at its one `*`.
pub(crate) fn parse_pattern(text: &str) -> Result<(String, String), String> {
    match text.split_once('*') {
        Some((start, end)) if !end.contains('*') => Ok((start.to_owned(), end.to_owned())),
        _ => Err("a pattern needs exactly one '*', as in '*_R1.fastq.gz'; quote it for the shell".to_owned()),
    }
}

/// Returns the materials of each pair in turn. Two keys belong together if `*` stands for the same text in both.
pub(crate) async fn find(
    context: &Context,
    space: &str,
    prefix: &str,
    patterns: &[(String, String)],
) -> anyhow::Result<Vec<MaterialId>> {
    let mut groups = BTreeMap::<String, Vec<Option<(String, MaterialId)>>>::new();
    for file in context.client.all_files(space, prefix).await? {
        let below = file.key.strip_prefix(prefix).unwrap_or(&file.key).trim_start_matches('/');
        // The longest pattern wins, so that `*.tif` does not take `a.mask.tif` from `*.mask.tif`.
        let matches =
            patterns.iter().enumerate().filter_map(|(index, pattern)| Some((index, wildcard_text(below, pattern)?)));
        if let Some((index, text)) = matches.min_by_key(|(_, text)| text.len()) {
            let group = groups.entry(text.to_owned()).or_insert_with(|| vec![None; patterns.len()]);
            if let Some((other, _)) = group[index].replace((file.key.clone(), file.material)) {
                bail!("'{other}' and '{}' differ only in letter case: rename or delete one", file.key);
            }
        }
    }
    let (complete, incomplete): (Vec<_>, Vec<_>) =
        groups.into_values().partition(|group| group.iter().all(Option::is_some));
    if !incomplete.is_empty() {
        let keys: Vec<_> = incomplete.iter().flatten().flatten().take(NAMED_MAX).map(|(key, _)| key.as_str()).collect();
        note(&format!("files without a partner are left out ({}): {}", incomplete.len(), keys.join(", ")));
    }
    if complete.is_empty() {
        bail!("no two files under '{prefix}' in the space '{space}' match the patterns");
    }
    Ok(complete.into_iter().flatten().flatten().map(|(_, material)| material).collect())
}

/// Returns what `*` stands for. The rest of the pattern may differ in letter case.
fn wildcard_text<'a>(key: &'a str, (start, end): &(String, String)) -> Option<&'a str> {
    let (first, rest) = key.split_at_checked(start.len())?;
    let (text, last) = rest.split_at_checked(rest.len().checked_sub(end.len())?)?;
    (first.eq_ignore_ascii_case(start) && last.eq_ignore_ascii_case(end)).then_some(text)
}
