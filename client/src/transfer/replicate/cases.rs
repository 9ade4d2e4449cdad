//! Gives the target's cases the fields and notes of the source's.

use super::{
    agreement::{Agreement, Side, Terms},
    case_pairs::{CasePair, case_pairs, description, split_description},
    options::AT_TARGET,
    outbox::{Outbox, send_outbox},
    replication::Replication,
    sides::Sides,
};
use crate::ClientError;
use anyhow::Context as _;
use microtome_proto::{
    Code,
    account::{PatchCase, PatchCaseStatus},
    announcement::Announcement,
    copies::ListedCase,
    portable_case::distinct_name,
    worklist::{CasePriority, PatchAssignment},
};
use serde_json::{Value, json};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Field {
    Number,
    Description,
    State,
    Announcement,
    ExpectedSlides,
    Priority,
    Assignee,
}

impl Field {
    /// An announcement sets the expected number, so it comes before that.
    const ALL: [Self; 7] = [
        Self::Number,
        Self::Description,
        Self::State,
        Self::Announcement,
        Self::ExpectedSlides,
        Self::Priority,
        Self::Assignee,
    ];

    const fn name(self) -> &'static str {
        match self {
            Self::Number => "number",
            Self::Description => "description",
            Self::State => "state",
            Self::Announcement => "announcement",
            Self::ExpectedSlides => "expected number of slides",
            Self::Priority => "priority",
            Self::Assignee => "assignee",
        }
    }

    /// `other` is the case's counterpart.
    fn of(self, listed: &ListedCase, other: &ListedCase) -> Value {
        match self {
            Self::Number => json!(number(listed, other)),
            Self::Description => {
                json!(split_description(&description(listed, split_description(&other.case.description).0)).1)
            }
            Self::State => json!(listed.case.state),
            Self::Announcement => json!(announcement_for(listed, "")),
            Self::ExpectedSlides => json!(listed.case.expected_slides),
            Self::Priority => json!(listed.case.priority),
            Self::Assignee => json!(listed.assignee.as_deref().map(str::to_lowercase)),
        }
    }

    /// The value of a copy that an earlier version has made, unless that copied the field.
    fn unset(self) -> Option<Value> {
        match self {
            Self::Number | Self::Description | Self::State => None,
            Self::Priority => Some(json!(CasePriority::default())),
            Self::Announcement | Self::ExpectedSlides | Self::Assignee => Some(Value::Null),
        }
    }
}

/// Without the id that was appended because the number was taken.
fn number<'c>(listed: &'c ListedCase, other: &ListedCase) -> &'c str {
    listed.case.name.strip_suffix(&distinct_name("", &other.id)).unwrap_or(&listed.case.name)
}

fn announcement_for(listed: &ListedCase, accession: &str) -> Option<Announcement> {
    let mut announcement = listed.announcement.clone()?;
    accession.clone_into(&mut announcement.accession);
    Some(announcement)
}

/// Cases that nobody has changed since they were found equal are skipped.
pub(super) async fn copy_cases(
    replication: &Replication<'_>,
    sides: &mut Sides,
    terms: Terms,
    outbox: &mut Outbox,
) -> anyhow::Result<()> {
    let mut due = Vec::new();
    for pair in case_pairs(replication, sides).into_values() {
        let CasePair { source, target, follows } = pair;
        if !sides.source.open_cases.contains(&source.id) && !sides.target.open_cases.contains(&target.id) {
            continue;
        }
        let both = [source, target].map(|listed| Side { id: listed.id.as_str(), work: &listed.work });
        // A case that has just been created has nothing to lose.
        let only_adds = terms.only_adds && !(follows && replication.new_cases.borrow().contains(&source.id));
        let mut agreement = Agreement::new(replication, Terms { only_adds, ..terms }, &target.case.name, both, follows);
        let mut taken = Field::ALL.to_vec();
        // An announcement cannot be taken back.
        taken.retain(|field| *field != Field::Announcement || source.announcement.is_some());
        taken.retain(|field| {
            agreement.takes(
                field.name(),
                [&field.of(source, target), &field.of(target, source)],
                field.unset().as_ref(),
                outbox,
            )
        });
        agreement.copy_notes(outbox);
        outbox.status.changes.cases +=
            usize::from(!taken.is_empty() && !replication.new_cases.borrow().contains(&source.id));
        due.push((pair, agreement, taken));
    }
    replication.new_cases.take();
    if terms.is_dry_run {
        return Ok(());
    }
    for (pair, _, taken) in &due {
        if taken.contains(&Field::Announcement) {
            free_barcodes(replication, pair).await.context(AT_TARGET)?;
        }
    }
    let total = due.len();
    let mut outcomes = replication.source.outcome_counter();
    let mut settled = Vec::new();
    for (pair, mut agreement, taken) in due {
        let name = &pair.target.case.name;
        let outcome = change_case(replication, &pair, &taken, &mut agreement, outbox).await;
        if agreement.finish(outbox) && outcome.is_ok() {
            settled.push([pair.source.id.clone(), pair.target.id.clone()]);
        }
        outcomes.count(name, outcome.with_context(|| format!("cannot change the case {name} {AT_TARGET}")))?;
        if outcomes.is_cluster_unreachable() {
            break;
        }
    }
    send_outbox(replication, outbox, sides.source.has_copies).await?;
    for [source, target] in settled {
        sides.source.open_cases.remove(&source);
        sides.target.open_cases.remove(&target);
    }
    outcomes.finish(total, "cases compared")
}

