//! Which rows ask for which files.

use crate::{grid::Row, key_column::KeyColumn, slides::Slides};
use microtome_proto::sheet::MatchKind;
use std::{borrow::Cow, collections::HashMap};

pub(crate) struct Claim<'a> {
    /// The positions of one row, or of all rows of one patient.
    pub(crate) rows: Vec<usize>,
    /// Empty if the rows match nothing.
    pub(crate) targets: Cow<'a, [usize]>,
    pub(crate) is_ambiguous: bool,
    /// That of the text that matches.
    len: usize,
}

/// Returns the claims in the order of their first rows. With `joins_rows`, the rows with the same key make one.
pub(crate) fn of<'a>(rows: &[Row], key: KeyColumn, slides: &'a Slides<'_>, joins_rows: bool) -> Vec<Claim<'a>> {
    let mut claims = Vec::<Claim<'a>>::new();
    let mut by_hit = HashMap::new();
    for (position, row) in rows.iter().enumerate() {
        let Some(hit) = key.hit(slides, row) else {
            claims.push(Claim { rows: vec![position], targets: Cow::Borrowed(&[]), is_ambiguous: false, len: 0 });
            continue;
        };
        let earlier = *by_hit.entry(std::ptr::from_ref(hit)).or_insert(claims.len());
        if joins_rows && let Some(claim) = claims.get_mut(earlier) {
            claim.rows.push(position);
        } else {
            let targets = Cow::Borrowed(hit.targets.as_slice());
            claims.push(Claim { rows: vec![position], targets, is_ambiguous: hit.is_ambiguous, len: hit.len });
        }
    }
    if key.way.kind == MatchKind::Start {
        keep_longest_starts(&mut claims, slides.targets.len());
    }
    claims
}

/// If a sheet has both `P1` and `P1-2`, the slide `P1-2_HE.svs` belongs to the second.
fn keep_longest_starts(claims: &mut [Claim<'_>], target_count: usize) {
    let mut longest = vec![0; target_count];
    for claim in claims.iter() {
        for &target in claim.targets.iter() {
            longest[target] = claim.len.max(longest[target]);
        }
    }
    for claim in claims {
        let len = claim.len;
        if claim.targets.iter().any(|target| longest[*target] > len) {
            claim.targets.to_mut().retain(|target| longest[*target] == len);
        }
    }
}
