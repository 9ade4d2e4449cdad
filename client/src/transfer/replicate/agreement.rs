//! Decides for each field of a case or file which site has changed it, from the last value that both had.

use super::{
    outbox::{Outbox, list_conflict},
    replication::Replication,
};
use microtome_proto::{
    Timestamp,
    copies::{Agreed, CopiedItem, ListedWork, Tie, veiled},
};
use serde_json::Value;
use std::collections::BTreeMap;

/// The circumstances of a round.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Terms {
    /// Whether the source was restored, so that nothing may be replaced.
    pub(super) only_adds: bool,
    /// The first round of a command notes its direction. If later ones did, two opposite jobs would never rest.
    pub(super) is_first: bool,
    pub(super) is_dry_run: bool,
    /// A site has not changed what it has lost in a restore.
    pub(super) source_restored_at: Option<Timestamp>,
    pub(super) target_restored_at: Option<Timestamp>,
}

impl Terms {
    fn source_may_have_lost(&self, agreed: &Agreed) -> bool {
        Some(agreed.at) <= self.source_restored_at
    }
}

/// A case or file at one site.
#[derive(Clone, Copy)]
pub(super) struct Side<'a> {
    pub(super) id: &'a str,
    pub(super) work: &'a ListedWork,
}

pub(super) struct Agreement<'a> {
    replication: &'a Replication<'a>,
    pub(super) terms: Terms,
    title: String,
    source: Side<'a>,
    target: Side<'a>,
    /// Whether the target's one follows this source without `--overwrite`.
    follows: bool,
    agreed: BTreeMap<String, Agreed>,
    /// Whether nothing is left to do or to count.
    pub(super) is_settled: bool,
}

fn hash(value: &Value) -> String {
    veiled(&value.to_string())[..16].to_owned()
}

pub(super) fn tie_to<'w>(work: &'w ListedWork, peer: &str) -> Option<&'w Tie> {
    work.ties.iter().find(|tie| tie.peer == peer)
}

