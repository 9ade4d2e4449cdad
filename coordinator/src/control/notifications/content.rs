//! Looks up what a notification is about.

use crate::core::{
    answers::worklist::name_if_allowed,
    data::{
        encoding::{key_encoding, stored_records::StateError},
        records::{
            batches::{Batches, RunsByBatch},
            notifications::NotificationSubject,
            runs::Runs,
            worklist::Topic,
        },
        state::reader::{StateReader, TableReader as _},
    },
    people::access::{Action, Subject},
    storage::{nodes::snapshot::ClusterSnapshot, spaces::webhooks::announcing::is_outdated},
};
use microtome_proto::{MaterialId, Timestamp, batch::Batch, event::Event, material::Owner, token::Parent};

const NAMED_INPUTS_MAX: usize = 10;

/// The event that a notification reports.
#[derive(Debug)]
pub(super) enum NotificationContent {
    /// A finished run or batch, with the names of its first inputs.
    Event(Event, Vec<(MaterialId, String)>),
    /// A subject that needs no further lookup.
    Other(NotificationSubject),
    /// From `microtome cluster test`, with the cluster's name.
    Test(String),
}

impl NotificationContent {
    /// Describes a run or batch as its submitter may see it now. Returns `None` if the subject has gone.
    pub(super) fn of(
        snapshot: &ClusterSnapshot<'_>,
        subject: &NotificationSubject,
    ) -> Result<Option<Self>, StateError> {
        let view = snapshot.view;
        let submitter = |owner: Option<Owner>, parent: &Parent| {
            let subject = Subject::of_grant(view, owner.as_ref(), parent, Timestamp::now());
            subject.map(|subject| subject.unwrap_or(Subject::anonymous()))
        };
        match subject {
            NotificationSubject::Run(id) => {
                let Some(record) = view.get_record::<Runs>(id)? else { return Ok(None) };
                let submitter = submitter(record.owner, &record.options.parent)?;
                let Some(run) = snapshot.run(&submitter, id)? else { return Ok(None) };
                let inputs = named(view, &submitter, &run.inputs)?;
                Ok(Some(Self::Event(Event::Run(Box::new(run)), inputs)))
            }
            NotificationSubject::Batch(id) => {
                let Some(record) = view.get_record::<Batches>(id)? else { return Ok(None) };
                let submitter = submitter(record.owner, &record.parent)?;
                let Some(batch) = snapshot.batch(&submitter, id)? else { return Ok(None) };
                let mut inputs = Vec::new();
                for key in
                    view.scan_keys::<RunsByBatch>(&key_encoding::numbered(id.as_str()), None).take(NAMED_INPUTS_MAX)
                {
                    inputs.extend(view.get_record::<Runs>(&key?.1)?.into_iter().flat_map(|run| run.inputs));
                }
                // A message has the outcome, and no details of the selection or the progress.
                let batch = Batch { skipped: Default::default(), seconds_left: None, ..batch };
                Ok(Some(Self::Event(Event::Batch(Box::new(batch)), named(view, &submitter, &inputs)?)))
            }
            NotificationSubject::FileOfSpace(message) if is_outdated(view, message)? => Ok(None),
            other => Ok(Some(Self::Other(other.clone()))),
        }
    }
}

fn named(
    view: &dyn StateReader,
    submitter: &Subject,
    inputs: &[MaterialId],
) -> Result<Vec<(MaterialId, String)>, StateError> {
    let mut named = Vec::new();
    for id in inputs.iter().take(NAMED_INPUTS_MAX) {
        named.extend(
            name_if_allowed(view, submitter, Action::Read, &Topic::Material(id.clone()))?
                .map(|name| (id.clone(), name)),
        );
    }
    Ok(named)
}
