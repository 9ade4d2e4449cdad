//! Makes one material of two that are the same slide. The id of the other leads to it, and no work is lost.

use super::files::FileWriter;
use crate::{
    changes::{
        departures::{Mover, keep_policies},
        moving::move_to_case,
        writing::{
            material::{discard, store_material},
            results,
        },
    },
    data::{
        commands::apply_error::ApplyError,
        encoding::{key_encoding, stored_records::StateError},
        records::{
            annotations::{AnnotationTotals, Annotations, AnnotationsById},
            materials::{MaterialRecord, lineage::Scale},
            runs::Runs,
            sources::{SourceFiles, SourceQuestions, Sources},
            spaces::CaseOrSpace,
        },
        state::{
            reader::{StateReader, TableReader as _},
            transaction::StateTransaction,
        },
    },
    laboratory::{
        arrivals::{handover::hand_over_work, repeats::remember_id},
        attributes::entries::{check_size, shown_name},
        listing::runs_on::runs_on,
        sources::work::{Served, has_given_name, has_work_or_links, is_filed, is_held},
    },
    safekeeping::audit::{events::AuditEvent, log::append_automatic},
    storage::{materials::lookup::require_material, spaces::keys::release_key},
};
use microtome_proto::{
    MaterialId, Timestamp,
    attributes::comparable,
    limits::{ANNOTATIONS_LEN_MAX, ANNOTATIONS_MAX},
    run::RunState,
};
use std::collections::BTreeMap;

pub(super) struct Pair {
    /// Its file has gone.
    pub(super) original: Served,
    /// It has a file.
    pub(super) copy: Served,
}

/// Returns the attributes of both, or the name of one in which they differ.
fn attributes_of_both(kept: &MaterialRecord, other: &MaterialRecord) -> Result<BTreeMap<String, String>, String> {
    let mut all = kept.spec.terms.metadata.clone();
    let own: BTreeMap<_, _> = kept.spec.terms.metadata.iter().map(|(name, value)| (comparable(name), value)).collect();
    for (name, value) in &other.spec.terms.metadata {
        match own.get(&comparable(name)) {
            Some(own) if *own != value => return Err(shown_name(name).to_owned()),
            Some(_) => {}
            None => drop(all.insert(name.clone(), value.clone())),
        }
    }
    Ok(all)
}

impl Pair {
    fn has_same_bytes(&self) -> bool {
        let Self { original, copy } = self;
        match &original.record.blake3 {
            Some(_) => original.record.blake3 == copy.record.blake3,
            None => original.file.sample.is_some() && original.file.sample == copy.file.sample,
        }
    }

    /// The original stays if it can, because people know its id. A material's bytes never change.
    fn keeps_original(&self, view: &dyn StateReader) -> Result<bool, StateError> {
        let Self { original, copy } = self;
        if !self.has_same_bytes()
            || is_filed(&copy.record)
            || is_held(&copy.record)
            || copy.record.spec.population > original.record.spec.population
        {
            return Ok(false);
        }
        if has_work_or_links(view, &original.id, &original.record)? {
            return Ok(true);
        }
        Ok(original.record.sequence < copy.record.sequence && !has_work_or_links(view, &copy.id, &copy.record)?)
    }

    /// Where the slide will be. One that a person has filed stays in its case.
    pub(super) fn place(&self, view: &dyn StateReader) -> Result<Option<CaseOrSpace>, StateError> {
        let Self { original, copy } = self;
        let can_stay = original.record.spec.terms.case.is_some() || self.keeps_original(view)?;
        Ok(if is_filed(&original.record) && can_stay && !is_filed(&copy.record) {
            original.place()
        } else {
            copy.place()
        })
    }

    /// Returns what would be lost or disturbed by merging them now.
    pub(super) fn conflict(&self, view: &dyn StateReader) -> Result<Option<String>, StateError> {
        let Self { original, copy } = self;
        match attributes_of_both(&original.record, &copy.record) {
            Err(name) => {
                return Ok(Some(format!("the two differ in the attribute '{name}': correct one of them first")));
            }
            Ok(all) if check_size(&all).is_err() => {
                return Ok(Some("together they have too many attributes: remove some first".to_owned()));
            }
            Ok(_) => {}
        }
        let leaving = if self.keeps_original(view)? { &copy.id } else { &original.id };
        for run in runs_on(view, leaving)? {
            if view.get_record::<Runs>(&run)?.is_some_and(|run| !run.state.is_final() && run.state != RunState::Waiting)
            {
                return Ok(Some(format!("{run} was analysing it: answer once that has ended")));
            }
        }
        self.conflict_of_annotations(view)
    }

