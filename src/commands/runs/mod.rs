//! `run` and `runs`: start and control pipeline runs.

mod input_pairs;
mod logs;
pub(super) mod result_download;
mod ro_crate;
mod script;

use super::{Context, arguments::names::Names, batches};
use crate::{
    commands::arguments::new_space,
    progress::Progress,
    terminal::{name_of, note, pluralise, size, state, time},
    user_input::values::{from_one_to, parse_pair},
};
use anyhow::bail;
use clap::{Args, Subcommand};
use comfy_table::Cell;
use microtome_client::{Client, fetch_all_pages};
use microtome_proto::{
    MaterialId, RunId,
    batch::CreateBatch,
    limits::RUN_PARTS_MAX,
    path_prefix::may_end_within_a_name,
    provenance::{Provenance, RunFile, RunFolder},
    run::{CreateRun, Destination, Run as RunInfo, RunState},
    wording::period,
};
use serde_json::{Map, Value};
use std::{path::PathBuf, time::Duration};

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Runs a pipeline.
#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("many").multiple(true)), group(clap::ArgGroup::new("selected").args(["space", "filter"]).multiple(true)))]
pub(crate) struct RunArgs {
    /// Pipeline to run: tissue, stain, focus, nuclei, ihc, an installed one (see 'microtome pipelines ls'), or a Python
    /// script that takes a slide's path and prints a JSON object, such as score.py
    pipeline: String,
    /// IDs of the input materials
    ids: Vec<MaterialId>,
    #[command(flatten)]
    how: CommonRunArgs,
    /// Split the run across at most this many nodes; 1 disables splitting
    #[arg(long, value_name = "N", conflicts_with = "many", value_parser = from_one_to(RUN_PARTS_MAX))]
    parts: Option<u32>,
    /// Start one run per material, skipping materials that were already processed
    #[arg(long, group = "many", conflicts_with = "selected")]
    each: bool,
    /// With --each, --space or --filter: also process materials that were already processed
    #[arg(long, requires = "many")]
    force: bool,
    /// Start one run per file in this space, skipping files that were already processed
    #[arg(long, value_name = "NAME", group = "many", conflicts_with = "ids")]
    space: Option<String>,
    /// With --space: process only this folder, or the file with this path
    #[arg(long, value_name = "PREFIX", requires = "space", default_value = "")]
    prefix: String,
    /// Start one run per file that meets these conditions, such as 'diagnosis in (ILC, IDC) and age >= 50'
    #[arg(long, value_name = "CONDITIONS", group = "many", conflicts_with_all = ["ids", "pair"])]
    filter: Option<String>,
    /// With --space or --filter: start a single run over all files instead of one per file
    #[arg(long, requires = "selected")]
    together: bool,
    /// With --space: start one run per pair of files that match these two patterns. Two files are a pair if '*' stands
    /// for the same text in their paths, after --prefix
    #[arg(long, num_args = 2, value_names = ["FIRST", "SECOND"], requires = "space", conflicts_with = "together", value_parser = input_pairs::parse_pattern)]
    pair: Vec<(String, String)>,
    /// Analyse only the annotations of this class, as one region for each slide
    #[arg(long, value_name = "NAME")]
    class: Option<String>,
    /// With --class: start one run per annotation
    #[arg(long, requires = "class", conflicts_with = "parts")]
    each_annotation: bool,
    /// For a script: the space to install it into; by default that of the slides
    #[arg(long, value_name = "NAME")]
    script_space: Option<String>,
    /// Give each run this much memory, such as 16G, in place of what the pipeline asks for, and try failed files again
    #[arg(long, value_name = "SIZE", conflicts_with = "parts", value_parser = parse_memory)]
    memory: Option<u64>,
    /// Wait for completion and print the results
    #[arg(long)]
    follow: bool,
}

/// Options shared by runs and batches.
#[derive(Debug, Clone, Args)]
pub(super) struct CommonRunArgs {
    /// Pipeline parameter; the value is parsed as JSON if possible, otherwise used as a string
    #[arg(long = "param", value_name = "KEY=VALUE", value_parser = parse_pair)]
    parameters: Vec<(String, String)>,
    /// Display name
    #[arg(long)]
    pub(super) name: Option<String>,
    /// Priority from -100 to 100; higher priorities start first
    #[arg(long, value_name = "N", default_value_t = 0, allow_negative_numbers = true)]
    pub(super) priority: i8,
    /// Send a notification on completion to mailto:ADDRESS or a webhook URL
    #[arg(long, value_name = "RECIPIENT")]
    pub(super) notify: Vec<String>,
    /// Space for the output files; by default they are stored with their inputs
    #[arg(long, value_name = "SPACE", requires = "key")]
    to: Option<String>,
    /// Path for the output files, which replace the same input's earlier ones; placeholders: {name}, {key} (the input's
    /// path), {output}, {date} and {run}
    #[arg(long = "path", value_name = "PATTERN", requires = "to")]
    key: Option<String>,
}

