//! Lists, adopts or deletes replicas that exist on nodes but not in the cluster state.
//!
//! The list is never held in memory, so its length is unlimited. Nodes return pages sorted by material id, which are
//! merged here.

use super::{Control, placement::unexpected, unreadable};
use crate::core::{
    apply::apply,
    data::{
        commands::{
            command::{Command, Proposal},
            outcome::Outcome,
            recovery::{Adoption, RecoveryCommand},
        },
        encoding::stored_records::StateError,
        records::{actor::Actor, cluster::Meta, materials::Materials, nodes::Nodes, tombstones::DeletedMaterials},
        state::reader::TableReader as _,
    },
};
use futures_util::future::join_all;
use microtome_proto::{
    Code, MaterialId, NodeId, Problem, Timestamp,
    node::{Availability, Lifecycle},
    recovery::{
        FoundMaterial, MaterialDescription, RECOVERY_PAGE_MAX, RecoveryPage, UnknownCopies, UnknownCopy,
        UnknownMaterial,
    },
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::atomic::Ordering,
    time::Duration,
};

/// Maximum number of files that a message names.
const NAMED_MAX: usize = 10;
const LIST_TIMEOUT: Duration = Duration::from_secs(10);

/// Action to take on a page of unknown materials.
pub(crate) enum RecoveryAction {
    /// List them with the result that adoption would have.
    List,
    /// Add them to the cluster state.
    Adopt(Option<Actor>),
}

/// A merged page of unknown replicas.
struct UnknownPage {
    /// Each material, with the reason if it cannot be adopted.
    materials: Vec<(FoundMaterial, Option<&'static str>)>,
    next: Option<MaterialId>,
    unknown_copies: u64,
    silent_nodes: Vec<NodeId>,
    /// Nodes with unknown replicas on any page.
    holders: BTreeSet<NodeId>,
}

impl Control {
    /// Lists or adopts the page of unknown materials that follows `after`.
    pub(crate) async fn recover(
        &self,
        after: Option<&MaterialId>,
        population: u32,
        action: RecoveryAction,
    ) -> Result<RecoveryPage, Problem> {
        let listed = self.list_unknown(after, population).await?;
        let adoptable = listed.materials.iter().filter(|(_, blocker)| blocker.is_none());
        let materials: Vec<_> = adoptable.map(|(found, _)| found.clone()).collect();
        let is_end = matches!(action, RecoveryAction::Adopt(_)) && listed.next.is_none();
        let administrator = if let RecoveryAction::Adopt(by) = &action { by.clone() } else { None };
        let adoptions = match action {
            _ if materials.is_empty() => Vec::new(),
            RecoveryAction::List => self.preview_adoption(materials)?,
            RecoveryAction::Adopt(by) => {
                let command = Command::Recovery(RecoveryCommand::Adopt { materials });
                adoptions(self.group.propose_by(by, command).await?.into_result()?)?
            }
        };
        if is_end {
            self.request_inventories(&listed.holders);
        }
        let mut adoptions: BTreeMap<_, _> =
            adoptions.into_iter().map(|adoption| (adoption.material.clone(), adoption)).collect();
        let items = listed.materials.into_iter().map(|(found, blocker)| {
            let (recoverable, notes) = match (blocker, adoptions.remove(&found.material)) {
                (Some(blocker), _) => (false, vec![blocker.to_owned()]),
                (None, Some(adoption)) => (adoption.adopted, adoption.notes),
                (None, None) => (false, Vec::new()),
            };
            to_unknown_material(found, recoverable, notes)
        });
        let mut page = RecoveryPage {
            items: items.collect(),
            next: listed.next,
            unknown_copies: listed.unknown_copies,
            silent_nodes: listed.silent_nodes,
        };
        Box::pin(self.recover_unsigned(after, &mut page, administrator)).await?;
        Ok(page)
    }

    /// Permanently deletes unknown materials. Nodes delete the replicas after their next inventory.
    pub(crate) async fn delete_unknown(
        &self,
        ids: Vec<MaterialId>,
        by: Option<Actor>,
    ) -> Result<RecoveryPage, Problem> {
        let mut page = RecoveryPage::default();
        let (mut deleted, mut holders) = (Vec::new(), BTreeSet::new());
        let mut missing = BTreeSet::from_iter(ids);
        let (last, mut after) = (missing.last().cloned(), None);
        while !missing.is_empty() {
            let listed = self.list_unknown(after.as_ref(), 1).await?;
            for (found, _) in listed.materials {
                if missing.remove(&found.material) {
                    let hold = &found.description.hold;
                    if hold.legal_hold.is_some() || hold.keep_until > Some(Timestamp::now()) {
                        return Err(Problem::new(
                            Code::OnHold,
                            format!("{} is on hold: recover it, and release it first", found.material),
                        ));
                    }
                    holders.extend(found.copies.iter().map(|(node, _)| node.clone()));
                    deleted.push((found.material.clone(), found.blake3.clone()));
                    page.items.push(to_unknown_material(found, false, Vec::new()));
                }
            }
            after = listed.next.filter(|next| Some(next) < last.as_ref());
            if after.is_none() {
                break;
            }
        }
        if let Some(id) = missing.first() {
            let detail = format!(
                "no reachable node has an unknown replica of {id}: use 'microtome rm' to delete known materials"
            );
            return Err(Problem::new(Code::NotFound, detail));
        }
        let command = Command::Recovery(RecoveryCommand::Delete { materials: deleted });
        self.group.propose_by(by, command).await?.into_result()?;
        self.request_inventories(&holders);
        Ok(page)
    }

