//! `ls`, `show` and `get`: the stored files.

use super::{
    archive, dicom_download,
    rename_and_move::{describe_hold, describe_trash},
};
use crate::{
    commands::{
        Context,
        arguments::{
            names::Names,
            selection::{NO_MATCH, SelectionArgs},
        },
    },
    progress::Progress,
    terminal::{DataOutput, name_of, note, output_failed, pluralise, size, state, time},
    user_input::values::parse_pair,
};
use anyhow::{Context as _, bail};
use clap::Args;
use comfy_table::Cell;
use microtome_client::{
    ClientError, fetch_all_pages, safe_file_name,
    transfer::failure::{NotFound, WrongUsage},
};
use microtome_proto::{
    Code, MaterialId,
    material::{Material, MaterialState},
    selection::SelectionRow,
    slide::SlideInfo,
    source::{InSource, SourceFileState},
    space::{PUBLIC, SpaceFile},
    wording::period,
};
use std::{
    io,
    path::{Path, PathBuf},
};
use tokio::io::AsyncReadExt as _;

/// Lists materials, or a space's files.
#[derive(Debug, Args)]
pub(crate) struct LsArgs {
    /// List only materials in this space
    #[arg(long, value_name = "NAME")]
    space: Option<String>,
    /// List this folder of the space, or the file with this path, sorted by path; '' lists all files that have a path
    #[arg(long, value_name = "PREFIX", requires = "space")]
    prefix: Option<String>,
    /// List the files that meet these conditions, such as 'diagnosis in (ILC, IDC) and age >= 50', sorted by path
    #[arg(long, value_name = "CONDITIONS", conflicts_with = "metadata")]
    filter: Option<String>,
    /// List the materials whose attribute has exactly this text, such as batch=2412. The usual way is --filter
    #[arg(long = "where", value_name = "NAME=VALUE", value_parser = parse_pair, conflicts_with = "prefix",
          hide_short_help = true)]
    metadata: Vec<(String, String)>,
}

/// Shows a material.
#[derive(Debug, Args)]
pub(crate) struct ShowArgs {
    /// Material ID (see 'microtome ls')
    id: MaterialId,
}

/// Downloads a material.
#[derive(Debug, Args)]
pub(crate) struct GetArgs {
    /// Material ID (see 'microtome ls'), or a file's path if --space is given
    #[arg(value_name = "ID|PATH")]
    what: String,
    /// Space in which to look up the path
    #[arg(long, value_name = "NAME")]
    space: Option<String>,
    /// Output file, or '-' for standard output; defaults to the material's name
    #[arg(short, long, value_name = "FILE")]
    output: Option<PathBuf>,
    /// Save a slide of any format as a new folder of DICOM files
    #[arg(long = "as", value_name = "FORMAT", value_parser = ["dicom"], ignore_case = true)]
    format: Option<String>,
}

/// Lists the materials.
pub(crate) async fn list(context: &Context, options: LsArgs) -> anyhow::Result<()> {
    if options.filter.is_some() {
        return list_selection(
            context,
            &SelectionArgs { space: options.space, prefix: options.prefix, filter: options.filter },
        )
        .await;
    }
    let materials = match (&options.space, &options.prefix) {
        (Some(space), Some(prefix)) => return files(context, space, prefix).await,
        (space, _) if !options.metadata.is_empty() => {
            fetch_all_pages(async |query| {
                context.client.materials_with(&options.metadata, space.as_deref(), &query).await
            })
            .await?
        }
        (Some(space), None) => fetch_all_pages(async |query| context.client.materials_in(space, &query).await).await?,
        (None, _) => fetch_all_pages(async |query| context.client.materials(&query).await).await?,
    };
    if materials.is_empty()
        && !context.terminal.json
        && let Some(space) = &options.space
        && note_unknown_space(context, space).await
    {
        return Ok(());
    }
    if materials.is_empty() && !options.metadata.is_empty() && !context.terminal.json {
        note(NO_MATCH);
        return Ok(());
    }
    show_list(context, &materials)
}

/// Says so if the caller sees no such space, and returns whether it did. The server answers alike for a hidden one.
async fn note_unknown_space(context: &Context, space: &str) -> bool {
    // It has no record before its first file.
    if space == PUBLIC {
        return false;
    }
    let is_unknown = context.client.space(space).await.is_err_and(|error| error.code() == Some(Code::NotFound));
    if is_unknown {
        note(&format!("no space '{space}' is known to you: see 'microtome spaces ls'"));
    }
    is_unknown
}

