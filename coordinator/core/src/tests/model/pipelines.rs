//! Generates random commands for pipelines, paused and split runs, batches and schedules.

use super::Model;
use crate::{
    compute::batches::steps,
    data::{
        commands::{
            attributes::{AttributeRows, DescribeColumns},
            command::Command,
            pipelines::{NewBatch, PipelineCommand, ScheduledAction},
        },
        records::{
            attributes::ColumnPlace,
            batches::{BatchesWithBacklog, NewBacklog},
            materials::Materials,
            notifications::Notifications,
            runs::RunOptions,
            schedules::Schedules,
        },
        state::reader::TableReader,
    },
    tests::support::*,
};
use microtome_proto::{
    BatchId, Generation, MaterialId, PipelineId, RunId, ScheduleId, Timestamp,
    batch::{CreateBatch, CreateSchedule, Missed, Overlap},
    calibration::CORRECTED_PIXEL_SIZE,
    pipeline::{Installed, Manifest},
};
use serde_json::json;

/// Returns the result of an installation run.
pub(in crate::tests) fn install_result(name: &str, version: &str) -> serde_json::Value {
    let manifest = json!({ "name": name, "version": version, "description": "x", "kind": "process", "command": ["x"] });
    let manifest: Manifest = serde_json::from_value(manifest).unwrap();
    serde_json::to_value(Installed { manifest, form: json!({}) }).unwrap()
}

impl Model {
    pub(super) fn pipeline_command(
        &self,
        kind: u8,
        (material, run, attempt): (MaterialId, RunId, Generation),
        b: u8,
        c: u8,
        request: Option<String>,
    ) -> Command {
        // Prefer existing, recent objects.
        let one_of = |last: u64| last.saturating_sub(u64::from(b % 4)).max(1);
        let pipeline = PipelineId::from_counter(one_of(self.meta.pipeline_last));
        let batch = BatchId::from_counter(one_of(self.meta.batch_last));
        let schedule = ScheduleId::from_counter(one_of(self.meta.schedule_last));
        let due = self.view.get_record::<Schedules>(&schedule).unwrap().and_then(|record| record.next_at);
        let message = self.view.scan_keys::<Notifications>(&[], None).next().map_or(0, |key| key.unwrap());
        if kind >= 97
            && b % 2 == 1
            && let Some(waiting) = self.view.scan_keys::<BatchesWithBacklog>(&[], None).last()
            && let Some(mut planned) = steps::plan(&self.view, &waiting.unwrap(), self.at()).unwrap()
        {
            planned.step.items.truncate(usize::from(c % 3) + 1);
            return Command::Pipeline(PipelineCommand::ContinueBatch(planned.step));
        }
        Command::Pipeline(match kind {
            87 if c % 2 == 1 => {
                let names = vec![["batch", "Patient ID", CORRECTED_PIXEL_SIZE][usize::from(b % 3)].to_owned()];
                let sheet = Timestamp::from_millis(i64::from(b % 2));
                return match c % 10 {
                    1 => Command::UndoSheet { sheet, materials: vec![material] },
                    3 => Command::DescribeColumns(DescribeColumns {
                        place: ColumnPlace::of_space("lab"),
                        sheet: Some(sheet),
                        ..DescribeColumns::default()
                    }),
                    _ => Command::SetAttributes(AttributeRows {
                        names,
                        rows: vec![(material, vec!["1".repeat(usize::from(c % 3))])],
                        sheet: if c % 10 == 5 { None } else { Some(sheet) },
                    }),
                };
            }
            86 => PipelineCommand::Install { request, package: material, options: Default::default() },
            87 if c.is_multiple_of(4) => PipelineCommand::Uninstall { pipeline },
            88 => {
                return Command::RunDone {
                    run,
                    attempt,
                    outputs: Vec::new(),
                    result: install_result("count", ["1.0.0", "1.1.0"][usize::from(c % 2)]),
                    bytes_moved: 0,
                    logs: Default::default(),
                };
            }
            89..=90 => PipelineCommand::Pause { run },
            91..=92 => PipelineCommand::Resume { run },
            93 => PipelineCommand::Finalizing { run, attempt },
            94..=96 => PipelineCommand::Split { run, shards: u32::from(c % 4) },
            97..=98 => PipelineCommand::Batch { request, batch: Box::new(self.batch(material, b, c)) },
            99 if c.is_multiple_of(4) => PipelineCommand::CancelBatch { batch },
            100 => PipelineCommand::Schedule {
                parent: Box::default(),
                request,
                definition: Box::new(CreateSchedule {
                    name: "nightly".to_owned(),
                    cron: "* * * * *".to_owned(),
                    on_arrival: b.is_multiple_of(4),
                    after: b.is_multiple_of(7).then(|| schedule.clone()),
                    batch: CreateBatch {
                        space: Some(format!("space {}", c % 2)),
                        ..CreateBatch::of("tissue", vec![material])
                    },
                    overlap: [Overlap::Skip, Overlap::Queue, Overlap::Replace][usize::from(b % 3)],
                    missed: Missed::Skip,
                }),
                owner: (c.is_multiple_of(3)).then(lab),
                next_at: (!c.is_multiple_of(5)).then(|| self.at().plus_millis(u64::from(c))),
            },
            101 if c.is_multiple_of(4) => PipelineCommand::Unschedule { schedule },
            102 => PipelineCommand::SetSchedule {
                schedule,
                enabled: c.is_multiple_of(2),
                next_at: Some(self.at().plus_millis(u64::from(b))),
            },
            103..=104 => PipelineCommand::Fire {
                handled: Default::default(),
                schedule,
                due: due.filter(|_| !c.is_multiple_of(4)),
                next_at: Some(self.at().plus_millis(1_000 + u64::from(b))),
                triggers: u64::from(c % 3),
                action: match c % 8 {
                    0 => ScheduledAction::Nothing { reason: "x".to_owned() },
                    _ => ScheduledAction::Batch { batch: Box::new(self.batch(material, b, c)) },
                },
            },
            _ if c.is_multiple_of(2) => PipelineCommand::NotificationSent { message },
            _ => PipelineCommand::NotificationFailed { message, due_at: self.at().plus_millis(10) },
        })
    }

