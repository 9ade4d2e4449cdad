//! The two sides of one replication, and what it remembers between rounds.

use super::{
    names::scope_name,
    options::{AT_TARGET, ReplicateOptions},
    replicated_from_marker::Marker,
    site_reports::SiteReports,
    status::Status,
};
use crate::{
    BandwidthLimit,
    transfer::{context::Context, failure::WrongUsage, observer::OnResult},
};
use anyhow::Context as _;
use microtome_proto::{CaseId, ClusterId, MaterialId};
use std::{
    cell::{Cell, RefCell},
    collections::BTreeSet,
    sync::Arc,
};

/// The two spaces or teams, and the clusters that they are in.
pub(super) struct Replication<'a> {
    pub(super) options: &'a ReplicateOptions,
    pub(super) source: &'a Context,
    pub(super) target: &'a Context,
    pub(super) on_status: OnResult<'a, Status>,
    pub(super) source_id: ClusterId,
    pub(super) target_id: ClusterId,
    /// The name of the source's space or team.
    pub(super) name: String,
    /// How ties at the source name the target.
    pub(super) target_peer: String,
    /// False if its token is too weak.
    pub(super) target_takes_work: Cell<bool>,
    /// The source's cases that this round has created at the target.
    pub(super) new_cases: RefCell<BTreeSet<CaseId>>,
    /// What has been printed about differences.
    noted: RefCell<BTreeSet<String>>,
    pub(super) marker: Marker,
    pub(super) reports: SiteReports<'a>,
    pub(super) limit: Arc<BandwidthLimit>,
    /// Files that the target's virus scanner has rejected. Later rounds would send all their bytes in vain.
    pub(super) rejected: RefCell<BTreeSet<MaterialId>>,
}

impl<'a> Replication<'a> {
    pub(super) async fn connect(
        source: &'a Context,
        target: &'a Context,
        options: &'a ReplicateOptions,
        on_status: OnResult<'a, Status>,
    ) -> anyhow::Result<Self> {
        if options.space().is_some() == options.to_team().is_some() {
            return Err(WrongUsage("a space is replicated to a space, and a team to a team".to_owned()).into());
        }
        let source_id = source.client.cluster().await?.id;
        let target_id = target.client.cluster().await.context(AT_TARGET)?.id;
        let name = scope_name(&options.from);
        if source_id == target_id && scope_name(&options.to) == name {
            let message =
                "the source and the target are the same space or team of one cluster: check --server and --to";
            return Err(WrongUsage(message.to_owned()).into());
        }
        Ok(Self {
            options,
            source,
            target,
            on_status,
            marker: Marker::new(&source_id, &name),
            target_peer: Marker::new(&target_id, &scope_name(&options.to)).prefix,
            reports: SiteReports::new(source, target, options, &source_id),
            source_id,
            target_id,
            name,
            target_takes_work: Cell::new(false),
            new_cases: RefCell::default(),
            noted: RefCell::default(),
            rejected: RefCell::default(),
            limit: Arc::default(),
        })
    }

    /// With `--follow`, each round would say the same.
    pub(super) fn note_once(&self, text: String) {
        if !self.noted.borrow().contains(&text) {
            self.source.note(&text);
            self.noted.borrow_mut().insert(text);
        }
    }
}