async fn list_selection(context: &Context, selection: &SelectionArgs) -> anyhow::Result<()> {
    if context.terminal.json {
        return context.terminal.document(&selection.fetch(context, |row| row.material).await?);
    }
    let line = |row: SelectionRow| {
        let cell = |column: &str| Cell::new(row.cells.get(column).map_or("-", String::as_str));
        vec![
            Cell::new(&row.material.id),
            cell("path"),
            Cell::new(size(row.material.size)),
            cell("space"),
            cell("case"),
            cell("kind"),
        ]
    };
    let rows = selection.fetch(context, line).await?;
    if rows.is_empty() {
        return Ok(());
    }
    context.terminal.table(&["ID", "PATH", "SIZE", "SPACE", "CASE", "KIND"], rows, &[2])
}

/// Prints one material per line.
pub(crate) fn show_list(context: &Context, materials: &[Material]) -> anyhow::Result<()> {
    if context.terminal.json {
        return context.terminal.document(&materials);
    }
    if materials.is_empty() {
        note("no materials yet: upload one with 'microtome put FILE'");
        return Ok(());
    }
    let row = |material: &Material| {
        vec![
            Cell::new(&material.id),
            Cell::new(&material.name),
            Cell::new(format_size(material)),
            state(&material.state),
            Cell::new(replica_count(material)),
            Cell::new(time(material.created_at)),
            Cell::new(expiry(material)),
            Cell::new(material.owner.as_deref().unwrap_or("-")),
        ]
    };
    let rows = materials.iter().map(row).collect();
    context.terminal.table(&["ID", "NAME", "SIZE", "STATE", "COPIES", "CREATED", "ENDS", "SENT BY"], rows, &[2, 4])
}

/// Formats the expiry date and the idle timeout, if set.
fn expiry(material: &Material) -> String {
    let idle = material.terms.idle_s.map(|seconds| format!("unread for {}", period(seconds)));
    let expiry: Vec<_> = material.terms.expires_at.map(time).into_iter().chain(idle).collect();
    if expiry.is_empty() { "-".to_owned() } else { expiry.join(", or ") }
}

/// Prints the files of a space under `prefix`.
async fn files(context: &Context, space: &str, prefix: &str) -> anyhow::Result<()> {
    let files = context.client.all_files(space, prefix).await?;
    if context.terminal.json {
        return context.terminal.document(&files);
    }
    if files.is_empty() {
        note_unknown_space(context, space).await;
    }
    let row = |file: &SpaceFile| {
        let cells = [Cell::new(&file.key), Cell::new(size(file.size)), Cell::new(time(file.created_at))];
        cells.into_iter().chain([Cell::new(&file.material)]).collect()
    };
    context.terminal.table(&["PATH", "SIZE", "CREATED", "ID"], files.iter().map(row).collect(), &[1])
}

fn format_size(material: &Material) -> String {
    if material.size_unknown { "not known yet".to_owned() } else { size(material.size) }
}

