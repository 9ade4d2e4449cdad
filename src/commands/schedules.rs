//! `schedules`: starts batches at set times or on events.

use super::{Context, arguments::names, runs::CommonRunArgs};
use crate::commands::arguments::new_space;
use crate::terminal::{name_of, note, time};
use clap::{Args, Subcommand, ValueEnum};
use comfy_table::Cell;
use microtome_client::transfer::failure::{NotFound, WrongUsage};
use microtome_proto::{
    MaterialId, ScheduleId,
    batch::{CreateBatch, CreateSchedule, Missed, Overlap, PatchSchedule, Schedule},
    path_prefix::may_end_within_a_name,
};

#[derive(Debug, Subcommand)]
pub(crate) enum SchedulesCommand {
    /// List schedules
    Ls,
    /// Show a schedule, and why it has stopped
    Show {
        /// Schedule name or ID
        schedule: String,
    },
    /// Create a schedule
    Add(Box<AddScheduleArgs>),
    /// Start a schedule's batch now
    Run {
        /// Schedule name or ID
        schedule: String,
    },
    /// Stop a schedule from starting batches automatically
    Disable {
        /// Schedule name or ID
        schedule: String,
    },
    /// Enable a disabled schedule
    Enable {
        /// Schedule name or ID
        schedule: String,
    },
    /// Delete a schedule; batches that it has started keep running
    Rm {
        /// Schedule name or ID
        schedule: String,
    },
}

/// Value of `WHEN` that triggers on newly uploaded files.
const ARRIVAL: &str = "arrival";

