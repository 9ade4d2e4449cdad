//! The leader's part of S3: rights and metadata. Nodes speak the protocol and move the bytes.

mod buckets;
mod folder_markers;
mod former_keys;
mod multipart;
mod node_proofs;
mod objects;
mod slide_parts;

use crate::{
    core::{
        data::records::actor::Actor,
        laboratory::shares::validity::ValidShare,
        people::access::{Action, Resource, Subject},
    },
    http::{App, Shared},
    raft::RaftUnavailable,
};
use axum::{Extension, extract::State};
use futures_util::future::join_all;
use microtome_incoming_http::extract;
use microtome_proto::{
    Code, MaterialId, NodeId, Problem, Timestamp,
    account::Confidential,
    internal::{CombinedCalls, S3Call, S3Operation, S3Refusal, S3Upload},
    token::{Pass, Transfer},
};
use serde::Serialize;
use serde_json::Value;

enum S3Error {
    Refusal(S3Refusal),
    Problem(Problem),
}

impl From<S3Refusal> for S3Error {
    fn from(refusal: S3Refusal) -> Self {
        Self::Refusal(refusal)
    }
}

impl From<Problem> for S3Error {
    fn from(problem: Problem) -> Self {
        Self::Problem(problem)
    }
}

impl From<RaftUnavailable> for S3Error {
    fn from(unavailable: RaftUnavailable) -> Self {
        Self::Problem(unavailable.into())
    }
}

type S3Result<T> = Result<T, S3Error>;

/// A key pair that is used in one space.
struct Bucket<'a> {
    app: &'a App,
    share: ValidShare,
    space: String,
    by: Option<Actor>,
}

/// `POST /internal/v1/s3`.
pub(crate) async fn execute(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    extract::Json(call): extract::Json<S3Call>,
) -> Result<axum::Json<Result<Value, S3Refusal>>, Problem> {
    result_of(&app, subject.node(), call).await.map(axum::Json)
}

/// `POST /internal/v1/s3/combined`.
pub(crate) async fn execute_combined(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    extract::Json(CombinedCalls { calls }): extract::Json<CombinedCalls<S3Call>>,
) -> axum::Json<Vec<Result<Result<Value, S3Refusal>, Problem>>> {
    axum::Json(join_all(calls.into_iter().map(|call| result_of(&app, subject.node(), call))).await)
}

async fn result_of(app: &App, node: Option<&NodeId>, call: S3Call) -> Result<Result<Value, S3Refusal>, Problem> {
    match app.recorded(Box::pin(dispatch(app, node, call))).await? {
        Ok(value) => Ok(Ok(value)),
        Err(S3Error::Refusal(refusal)) => Ok(Err(refusal)),
        Err(S3Error::Problem(problem)) => Err(problem),
    }
}

async fn dispatch(app: &App, node: Option<&NodeId>, call: S3Call) -> S3Result<Value> {
    let S3Call { share, address, bucket, operation, proof } = call;
    app.group.linearize_by_lease().await?;
    let share = app.read_state(|view| ValidShare::find(view, &share, None, Timestamp::now()))?;
    let share = share.ok_or(S3Refusal::InvalidAccessKeyId)?;
    if let Some(node) = node {
        Box::pin(node_proofs::check(app, node, &share, &operation, proof)).await?;
    }
    if operation == S3Operation::SecretKey {
        return json(share.record.s3_secret_key());
    }
    app.record_use(&share).await?;
    let by = Some(Actor { name: share.id.to_string(), user: None, address });
    let open = || Bucket::open(app, &share, &bucket, by.clone());
    let writable = || open().and_then(Bucket::writable);
    let ticket = |material: &MaterialId, transfer| {
        let Some(node) = node else { return Ok::<_, Problem>(None) };
        Ok(Some(Confidential(app.auth.sign_pass(Pass::Ticket {
            node: node.clone(),
            material: material.clone(),
            transfer,
        })?)))
    };
    let with_ticket = |upload: S3Upload| json(S3Upload { ticket: ticket(&upload.material, Transfer::Send)?, ..upload });
    match operation {
        S3Operation::SecretKey | S3Operation::HeadBucket => json(open().map(drop)?),
        S3Operation::ListBuckets => json(buckets::list(app, share).await?),
        S3Operation::CreateBucket => match open() {
            Err(S3Error::Refusal(S3Refusal::NoSuchBucket)) => json(buckets::create(app, &share, &bucket, by).await?),
            existing => json(existing.map(drop)?),
        },
        S3Operation::DeleteBucket => json(writable()?.delete_space().await?),
        S3Operation::List { prefix, delimiter, after, limit } => {
            json(open()?.list(&prefix, delimiter, &after, limit).await?)
        }
        S3Operation::Find { key, restore } => {
            let mut object = open()?.read(&key, restore).await?;
            if restore {
                object.ticket = ticket(&object.shared.material, Transfer::FetchShared(object.shared.hide))?;
            }
            json(object)
        }
        S3Operation::Delete { key } => json(writable()?.delete(&key).await?),
        S3Operation::MarkFolder { key } => json(writable()?.mark_folder(&key, true, None).await?),
        S3Operation::CreateUpload { file, condition, size: 0, .. } if file.key.ends_with('/') => {
            json(writable()?.mark_folder(&file.key, true, condition).await?)
        }
        S3Operation::CreateUpload { file, condition, size, checksums } => {
            with_ticket(writable()?.create_upload(file, condition, size, checksums, node).await?)
        }
        S3Operation::RecordChecksums { material, checksums } => {
            json(writable()?.record_checksums(material, checksums).await?)
        }
        S3Operation::Wait { material } => json(writable()?.wait(&material).await?),
        S3Operation::BeginMultipart { file } => json(writable()?.begin_multipart(file, node).await?),
        S3Operation::ListMultiparts => json(open()?.list_multiparts().await?),
        S3Operation::CreatePart { upload, size } => with_ticket(writable()?.create_part(upload, size).await?),
        S3Operation::RecordPart { upload, part } => json(writable()?.record_part(upload, part).await?),
        S3Operation::ListParts { upload } => json(open()?.parts(&upload)?),
        S3Operation::Concatenate { upload, parts, condition } => {
            json(Box::pin(writable()?.concatenate(&upload, &parts, condition)).await?)
        }
        S3Operation::EndMultipart { upload } => json(writable()?.end_multipart(upload).await?),
    }
}

fn json(result: impl Serialize) -> S3Result<Value> {
    serde_json::to_value(result).map_err(|error| Problem::new(Code::Internal, error.to_string()).into())
}

impl Bucket<'_> {
    fn writable(self) -> S3Result<Self> {
        self.app.require(&self.share.subject(), Action::Upload, Resource::Space(&self.space))?;
        Ok(self)
    }
}
