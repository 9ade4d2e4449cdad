//! `hold` and `release`. Those of a whole case or space are in [`place_holds`].

use super::{place_holds, rename_and_move::change_each};
use crate::{
    commands::{
        Context,
        arguments::{dates::parse_future, names, selection::ChosenFiles},
        deletions::deleted_cases,
    },
    terminal::note,
};
use clap::{ArgGroup, Args};
use microtome_client::transfer::failure::NotFound;
use microtome_proto::{
    Code, MaterialId, Timestamp,
    hold::{ChangePlaceHold, Hold, PatchHold},
    material::{Material, MaterialState},
};

const REASON_SEPARATOR: &str = " + ";

#[derive(Debug, Args)]
#[command(mut_arg("ids", |ids| ids.required_unless_present("case")))]
pub(crate) struct Selection {
    #[command(flatten)]
    files: ChosenFiles,
    /// This case, with its notes and all files that are in it or arrive. --space alone does the same for a space
    #[arg(long, conflicts_with_all = ["space", "filter"])]
    case: Option<String>,
}

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("kind").required(true).multiple(true)))]
pub(crate) struct HoldArgs {
    #[command(flatten)]
    materials: Selection,
    /// Keep at least until this date (2036-12-31) or for this long (10y)
    #[arg(long, group = "kind", value_name = "DATE", value_parser = parse_future)]
    until: Option<Timestamp>,
    /// Place a legal hold, which lasts until it is released. All readers of the material see this reason
    #[arg(long, group = "kind", value_name = "REASON")]
    legal: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct ReleaseArgs {
    #[command(flatten)]
    materials: Selection,
    /// Remove the date set with 'hold --until', instead of the legal hold
    #[arg(long)]
    date: bool,
    /// End only the legal hold with this reason
    #[arg(long, value_name = "REASON", conflicts_with = "date")]
    legal: Option<String>,
}

impl Selection {
    /// Returns a request that names the place, if a whole one is meant.
    async fn place(&self, context: &Context) -> anyhow::Result<Option<ChangePlaceHold>> {
        let mut place = ChangePlaceHold::default();
        place.case = names::optional(context, self.case.as_deref(), names::case).await?;
        place.space = self.files.whole_space().map(str::to_owned);
        Ok((place != ChangePlaceHold::default()).then_some(place))
    }
}

pub(crate) async fn hold(context: &Context, HoldArgs { materials, until, legal }: HoldArgs) -> anyhow::Result<()> {
    let patch = PatchHold { keep_until: until.map(Some), legal_hold: legal.map(Some) };
    if let Some(place) = materials.place(context).await? {
        place_holds::hold(context, &place, &patch).await?;
        if let Some(number) = &materials.case {
            for other in deleted_cases(context, number).await? {
                note(&format!(
                    "the trash has another case {number} ({other}), which is not held: 'microtome materials deletions' \
                     lists it. Undo its deletion, and hold it too"
                ));
            }
        }
        if !materials.files.has_ids() {
            return Ok(());
        }
    }
    if let Some(trashed) = materials.files.count_in_trash(context).await {
        note(&format!(
            "this holds neither files that arrive later nor those in the trash, of which {trashed} match. A hold on a whole \
             case or space does"
        ));
    }
    change(context, &materials.files.ids(context, "hold").await?, "held", &patch, None).await
}

pub(crate) async fn release(context: &Context, args: ReleaseArgs) -> anyhow::Result<()> {
    let ReleaseArgs { materials, date, legal } = args;
    let patch = PatchHold { keep_until: date.then_some(None), legal_hold: (!date).then_some(None) };
    if let Some(place) = materials.place(context).await? {
        place_holds::release(context, &place, &patch, legal.clone()).await?;
        if !materials.files.has_ids() {
            return Ok(());
        }
    }
    let ids = materials.files.ids(context, "release").await?;
    if let Some(wanted) = &legal {
        for id in &ids {
            if !has_reason(&context.client.material(id).await?, wanted) {
                return Err(
                    NotFound(format!("{id} has no legal hold '{wanted}' of its own: nothing was changed")).into()
                );
            }
        }
    }
    change(context, &ids, "released", &patch, legal.as_deref()).await
}

/// Returns the part of a file's hold that does not come from a case or a space.
pub(super) fn own_hold(material: &Material) -> &Hold {
    material.own_hold.as_ref().unwrap_or(&material.hold)
}

/// `ended` is the one reason that a release ends.
pub(super) async fn change(
    context: &Context,
    ids: &[MaterialId],
    done: &str,
    patch: &PatchHold,
    ended: Option<&str>,
) -> anyhow::Result<()> {
    change_each(context, ids, done, async |id| {
        let patch = &with_other_reasons(context, id, patch, ended).await?;
        let material = hold_when_copied(context, id, &without_shortening(context, id, patch).await?).await?;
        if let Some(fate) = overdue_deletion(&material, Timestamp::now()) {
            note(&format!("{} ({id}) {fate}", material.name));
        } else if patch.legal_hold == Some(None) && material.hold.legal_hold.is_some() {
            note(&format!(
                "{} ({id}) is still held by a case or a space: see 'microtome materials holds'",
                material.name
            ));
        } else if patch.legal_hold == Some(None) && material.hold.keep_until.is_some() {
            note(&format!(
                "{} ({id}) still has a date until which it is kept: add --date to remove that",
                material.name
            ));
        }
        Ok(material)
    })
    .await
}

/// A file has one legal hold of its own, whose reason lists all claims.
pub(super) async fn with_other_reasons(
    context: &Context,
    id: &MaterialId,
    patch: &PatchHold,
    ended: Option<&str>,
) -> anyhow::Result<PatchHold> {
    let added = patch.legal_hold.as_ref().and_then(Option::as_deref);
    if added.is_none() && ended.is_none() {
        return Ok(patch.clone());
    }
    let material = live_material(context, id).await?;
    let mut reasons = reasons_of(&material);
    reasons.retain(|reason| Some(*reason) != ended);
    reasons.extend(added.filter(|added| !has_reason(&material, added)));
    let legal_hold = Some((!reasons.is_empty()).then(|| reasons.join(REASON_SEPARATOR)));
    Ok(PatchHold { legal_hold, ..patch.clone() })
}

fn reasons_of(material: &Material) -> Vec<&str> {
    own_hold(material).legal_hold.iter().flat_map(|all| all.split(REASON_SEPARATOR)).collect()
}

pub(super) fn has_reason(material: &Material, reason: &str) -> bool {
    reasons_of(material).contains(&reason)
}

pub(super) fn is_held(material: &Material, now: Timestamp) -> bool {
    material.hold.legal_hold.is_some() || material.hold.keep_until > Some(now)
}

/// Says what becomes of a file that only its hold has kept.
pub(super) fn overdue_deletion(material: &Material, now: Timestamp) -> Option<&'static str> {
    if is_held(material, now) {
        return None;
    }
    for end in [material.terms.expires_at, material.trashed_until].into_iter().flatten() {
        if end <= now {
            return Some("has expired, so it is now being deleted");
        }
    }
    let unread_s = now.millis_since(material.used_at.unwrap_or(material.created_at)) / 1_000;
    if unread_s >= material.terms.idle_s? {
        // Reads are recorded late, so only the cluster knows for sure.
        return Some("has been unread for too long, so it may expire at any moment");
    }
    None
}

