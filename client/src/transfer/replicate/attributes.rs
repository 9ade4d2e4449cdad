//! Copies the attributes that were changed after an upload. They travel in a request of their own, so that they count as
//! attached at the target too.

use super::{
    agreement::Agreement, options::AT_TARGET, outbox::Outbox, replicated_from_marker::user_metadata,
    replication::Replication,
};
use anyhow::{Context as _, bail};
use microtome_proto::{
    attributes::{SetAttributes, comparable, is_protected},
    copies::veiled,
    material::Material,
    site::REPLICATED_FROM,
};
use serde_json::{Value, json};
use std::collections::BTreeMap;

const FIELD: &str = "metadata";

/// Other metadata makes another file for the plan, unless a person has changed it. Then `planned` gets that of the source.
pub(super) fn overlook_changes(source: &Material, target: &Material, planned: &mut Material) {
    let has_only_lost = user_metadata(source).all(|(name, value)| target.terms.metadata.get(name) == Some(value));
    if has_only_lost || !source.attached.is_empty() || !target.attached.is_empty() {
        let sent = source.without_attached();
        planned.terms.metadata.retain(|name, _| name == REPLICATED_FROM);
        planned.terms.metadata.extend(user_metadata(&sent).map(|(name, value)| (name.clone(), value.clone())));
    }
}

/// The names and values, by the form in which names are compared.
fn changeable(file: &Material) -> BTreeMap<String, (&String, &String)> {
    let entries = file.terms.metadata.iter().filter(|(name, value)| !is_protected(name) && !value.is_empty());
    entries.map(|entry| (comparable(entry.0), entry)).collect()
}

/// Messages and conflicts must not show the values.
fn summary(file: &Material) -> Value {
    let values: Vec<_> = changeable(file).into_iter().map(|(name, (_, value))| (name, value)).collect();
    json!(format!("{} entries with the hash {:.12}", values.len(), veiled(&json!(values).to_string())))
}

pub(super) async fn copy_attributes(
    replication: &Replication<'_>,
    [file, copy]: [&Material; 2],
    agreement: &mut Agreement<'_>,
    outbox: &mut Outbox,
) -> anyhow::Result<()> {
    let wanted = summary(file);
    let as_sent = summary(&copy.without_attached());
    if !agreement.takes(FIELD, [&wanted, &summary(copy)], Some(&as_sent), outbox) {
        return Ok(());
    }
    let removed = String::new();
    let mut entries = changeable(file);
    for (form, (name, _)) in changeable(copy) {
        entries.entry(form).or_insert((name, &removed));
    }
    if !agreement.terms.is_dry_run {
        let values = entries.into_values().map(|(name, value)| (name.clone(), value.clone())).collect();
        let request = SetAttributes::new(vec![copy.id.clone()], values);
        let changes = replication.target.client.set_attributes(&request).await.context(AT_TARGET)?;
        if let Some(reason) = changes.refused.first.first() {
            bail!("the target refuses its attributes: {reason}");
        }
    }
    agreement.agree(FIELD, &wanted);
    outbox.status.changes.attributes += 1;
    Ok(())
}