/// A barcode must leave its case before another one can have it.
async fn free_barcodes(
    replication: &Replication<'_>,
    CasePair { source, target, .. }: &CasePair<'_>,
) -> Result<(), ClientError> {
    let Some(mut present) = announcement_for(target, &target.case.name) else { return Ok(()) };
    let stays = |barcode: &String| {
        source.announcement.iter().flat_map(|wanted| &wanted.slides).any(|slide| slide.barcode == *barcode)
    };
    if !present.slides.iter().all(|slide| stays(&slide.barcode)) {
        present.slides.clear();
        replication.target.client.announce_slides(&target.case.team, &present).await?;
    }
    Ok(())
}

async fn change_case(
    replication: &Replication<'_>,
    pair: &CasePair<'_>,
    taken: &[Field],
    agreement: &mut Agreement<'_>,
    outbox: &mut Outbox,
) -> Result<(), ClientError> {
    let CasePair { source, target, .. } = *pair;
    let mut name = target.case.name.clone();
    for field in taken {
        match set_field(replication, pair, *field, &mut name).await {
            Err(error) if *field == Field::Assignee && error.code() == Some(Code::BadRequest) => {
                // Otherwise the way back would take the lack for a change.
                agreement.agree(field.name(), &field.of(target, source));
                let assignee = source.assignee.as_deref().unwrap_or_default();
                agreement.leave(
                    &mut outbox.status.left_out,
                    &format!("its assignee {assignee} is not in the target's team"),
                );
                continue;
            }
            set => set?,
        }
        agreement.agree(field.name(), &field.of(source, target));
    }
    if name != source.case.name && name == distinct_name(&source.case.name, &source.id) {
        // Its number may have become free.
        set_field(replication, pair, Field::Number, &mut name).await?;
        if name != source.case.name {
            agreement.leave(
                &mut outbox.status.changed_at_target,
                &format!("another case there has the number {}", source.case.name),
            );
        }
    }
    Ok(())
}

/// `name` is the present one of the target's case.
async fn set_field(
    replication: &Replication<'_>,
    pair: &CasePair<'_>,
    field: Field,
    name: &mut String,
) -> Result<(), ClientError> {
    let CasePair { source, target, .. } = *pair;
    let client = &replication.target.client;
    let id = &target.id;
    let mut assignment = PatchAssignment::default();
    match field {
        Field::Number => {
            let rename = async |name: &str| {
                client.patch_case(id, &PatchCase { name: Some(name.to_owned()), ..PatchCase::default() }).await
            };
            let distinct = distinct_name(&source.case.name, &source.id);
            *name = match rename(number(source, target)).await {
                Err(error) if error.code() == Some(Code::Conflict) && *name == distinct => distinct,
                Err(error) if error.code() == Some(Code::Conflict) => rename(&distinct).await?.name,
                renamed => renamed?.name,
            };
            return Ok(());
        }
        Field::Description => {
            let description = Some(description(source, split_description(&target.case.description).0));
            return client.patch_case(id, &PatchCase { description, ..PatchCase::default() }).await.map(drop);
        }
        Field::State => {
            return client
                .set_case_status(id, &PatchCaseStatus { state: Some(source.case.state), read: None })
                .await
                .map(drop);
        }
        Field::Announcement => {
            let Some(announcement) = announcement_for(source, name) else { return Ok(()) };
            client.announce_slides(&target.case.team, &announcement).await?;
            assignment.expected_slides = Some(source.case.expected_slides);
        }
        Field::ExpectedSlides => assignment.expected_slides = Some(source.case.expected_slides),
        Field::Priority => assignment.priority = Some(source.case.priority),
        Field::Assignee => assignment.assignee = Some(source.assignee.clone()),
    }
    client.assign_case(id, &assignment).await
}