/// Shows a material.
pub(crate) async fn show(context: &Context, options: ShowArgs) -> anyhow::Result<()> {
    let material = context.client.material(&options.id).await?;
    if let Some(case) = &material.terms.case {
        crate::commands::intake::note_mismatches(context, case, std::slice::from_ref(&material)).await;
    }
    if context.terminal.json {
        return context.terminal.document(&material);
    }
    let mut pairs = vec![
        ("id", material.id.to_string()),
        ("name", material.name.clone()),
        (
            "size",
            if material.size_unknown {
                format_size(&material)
            } else {
                format!("{} ({} bytes)", size(material.size), material.size)
            },
        ),
        ("media type", material.media_type.clone()),
        ("state", name_of(&material.state)),
        ("copies", format!("{} of {} wanted", material.population_live, wanted_now(&material))),
        ("created", time(material.created_at)),
    ];
    if let Some(until) = material.trashed_until {
        pairs.push(("in the trash", describe_trash(until)));
    }
    if material.terms.expires_at.is_some() || material.terms.idle_s.is_some() {
        pairs.push(("ends", expiry(&material)));
    }
    pairs.extend(material.archive.as_ref().map(|status| ("archive", archive::describe(status))));
    if let Some(source) = &material.source {
        pairs.extend(source.failure.clone().map(|cause| ("last read", format!("failed: {cause}"))));
        pairs.push(("source", describe_source(source)));
        pairs.extend(source.earlier.as_ref().map(|id| ("earlier version", id.to_string())));
    }
    pairs.extend(describe_hold(&material.hold).map(|hold| ("hold", hold)));
    pairs.extend(material.owner.clone().map(|owner| ("sent by", owner)));
    pairs.extend(material.used_at.map(|used_at| ("last read", time(used_at))));
    pairs.extend(material.replicas.iter().find_map(|replica| replica.check.clone()).map(|check| ("check", check)));
    pairs.extend(material.blake3.clone().map(|hash| ("blake3", hash)));
    if let Some(case) = &material.terms.case {
        pairs.push(("case", Names::default().case(&context.client, case).await));
    }
    pairs.extend(material.terms.space.clone().map(|space| ("space", space)));
    pairs.extend(material.terms.key.clone().map(|key| ("path", key)));
    if let Some(arrival) = &material.arrival
        && material.terms.space.is_none()
    {
        let steps: Vec<_> = [&arrival.space, &arrival.path].into_iter().flatten().cloned().collect();
        pairs.push(("arrived as", steps.join("/")));
    }
    pairs.extend(material.completed_by.as_ref().map(|id| ("completed by", id.to_string())));
    pairs.extend(material.terms.metadata.iter().map(|(key, value)| (key.as_str(), value.clone())));
    pairs.extend(material.origin.as_ref().map(|origin| ("created by", origin.run.to_string())));
    pairs.extend(material.upload_url.clone().map(|url| ("upload", url)));
    match slide_of(context, &material).await? {
        Some(slide) => {
            pairs.push(("slide", describe_slide(&slide)));
            pairs.push(("viewer", context.client.page_url(&material.view)));
        }
        None if material.state == MaterialState::Archived => {
            pairs.push(("viewer", context.client.page_url(&material.view)));
        }
        None if material.blake3.is_some() && material.state != MaterialState::Unavailable => {
            pairs.push(("slide", "no".to_owned()));
        }
        None => {}
    }
    context.terminal.pairs(&pairs)?;
    let names = Names::of_nodes(&context.client).await;
    let row = |replica: &microtome_proto::material::Replica| {
        let live = if replica.live { "yes" } else { "no" };
        let cells = [
            Cell::new(names.label(&replica.node)),
            state(&replica.state),
            Cell::new(live),
            Cell::new(replica.generation),
        ];
        cells.into_iter().chain([Cell::new(&replica.url)]).collect()
    };
    let rows = material.replicas.iter().map(row).collect();
    context.terminal.line("")?;
    context.terminal.table(&["NODE", "COPY", "ANSWERS", "GENERATION", "URL"], rows, &[3])
}

/// Returns the slide properties if the material is a slide and is currently readable.
async fn slide_of(context: &Context, material: &Material) -> anyhow::Result<Option<SlideInfo>> {
    if !matches!(material.state, MaterialState::Ready | MaterialState::Degraded) {
        return Ok(None);
    }
    match context.client.slide_info(&material.id).await {
        Ok(slide) => Ok(Some(slide)),
        Err(error) => match error.code() {
            Some(Code::NotASlide | Code::UnsupportedSlide | Code::DamagedSlide | Code::Unavailable) => Ok(None),
            _ => Err(error.into()),
        },
    }
}

fn describe_source(source: &InSource) -> String {
    match source.state {
        state if source.is_only_copy && source.readers.is_empty() => format!("offline: {}", state.why_offline()),
        SourceFileState::Present => format!(
            "has {}, {}",
            if source.is_only_copy { "the only copy" } else { "a further copy" },
            if source.is_verified { "verified" } else { "not yet verified" }
        ),
        state => state.why_offline().to_owned(),
    }
}

fn describe_slide(slide: &SlideInfo) -> String {
    let mpp = slide.mpp_x.map(|mpp| format!(", {mpp} µm per pixel")).unwrap_or_default();
    let levels = pluralise(slide.levels.len() as u64, "level", "levels");
    format!("{}, {} × {} pixels, {levels}{mpp}", slide.vendor, slide.width, slide.height)
}