    /// Names some of a node's unknown files, if it has any and responds.
    pub(crate) async fn name_unknown(&self, node: &NodeId) -> Result<Option<String>, Problem> {
        let has_unknown =
            self.observe(|observed| observed.observation(node).is_some_and(|it| it.report.unknown_copies > 0));
        let Some((_, url)) = self.nodes_up()?.into_iter().find(|(id, _)| id == node && has_unknown) else {
            return Ok(None);
        };
        let copies = self.fetch_unknown(&url, None).await.map(|page| page.copies).unwrap_or_default();
        let names: Vec<_> =
            copies.iter().take(NAMED_MAX).map(|it| format!("{} '{}'", it.held.material, it.description.name)).collect();
        Ok((!names.is_empty()).then(|| format!("its unknown files include {}", names.join(", "))))
    }

    /// Requests new inventories the first time this coordinator leads, if nodes may have replicas newer than the
    /// cluster state. That is the case after a restore.
    pub(super) fn request_inventories_once(&self) -> Result<(), StateError> {
        if self.has_requested_inventories.load(Ordering::Relaxed) {
            return Ok(());
        }
        let meta = self.group.read(|view| view.get_record::<Meta>(&()))?.unwrap_or_default();
        if meta.awaits_review() || meta.was_restored_recently(Timestamp::now()) {
            self.request_all_inventories()?;
        }
        self.has_requested_inventories.store(true, Ordering::Relaxed);
        Ok(())
    }

    /// Requests a new inventory from all nodes.
    pub(crate) fn request_all_inventories(&self) -> Result<(), StateError> {
        let nodes = self.group.read(|view| view.scan_keys::<Nodes>(&[], None).collect::<Result<_, _>>())?;
        self.request_inventories(&nodes);
        Ok(())
    }

    /// Requests a new inventory from `nodes`, including those that have not contacted this leader yet.
    fn request_inventories(&self, nodes: &BTreeSet<NodeId>) {
        self.observe(|observed| nodes.iter().for_each(|node| observed.inventory_started(node, Some(rand::random()))));
    }

    fn preview_adoption(&self, materials: Vec<FoundMaterial>) -> Result<Vec<Adoption>, Problem> {
        let command = Command::Recovery(RecoveryCommand::Adopt { materials });
        let proposal = Proposal { at: Timestamp::now(), by: None, command };
        let preview = self.group.read(|view| apply(view, &proposal).map(|(_, outcome)| outcome));
        adoptions(preview.map_err(|error| unreadable(&error))?)
    }

    async fn list_unknown(&self, after: Option<&MaterialId>, population: u32) -> Result<UnknownPage, Problem> {
        let (mut nodes, mut silent_nodes, mut unknown_copies) = (Vec::new(), Vec::new(), 0);
        let mut holders = BTreeSet::new();
        let members = self.with_snapshot(|snapshot| {
            let mut members = Vec::new();
            for entry in snapshot.view.scan_records::<Nodes>(&[], None) {
                let (id, record) = entry?;
                let availability = snapshot.observations.availability(&id, snapshot.now_ms, snapshot.timing);
                let count = snapshot.observations.observation(&id).map_or(0, |seen| seen.report.unknown_copies);
                if record.lifecycle == Lifecycle::Member {
                    members.push((id, record.url, availability, count));
                }
            }
            Ok(members)
        });
        for (id, url, availability, count) in members.map_err(|error: StateError| unreadable(&error))? {
            if count > 0 {
                holders.insert(id.clone());
            }
            match availability {
                Availability::Up => nodes.push((id, url)),
                _ => silent_nodes.push(id),
            }
            unknown_copies += count;
        }
        let requests = nodes.iter().map(|(id, url)| async move { (id.clone(), self.fetch_unknown(url, after).await) });
        let mut pages = Vec::new();
        for (id, response) in join_all(requests).await {
            match response {
                Ok(page) => pages.push((id, page)),
                Err(reason) => {
                    tracing::warn!(node = %id, reason, "cannot list a node's unknown replicas");
                    silent_nodes.push(id);
                }
            }
        }
        // A node lists them before its next heartbeat counts them.
        holders.extend(pages.iter().filter(|(_, page)| !page.copies.is_empty()).map(|(id, _)| id.clone()));
        let (found, next) = merge(&pages);
        let unknown = self.group.read(|view| {
            let mut unknown = Vec::new();
            for (id, copies) in found {
                // Nodes still list replicas that were only just adopted or deleted.
                let deleted = view.get_record::<DeletedMaterials>(&id)?;
                let is_deleted = |(_, copy): &(NodeId, UnknownCopy)| {
                    let held = &copy.held;
                    deleted.as_ref().is_some_and(|deleted| deleted.covers(&id, &held.blake3, held.generation))
                };
                if view.get_record::<Materials>(&id)?.is_none() && !copies.iter().any(is_deleted) {
                    unknown.push(found_material(id, copies, population));
                }
            }
            Ok(unknown)
        });
        let materials = unknown.map_err(|error: StateError| unreadable(&error))?;
        Ok(UnknownPage { materials, next, unknown_copies, silent_nodes, holders })
    }