    fn conflict_of_annotations(&self, view: &dyn StateReader) -> Result<Option<String>, StateError> {
        let Some(one) = view.get_record::<AnnotationTotals>(&self.original.id)? else { return Ok(None) };
        let Some(other) = view.get_record::<AnnotationTotals>(&self.copy.id)? else { return Ok(None) };
        if one.count + other.count > ANNOTATIONS_MAX || one.current_bytes + other.current_bytes > ANNOTATIONS_LEN_MAX {
            return Ok(Some("together they have too many annotations: delete some first".to_owned()));
        }
        for entry in view.scan_records::<Annotations>(&key_encoding::material(&self.original.id), None) {
            let (_, own) = entry?;
            if let Some(version) = view.get_record::<AnnotationsById>(&(self.copy.id.clone(), own.id.clone()))?
                && let Some(twin) = view.get_record::<Annotations>(&(self.copy.id.clone(), version))?
                && twin.feature != own.feature
            {
                return Ok(Some(
                    "an annotation that both have had was changed on one: import that version to the other first"
                        .to_owned(),
                ));
            }
        }
        Ok(None)
    }

    /// Returns the material that stays. There must be no [conflict](Self::conflict).
    pub(super) fn merge(&self, txn: &mut StateTransaction<'_>, at: Timestamp) -> Result<MaterialId, ApplyError> {
        let Self { original, copy } = self;
        let keeps_original = self.keeps_original(txn)?;
        let place = self.place(txn)?;
        let (staying, leaving) = if keeps_original { (original, copy) } else { (copy, original) };
        if leaving.place() != place {
            keep_policies(txn, &leaving.id, &leaving.record)?;
        }
        hand_over_work(txn, &leaving.id, &staying.id, Scale::SAME)?;
        results::pass_runs_on(txn, &leaving.id, &leaving.record, &staying.id, self.has_same_bytes())?;
        // Other bytes stay as an earlier version, if the cluster has them.
        let goes = !is_held(&leaving.record) && (self.has_same_bytes() || leaving.record.is_only_in_source());
        if goes {
            remove(txn, at, leaving)?;
        }
        let before = require_material(txn, &staying.id)?;
        let mut after = with_work_of(&before, leaving, goes);
        if keeps_original {
            FileWriter { txn, at, space: &copy.file.space, scan: 0 }.take_over(
                &staying.id,
                &before,
                &mut after,
                copy,
            )?;
        }
        store_material(txn, at, &staying.id, Some(&before), after)?;
        if let Some(CaseOrSpace::Case(case)) = &place {
            move_to_case(txn, at, &staying.id, Some(case), Mover::Person(at))?;
        }
        results::gather(txn, at, &staying.id)?;
        let question = txn.get_record::<SourceQuestions>(&(copy.file.space.clone(), copy.id.clone()))?;
        for Served { id, file, .. } in [original, copy] {
            txn.remove::<SourceQuestions>(&(file.space.clone(), id.clone()));
            if let Some(mut source) = txn.get_record::<Sources>(&file.space)? {
                source.scans.outside_changes += 1;
                txn.put::<Sources>(&file.space, &source)?;
            }
        }
        // The file has still replaced a third slide.
        if let Some(question) = question.filter(|question| question.earlier != original.id) {
            txn.put::<SourceQuestions>(&(copy.file.space.clone(), staying.id.clone()), &question)?;
        }
        append_automatic(txn, at, AuditEvent::new("join_slides", &staying.id).with(format!("with {}", leaving.id)))?;
        Ok(staying.id.clone())
    }
}

fn with_work_of(staying: &MaterialRecord, leaving: &Served, goes: bool) -> MaterialRecord {
    let mut after = staying.clone();
    if let Ok(all) = attributes_of_both(staying, &leaving.record) {
        after.spec.terms.metadata = all;
    }
    if has_given_name(&leaving.record) && !has_given_name(staying) {
        after.spec.name.clone_from(&leaving.record.spec.name);
    }
    after.spec.population = after.spec.population.max(leaving.record.spec.population);
    if goes {
        for former in leaving.record.spec.lineage.repeats.iter().chain([&leaving.id]) {
            remember_id(&mut after.spec.lineage.repeats, former);
        }
        if let Some(file) = &mut after.source {
            file.earlier.take_if(|earlier| *earlier == leaving.id);
        }
    }
    after
}

/// Deletes a material without a trace that would keep its file from being listed.
pub(super) fn remove(txn: &mut StateTransaction<'_>, at: Timestamp, served: &Served) -> Result<(), ApplyError> {
    let before = require_material(txn, &served.id)?;
    release_key(txn, &served.id, &before)?;
    let mut after = before.clone();
    // With a key, it would take the results of runs on its folder along.
    after.spec.terms.key = None;
    after.spec.lineage.repeats.clear();
    store_material(txn, at, &served.id, Some(&before), after)?;
    discard(txn, at, &served.id)?;
    txn.remove::<SourceFiles>(&(served.file.space.clone(), served.id.clone()));
    Ok(())
}
