//! `materials set`: changes attributes, or the expiry.

use super::rename_and_move::change_each;
use crate::{
    commands::{
        Context,
        arguments::{lifetime::Lifetime, selection::ChosenFiles},
    },
    progress::Progress,
    terminal::note,
    user_input::values::parse_pair,
};
use clap::{ArgGroup, Args};
use microtome_client::transfer::failure::WrongUsage;
use microtome_proto::{
    attributes::{AttributeChanges, SetAttributes},
    calibration::{CORRECTED_PIXEL_SIZE, parse_pixel_size},
    limits::PAGE_ITEMS_MAX,
    material::PatchMaterial,
};
use std::collections::BTreeMap;

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("changes").required(true).multiple(true)))]
pub(crate) struct SetArgs {
    #[command(flatten)]
    files: ChosenFiles,
    /// An attribute and its new value, such as 'Patient ID=00123'; can be repeated
    #[arg(long = "attribute", group = "changes", value_name = "NAME=VALUE", value_parser = parse_pair)]
    metadata: Vec<(String, String)>,
    /// An attribute to remove; can be repeated
    #[arg(long, group = "changes", value_name = "NAME")]
    unset: Vec<String>,
    /// The true size of a pixel in µm, for viewer and analyses; 'file' returns to what the file states
    #[arg(long, group = "changes", value_name = "SIZE", value_parser = pixel_size_value)]
    pixel_size: Option<String>,
    /// When the files expire: after a time from now, such as 30d; 'never'; or 'place' for the periods of their case or
    /// space
    #[arg(
        long,
        group = "changes",
        value_name = "TIME|never|place",
        value_parser = expiry_patch,
        conflicts_with_all = ["metadata", "unset", "pixel_size"]
    )]
    expires_in: Option<PatchMaterial>,
}

/// Each choice replaces the whole expiry, so that no idle expiry ends a file sooner than was asked.
fn expiry_patch(text: &str) -> Result<PatchMaterial, String> {
    let seconds = match text {
        "place" => return Ok(PatchMaterial { follows_place: true, ..PatchMaterial::default() }),
        "never" => None,
        _ => {
            Some(text.parse::<Lifetime>().map_err(|reason| format!("{reason}. Or write 'never' or 'place'"))?.seconds())
        }
    };
    Ok(PatchMaterial { expires_in_s: Some(seconds), idle_expires_in_s: Some(None), ..PatchMaterial::default() })
}

fn pixel_size_value(text: &str) -> Result<String, String> {
    if text.eq_ignore_ascii_case("file") {
        return Ok(String::new());
    }
    Ok(parse_pixel_size(text)?.to_string())
}

pub(super) async fn set(context: &Context, options: SetArgs) -> anyhow::Result<()> {
    if let Some(patch) = &options.expires_in {
        let ids = options.files.ids(context, "change the expiry").await?;
        return change_each(context, &ids, "changed", async |id| Ok(context.client.patch_material(id, patch).await?))
            .await;
    }
    let mut values = BTreeMap::new();
    if let Some(size) = options.pixel_size {
        values.insert(CORRECTED_PIXEL_SIZE.to_owned(), size);
    }
    for (name, value) in options.metadata.into_iter().chain(options.unset.into_iter().map(|name| (name, String::new())))
    {
        if values.insert(name.trim().to_owned(), value.trim().to_owned()).is_some() {
            return Err(WrongUsage(format!("'{name}' is given twice")).into());
        }
    }
    let ids = options.files.ids(context, "change").await?;
    let progress = Progress::of_fraction("changing attributes");
    let mut total = AttributeChanges::default();
    let mut done = 0;
    for ids_now in ids.chunks(PAGE_ITEMS_MAX as usize) {
        let changes = context.client.set_attributes(&SetAttributes::new(ids_now.to_vec(), values.clone())).await?;
        total.changed += changes.changed;
        total.unchanged += changes.unchanged;
        total.replaced_values += changes.replaced_values;
        total.removed_values += changes.removed_values;
        changes.refused.first.into_iter().for_each(|reason| total.refused.add(reason));
        done += ids_now.len();
        progress.set_fraction(done as f64 / ids.len() as f64, &format!("{done} files"));
    }
    drop(progress);
    context.terminal.record_or_line(&total, &format!("{} changed, {} as they were", total.changed, total.unchanged))?;
    total.refused.first.iter().for_each(|reason| note(reason));
    anyhow::ensure!(total.refused.count == 0, "{} of {} could not be changed", total.refused.count, ids.len());
    Ok(())
}
