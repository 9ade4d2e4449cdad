//! Holds and releases a whole case or space, and lists all holds.

use super::{
    holds::{self, overdue_deletion, own_hold},
    rename_and_move::{describe_hold, print_change},
};
use crate::{
    commands::{
        Context,
        arguments::{names::Names, selection::why_final},
    },
    progress::Progress,
    terminal::{note, pluralise, time},
};
use comfy_table::Cell;
use microtome_client::{
    fetch_all_pages,
    transfer::failure::{NotFound, WrongUsage},
};
use microtome_proto::{
    Timestamp,
    hold::{ChangePlaceHold, Hold, PatchHold, PlaceHold},
    material::Material,
    page::{Page, PageQuery},
    search::MaterialSearch,
};
use std::collections::BTreeSet;

pub(super) async fn hold(context: &Context, place: &ChangePlaceHold, patch: &PatchHold) -> anyhow::Result<()> {
    let mut change = place.clone();
    change.legal_hold = patch.legal_hold.clone().flatten();
    change.keep_until = patch.keep_until.flatten();
    let hold = spread(context, place, &change).await?;
    if change.keep_until.is_some() && hold.keep_until > change.keep_until {
        note(&format!(
            "{} keeps its later date. To shorten its hold, first run 'microtome materials release --date'",
            hold.name
        ));
    }
    print_files(context, place, "held").await?;
    note(&format!("{} is held with its notes, and with all that arrives: {}", title(&hold), describe(&hold)));
    Ok(())
}

/// Also ends the equal holds of its single files, because the data of version 0.8 has a case held file by file.
pub(super) async fn release(
    context: &Context,
    place: &ChangePlaceHold,
    patch: &PatchHold,
    reason: Option<String>,
) -> anyhow::Result<()> {
    let files = files_in(context, place).await?;
    let before = context.client.change_place_hold(place).await?;
    let mut change = place.clone();
    change.release_date = patch.keep_until.is_some();
    if !change.release_date {
        change.release = reason_to_end(&before, reason)?;
    }
    let mut single = Vec::new();
    for file in files.iter().filter(|file| file.hold != Hold::default()) {
        // A file that the trash keeps has no hold of its own, and its id leads to nothing.
        if let Ok(file) = context.client.material(&file.id).await
            && is_ended_by(&change, &file)
        {
            single.push(file);
        }
    }
    if let Some(reason) = change.release.as_ref().filter(|reason| !before.legal_holds.contains_key(*reason))
        && single.is_empty()
    {
        let message =
            format!("{} has no legal hold '{reason}': 'microtome materials holds' lists them", title(&before));
        return Err(NotFound(message).into());
    }
    confirm_single(context, &single)?;
    confirm_overdue(context, place, &files).await?;
    let after = spread(context, place, &change).await?;
    for file in &single {
        let patch = holds::with_other_reasons(context, &file.id, patch, change.release.as_deref()).await?;
        context.client.patch_hold(&file.id, &patch).await?;
    }
    print_files(context, place, "released").await?;
    if !after.legal_holds.is_empty() || after.keep_until.is_some() {
        note(&format!("{} is still held: {}", title(&after), describe(&after)));
    }
    Ok(())
}

/// Returns `None` if the place has no legal hold, and none is named.
fn reason_to_end(hold: &PlaceHold, named: Option<String>) -> anyhow::Result<Option<String>> {
    if named.is_none() && hold.legal_holds.len() > 1 {
        let message = format!("{} has several holds, so name one with --legal: {}", title(hold), describe(hold));
        return Err(WrongUsage(message).into());
    }
    Ok(named.or_else(|| hold.legal_holds.keys().next().cloned()))
}

fn is_ended_by(change: &ChangePlaceHold, file: &Material) -> bool {
    let own = own_hold(file);
    if change.release_date {
        return own.keep_until.is_some();
    }
    own.legal_hold.is_some() && change.release.as_ref().is_none_or(|reason| holds::has_reason(file, reason))
}

/// Another claim may have set these.
fn confirm_single(context: &Context, files: &[Material]) -> anyhow::Result<()> {
    let holds: BTreeSet<_> = files.iter().filter_map(|file| describe_hold(own_hold(file))).collect();
    if holds.is_empty() {
        return Ok(());
    }
    let holds = Vec::from_iter(holds).join("; ");
    note(&format!(
        "this also releases {} with a hold of its own: {holds}",
        pluralise(files.len() as u64, "file", "files")
    ));
    anyhow::ensure!(context.terminal.goes_on()?, "nothing was changed");
    Ok(())
}

