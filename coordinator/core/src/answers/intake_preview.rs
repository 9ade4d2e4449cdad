//! Shows what a rule would do with the slides that are there already.

use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            intake::PendingIntake,
            materials::{Found, MaterialRecord, Materials, MaterialsByAge},
        },
        state::reader::{StateReader, TableReader as _},
    },
    laboratory::{
        cases::numbers::case_with_number,
        intake::{
            case_files::{is_waiting_list, rules},
            decision::decide,
            plan::{Rules, covers, rule_for},
            sources::{SlideReader, folder_of},
        },
        search::visible::VisibleIndex,
    },
    people::access::{Action, Resource, Subject},
};
use microtome_proto::{
    MaterialId, TeamId,
    intake::{IntakeRule, PlannedFiling, SLIDES_MAX},
};

/// Slides in cases, on which a new example can be tried.
const FILED_MAX: usize = 100;

pub struct Preview {
    /// With the tried rule in place of the team's.
    rules: Rules,
    reader: SlideReader,
}

impl Preview {
    pub fn new(view: &dyn StateReader, team: &TeamId, rule: IntakeRule) -> Result<Self, StateError> {
        let reader = SlideReader::new(team, &rule);
        let mut rules = rules(view)?;
        rules.insert(team.clone(), rule);
        Ok(Self { rules, reader })
    }

    /// Returns the sequence numbers of the slides that it may concern: the latest in cases, then all that have none.
    pub fn candidates(&self, index: &VisibleIndex<'_>) -> Vec<u64> {
        let team = &self.reader.team;
        let mut found =
            index.slides_in(|case, _| case.is_some_and(|case| case.team == *team && !is_waiting_list(case)));
        found.truncate(FILED_MAX);
        found.extend(index.slides_in(|case, space| match case {
            Some(case) => case.team == *team && is_waiting_list(case),
            None => space.is_none_or(|space| self.rules[team].spaces.contains(space)),
        }));
        found
    }

    /// Returns up to [`SLIDES_MAX`] slides that would move, and as many that stay, so that these cannot hide the others.
    pub fn list(
        &self,
        view: &dyn StateReader,
        caller: &Subject,
        candidates: &[u64],
    ) -> Result<Vec<PlannedFiling>, StateError> {
        let mut moving = Vec::new();
        let mut staying = Vec::new();
        for sequence in candidates {
            let Some((id, record)) = self.concerned(view, caller, *sequence)? else { continue };
            let planned = self.plan(view, &id, &record)?;
            if planned.moves {
                moving.push(planned);
            } else if staying.len() < SLIDES_MAX {
                staying.push(planned);
            }
            if moving.len() == SLIDES_MAX {
                break;
            }
        }
        moving.append(&mut staying);
        Ok(moving)
    }

    fn concerned(&self, view: &dyn StateReader, caller: &Subject, sequence: u64) -> Result<Option<Found>, StateError> {
        let Some(id) = view.get_record::<MaterialsByAge>(&sequence)? else { return Ok(None) };
        let Some(record) = view.get_record::<Materials>(&id)? else { return Ok(None) };
        let team = &self.reader.team;
        // Its label has not been read yet, and may contradict its name.
        let is_unread = record.scan().is_none() && view.get_record::<PendingIntake>(&id)?.is_some();
        let is_covered = record.spec.terms.case.is_some()
            || covers(view, team, &self.rules[team], record.arrival().space.as_ref(), record.spec.owner.as_ref())?;
        let is_concerned = record.is_scan()
            && !is_unread
            && is_covered
            && caller.may(view, Action::Read, Resource::Material(&id, &record))?;
        Ok(is_concerned.then_some((id, record)))
    }

    pub fn plan(
        &self,
        view: &dyn StateReader,
        id: &MaterialId,
        record: &MaterialRecord,
    ) -> Result<PlannedFiling, StateError> {
        let obstacle = match rule_for(view, &self.rules, record)? {
            Ok(taker) if taker.team != self.reader.team => Some("the rule of another team takes it"),
            taker => taker.err(),
        };
        let decision = decide(view, &self.reader, record)?;
        let accession = decision.as_ref().ok().map(|reading| reading.number.accession.clone());
        let creates_case = match &accession {
            Some(number) => case_with_number(view, &self.reader.team, number)?.is_none(),
            None => false,
        };
        let moves = obstacle.is_none() && (accession.is_some() || record.spec.terms.case.is_none());
        let doubt = obstacle.map(str::to_owned).or(decision.err());
        let readings = self.reader.read(view, record)?.into_iter().map(|reading| reading.number).collect();
        Ok(PlannedFiling {
            material: id.clone(),
            name: record.spec.name.clone(),
            readings,
            accession,
            creates_case,
            is_filed: obstacle.is_some(),
            doubt,
            folder: folder_of(record),
            block: None,
            stain: None,
            moves,
        })
    }
}
