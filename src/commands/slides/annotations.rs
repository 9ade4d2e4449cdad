//! Exchanges a slide's annotations with the files of other programs.

use crate::{
    commands::{Context, arguments::selection::SelectionArgs},
    progress::Progress,
    terminal::{DataOutput, note, pluralise},
};
use anyhow::{Context as _, ensure};
use clap::Subcommand;
use microtome_client::transfer::failure::{FailureKind, ItemsFailed};
use microtome_proto::{
    MaterialId,
    annotation_files::{AnnotationOrigin, ImportOptions, ImportReport},
    limits::ANNOTATION_FILE_LEN_MAX,
    source::annotated_slide,
};
use serde_json::json;
use std::{
    collections::BTreeMap,
    fs::File,
    io::{self, Read as _},
    path::{Path, PathBuf},
};
use tempfile::NamedTempFile;

const ORIGIN_HELP: &str =
    "Coordinates start at the corner of the whole 'slide' (the default), or of its scanned 'bounds' as QuPath does";

#[derive(Debug, Subcommand)]
pub(crate) enum AnnotationsCommand {
    /// Print a slide's annotations as GeoJSON
    #[command(name = "export-annotations")]
    Export {
        /// Material ID
        id: MaterialId,
        #[arg(long, help = ORIGIN_HELP)]
        origin: Option<AnnotationOrigin>,
    },
    /// Add the annotations of a file to a slide
    #[command(name = "import-annotations")]
    Import {
        /// Material ID
        #[arg(required_unless_present = "space", requires = "file")]
        id: Option<MaterialId>,
        /// GeoJSON, or the XML of ImageScope, ASAP or NDP.view; also in gzip or ZIP
        file: Option<PathBuf>,
        /// Instead, import each such file of this space that lies beside a slide of its name
        #[arg(long, conflicts_with = "id")]
        space: Option<String>,
        #[arg(long, help = ORIGIN_HELP)]
        origin: Option<AnnotationOrigin>,
        /// Replace a stored annotation if the file has a different version of it
        #[arg(long)]
        replace: bool,
        /// Only report what would happen
        #[arg(long)]
        dry_run: bool,
    },
}

pub(crate) async fn run(context: &Context, command: AnnotationsCommand) -> anyhow::Result<()> {
    match command {
        AnnotationsCommand::Export { id, origin } => {
            let ((mut geojson, bounds_offset), mut output) =
                (context.client.export_annotations(&id, origin).await?, DataOutput::new());
            while let Some(chunk) = geojson.chunk().await? {
                output.write(&chunk)?;
            }
            warn_of_origin(origin, bounds_offset, "For QuPath, export with --origin bounds");
        }
        AnnotationsCommand::Import { id, file, space, origin, replace, dry_run } => {
            let mut options = ImportOptions::default();
            (options.origin, options.replace, options.dry_run) = (origin, Some(replace), Some(dry_run));
            if let Some((id, file)) = id.zip(file) {
                import_and_report(context, &id, &file, options)
                    .await
                    .with_context(|| format!("cannot import {}", file.display()))?;
            } else if let Some(space) = space {
                Box::pin(import_beside_slides(context, space, options)).await?;
            }
        }
    }
    Ok(())
}

async fn import_and_report(
    context: &Context,
    id: &MaterialId,
    file: &Path,
    options: ImportOptions,
) -> anyhow::Result<()> {
    let origin = options.origin;
    let dry_run = options.dry_run == Some(true);
    let report = import(context, id, file, options).await?;
    print_report(context, id, &report, dry_run)?;
    warn_of_origin(
        origin,
        report.bounds_offset,
        "If the file is from QuPath, import it again with --origin bounds --replace",
    );
    Ok(())
}

async fn import_beside_slides(context: &Context, space: String, options: ImportOptions) -> anyhow::Result<()> {
    let selection = SelectionArgs { space: Some(space), prefix: None, filter: None };
    let mut files = BTreeMap::new();
    for (path, file) in selection.fetch(context, |mut row| (row.cells.remove("path"), row.material)).await? {
        // A slide of several files has the key of its archive.
        files.insert(path.unwrap_or_default().trim_end_matches(".zip").to_owned(), file);
    }
    let folder = tempfile::tempdir()?;
    let mut found = 0;
    let mut failed = 0;
    for (path, file) in &files {
        let Some(slide) = annotated_slide(path, |slide| files.contains_key(slide)) else { continue };
        found += 1;
        note(&format!("{path} → {slide}"));
        let copy = folder.path().join(file.id.as_str());
        let importing = async {
            ensure!(file.size <= ANNOTATION_FILE_LEN_MAX, "it is larger than {} MiB", ANNOTATION_FILE_LEN_MAX >> 20);
            context.client.download(file, &copy, &|_| {}).await?;
            import_and_report(context, &files[&slide].id, &copy, options).await
        };
        if let Err(error) = Box::pin(importing).await {
            note(&format!("cannot import {path}: {error:#}"));
            failed += 1;
        }
        let _ = std::fs::remove_file(copy);
    }
    ensure!(found > 0, "no file of annotations lies beside a slide of its name, as a.xml would beside a.svs");
    if failed > 0 {
        let text = format!("files that were not imported: {failed} of {found}");
        return Err(ItemsFailed { text, kind: FailureKind::Failed }.into());
    }
    Ok(())
}

async fn import(
    context: &Context,
    id: &MaterialId,
    file: &Path,
    options: ImportOptions,
) -> anyhow::Result<ImportReport> {
    let mut copy;
    // A pipe could not be sent again after a failure.
    let file = if file.metadata()?.is_file() {
        file
    } else {
        copy = NamedTempFile::new()?;
        io::copy(&mut File::open(file)?.take(ANNOTATION_FILE_LEN_MAX + 1), &mut copy)?;
        copy.path()
    };
    ensure!(
        file.metadata()?.len() <= ANNOTATION_FILE_LEN_MAX,
        "it is larger than {} MiB",
        ANNOTATION_FILE_LEN_MAX >> 20
    );
    let progress = Progress::of_fraction("importing");
    Ok(context.client.import_annotations(id, file, options, &|step, done| progress.set_fraction(done, step)).await?)
}

fn print_report(context: &Context, id: &MaterialId, report: &ImportReport, dry_run: bool) -> anyhow::Result<()> {
    let ImportReport { added, replaced, unchanged, notes, .. } = report;
    let imported = added + replaced + unchanged;
    if context.terminal.json {
        let mut record = json!(report);
        (record["id"], record["imported"]) = (json!(id), json!(imported));
        return context.terminal.record(&record);
    }
    let imported = pluralise(imported, "annotation", "annotations");
    let verb = if dry_run { "would import" } else { "imported" };
    context
        .terminal
        .line(&format!("{verb} {imported} to {id}: {added} added, {replaced} replaced, {unchanged} unchanged"))?;
    context.terminal.lines(notes.iter().map(|(reason, count)| format!("{count} {reason}")))
}

fn warn_of_origin(chosen: Option<AnnotationOrigin>, bounds_offset: Option<[i64; 2]>, remedy: &str) {
    if let (None, Some([x, y])) = (chosen, bounds_offset) {
        note(&format!(
            "warning: coordinates were counted from the whole slide (--origin slide), but its scanned area has the offset {x}, {y}. {remedy}."
        ));
    }
}
