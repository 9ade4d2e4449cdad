//! Makes the copies of results the results of the copies of their inputs.

use super::{
    file_pair::FilePair, lookups::if_found, options::AT_TARGET, outbox::send_work, replication::Replication,
    sides::Sides,
};
use anyhow::Context as _;
use microtome_proto::{
    MaterialId,
    copies::{CopiedItem, CopiedRun, ListedFile},
    limits::RUN_PARAMETERS_LEN_MAX,
    run::Output,
};
use serde_json::json;
use std::collections::BTreeMap;

/// Returns whether one of the runs has yet to end, which no listing will tell.
pub(super) async fn copy_runs(
    replication: &Replication<'_>,
    sides: &mut Sides,
    pairs: &[FilePair],
) -> anyhow::Result<bool> {
    let open: BTreeMap<_, _> = pairs.iter().map(|pair| (&pair.original, &pair.copy)).collect();
    let copy_of = |id: &MaterialId| {
        let copy = open.get(id).copied().or(sides.settled.get(id).map(|pair| &pair.copy))?;
        sides.target.files.get(copy).map(|listed| &listed.file)
    };
    let mut runs = Vec::new();
    for id in open.keys() {
        if let Some(ListedFile { file, .. }) = sides.source.files.get(id)
            && let Some(origin) = &file.origin
            && file.terms.key.is_none()
            && copy_of(id).is_some_and(|copy| copy.origin.is_none())
        {
            runs.push((origin.run.as_str().len(), &origin.run, *id));
        }
    }
    // Oldest first, because a result can be the input of a later run.
    runs.sort();
    runs.dedup_by_key(|(_, run, _)| *run);
    let mut items = Vec::new();
    let mut waiting = Vec::new();
    for (_, id, file) in runs {
        let Some(run) = if_found(replication.source.client.run(id).await)? else { continue };
        let Some(ended_at) = run.ended_at else {
            waiting.push(file.clone());
            continue;
        };
        let Some(inputs) = run.inputs.iter().map(copy_of).collect::<Option<Vec<_>>>() else { continue };
        let listed = run.outputs.iter().filter(|output| sides.source.files.contains_key(&output.material));
        let Some(mut outputs) =
            listed.map(|output| Some((output, copy_of(&output.material)?))).collect::<Option<Vec<_>>>()
        else {
            continue;
        };
        // One that was moved away is a file of its own.
        outputs.retain(|(_, copy)| {
            copy.origin.is_none() && inputs.first().is_some_and(|input| input.terms.case == copy.terms.case)
        });
        if outputs.is_empty() {
            continue;
        }
        let fits = run.parameters.to_string().len() <= RUN_PARAMETERS_LEN_MAX;
        items.push(CopiedItem::Run(Box::new(CopiedRun {
            inputs: inputs.iter().map(|copy| copy.id.clone()).collect(),
            outputs: outputs
                .iter()
                .map(|(output, copy)| Output { name: output.name.clone(), material: copy.id.clone() })
                .collect(),
            parameters: if fits { run.parameters } else { json!({ "left_out": "they were too long to copy" }) },
            pipeline: run.pipeline,
            name: run.name,
            result: run.result,
            created_at: run.created_at,
            ended_at,
        })));
    }
    send_work(&replication.target.client, &replication.options.to, items).await.context(AT_TARGET)?;
    let has_waiting = !waiting.is_empty();
    sides.source.changed.extend(waiting);
    Ok(has_waiting)
}