/// Asks only if no trash would take the expired files.
async fn confirm_overdue(context: &Context, place: &ChangePlaceHold, files: &[Material]) -> anyhow::Result<()> {
    let is_overdue = |file: &&Material| {
        let released = Material { hold: Hold::default(), ..(*file).clone() };
        overdue_deletion(&released, Timestamp::now()).is_some()
    };
    let count = files.iter().filter(is_overdue).count() as u64;
    if count == 0 {
        return Ok(());
    }
    let Some(reason) = why_final(context, place.space.as_deref().into_iter()).await? else { return Ok(()) };
    let files = pluralise(count, "file has", "files have");
    context.terminal.confirm_final(&format!(
        "{files} expired, and will be deleted for good when the last hold ends, because {reason}"
    ))
}

/// Makes a change, and waits until it has reached all files.
async fn spread(context: &Context, place: &ChangePlaceHold, change: &ChangePlaceHold) -> anyhow::Result<PlaceHold> {
    let _progress = Progress::of_fraction("reaching its files");
    let mut hold = context.client.change_place_hold(change).await?;
    while hold.is_spreading {
        hold = context.client.change_place_hold(place).await?;
    }
    Ok(hold)
}

/// Returns the files of a place, also those in the trash.
async fn files_in(context: &Context, place: &ChangePlaceHold) -> anyhow::Result<Vec<Material>> {
    let client = &context.client;
    let Some(case) = &place.case else {
        let space = place.space.as_deref().unwrap_or_default();
        client.space(space).await?;
        return Ok(fetch_all_pages(async |query| client.materials_in(space, &query).await).await?);
    };
    client.case(case).await?;
    let mut files = Vec::new();
    for trashed in [false, true] {
        let found = fetch_all_pages(async |PageQuery { limit, cursor }| {
            let search = MaterialSearch {
                case: Some(case.clone()),
                trashed: Some(trashed),
                limit,
                cursor,
                ..MaterialSearch::default()
            };
            let found = client.search_materials(&search).await?;
            Ok(Page { items: found.items, next_cursor: found.next_cursor })
        });
        files.extend(found.await?.into_iter().map(|found| found.material));
    }
    Ok(files)
}

async fn print_files(context: &Context, place: &ChangePlaceHold, done: &str) -> anyhow::Result<()> {
    let mut names = Names::default();
    for file in files_in(context, place).await? {
        print_change(context, done, &file, &mut names).await?;
        if let Some(fate) = overdue_deletion(&file, Timestamp::now()) {
            note(&format!("{} ({}) {fate}", file.name, file.id));
        }
    }
    Ok(())
}

fn title(hold: &PlaceHold) -> String {
    format!("the {} {}", if hold.case.is_some() { "case" } else { "space" }, hold.name)
}

fn describe(hold: &PlaceHold) -> String {
    let mut parts: Vec<_> = hold.legal_holds.keys().map(|reason| format!("legal hold ({reason})")).collect();
    parts.extend(hold.keep_until.map(|until| format!("kept at least until {}", time(until))));
    parts.join(", ")
}

pub(super) async fn list(context: &Context) -> anyhow::Result<()> {
    let places = fetch_all_pages(async |query| context.client.held_places(&query).await).await?;
    let files = fetch_all_pages(async |query| context.client.held_materials(&query).await).await?;
    if context.terminal.json {
        return context.terminal.document(&serde_json::json!({ "places": places, "materials": files }));
    }
    let mut rows = Vec::new();
    for place in &places {
        for (reason, since) in &place.legal_holds {
            rows.push([title(place), format!("legal hold ({reason})"), time(*since)]);
        }
        if let Some(until) = place.keep_until {
            rows.push([title(place), format!("kept at least until {}", time(until)), "-".to_owned()]);
        }
    }
    for file in &files {
        let hold = describe_hold(own_hold(file)).unwrap_or_default();
        rows.push([format!("the file {} ({})", file.name, file.id), hold, "-".to_owned()]);
    }
    if rows.is_empty() {
        note("nothing is held");
        return Ok(());
    }
    let rows = rows.into_iter().map(|row| row.map(Cell::new).to_vec()).collect();
    context.terminal.table(&["HELD", "HOLD", "SINCE"], rows, &[])
}