impl CommonRunArgs {
    /// Returns the destination of the output files.
    pub(super) async fn destination(&self, context: &Context) -> anyhow::Result<Option<Destination>> {
        let Some((space, key)) = self.to.clone().zip(self.key.clone()) else { return Ok(None) };
        new_space::announce(context, Some(&space)).await?;
        Ok(Some(Destination { space, key }))
    }

    /// Parses the parameters using the pipeline's parameter schema, so that numeric-looking strings stay strings.
    pub(super) async fn parameters(&self, context: &Context, pipeline: &str) -> anyhow::Result<Value> {
        let schema =
            if self.parameters.is_empty() { Value::Null } else { context.client.pipeline(pipeline).await?.form };
        let value = |key: &str, text: &String| {
            if schema["properties"][key]["type"] == "string" { Value::String(text.clone()) } else { parse_value(text) }
        };
        Ok(Value::Object(self.parameters.iter().map(|(key, text)| (key.clone(), value(key, text))).collect()))
    }
}

/// JSON, or a number or truth value as people and Python write it, or else text.
fn parse_value(text: &str) -> Value {
    if let Ok(value) = serde_json::from_str(text) {
        return value;
    }
    if let Ok(truth) = text.to_lowercase().parse::<bool>() {
        return truth.into();
    }
    // A lone 0 before the comma rules out a separator of thousands.
    if let Some(decimals) = text.strip_prefix("0,").or(text.strip_prefix('.'))
        && let Ok(number) = serde_json::from_str::<f64>(&format!("0.{decimals}"))
    {
        return number.into();
    }
    text.into()
}

#[derive(Debug, Subcommand)]
pub(crate) enum RunsCommand {
    /// List runs
    Ls,
    /// Show a run with its results, parameters, and the hashes of its package, inputs and databases
    Show {
        /// Run ID
        run: RunId,
    },
    /// Download the output files of a run, as an RO-Crate
    Get {
        /// Run ID
        run: RunId,
        /// A new or empty folder
        folder: PathBuf,
    },
    /// Print a run's logs
    Logs(logs::LogsArgs),
    /// Pause runs
    Pause(RunIdsArgs),
    /// Resume paused runs
    Resume(RunIdsArgs),
    /// Cancel runs
    Cancel(RunIdsArgs),
}

pub(crate) async fn manage(context: &Context, command: RunsCommand) -> anyhow::Result<()> {
    match command {
        RunsCommand::Ls => list(context).await,
        RunsCommand::Logs(options) => logs::show(context, options).await,
        RunsCommand::Pause(options) => act(context, options, RunAction::Pause).await,
        RunsCommand::Resume(options) => act(context, options, RunAction::Resume).await,
        RunsCommand::Cancel(options) => act(context, options, RunAction::Cancel).await,
        RunsCommand::Show { run } => show(context, &run).await,
        RunsCommand::Get { run, folder } => {
            result_download::download(context, run.as_str(), vec![context.client.run(&run).await?], &folder).await
        }
    }
}