impl<'a> Agreement<'a> {
    pub(super) fn new(
        replication: &'a Replication<'a>,
        terms: Terms,
        name: &str,
        [source, target]: [Side<'a>; 2],
        follows: bool,
    ) -> Self {
        let at_source = tie_to(source.work, &replication.target_peer).into_iter().filter(|tie| tie.id == target.id);
        let at_source =
            at_source.flat_map(|tie| &tie.agreed).filter(|(_, value)| Some(value.at) > terms.target_restored_at);
        let mut known: Vec<_> = at_source.chain(target.work.ties.iter().flat_map(|tie| &tie.agreed)).collect();
        known.sort_by_key(|(_, value)| value.at);
        let agreed = known.into_iter().map(|(field, value)| (field.clone(), value.clone())).collect();
        Self {
            replication,
            terms,
            title: format!("{name} [{}]", target.id),
            source,
            target,
            follows,
            agreed,
            is_settled: true,
        }
    }

    pub(super) fn has(&self, field: &str, value: &Value) -> bool {
        self.agreed.get(field).is_some_and(|agreed| agreed.value == hash(value))
    }

    /// Whether this round goes against the direction in which the field was last copied.
    fn comes_back(&self, field: &str) -> bool {
        self.agreed.get(field).map_or(!self.follows, |agreed| agreed.from == self.replication.target_id)
    }

    /// Notes that both sites have this value now.
    pub(super) fn agree(&mut self, field: &str, value: &Value) {
        let from = &self.replication.source_id;
        if !self.has(field, value)
            || self.terms.source_may_have_lost(&self.agreed[field])
            || (self.terms.is_first && self.agreed[field].from != *from)
        {
            self.agreed
                .insert(field.to_owned(), Agreed { value: hash(value), at: Timestamp::now(), from: from.clone() });
        }
    }

    /// Returns whether the target is to get the source's value. `unset` is what both had if nothing else is known.
    pub(super) fn takes(
        &mut self,
        field: &str,
        [wanted, present]: [&Value; 2],
        unset: Option<&Value>,
        outbox: &mut Outbox,
    ) -> bool {
        if wanted == present {
            self.agree(field, wanted);
            return false;
        }
        let common = self.agreed.get(field).map(|agreed| agreed.value.clone()).or(unset.map(hash));
        let is_changed_at_source = common != Some(hash(wanted));
        let is_changed_at_target = common.is_some_and(|common| common != hash(present));
        let difference = format!("its {field} is {wanted} at the source, and {present} at the target");
        if !is_changed_at_source && self.comes_back(field) {
            // Otherwise the next round would take the new tie for the usual direction.
            let from = self.replication.target_id.clone();
            self.agreed.entry(field.to_owned()).or_insert(Agreed { value: hash(wanted), at: Timestamp::now(), from });
            self.leave(&mut outbox.status.changed_at_target, &difference);
        } else if self.terms.only_adds {
            self.withhold(&difference, outbox);
        } else if self.replication.options.overwrite || (self.follows && !is_changed_at_target) {
            if is_changed_at_target {
                self.conflict(
                    &format!("its {field} had been set to {present} here. The other site's {wanted} has replaced that"),
                    outbox,
                );
            }
            return true;
        } else {
            if is_changed_at_source && is_changed_at_target {
                self.conflict(
                    &format!("both sites changed its {field}. It is {present} here, and {wanted} at the other site"),
                    outbox,
                );
            }
            self.leave(&mut outbox.status.differing, &difference);
        }
        false
    }

    /// Counts and names a difference that stays.
    pub(super) fn leave(&mut self, count: &mut usize, difference: &str) {
        *count += 1;
        self.is_settled = false;
        self.replication.note_once(format!("not changed: {}: {difference}", self.title));
    }

    pub(super) fn withhold(&mut self, difference: &str, outbox: &mut Outbox) {
        self.leave(&mut outbox.status.withheld, difference);
    }

    pub(super) fn conflict(&self, text: &str, outbox: &mut Outbox) {
        list_conflict(self.replication, format!("{}: {text}", self.title), outbox);
    }

    /// Notes cannot be changed, so each is added, or deleted if both had it. Those that only the target has ever had stay.
    pub(super) fn copy_notes(&mut self, outbox: &mut Outbox) {
        let Some(wanted) = &self.source.work.notes else { return };
        let on = self.target.id;
        let mut present: BTreeMap<_, _> =
            self.target.work.notes.iter().flatten().map(|note| (note.fingerprint(), note)).collect();
        for note in wanted {
            let field = format!("note {}", note.fingerprint());
            let copy = present.remove(&note.fingerprint());
            if copy.is_none() && self.agreed.contains_key(&field) && self.comes_back(&field) {
                self.leave(&mut outbox.status.changed_at_target, "a note was deleted at the target");
                continue;
            }
            if copy.is_none_or(|copy| copy.is_waiting && !note.is_waiting) {
                if !self.replication.target_takes_work.get() {
                    self.leave(&mut outbox.status.left_out, "--to-token lacks the right to copy notes");
                    continue;
                }
                outbox.for_target.push(CopiedItem::Note { on: on.to_owned(), note: note.clone() });
                outbox.status.changes.notes += 1;
            }
            self.agree(&field, &Value::Null);
        }
        // Only an agreement with this source shows that it ever had the note.
        let clusters = [&self.replication.source_id, &self.replication.target_id];
        for (fingerprint, note) in present {
            let field = format!("note {fingerprint}");
            if self.agreed.get(&field).is_none_or(|agreed| !clusters.contains(&&agreed.from)) {
                continue;
            }
            if self.terms.only_adds {
                self.withhold("the source lacks one of its notes", outbox);
            } else {
                // Notes have no trash, and nobody has deleted this one.
                if self.terms.source_may_have_lost(&self.agreed[&field]) {
                    let text = format!(
                        "the restored source lacks a note by {}, which is deleted: {}",
                        note.signature, note.text
                    );
                    self.conflict(&text, outbox);
                }
                self.agreed.remove(&field);
                outbox.for_target.push(CopiedItem::DeletedNote { on: on.to_owned(), fingerprint });
                outbox.status.changes.notes += 1;
            }
        }
    }

    /// Queues the ties. An original that differs gets none, because a tie lets it be changed without `--overwrite`.
    pub(super) fn finish(self, outbox: &mut Outbox) -> bool {
        let Self { replication, source, target, .. } = self;
        if !self.follows && !replication.options.overwrite && !self.is_settled {
            return false;
        }
        // With the others in its tie, a restored source would seem to have undone them on purpose.
        let mut known_to_source = self.agreed.clone();
        known_to_source.retain(|_, agreed| !self.terms.source_may_have_lost(agreed));
        let ends = [
            (target, source, &replication.marker.prefix, self.agreed, &mut outbox.for_target),
            (source, target, &replication.target_peer, known_to_source, &mut outbox.for_source),
        ];
        for (own, other, peer, agreed, items) in ends {
            let tie = Tie { peer: peer.clone(), id: other.id.to_owned(), agreed };
            if tie_to(own.work, peer) != Some(&tie) {
                items.push(CopiedItem::Tie { on: own.id.to_owned(), tie });
            }
        }
        self.is_settled
    }
}
