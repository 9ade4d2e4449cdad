//! Publishes a run's output as a material. Retries do not create duplicates.

use super::{
    Job,
    attempt::{Broken, is_transient},
    made::MadeFile,
    progress::Handle,
};
use crate::{Node, tasks::blocking};
use microtome_client::{ClientError, FileSource};
use microtome_proto::{
    Code, MaterialId,
    material::{CreateMaterial, Origin},
};
use std::{io, sync::Arc, time::Duration};

const PAUSE: Duration = Duration::from_secs(2);
/// Number of lost or stalled uploads after which the run is left to another node. The upload's target may be
/// permanently down.
const LOST_MAX: u32 = 5;

/// Creates the material and uploads the file. The idempotency key lets a retry find the same material, even after a
/// restart of the node.
pub(super) async fn publish(node: &Node, job: &Job, file: &MadeFile, handle: &Handle) -> Result<MaterialId, Broken> {
    let (size, blake3) = measure(file).await.map_err(|error| match error.kind() {
        io::ErrorKind::PermissionDenied => Broken::failed(format!("the output '{}' is not readable", file.output)),
        _ => Broken::Refused(format!("{}: {error}", file.output)),
    })?;
    // Include the content hash, because a rerun may produce different bytes, such as an image with a timestamp.
    let what = blake3::hash(format!("{} {blake3}", file.output).as_bytes()).to_hex();
    let key = format!("{}-{}-{what}", job.run, job.attempt);
    let wanted = CreateMaterial {
        name: file.name.clone(),
        size,
        media_type: Some(file.media_type.clone()),
        key: Some(file.left_as.clone()),
        blake3: Some(blake3),
        origin: Some(Origin { run: job.run.clone(), attempt: job.attempt }),
        ..CreateMaterial::default()
    };
    let mut tries = Tries::default();
    loop {
        let error = match send(node, &wanted, &key, file).await {
            Ok(material) => return Ok(material),
            Err(error) => error,
        };
        if !tries.go_on_after(&error) {
            return Err(given_up(&error, &file.output));
        }
        tracing::debug!(run = %job.run, output = %file.output, %error, "cannot publish output; will retry");
        handle.begin(&format!("publishing: {error}"));
        tokio::time::sleep(PAUSE).await;
    }
}

#[derive(Default)]
struct Tries {
    lost: u32,
}

impl Tries {
    fn go_on_after(&mut self, error: &ClientError) -> bool {
        if matches!(error, ClientError::UploadGone { .. } | ClientError::UploadStopped { .. }) {
            self.lost += 1;
            return self.lost <= LOST_MAX;
        }
        is_transient(error)
    }
}

async fn send(node: &Node, wanted: &CreateMaterial, key: &str, file: &MadeFile) -> Result<MaterialId, ClientError> {
    let material = node.cluster.create_material_once(wanted, key).await?;
    let source = FileSource::open(&file.path)?;
    node.cluster.upload(&material, Arc::new(source), &|_| {}).await?;
    Ok(material.id)
}

fn given_up(error: &ClientError, output: &str) -> Broken {
    match error.code() {
        Some(Code::StaleGeneration | Code::Gone | Code::NotFound) => Broken::Gone,
        Some(_) => Broken::failed(format!("the output '{output}' could not be stored: {error}")),
        None => Broken::Refused(format!("the output '{output}' could not be stored: {error}")),
    }
}

async fn measure(file: &MadeFile) -> io::Result<(u64, String)> {
    let path = file.path.clone();
    blocking(move || {
        let mut hasher = blake3::Hasher::new();
        let size = io::copy(&mut std::fs::File::open(&path)?, &mut hasher)?;
        Ok((size, hasher.finalize().to_hex().to_string()))
    })
    .await
}

#[cfg(test)]
mod tests {
    use super::*;
    use microtome_proto::Problem;

    fn lost() -> ClientError {
        ClientError::UploadGone { url: "http://node:7500/v1/uploads/m-1".to_owned() }
    }

    fn stopped() -> ClientError {
        ClientError::UploadStopped { url: "http://node:7500".to_owned(), offset: 5, cause: "no answer".to_owned() }
    }

    fn refused(code: Code) -> ClientError {
        ClientError::Problem(Problem::new(code, "the test wants it"))
    }

    #[test]
    fn a_repeatedly_lost_upload_is_left_to_another_node() {
        let mut tries = Tries::default();
        for number in 1..=LOST_MAX {
            let error = if number % 2 == 0 { stopped() } else { lost() };
            assert!(tries.go_on_after(&error), "{number}");
            assert!(tries.go_on_after(&refused(Code::NoLeader)), "transient errors do not count");
        }
        assert!(!tries.go_on_after(&lost()));
        let Broken::Refused(reason) = given_up(&lost(), "mask") else { panic!("expected a rejection, so that another node retries") };
        assert!(
            reason.starts_with("the output 'mask' could not be stored: the upload at http://node:7500"),
            "{reason}"
        );
    }

    #[test]
    fn transient_errors_are_retried_and_rejections_are_final() {
        let mut tries = Tries::default();
        let unreachable = ClientError::Unreachable { servers: "a".to_owned(), cause: "b".to_owned() };
        for _ in 0..10 * LOST_MAX {
            assert!(tries.go_on_after(&unreachable));
            assert!(tries.go_on_after(&refused(Code::TooManyRequests)));
        }
        for code in [Code::TooLarge, Code::BadRequest] {
            assert!(!tries.go_on_after(&refused(code)));
            let Broken::Failed(reason, _) = given_up(&refused(code), "mask") else { panic!("expected a permanent failure") };
            assert!(reason.contains("'mask'") && reason.contains("the test wants it"), "{reason}");
        }
        for code in [Code::StaleGeneration, Code::Gone, Code::NotFound] {
            assert!(!tries.go_on_after(&refused(code)));
            assert!(matches!(given_up(&refused(code), "mask"), Broken::Gone), "the attempt is over");
        }
    }
}