/// Formats the live and the target replica count.
fn replica_count(material: &Material) -> String {
    if material.population == 0 {
        return "source".to_owned();
    }
    format!("{}/{}", material.population_live, wanted_now(material))
}

/// A cluster that has only ever had one node wants one copy, whatever the population.
fn wanted_now(material: &Material) -> u32 {
    match material.state {
        MaterialState::Ready => material.population.min(material.population_live),
        _ => material.population,
    }
}

/// Downloads a material.
pub(crate) async fn get(context: &Context, options: GetArgs) -> anyhow::Result<()> {
    let id = match &options.space {
        Some(space) => match context.client.file_under(space, &options.what).await? {
            Some(file) => file.material,
            None => {
                return Err(NotFound(format!("there is no file '{}' in the space '{space}'", options.what)).into());
            }
        },
        None => options.what.parse().map_err(|_| {
            WrongUsage(
                "invalid material ID: list IDs with 'microtome ls', or pass --space to download by path".to_owned(),
            )
        })?,
    };
    let mut material = context.client.material(&id).await?;
    // Anonymous readers and tickets may not ask for a restore, but their download starts one.
    if material.state == MaterialState::Archived
        && let Ok(restoring) = context.client.unarchive_material(&id).await
    {
        material = archive::wait_for_transfer(context, restoring).await?;
    }
    if material.state == MaterialState::Deleting {
        bail!("{} ({}) was deleted: its replicas are being removed", material.name, material.id);
    }
    if options.format.is_some() {
        let named = Material { name: format!("{}-dicom", material.name), ..material.clone() };
        return dicom_download::save(
            context,
            &material,
            &options.output.map_or_else(|| default_output_path(&named), Ok)?,
        )
        .await;
    }
    if options.output.as_deref() == Some(Path::new("-")) {
        return print_file(context, &material).await;
    }
    let to = match options.output {
        Some(path) => path,
        None => default_output_path(&material)?,
    };
    let progress = Progress::of_bytes(&material.name, material.size);
    let done = context.client.download(&material, &to, &|bytes| progress.set(bytes)).await?;
    drop(progress);
    if context.terminal.json {
        let result = serde_json::json!({
            "id": material.id, "path": to, "size": done.size, "resumed_from": done.resumed_from,
            "blake3": material.blake3,
        });
        return context.terminal.document(&result);
    }
    context.terminal.data(&to.display().to_string())
}

async fn print_file(context: &Context, material: &Material) -> anyhow::Result<()> {
    const PIECE_LEN: usize = 64 << 10;
    let mut output = DataOutput::new();
    if output.is_exact() {
        // The buffer of standard output would search gigabytes for line breaks.
        #[cfg(unix)]
        let stdout = std::os::fd::AsFd::as_fd(&io::stdout()).try_clone_to_owned();
        #[cfg(windows)]
        let stdout = std::os::windows::io::AsHandle::as_handle(&io::stdout()).try_clone_to_owned();
        let stdout = stdout.context("cannot write to standard output")?;
        return match context.client.fetch(material, None, &mut tokio::fs::File::from_std(stdout.into())).await {
            Err(ClientError::Io { source, .. }) => Err(output_failed(source)),
            other => other.map(drop).map_err(Into::into),
        };
    }
    let (mut writer, mut reader) = tokio::io::duplex(PIECE_LEN);
    let fetch = async move { anyhow::Ok(context.client.fetch(material, None, &mut writer).await?) };
    let print = async {
        let mut piece = vec![0; PIECE_LEN];
        while let len @ 1.. = reader.read(&mut piece).await? {
            output.write(&piece[..len])?;
        }
        Ok(())
    };
    tokio::try_join!(fetch, print).map(drop)
}

/// Derives a local file name from the material's name. The name is untrusted, so it must not escape the current folder
/// or overwrite a file.
fn default_output_path(material: &Material) -> anyhow::Result<PathBuf> {
    let name = material.name.rsplit(['/', '\\']).next().unwrap_or_default();
    let plain = !name.is_empty() && name != "." && name != ".." && !name.chars().any(char::is_control);
    let path = PathBuf::from(if plain { safe_file_name(name) } else { material.id.to_string() });
    if path.exists() {
        bail!("{} already exists: choose an output file with -o FILE", path.display());
    }
    Ok(path)
}
