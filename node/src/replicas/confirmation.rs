//! Waits for the coordinators to say that an upload is stored. Only then is its sender answered with success.

use super::store::ReplicaStore;
use microtome_client::ClientError;
use microtome_proto::{Code, MaterialId, Problem, internal::timer::Timer};
use std::time::Duration;

/// How long the coordinators may fail to answer. It outlasts the election of a leader.
const COORDINATORS_PATIENCE: Timer = Timer::from_secs(30).in_tests_of("absent_servers", 4);
/// A coordinator of version 0.9.0 answers at once.
const PAUSE: Duration = Duration::from_millis(50);

/// Waits for as long as the upload may still be stored, and returns the number of its copies.
pub(crate) async fn until_stored(store: &ReplicaStore, id: &MaterialId) -> Result<u32, Problem> {
    let client = store.client.with_deadline(COORDINATORS_PATIENCE.get());
    loop {
        let Some(answer) = store.stop.run_until_cancelled(Box::pin(client.until_stored(id))).await else {
            return Err(Problem::new(Code::NotReady, "the node is stopping"));
        };
        if let Some(copies) = answer.map_err(|error| explain(id, error))?.stored_copies() {
            return Ok(copies);
        }
        tokio::time::sleep(PAUSE).await;
    }
}

fn explain(id: &MaterialId, error: ClientError) -> Problem {
    match error.code() {
        Some(Code::Gone | Code::PreconditionFailed | Code::QuotaExceeded) => error.into(),
        Some(Code::NotFound) => Problem::new(Code::Gone, format!("the upload of {id} was deleted")),
        _ => {
            let detail = format!(
                "all bytes of {id} have arrived, but the coordinators do not confirm that it is stored: {error}"
            );
            Problem::new(Code::NotReady, detail)
        }
    }
}