/// A file in a source is held only once it has a replica.
async fn hold_when_copied(context: &Context, id: &MaterialId, patch: &PatchHold) -> anyhow::Result<Material> {
    loop {
        let held = context.client.patch_hold(id, patch).await;
        if held.as_ref().is_err_and(|error| matches!(error.code(), Some(Code::NotFound | Code::Gone))) {
            note(&format!("if {id} is in the trash, run 'microtome materials undo {id}' first"));
        }
        if held.as_ref().is_err_and(|error| error.code() != Some(Code::Forbidden))
            && let Ok(material) = context.client.material(id).await
            && material.state == MaterialState::Degraded
            && material.source.as_ref().is_some_and(|source| source.is_only_copy)
        {
            note(&format!(
                "{} ({id}) is being copied from its source: 'microtome status' shows the progress",
                material.name
            ));
            tokio::time::sleep(std::time::Duration::from_secs(1)).await;
            continue;
        }
        return Ok(held?);
    }
}

async fn without_shortening(context: &Context, id: &MaterialId, patch: &PatchHold) -> anyhow::Result<PatchHold> {
    let Some(wanted @ Some(_)) = patch.keep_until else { return Ok(patch.clone()) };
    let material = live_material(context, id).await?;
    let present = own_hold(&material).keep_until;
    if present > wanted {
        note(&format!(
            "{} ({id}) keeps its later date. To shorten its hold, first run 'microtome materials release --date'",
            material.name
        ));
    }
    Ok(PatchHold { keep_until: Some(present.max(wanted)), ..patch.clone() })
}

async fn live_material(context: &Context, id: &MaterialId) -> anyhow::Result<Material> {
    match context.client.material(id).await {
        Err(error) if error.code() == Some(Code::NotFound) => {
            let advice = "If it is in the trash, undo that first, or hold its case or space";
            Err(NotFound(format!("there is no material {id}. {advice}")).into())
        }
        found => Ok(found?),
    }
}
