//! The rows of `docs/reference/access.md` for nodes. A node's rights follow from its replicas, its runs and its DICOM
//! senders.

use super::{
    Action::{self, Change, Delete, Overwrite, Read, See, Upload},
    Resource,
};
use crate::data::{
    encoding::{key_encoding, stored_records::StateError},
    records::{
        admission::NodeCredentials,
        materials::MaterialRecord,
        pipelines::Pipelines,
        runs::{RunRecord, Runs, RunsOnNode},
    },
    state::reader::{StateReader, TableReader as _},
};
use microtome_proto::{MaterialId, NodeId, pipeline::DATABASES};
use unicode_normalization::UnicodeNormalization as _;

/// Digits of the hash in the key of a DICOM series.
const SERIES_HASH_LEN: usize = 8;

pub(super) fn includes(
    view: &dyn StateReader,
    node: &NodeId,
    action: Action,
    resource: Resource<'_>,
) -> Result<bool, StateError> {
    let work = NodeWork { view, node };
    Ok(match (action, resource) {
        // It has to find out which of its cached packages, layers and databases are out of date.
        (See | Upload, Resource::Cluster)
        | (See, Resource::Pipeline(_))
        | (_, Resource::MissingMaterial(_))
        | (Read, Resource::Folder(DATABASES, _)) => true,
        // These routes go on to ask about a folder.
        (See | Read, Resource::Space(_)) => true,
        (Upload | Overwrite, Resource::Space(space)) => work.receives_dicom_for(space)?,
        (See | Upload, Resource::Folder(space, key)) => work.is_series(space, key)?,
        (Read, Resource::Folder(space, prefix)) => work.any_run(|run| Ok(reads_folder(run, space, prefix)))?,
        (See | Read, Resource::Material(id, record)) => {
            record.replica(node).is_some()
                || work.has_made(record)?
                || work.any_run(|run| work.is_input(run, id, record))?
        }
        (Upload, Resource::Material(_, record)) => work.has_made(record)?,
        (Delete, Resource::Material(_, record)) => {
            !record.is_complete() && (record.replica(node).is_some() || work.has_made(record)?)
        }
        (Change, Resource::Run(run)) => run.node.as_ref() == Some(node),
        _ => false,
    })
}

struct NodeWork<'a> {
    view: &'a dyn StateReader,
    node: &'a NodeId,
}

impl NodeWork<'_> {
    fn any_run(&self, fits: impl Fn(&RunRecord) -> Result<bool, StateError>) -> Result<bool, StateError> {
        for key in self.view.scan_keys::<RunsOnNode>(&key_encoding::node(self.node), None) {
            if let Some(run) = self.view.get_record::<Runs>(&key?.1)?
                && fits(&run)?
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn is_input(&self, run: &RunRecord, id: &MaterialId, record: &MaterialRecord) -> Result<bool, StateError> {
        let terms = &record.spec.terms;
        if run.inputs.contains(id)
            || run.moved_inputs.contains(id)
            || run.options.databases.iter().any(|file| file.material == *id)
            || record.origin.as_ref().is_some_and(|origin| run.shards().contains(&origin.run))
            || terms.space.as_ref().zip(terms.key.as_ref()).is_some_and(|(space, key)| reads_folder(run, space, key))
        {
            return Ok(true);
        }
        let Some(installed) = &run.options.package else { return Ok(false) };
        Ok(self.view.get_record::<Pipelines>(installed)?.is_some_and(|it| it.package == *id || it.layer() == Some(id)))
    }

    /// Whether it is an output of one of the node's runs, or a series that the node may add to.
    fn has_made(&self, record: &MaterialRecord) -> Result<bool, StateError> {
        if let Some(origin) = &record.origin {
            return Ok(
                self.view.get_record::<RunsOnNode>(&(self.node.clone(), origin.run.clone()))? == Some(origin.attempt)
            );
        }
        let arrival = record.arrival();
        match (arrival.space, arrival.key) {
            (Some(space), Some(key)) => self.is_series(&space, &key),
            _ => Ok(false),
        }
    }

    fn receives_dicom_for(&self, space: &str) -> Result<bool, StateError> {
        let credential = self.view.get_record::<NodeCredentials>(self.node)?.unwrap_or_default();
        Ok(credential.dicom_spaces.iter().any(|own| own.nfc().eq(space.nfc())))
    }

    /// The key must have all of `STUDY/SERIES-HASH-`, so that a node finds only the series of which it has an instance.
    fn is_series(&self, space: &str, key: &str) -> Result<bool, StateError> {
        let Some((_, name)) = key.split_once('/') else { return Ok(false) };
        let [_, hash, _] = name.rsplitn(3, '-').collect::<Vec<_>>()[..] else { return Ok(false) };
        Ok(hash.len() == SERIES_HASH_LEN
            && hash.bytes().all(|byte| byte.is_ascii_hexdigit())
            && self.receives_dicom_for(space)?)
    }
}

fn reads_folder(run: &RunRecord, space: &str, key: &str) -> bool {
    let is_under = |prefix: &str| key.nfd().to_string().starts_with(&prefix.nfd().to_string());
    run.options.input_folder.as_ref().is_some_and(|folder| folder.space == space && is_under(&folder.prefix))
        || (space == DATABASES
            && run.options.large_databases.iter().any(|folder| is_under(&format!("{}/", folder.name))))
}