/// Selects runs by ID.
#[derive(Debug, Args)]
pub(crate) struct RunIdsArgs {
    /// Run IDs
    #[arg(required = true)]
    runs: Vec<RunId>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum RunAction {
    Pause,
    Resume,
    Cancel,
}

/// Pauses, resumes or cancels runs.
pub(crate) async fn act(context: &Context, RunIdsArgs { runs }: RunIdsArgs, act: RunAction) -> anyhow::Result<()> {
    for id in &runs {
        let run = match act {
            RunAction::Pause => context.client.pause_run(id).await?,
            RunAction::Resume => context.client.resume_run(id).await?,
            RunAction::Cancel => context.client.cancel_run(id).await?,
        };
        if context.terminal.json {
            context.terminal.record(&run)?;
        } else {
            context.terminal.line(&format!("{id}  {}", name_of(&run.state)))?;
        }
    }
    Ok(())
}

/// Reads a size such as `16G` or `1,5 GB` as MiB. As for all memory, a G is 1,024 M.
pub(super) fn parse_memory(text: &str) -> Result<u64, String> {
    let lower = text.trim().to_lowercase().replace(',', ".");
    let size = lower.trim_end_matches('b').trim_end_matches('i');
    for (unit, mebibytes) in [('m', 1.0), ('g', 1024.0), ('t', 1024.0 * 1024.0)] {
        if let Some(number) = size.strip_suffix(unit)
            && let Ok(number) = number.trim_end().parse::<f64>()
            && number > 0.0
        {
            return Ok((number * mebibytes).ceil() as u64);
        }
    }
    Err("give a size with its unit, such as 512M or 16G".to_owned())
}

/// Starts a run, or a batch of them.
pub(crate) async fn run(context: &Context, mut options: RunArgs) -> anyhow::Result<()> {
    options.pipeline = script::pipeline_of(context, &options).await?;
    let to = options.how.destination(context).await?;
    let CommonRunArgs { name, priority, notify, .. } = options.how.clone();
    let mut parameters = options.how.parameters(context, &options.pipeline).await?;
    if let Some(class) = &options.class {
        parameters["region"] = serde_json::json!({ "class": class, "each": options.each_annotation });
    }
    let is_batch = options.each || options.each_annotation || options.space.is_some() || options.filter.is_some();
    // Only a batch takes a limit of memory.
    if is_batch || options.memory.is_some() {
        let together = options.together || (!is_batch && options.ids.len() != 1);
        let mut request = CreateBatch {
            pipeline: options.pipeline,
            name,
            inputs: options.ids,
            space: options.space,
            whole_names: options.pair.is_empty() && may_end_within_a_name(&options.prefix),
            prefix: options.prefix,
            parameters,
            priority,
            force: options.force,
            notify,
            notify_failures_only: false,
            together,
            group_size: None,
            to,
            filter: options.filter,
            memory_mb: options.memory,
        };
        if let Some(space) = request.space.take_if(|_| !options.pair.is_empty()) {
            request.inputs =
                input_pairs::find(context, &space, &std::mem::take(&mut request.prefix), &options.pair).await?;
            request.group_size = Some(options.pair.len());
        }
        let batch = context.client.create_batch(&request).await?;
        return batches::report(context, batch, options.follow).await;
    }
    let request = CreateRun {
        pipeline: options.pipeline,
        name,
        inputs: options.ids,
        parameters,
        priority,
        parts: options.parts,
        notify,
        to,
    };
    let mut run = context.client.create_run(&request).await?;
    if options.follow {
        run = tokio::select! {
            run = follow(&context.client, &run.id, &request.pipeline) => run?,
            signal = tokio::signal::ctrl_c() => {
                signal?;
                bail!("stopped following {}, which is still running: see 'microtome runs show {0}'", run.id);
            }
        };
    }
    if context.terminal.json {
        context.terminal.document(&run)?;
    } else if options.follow {
        print(context, &run, Vec::new()).await?;
    } else {
        context.terminal.line(run.id.as_str())?;
    }
    ensure_not_failed(&run)
}

/// Waits for a run to finish and shows its progress.
pub(crate) async fn follow(client: &Client, id: &RunId, name: &str) -> anyhow::Result<RunInfo> {
    let progress = Progress::of_fraction(name);
    let names = Names::of_nodes(client).await;
    loop {
        let run = client.run(id).await?;
        if run.state.is_final() {
            return Ok(run);
        }
        let node = run.node.as_ref().map(|node| format!(" on {}", names.label(node))).unwrap_or_default();
        let label = match run.reason.filter(|_| run.state == RunState::Waiting) {
            Some(reason) => reason,
            None if run.progress.label.is_empty() => name_of(&run.state),
            None => run.progress.label,
        };
        progress.set_fraction(run.progress.value, &format!("{label}{node}"));
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Returns an error if the run failed or was cancelled.
pub(crate) fn ensure_not_failed(run: &RunInfo) -> anyhow::Result<()> {
    let reason = run.reason.as_deref().unwrap_or("no reason was given");
    match run.state {
        RunState::Error if !run.logs.stderr.is_empty() => {
            bail!(
                "the run {} failed: {reason}. End of its error output (see 'microtome runs logs {0}' for more):\n{}",
                run.id,
                run.logs.stderr
            )
        }
        RunState::Error => bail!("the run {} failed: {reason}", run.id),
        RunState::Canceled => bail!("the run {} was cancelled", run.id),
        _ => Ok(()),
    }
}

async fn show(context: &Context, id: &RunId) -> anyhow::Result<()> {
    let (run, provenance) = (context.client.run(id).await?, context.client.provenance(id).await?);
    if context.terminal.json {
        return context.terminal.document(&serde_json::json!({ "run": run, "provenance": provenance }));
    }
    let Provenance {
        pipeline,
        package,
        layer,
        microtome_version,
        parameters,
        inputs,
        input_folder,
        databases,
        large_databases,
    } = provenance;
    let file = |RunFile { material, name, blake3 }| {
        format!("{name} ({material}), BLAKE3 {}", blake3.as_deref().unwrap_or("unknown"))
    };
    let mut details = vec![("pipeline", pipeline)];
    details.extend(package.map(|package| ("package", file(package))));
    details.extend(layer.map(|layer| ("environment", file(layer))));
    details.extend(microtome_version.map(|version| ("Microtome", version)));
    let parameters = parameters.as_object().into_iter().flatten();
    details.extend(parameters.map(|(name, value)| ("parameter", format!("{name}={value}"))));
    details.extend(inputs.into_iter().map(|input| ("input", file(input))));
    details.extend(databases.into_iter().map(|database| ("database", file(database))));
    let folder = |RunFolder { name, files, blake3 }| {
        format!("{name} ({}), BLAKE3 {blake3}", pluralise(files as u64, "file", "files"))
    };
    details.extend(input_folder.map(|input| ("input folder", folder(input))));
    details.extend(large_databases.into_iter().map(|database| ("database", folder(database))));
    details.extend(run.reason.clone().map(|reason| ("reason", reason)));
    print(context, &run, details).await
}

async fn print(context: &Context, run: &RunInfo, details: Vec<(&'static str, String)>) -> anyhow::Result<()> {
    let results = match &run.result {
        Some(Value::Object(results)) => results.clone(),
        _ => Map::new(),
    };
    let names = Names::of_nodes(&context.client).await;
    let mut pairs = vec![
        ("run", run.id.to_string()),
        ("state", name_of(&run.state)),
        ("node", run.node.as_ref().map_or_else(|| "–".to_owned(), |node| names.label(node))),
        ("attempts", run.attempts.to_string()),
        ("bytes moved", size(run.bytes_moved)),
    ];
    if let (Some(start), Some(end)) = (run.started_at, run.ended_at) {
        let seconds = end.millis_since(start) as f64 / 1000.0;
        pairs.push(("took", if seconds < 60.0 { format!("{seconds:.1} s") } else { period(seconds as u64) }));
    }
    pairs.extend(details);
    let warnings = results.get("warnings").and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str);
    pairs.extend(warnings.map(|warning| ("warning", warning.to_owned())));
    pairs.extend(results.get("hot_spot").map(|spot| ("hot_spot", rounded(spot).to_string())));
    // Other arrays and objects are only printed with `--json`.
    let scalars = results.iter().filter(|(_, value)| !value.is_array() && !value.is_object());
    pairs.extend(scalars.map(|(name, value)| (name.as_str(), rounded(value).to_string())));
    let outputs: Vec<_> =
        run.outputs.iter().map(|output| (output.name.as_str(), output.material.to_string())).collect();
    pairs.extend(outputs);
    context.terminal.pairs(&pairs)
}

/// Rounds to four decimals. Figures below 1 keep four significant digits, so that none becomes 0.
fn rounded(value: &Value) -> Value {
    if let Value::Object(fields) = value {
        return Value::Object(fields.iter().map(|(name, field)| (name.clone(), rounded(field))).collect());
    }
    match value.as_f64() {
        Some(figure) if value.is_f64() => {
            let text = if figure.abs() < 1.0 { format!("{figure:.3e}") } else { format!("{figure:.4}") };
            Value::from(text.parse::<f64>().unwrap_or(figure))
        }
        _ => value.clone(),
    }
}

/// Lists the runs.
async fn list(context: &Context) -> anyhow::Result<()> {
    let runs = fetch_all_pages(async |query| context.client.runs(&query).await).await?;
    if context.terminal.json {
        return context.terminal.document(&runs);
    }
    if runs.is_empty() {
        note("no runs yet: start one with 'microtome run tissue ID'");
        return Ok(());
    }
    let names = Names::of_nodes(&context.client).await;
    let row = |run: &RunInfo| {
        vec![
            Cell::new(&run.id),
            Cell::new(&run.pipeline),
            Cell::new(&run.name),
            state(&run.state),
            Cell::new(format!("{:.0} %", run.progress.value * 100.0)),
            Cell::new(run.node.as_ref().map_or_else(|| "–".to_owned(), |node| names.label(node))),
            Cell::new(run.inputs.iter().map(MaterialId::as_str).collect::<Vec<_>>().join(" ")),
            Cell::new(time(run.created_at)),
        ]
    };
    let header = ["ID", "PIPELINE", "NAME", "STATE", "DONE", "NODE", "INPUTS", "CREATED"];
    context.terminal.table(&header, runs.iter().map(row).collect(), &[4])
}

#[cfg(test)]
mod tests {
    use super::{parse_value, rounded};
    use serde_json::json;

    #[test]
    fn values_are_read_as_people_write_them() {
        let read = ["0.3", "0,3", ".3", "False", "TRUE", "1,300", ".x"].map(parse_value);
        assert_eq!(json!(read), json!([0.3, 0.3, 0.3, false, true, "1,300", ".x"]));
    }

    #[test]
    fn figures_are_rounded_but_never_to_zero() {
        let exact = json!({ "part": 0.624_989_8, "tiny": -1.234_56e-9, "large": 3_906.312_34, "count": 123_456 });
        let shown = json!({ "part": 0.625, "tiny": -1.235e-9, "large": 3906.3123, "count": 123_456 });
        assert_eq!(rounded(&exact), shown);
    }
}