#[derive(Debug, Args)]
pub(crate) struct AddScheduleArgs {
    /// Trigger: a cron expression such as '30 2 * * 1-5', 'arrival' for new files in the space, or another
    /// schedule's name or ID to start when its batch finishes
    #[arg(value_name = "WHEN")]
    when: String,
    /// Pipeline to run
    pipeline: String,
    /// IDs of the input materials
    ids: Vec<MaterialId>,
    /// Time zone of the cron expression, such as Europe/Berlin [default: UTC]
    #[arg(long, value_name = "ZONE")]
    time_zone: Option<String>,
    /// Use the unprocessed files of this space as inputs
    #[arg(long, value_name = "NAME", conflicts_with = "ids")]
    space: Option<String>,
    /// With --space: process only this folder, or the file with this path
    #[arg(long, value_name = "PREFIX", requires = "space", default_value = "")]
    prefix: String,
    /// Use the unprocessed files that meet these conditions, such as 'stain = Ki-67 and verdict = good'
    #[arg(long, value_name = "CONDITIONS", conflicts_with = "ids")]
    filter: Option<String>,
    /// Start a single run over all files instead of one per file
    #[arg(long)]
    together: bool,
    #[command(flatten)]
    how: CommonRunArgs,
    /// Send notifications only for failures
    #[arg(long, requires = "notify")]
    failures_only: bool,
    /// What to do if the previous batch is still running: skip this one, queue it, or cancel the previous one
    #[arg(long, value_enum, default_value = "skip")]
    overlap: OverlapArg,
    /// Run once to catch up on times missed while the cluster had no leader
    #[arg(long)]
    make_up: bool,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum OverlapArg {
    Skip,
    Queue,
    Replace,
}

impl From<OverlapArg> for Overlap {
    fn from(arg: OverlapArg) -> Self {
        match arg {
            OverlapArg::Skip => Self::Skip,
            OverlapArg::Queue => Self::Queue,
            OverlapArg::Replace => Self::Replace,
        }
    }
}

pub(crate) async fn run(context: &Context, command: SchedulesCommand) -> anyhow::Result<()> {
    let client = &context.client;
    let enabled = |enabled| PatchSchedule { enabled: Some(enabled) };
    let schedule = match command {
        SchedulesCommand::Ls => return list(context).await,
        SchedulesCommand::Show { schedule } => {
            return show_by_id(context, &names::schedule(context, &schedule).await?).await;
        }
        SchedulesCommand::Rm { schedule } => {
            client.delete_schedule(&names::schedule(context, &schedule).await?).await?;
            return context.terminal.done(&format!("deleted {schedule}"));
        }
        SchedulesCommand::Add(add) => {
            return show(context, &client.create_schedule(&build_request(context, *add).await?).await?);
        }
        SchedulesCommand::Run { schedule } => client.run_schedule(&names::schedule(context, &schedule).await?).await?,
        SchedulesCommand::Disable { schedule } => {
            client.patch_schedule(&names::schedule(context, &schedule).await?, &enabled(false)).await?
        }
        SchedulesCommand::Enable { schedule } => {
            client.patch_schedule(&names::schedule(context, &schedule).await?, &enabled(true)).await?
        }
    };
    show_by_id(context, &schedule.id).await
}

async fn show_by_id(context: &Context, id: &ScheduleId) -> anyhow::Result<()> {
    let found = context.client.schedules().await?.items.into_iter().find(|one| one.id == *id);
    show(context, &found.ok_or_else(|| NotFound(format!("there is no schedule {id}")))?)
}

async fn build_request(context: &Context, add: AddScheduleArgs) -> anyhow::Result<CreateSchedule> {
    // A pipeline may have no inputs and fetch its own data.
    let has_no_inputs = add.ids.is_empty() && add.space.is_none() && add.filter.is_none();
    if has_no_inputs {
        let manifest = context.client.pipeline(&add.pipeline).await?.manifest;
        if manifest.is_none_or(|manifest| manifest.inputs.min > 0) {
            return Err(WrongUsage("no inputs: pass material IDs or --space".to_owned()).into());
        }
    }
    new_space::announce(context, add.space.as_deref()).await?;
    let parameters = add.how.parameters(context, &add.pipeline).await?;
    let to = add.how.destination(context).await?;
    let on_arrival = add.when == ARRIVAL;
    let after = if on_arrival { None } else { earlier_schedule(context, &add.when).await? };
    let cron = match (on_arrival || after.is_some(), add.time_zone) {
        (true, None) => String::new(),
        (true, Some(_)) => return Err(WrongUsage("--time-zone needs a cron expression".to_owned()).into()),
        (false, None) => add.when,
        (false, Some(zone)) => format!("CRON_TZ={zone} {}", add.when),
    };
    Ok(CreateSchedule {
        name: add.how.name.unwrap_or_else(|| add.pipeline.clone()),
        cron,
        on_arrival,
        after,
        batch: CreateBatch {
            group_size: None,
            pipeline: add.pipeline,
            name: None,
            inputs: add.ids,
            space: add.space,
            whole_names: may_end_within_a_name(&add.prefix),
            prefix: add.prefix,
            parameters,
            priority: add.how.priority,
            force: false,
            notify: add.how.notify,
            notify_failures_only: add.failures_only,
            together: add.together || has_no_inputs,
            to,
            filter: add.filter,
            memory_mb: None,
        },
        overlap: add.overlap.into(),
        missed: if add.make_up { Missed::Once } else { Missed::Skip },
    })
}

/// Returns `None` if `when` is to be read as a cron expression.
async fn earlier_schedule(context: &Context, when: &str) -> anyhow::Result<Option<ScheduleId>> {
    // Somebody may have named a schedule after its times.
    if when.contains(['*', '@']) {
        return Ok(None);
    }
    match names::schedule(context, when).await {
        // A cron expression has several words.
        Err(error) if error.is::<NotFound>() && when.contains(char::is_whitespace) => Ok(None),
        found => found.map(Some),
    }
}

/// Formats the trigger.
fn trigger(schedule: &Schedule) -> String {
    match (&schedule.after, schedule.on_arrival) {
        (Some(other), _) => format!("after {other}"),
        (None, true) => ARRIVAL.to_owned(),
        (None, false) if schedule.cron.contains('=') => schedule.cron.clone(),
        (None, false) => format!("{} (UTC)", schedule.cron),
    }
}

fn next(schedule: &Schedule) -> String {
    match schedule.next_at {
        _ if schedule.stopped.is_some() => "stopped".to_owned(),
        Some(at) => time(at),
        None if schedule.enabled && schedule.cron.is_empty() => "when triggered".to_owned(),
        None if schedule.enabled => "never again".to_owned(),
        None => "disabled".to_owned(),
    }
}

fn show(context: &Context, schedule: &Schedule) -> anyhow::Result<()> {
    if context.terminal.json {
        return context.terminal.document(schedule);
    }
    let mut pairs = vec![
        ("schedule", schedule.id.to_string()),
        ("name", schedule.name.clone()),
        ("pipeline", schedule.batch.pipeline.clone()),
        ("when", trigger(schedule)),
        ("next", next(schedule)),
        ("while busy", name_of(&schedule.overlap)),
    ];
    pairs.extend(schedule.batch.filter.clone().map(|filter| ("filter", filter)));
    pairs.extend(schedule.last_batch.as_ref().map(|batch| ("last batch", batch.to_string())));
    pairs.extend(schedule.reason.as_ref().map(|reason| ("last time", format!("nothing was started: {reason}"))));
    pairs.extend(schedule.stopped.clone().map(|reason| ("stopped by", reason)));
    context.terminal.pairs(&pairs)
}

async fn list(context: &Context) -> anyhow::Result<()> {
    let schedules = context.client.schedules().await?.items;
    if context.terminal.json {
        return context.terminal.document(&schedules);
    }
    if schedules.is_empty() {
        note("no schedules yet: create one with 'microtome schedules add \"30 2 * * *\" tissue --space NAME'");
        return Ok(());
    }
    let row = |schedule: &Schedule| {
        vec![
            Cell::new(&schedule.id),
            Cell::new(&schedule.name),
            Cell::new(&schedule.batch.pipeline),
            Cell::new(trigger(schedule)),
            Cell::new(next(schedule)),
            Cell::new(schedule.last_batch.as_ref().map_or("–", |batch| batch.as_str())),
        ]
    };
    let header = ["ID", "NAME", "PIPELINE", "WHEN", "NEXT", "LAST BATCH"];
    context.terminal.table(&header, schedules.iter().map(row).collect(), &[])?;
    for schedule in &schedules {
        if let Some(reason) = &schedule.stopped {
            note(&format!("the schedule '{}' ({}) has stopped: {reason}", schedule.name, schedule.id));
        }
    }
    Ok(())
}
