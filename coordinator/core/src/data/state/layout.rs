//! Groups the nodes into zones, machines and disks.

use crate::data::records::{materials::MaterialRecord, nodes::NodeRecord};
use microtome_proto::{
    NodeId,
    node::{FILE_SYSTEM_LABEL, Lifecycle, MACHINE_LABEL, Scheduling},
    placement::FailureDomain,
};
use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Layout {
    /// A domain has the number of its oldest node, so a renamed one stays the same.
    pub(crate) sites: BTreeMap<NodeId, Site>,
    /// The members that are not being drained.
    pub(crate) staying: BTreeSet<NodeId>,
    /// The spread of a material that lies on all of those.
    pub(crate) widest: Spread,
    pub(crate) has_shared_disks: bool,
    /// Whether a member checks uploads.
    pub(crate) has_upload_check: bool,
    /// A removed node at the member's address does not count: that is the same server with a new data folder.
    pub(crate) has_always_had_one_node: bool,
}

impl Layout {
    /// `all` must be sorted by id.
    pub(crate) fn of<'n>(all: impl Iterator<Item = (&'n NodeId, &'n NodeRecord)>) -> Self {
        let mut nodes: Vec<_> = all.collect();
        // Sorts `n-9` before `n-10`.
        nodes.sort_by_key(|(id, _)| id.as_str().len());
        let [mut zones, mut machines, mut disks] = <[DomainNumbers; 3]>::default();
        let mut zone_of_machine = BTreeMap::new();
        let mut numbered = Vec::new();
        for (number, &(id, record)) in nodes.iter().enumerate() {
            let NodeRecord { zone, labels, lifecycle, .. } = record;
            let zone = zones.get(zone.as_ref(), number);
            let machine = machines.get(labels.get(MACHINE_LABEL), number).unwrap_or(number);
            let disk = disks.get(labels.get(FILE_SYSTEM_LABEL), number).unwrap_or(number);
            if let Some(zone) = zone
                && *lifecycle == Lifecycle::Member
            {
                zone_of_machine.insert(machine, zone);
            }
            numbered.push((id, zone, machine, disk));
        }
        // A node without a zone is in that of its machine. A machine without one is a zone of its own.
        let site = |(id, zone, machine, disk): (&NodeId, Option<usize>, usize, usize)| {
            let zone = zone.or_else(|| zone_of_machine.get(&machine).copied()).unwrap_or(usize::MAX - machine);
            (id.clone(), Site { zone, machine, disk })
        };
        let has_shared_disks = numbered.iter().enumerate().any(|(number, (.., disk))| *disk != number);
        let mut layout = Self { sites: numbered.into_iter().map(site).collect(), has_shared_disks, ..Self::default() };
        let members = nodes.iter().filter(|(_, record)| record.lifecycle == Lifecycle::Member).count();
        layout.has_upload_check =
            nodes.iter().any(|(_, record)| record.lifecycle == Lifecycle::Member && record.checks_uploads());
        let have_one_address = nodes.windows(2).all(|pair| pair[0].1.url == pair[1].1.url);
        layout.has_always_had_one_node = members == 1 && have_one_address;
        nodes.retain(|(_, record)| record.lifecycle == Lifecycle::Member && record.scheduling != Scheduling::Draining);
        layout.staying = nodes.into_iter().map(|(id, _)| id.clone()).collect();
        layout.widest = layout.spread_over(|node| layout.staying.contains(node));
        layout
    }

    /// Returns a material with the population that it needs to be complete now. That is 1 until a second node joins.
    pub(crate) fn as_wanted_now<'r>(&self, record: &'r MaterialRecord) -> Cow<'r, MaterialRecord> {
        let mut record = Cow::Borrowed(record);
        if self.has_always_had_one_node && record.spec.population > 1 {
            record.to_mut().spec.population = 1;
        }
        record
    }

    /// Counts the nodes that pass the filter, and their zones and machines.
    pub(crate) fn spread_over(&self, filter: impl Fn(&NodeId) -> bool) -> Spread {
        let sites: Vec<_> = self.sites.iter().filter(|(node, _)| filter(node)).map(|(_, site)| *site).collect();
        let distinct = |domain: fn(&Site) -> usize| sites.iter().map(domain).collect::<BTreeSet<_>>().len();
        Spread { replicas: sites.len(), zones: distinct(|site| site.zone), machines: distinct(|site| site.machine) }
    }

    /// Whether a material that was placed as well as `before` allowed may now be placed better.
    pub(crate) fn may_improve_on(&self, before: &Self, population: usize) -> bool {
        let domains = |site: &Site| (site.zone, site.machine);
        let (now, then) = (self.widest.up_to(population), before.widest.up_to(population));
        now.zones > then.zones
            || now.machines > then.machines
            || before.sites.iter().any(|(node, site)| self.sites.get(node).map(domains) != Some(domains(site)))
    }
}

#[derive(Default)]
struct DomainNumbers(BTreeMap<String, usize>);

impl DomainNumbers {
    /// "Cellar" and "cellar " must not count as two zones.
    fn get(&mut self, name: Option<&String>, if_new: usize) -> Option<usize> {
        let name = Some(name?.trim()).filter(|name| !name.is_empty())?;
        Some(*self.0.entry(name.to_lowercase()).or_insert(if_new))
    }
}

/// The failure domains of a replica. Equal numbers mean the same zone, machine or disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Site {
    pub(crate) zone: usize,
    pub(crate) machine: usize,
    pub(crate) disk: usize,
}

/// The number of different nodes, zones and machines that have a replica.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Spread {
    pub(crate) replicas: usize,
    pub(crate) zones: usize,
    pub(crate) machines: usize,
}

impl Spread {
    /// Ignores what this many replicas cannot reach.
    pub(crate) fn up_to(self, replicas: usize) -> Self {
        Self {
            replicas: self.replicas.min(replicas),
            zones: self.zones.min(replicas),
            machines: self.machines.min(replicas),
        }
    }

    pub(crate) fn in_domain(self, domain: FailureDomain) -> usize {
        match domain {
            FailureDomain::Zone => self.zones,
            FailureDomain::Machine => self.machines,
            FailureDomain::Node => self.replicas,
        }
    }
}
