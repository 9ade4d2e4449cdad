//! The part of its parent's rights that a credential covers. A scope only takes away.

use super::{Action, Resource};
use crate::storage::materials::slide_detection::is_known_slide;
use microtome_proto::{MaterialId, NodeId, redaction::Redaction, share::ShareTarget, token::Right};
use std::collections::BTreeSet;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Scope {
    Everything,
    Uploads,
    Metrics,
    /// The work that a node has been given.
    Node(NodeId),
    /// A ticket. Which parts of its material it gives follows from a request's path.
    Ticket {
        id: MaterialId,
        rights: BTreeSet<Right>,
        even_in_trash: bool,
    },
    /// A link or an S3 key pair, with the policy in force.
    Share {
        target: ShareTarget,
        writes: bool,
        hide: Redaction,
        attributes: bool,
    },
}

impl Scope {
    /// Says why the scope does not cover an action, if so.
    pub(super) fn excludes(&self, action: Action, resource: Resource<'_>) -> Option<&'static str> {
        let reads = matches!(action, Action::See | Action::Read);
        match (self, resource) {
            (Self::Everything | Self::Node(_), _) => None,
            (Self::Uploads, _) => (action != Action::Upload || matches!(resource, Resource::Team(_)))
                .then_some("the token only allows uploads"),
            (Self::Metrics, _) => Some("the token only allows reading /metrics"),
            (Self::Ticket { id, rights, .. }, _) => excluded_from_ticket(id, rights, action, resource),
            (Self::Share { target, .. }, _) if !contains(target, resource) => Some("the share does not cover this"),
            (Self::Share { .. }, Resource::Material(_, record)) if record.is_package() => {
                Some("a share has no packages of pipelines")
            }
            (Self::Share { hide, .. }, Resource::Material(_, record))
                if !hide.is_nothing() && !is_known_slide(record) =>
            {
                Some("a share that hides something has only slides")
            }
            (Self::Share { attributes, hide, .. }, _) if action == Action::ReadAttributes => {
                if *attributes && *hide != Redaction::Identifiers { None } else { Some("the share has no attributes") }
            }
            (Self::Share { writes, hide, .. }, _) => {
                let is_write =
                    matches!(action, Action::Upload | Action::Overwrite | Action::Delete | Action::Administer);
                (!(reads || (is_write && *writes && hide.is_nothing()))).then_some("this key pair may only read")
            }
        }
    }

    pub(super) const fn covers_trash(&self) -> bool {
        matches!(self, Self::Everything | Self::Ticket { even_in_trash: true, .. })
    }

    pub(super) const fn hides(&self) -> Redaction {
        match self {
            Self::Share { hide, .. } => *hide,
            _ => Redaction::Nothing,
        }
    }
}

fn excluded_from_ticket(
    id: &MaterialId,
    rights: &BTreeSet<Right>,
    action: Action,
    resource: Resource<'_>,
) -> Option<&'static str> {
    let writes = rights.contains(&Right::Upload);
    let is_given = match action {
        Action::Upload => writes,
        Action::See | Action::Read => !writes,
        Action::ReadAnnotations => rights.contains(&Right::Label),
        _ => false,
    };
    match resource {
        Resource::Material(asked, _) | Resource::MissingMaterial(asked) if asked != id => {
            Some("the ticket is for another material")
        }
        Resource::Material(..) | Resource::MissingMaterial(_) if is_given => None,
        // The routes of uploads ask this first.
        Resource::Cluster if writes && is_given => None,
        // So do those of runs.
        Resource::Cluster if action == Action::See && rights.contains(&Right::Results) => None,
        _ if writes => Some("the ticket only allows writing one upload"),
        _ => Some("the ticket only allows reading one material"),
    }
}

fn contains(target: &ShareTarget, resource: Resource<'_>) -> bool {
    match (target, resource) {
        (ShareTarget::AllSpaces, Resource::Space(_)) => true,
        (ShareTarget::Space(space), Resource::Space(asked)) => space == asked,
        (ShareTarget::Space(space), Resource::Material(_, record)) => record.spec.terms.space.as_ref() == Some(space),
        (ShareTarget::Case(case), Resource::Material(_, record)) => record.spec.terms.case.as_ref() == Some(case),
        (ShareTarget::Material(id), Resource::Material(asked, _)) => id == asked,
        _ => false,
    }
}