    /// Builds a batch over the latest materials and one that may be deleted.
    fn batch(&self, material: MaterialId, b: u8, c: u8) -> NewBatch {
        let latest = self.materials.iter().rev().take(usize::from(c % 4)).filter(|id| **id != material).cloned();
        let mut batch = NewBatch {
            name: "all".to_owned(),
            pipeline: ["tissue", "stain"][usize::from(b % 2)].to_owned(),
            inputs: latest.chain([material.clone()]).collect(),
            parameters: serde_json::json!({}),
            options: RunOptions { shards_max: u32::from(b % 3), ..RunOptions::default() },
            force: c.is_multiple_of(8),
            backlog: None,
            retry_failed: c.is_multiple_of(7),
            owner: (c.is_multiple_of(3)).then(lab),
            group_size: None,
            run_parameters: (0..b % 4).map(|nth| serde_json::json!({ "region": { "name": nth } })).collect(),
            request_hash: String::new(),
            notify_failures_only: b.is_multiple_of(2),
            together: c.is_multiple_of(5),
            notify: vec!["mailto:ada@lab.example".to_owned(); usize::from(b % 3)],
        };
        if !batch.together && c % 2 == 1 {
            let records = batch.inputs.drain(..).filter_map(|id| self.view.get_record::<Materials>(&id).unwrap());
            batch.backlog = Some(NewBacklog {
                sequences: records.map(|record| record.sequence).collect(),
                ..NewBacklog::default()
            });
        }
        batch
    }
}
