//! How far the target is behind the source.

use super::{file_pair::is_held, plan::Plan, sides::Sides};
use crate::transfer::{
    failure::{FailureKind, ItemsFailed},
    space_file_listing::awaits_hash,
};
use indicatif::HumanDuration;
use microtome_proto::{
    MaterialId, Timestamp,
    material::{Material, MaterialState},
    wording::size,
};
use serde::Serialize;
use std::{collections::BTreeSet, fmt, time::Duration};

/// The state of the replication, and what was done to reach it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Status {
    space: String,
    /// Files in the source.
    files: usize,
    bytes: u64,
    /// Files that the target lacks.
    pub missing: usize,
    missing_bytes: u64,
    /// Missing files that must be restored from the source's archive first.
    pub(super) archived: usize,
    /// Files in a source that have yet to be hashed.
    pub(super) unverified: usize,
    /// Age of the oldest missing file, or 0 if none is missing.
    pub delay_s: u64,
    /// Copies that are kept although their original has left the source.
    pub(super) gone: usize,
    /// Holds that the target lacks.
    pub(super) holds_missing: usize,
    /// Copies with a hold that their original no longer has, or never had.
    held_only_at_target: usize,
    /// Copies that stay in another place than their original has.
    placed_differently: usize,
    /// Changes that were not made because the source was restored.
    pub(super) withheld: usize,
    /// Differences that stay, because the target's side is the newer one.
    pub(super) changed_at_target: usize,
    /// Differences that stay without `--overwrite`.
    pub(super) differing: usize,
    /// Notes and assignees that the target cannot take.
    pub(super) left_out: usize,
    pub(super) conflicts: usize,
    /// With `--status`, the changes besides missing files that a round would make.
    pub(super) due: usize,
    #[serde(skip)]
    pub(super) has_failed: bool,
    /// Whether the source has not listed its notes and assignments.
    #[serde(skip)]
    pub(super) lacks_work: bool,
    #[serde(flatten)]
    pub(super) changes: Changes,
}

/// Numbers of files changed at the target.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub(super) struct Changes {
    pub(super) copied: usize,
    pub(super) renamed: usize,
    pub(super) deleted: usize,
    pub(super) moved: usize,
    pub(super) held: usize,
    pub(super) annotated: usize,
    pub(super) cases: usize,
    pub(super) notes: usize,
    pub(super) attributes: usize,
}

impl Changes {
    pub(super) fn add(&mut self, other: Self) {
        self.copied += other.copied;
        self.renamed += other.renamed;
        self.attributes += other.attributes;
        self.deleted += other.deleted;
        self.moved += other.moved;
        self.held += other.held;
        self.annotated += other.annotated;
        self.cases += other.cases;
        self.notes += other.notes;
    }
}

impl Status {
    pub(super) fn count(&mut self, space: &str, plan: &Plan, sides: &Sides) {
        self.unverified = sides.source.files.values().filter(|listed| awaits_hash(&listed.file)).count();
        space.clone_into(&mut self.space);
        self.files = plan.settled + plan.files.len();
        self.bytes = plan.bytes;
        self.gone = plan.gone.len();
        self.count_missing(plan, &BTreeSet::new());
        self.placed_differently = plan.placed_differently;
        self.holds_missing = plan.pairs.iter().filter(|pair| pair.missing_hold.is_some()).count();
        self.held_only_at_target = plan.pairs.iter().filter(|pair| pair.is_held_only_at_target).count()
            + plan.gone.iter().filter(|copy| is_held(copy)).count();
    }

    /// Whether the target lacks something that the source has.
    pub(super) const fn is_behind(&self) -> bool {
        self.has_failed
            || self.unverified
                + self.missing
                + self.holds_missing
                + self.withheld
                + self.differing
                + self.left_out
                + self.due
                > 0
    }

    pub(super) const fn is_up_to_date(&self) -> bool {
        !self.is_behind() && self.changed_at_target + self.placed_differently == 0
    }

    pub(super) fn without_changes(&self) -> Self {
        Self { changes: Changes::default(), ..self.clone() }
    }

    /// Counts the plan's missing files again, except for those that are `done`.
    pub(super) fn count_missing(&mut self, plan: &Plan, done: &BTreeSet<&MaterialId>) {
        let missing = || plan.missing.iter().map(|missing| &missing.file).filter(|file| !done.contains(&file.id));
        self.missing = missing().count();
        self.missing_bytes = missing().map(|file| file.size).sum();
        self.archived = missing().filter(|file| is_archived(file)).count();
        let oldest = missing().map(|file| file.created_at).min();
        self.delay_s = oldest.map_or(0, |oldest| Timestamp::now().millis_since(oldest).div_ceil(1000));
    }
}

pub(super) fn check_all_verified(unverified: u64) -> anyhow::Result<()> {
    if unverified == 0 {
        return Ok(());
    }
    let text = format!(
        "files left out, because they are not yet verified: {unverified}. 'microtome spaces sources' shows when they \
         are ready"
    );
    Err(ItemsFailed { text, kind: FailureKind::PartlyDone }.into())
}

pub(super) fn is_archived(file: &Material) -> bool {
    file.state == MaterialState::Archived
}

/// Pairs a count with the words that suit it.
pub(super) fn counted<'a, N: PartialEq + From<u8>>(count: N, singular: &'a str, plural: &'a str) -> (N, &'a str) {
    let words = if count == N::from(1) { singular } else { plural };
    (count, words)
}

impl fmt::Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { space, files, missing, changes, .. } = self;
        let noun = counted(*files, "file", "files").1;
        match missing {
            0 if !self.is_up_to_date() => write!(f, "{space}: not up to date, {files} {noun}")?,
            0 => write!(f, "{space}: up to date, {files} {noun} ({})", size(self.bytes))?,
            _ => {
                let (delay, bytes) = (HumanDuration(Duration::from_secs(self.delay_s)), size(self.missing_bytes));
                write!(f, "{space}: {delay} behind, {missing} of {files} {noun} missing ({bytes})")?;
            }
        }
        if self.lacks_work {
            write!(f, "; notes and assignments not compared")?;
        }
        let details = [
            (self.archived, "to restore from the archive"),
            (self.unverified, "not yet verified in their source"),
            (changes.copied, "copied"),
            (changes.renamed, "renamed"),
            (changes.attributes, "with new attributes"),
            (changes.deleted, "deleted"),
            (changes.moved, "moved"),
            (changes.held, "held"),
            (changes.annotated, "annotated"),
            counted(changes.cases, "case", "cases"),
            counted(changes.notes, "note", "notes"),
            counted(self.due, "change due", "changes due"),
            (self.changed_at_target, "changed at the target"),
            counted(self.differing, "difference", "differences"),
            (self.left_out, "left out"),
            counted(self.conflicts, "conflict", "conflicts"),
            (self.gone, "only at the target"),
            (self.held_only_at_target, "held only at the target"),
            (self.placed_differently, "in another place at the target"),
            counted(self.holds_missing, "hold missing", "holds missing"),
            counted(self.withheld, "change withheld", "changes withheld"),
        ];
        details.iter().filter(|(count, _)| *count > 0).try_for_each(|(count, what)| write!(f, "; {count} {what}"))
    }
}
