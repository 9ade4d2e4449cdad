//! Lets the oldest deleted files give way to an upload that lacks room.

use super::{Control, unreadable};
use crate::core::deletions::room::{Relief, for_upload};
use microtome_proto::{Code, Problem};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long a request waits for a node to report the room that it has freed. After that, its client repeats it.
const WAIT_MAX: Duration = Duration::from_secs(4);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

impl Control {
    /// Repeats `choose` while its answer `lacks_room` that the trash can make.
    pub(super) async fn with_room<T>(
        &self,
        size: u64,
        choose: impl Fn() -> Result<T, Problem>,
        lacks_room: impl Fn(&T) -> bool,
    ) -> Result<T, Problem> {
        let deadline = Instant::now() + WAIT_MAX;
        loop {
            let chosen = choose()?;
            if !lacks_room(&chosen) {
                return Ok(chosen);
            }
            let relief =
                self.with_snapshot(|snapshot| for_upload(&snapshot, size)).map_err(|error| unreadable(&error))?;
            if relief == Relief::None {
                return Ok(chosen);
            }
            if Instant::now() > deadline {
                return Err(Problem::new(
                    Code::NotReady,
                    "the oldest files in the trash are giving way to this upload",
                ));
            }
            if let Relief::By(command) = relief {
                self.group.propose(*command).await?.into_result()?;
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}