    async fn fetch_unknown(&self, url: &str, after: Option<&MaterialId>) -> Result<UnknownCopies, String> {
        let after = after.map(|after| format!("?after={after}")).unwrap_or_default();
        let url = format!("{url}/internal/v1/copies/unknown{after}");
        let request = self.group.peers().call(reqwest::Method::GET, &url).timeout(LIST_TIMEOUT);
        let response = request.send().await.and_then(reqwest::Response::error_for_status);
        let body = async { response?.json().await };
        body.await.map_err(|error: reqwest::Error| error.without_url().to_string())
    }
}

fn adoptions(outcome: Outcome) -> Result<Vec<Adoption>, Problem> {
    match outcome.into_result()? {
        Outcome::Adopted { materials } => Ok(materials),
        _ => Err(unexpected()),
    }
}

/// A material's unknown replicas, by node.
type NodeReplicas = Vec<(NodeId, UnknownCopy)>;

/// Merges the id range that all pages cover. Also returns the cursor for the next page.
fn merge(pages: &[(NodeId, UnknownCopies)]) -> (BTreeMap<MaterialId, NodeReplicas>, Option<MaterialId>) {
    let last_of = |page: &UnknownCopies| page.copies.last().map(|copy| copy.held.material.clone());
    let mut end = pages.iter().filter(|(_, page)| !page.last).filter_map(|(_, page)| last_of(page)).min();
    let mut found = BTreeMap::<MaterialId, NodeReplicas>::new();
    for (node, page) in pages {
        for copy in page.copies.iter().take_while(|copy| end.as_ref().is_none_or(|end| copy.held.material <= *end)) {
            found.entry(copy.held.material.clone()).or_default().push((node.clone(), copy.clone()));
        }
    }
    if let Some(beyond) = found.keys().nth(RECOVERY_PAGE_MAX).cloned() {
        found.retain(|id, _| *id < beyond);
        end = found.last_key_value().map(|(id, _)| id.clone());
    }
    (found, end)
}

/// Builds a material from the replicas with the same content as the newest one. Older versions could issue an id twice.
/// The other replicas get new ids once this material is adopted.
fn found_material(id: MaterialId, mut copies: NodeReplicas, population: u32) -> (FoundMaterial, Option<&'static str>) {
    copies.sort_by_key(|(_, copy)| (copy.held.description.is_none(), std::cmp::Reverse(copy.held.generation)));
    let (_, newest) = copies[0].clone();
    copies.retain(|(_, copy)| copy.held.blake3 == newest.held.blake3);
    let mut description = newest.description;
    if newest.held.description.is_none() {
        description.population = population;
    }
    for (_, copy) in &copies {
        description.merge(&copy.description);
    }
    let blocker = newest.is_part.then_some(
        "it is a part of a file that was never concatenated: upload the file again, and remove the part with --delete",
    );
    let found = FoundMaterial {
        material: id,
        size: newest.held.size,
        blake3: newest.held.blake3,
        description,
        copies: copies.into_iter().map(|(node, copy)| (node, copy.held.generation)).collect(),
    };
    (found, blocker)
}

pub(super) fn to_unknown_material(found: FoundMaterial, recoverable: bool, notes: Vec<String>) -> UnknownMaterial {
    let FoundMaterial { material, size, blake3, description, copies } = found;
    let MaterialDescription { name, created_at, owner, terms, .. } = description.description;
    UnknownMaterial {
        material,
        name,
        size,
        blake3,
        created_at,
        space: terms.space,
        key: terms.key,
        owner,
        nodes: copies.into_iter().map(|(node, _)| node).collect(),
        recoverable,
        notes,
    }
}
