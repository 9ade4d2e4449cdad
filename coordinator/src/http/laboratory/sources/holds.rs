//! Gives a file in a source replicas before it is held, because nobody can keep a source from losing it.

use crate::{
    core::{
        answers::sources::offline,
        data::{
            commands::command::Command,
            records::{
                actor::Actor,
                materials::{MaterialRecord, Materials},
            },
            state::reader::TableReader as _,
        },
    },
    http::App,
};
use microtome_proto::{Code, MaterialId, Problem};
use std::time::{Duration, Instant};

/// Shorter than clients wait for a response.
const PATIENCE: Duration = Duration::from_secs(4);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

impl App {
    /// Returns once the material does not depend on a source alone.
    pub(crate) async fn copy_out_of_source(&self, id: &MaterialId, by: Option<Actor>) -> Result<(), Problem> {
        let began = Instant::now();
        while let Some(record) = self
            .read(|snapshot| snapshot.view.get_record::<Materials>(id))
            .await?
            .filter(MaterialRecord::is_only_in_source)
        {
            if self.read_local(|snapshot| snapshot.source_readers(&record))?.is_empty()
                && let Some(problem) = offline(id, &record)
            {
                return Err(Problem {
                    way_out: problem.way_out,
                    ..Problem::new(Code::Conflict, format!("a hold needs a replica, but {}", problem.detail))
                });
            }
            if record.spec.population == 0 {
                let raise = Command::UpdateMaterial {
                    material: id.clone(),
                    name: None,
                    population: Some(self.config.population),
                };
                self.group.propose_by(by.clone(), raise).await?.into_result()?;
            }
            if began.elapsed() > PATIENCE {
                let way_out = "Repeat the request when it has a replica.".to_owned();
                return Err(Problem {
                    way_out,
                    ..Problem::new(
                        Code::Unavailable,
                        format!("{id} is not held yet: it is being copied from its source"),
                    )
                });
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }
}
