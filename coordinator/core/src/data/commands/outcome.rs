//! The result of applying a command.

use crate::data::commands::recovery::Adoption;
use microtome_proto::{
    BatchId, CaseId, Code, DeletionId, Generation, MaterialId, NodeId, PipelineId, Problem, RunId, ScheduleId,
    SessionId, TeamId, UserId, deletion::DeletionStep,
};
use serde::{Deserialize, Serialize};

/// The state machine's response to a command.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "applied", rename_all = "snake_case")]
pub enum Outcome {
    /// Applied, or nothing was left to do.
    Done,
    Node {
        node: NodeId,
    },
    /// The material, and the generation of its upload's assignment.
    Material {
        material: MaterialId,
        generation: Generation,
        /// Whether an earlier request with the same `Idempotency-Key` created it.
        existed: bool,
    },
    Run {
        run: RunId,
    },
    User {
        user: UserId,
    },
    Team {
        team: TeamId,
    },
    Case {
        case: CaseId,
    },
    /// The new version for each edit, or `None` if it conflicts with another one.
    Annotated {
        versions: Vec<Option<u64>>,
    },
    Pipeline {
        pipeline: PipelineId,
    },
    Batch {
        batch: BatchId,
    },
    Schedule {
        schedule: ScheduleId,
    },
    /// A session was started or refreshed.
    Session {
        session: SessionId,
        user: UserId,
    },
    /// A refresh token was reused, so the session was ended.
    #[serde(rename = "stolen")]
    RefreshTokenReused {
        user: UserId,
    },
    /// A replica or a run attempt was assigned.
    Assigned {
        generation: Generation,
    },
    /// The result for each material to adopt, in order.
    Adopted {
        materials: Vec<Adoption>,
    },
    /// With the deletion that can undo it.
    Deleted {
        deletion: Option<DeletionId>,
    },
    /// Part of a deletion was undone or purged.
    Step(DeletionStep),
    /// Rejected without changes. For the exceptions, see [`ReplicaVerified`](crate::data::commands::command::Command::ReplicaVerified).
    #[serde(rename = "refused")]
    Rejected {
        code: Code,
        detail: String,
    },
}

impl Outcome {
    /// Converts a rejection into an error and passes other outcomes through.
    ///
    /// # Errors
    /// Fails if the command was rejected.
    pub fn into_result(self) -> Result<Self, Problem> {
        match self {
            Self::Rejected { code, detail } => Err(Problem::new(code, detail)),
            outcome => Ok(outcome),
        }
    }
}
