//! Passes pages of records from one cluster to the other.

use crate::transfer::{context::Context, replicate::options::AT_TARGET};
use anyhow::Context as _;
use microtome_proto::{
    Code,
    standby::{MissingFile, PageOptions},
};
use std::time::Duration;
use tokio::time::Instant;

const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);
const AT_SOURCE: &str = "at the source";

pub(super) struct Pipe<'a> {
    from: &'a Context,
    to: &'a Context,
    /// How errors name the two.
    names: [&'static str; 2],
    options: PageOptions,
    /// `None` if the receiver has to be asked.
    position: Option<String>,
}

#[derive(Default)]
pub(super) struct Passed {
    pub(super) changed: u64,
    pub(super) new_files: Vec<MissingFile>,
}

impl<'a> Pipe<'a> {
    pub(super) const fn forwards(source: &'a Context, target: &'a Context, options: PageOptions) -> Self {
        Self { from: source, to: target, names: [AT_SOURCE, AT_TARGET], options, position: None }
    }

    pub(super) const fn backwards(source: &'a Context, target: &'a Context, options: PageOptions) -> Self {
        Self { from: target, to: source, names: [AT_TARGET, AT_SOURCE], options, position: None }
    }

    /// Returns when the receiver has all that the sender had at the start.
    pub(super) async fn pass(&mut self) -> anyhow::Result<Passed> {
        let [sender, receiver] = self.names;
        let mut passed = Passed::default();
        let mut compared = 0;
        let mut shown_at = Instant::now();
        loop {
            let position = match self.position.take() {
                Some(position) => position,
                None => self.to.client.standby_state().await.context(receiver)?.position,
            };
            let page = self.from.client.read_records(&position).await.context(sender)?;
            let taken = match self.to.client.take_records(page, self.options).await {
                // The page has arrived twice, or a second command is at work.
                Err(error) if error.code() == Some(Code::PreconditionFailed) => continue,
                taken => taken.context(receiver)?,
            };
            self.position = Some(taken.position);
            compared += taken.compared;
            passed.changed += taken.changed;
            passed.new_files.extend(taken.new_files);
            if taken.is_last {
                return Ok(passed);
            }
            if shown_at.elapsed() > PROGRESS_INTERVAL {
                self.from.note(&format!("records compared: {compared}, of which {} differed", passed.changed));
                shown_at = Instant::now();
            }
        }
    }
}
