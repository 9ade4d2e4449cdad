//! Runs a package program in its sandbox: prepares its inputs and environment, and collects its outputs.
//!
//! The sandbox has only a loopback network. The program reaches the node through the run's API socket, and granted
//! hosts through an HTTP proxy.

use super::{
    RunJob,
    attempt_state::{AttemptHandle, COMPUTING_FRACTION},
    error::AttemptError,
    granted_hosts_and_secrets,
    input::LocalInput,
    input_folder::{self, FOLDER_NAME},
    outputs::{AttemptOutputs, PendingOutput, output_name},
    program_api::{RunApi, bind},
    unpacked_slide::UnpackedSlide,
};
use crate::{Node, spawn_helpers::blocking};
use microtome_pipeline::{
    API_PORT, Log, Mount, PROXY_PORT, Package, ProgramExit, Proxy, SandboxError, SandboxTask, WrittenFile,
    list_written_files, mount_names,
};
use microtome_proto::{
    limits::{NAME_LEN_MAX, RUN_OUTPUTS_MAX, RUN_PARAMETERS_LEN_MAX},
    media_type,
    pipeline::{Manifest, Paths, with_defaults},
    run::Tails,
};
use serde_json::{Value, json};
use std::{fs, io, path::Path, sync::Arc, time::Duration};

/// Optional file in the output folder that contains the run's result.
const RESULT: &str = "result.json";
/// The name of the proxy's socket in a run's folder.
const PROXY: &str = "proxy.sock";
/// Error for programs that need the network on a node that cannot restrict it.
const NO_NETWORK: &str = "this node cannot restrict a program's network to granted hosts: that needs bubblewrap and user namespaces for \
     programs, or podman for containers";
/// How long to wait for a stopped program to exit.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);
/// Interval of the free space check, so that programs are stopped before uploads fail.
const DISK_CHECK_INTERVAL: Duration = Duration::from_secs(1);

pub(super) async fn execute(
    node: &Node,
    job: &RunJob,
    package: &Arc<Package>,
    inputs: Vec<LocalInput>,
    folder: &Path,
    handle: &AttemptHandle,
) -> Result<AttemptOutputs, AttemptError> {
    let node_error = |error: io::Error| AttemptError::Rejected(error.to_string());
    let work = folder.join("work");
    let (created, logs) = (work.clone(), node.runs.logs().folder_of(&job.run, job.attempt));
    let manifest = &package.manifest;
    let sandbox = node.runs.sandbox(manifest.kind).await;
    let has_loopback = sandbox.has_loopback(manifest.kind);
    if !manifest.network.is_empty() && !has_loopback {
        return Err(AttemptError::Rejected(NO_NETWORK.to_owned()));
    }
    let (of, grants) = (Arc::clone(package), node.runs.grants.clone());
    let secrets =
        blocking(move || Ok(granted_hosts_and_secrets::secrets(&of.manifest, &grants))).await.map_err(node_error)?;
    let secrets = secrets.map_err(AttemptError::failed)?;
    let redacted: Vec<_> = secrets.iter().map(|(_, value)| value.clone()).collect();
    let (stdout, stderr) = blocking(move || {
        fs::create_dir_all(created)?;
        fs::create_dir_all(&logs)?;
        Ok((Log::with_secrets(&logs.join("stdout"), &redacted)?, Log::with_secrets(&logs.join("stderr"), &redacted)?))
    })
    .await
    .map_err(node_error)?;
    node.runs.logs().start(&job.run, job.attempt, (stdout.clone(), stderr.clone()));
    let tails = || Tails { stdout: stdout.last_lines(), stderr: stderr.last_lines() };

    let mut shards = Vec::new();
    for shard in &job.details.parts {
        let mut created = Vec::new();
        for output in shard {
            created.push((output.name.clone(), LocalInput::get(&node.store, &output.material, folder, handle).await?));
        }
        shards.push(created);
    }
    let mut databases = Vec::new();
    for file in &job.details.databases {
        databases.push((file.key.clone(), LocalInput::get(&node.store, &file.material, folder, handle).await?));
    }

    let (mut inputs, tree) = match &job.details.input_folder {
        Some(source) => (Vec::new(), Some(input_folder::build(node, source, folder, handle).await?)),
        None => (inputs, None),
    };
    for (index, input) in
        inputs.iter_mut().enumerate().filter(|(_, input)| media_type::is_slide_archive(&input.media_type))
    {
        let target = folder.join("unpacked").join(index.to_string());
        input.unpacked = Some(UnpackedSlide::write(&node.store, input, target, handle).await?);
    }
    let inputs = Arc::new(inputs);
    let api = RunApi::serve(Arc::clone(&inputs), folder, handle).map_err(node_error)?;
    let proxy = match manifest.network.is_empty() {
        true => None,
        false => {
            let allowed = granted_hosts_and_secrets::allowed(manifest, &node.runs.grants);
            let listener = bind(folder, PROXY).map_err(node_error)?;
            Some(Proxy::serve(listener, allowed, Some(api.socket()), stderr.clone()))
        }
    };
    let notify_url = has_loopback.then(|| format!("http://127.0.0.1:{API_PORT}/notify/{}", api.token()));
    let parameters = with_defaults(&job.parameters, &package.form);
    let merges = !shards.is_empty();
    let task = SandboxTask {
        package: package.as_ref(),
        command: if merges { &package.manifest.merge } else { &package.manifest.command },
        inputs: mounts(&inputs, &shards).into_iter().chain(tree).collect(),
        databases: databases.iter().map(|(key, file)| mount(key, file)).collect(),
        work: &work,
        run_json: run_json(job, &parameters, &manifest.paths, &inputs, &shards),
        config_json: manifest.api.is_some().then(|| pirus_config(job, &parameters, &inputs, notify_url.as_deref())),
        environment: [environment(job, manifest, api.token(), notify_url.as_deref()), secrets].concat(),
        socket: Some(api.socket().to_owned()),
        proxy: proxy.is_some().then(|| folder.join(PROXY)),
        pixels: api.pixels(),
        resources: package.manifest.resources,
        stdout: stdout.clone(),
        stderr: stderr.clone(),
    };
    let mut execution = Box::pin(sandbox.execute(task, handle.program()));
    let outcome = tokio::select! {
        ended = &mut execution => Ok(ended),
        () = wait_for_full_disk(node) => Err(AttemptError::Rejected("this node's disk is full".to_owned())),
        () = handle.stopped() => Err(AttemptError::Stopped),
    };
    let ended = match outcome {
        Ok(ended) => ended,
        Err(reason) => {
            // The folder can be removed only after all processes have exited.
            handle.program().stop();
            let _ = tokio::time::timeout(STOP_TIMEOUT, execution).await;
            return Err(reason);
        }
    };
    drop((api, proxy));
    match ended {
        Ok(ProgramExit::Code(0)) => {}
        Ok(ProgramExit::Stopped) => return Err(AttemptError::Stopped),
        Ok(ended) => return Err(AttemptError::Failed(ended.to_string(), tails())),
        Err(SandboxError::Program(reason)) => return Err(AttemptError::Failed(reason, tails())),
        Err(error @ (SandboxError::Unsupported(_) | SandboxError::Io(_))) => {
            return Err(AttemptError::Rejected(error.to_string()));
        }
    }
    handle.set_progress(COMPUTING_FRACTION);
    let (outputs, manifest) = (work.join("outputs"), package.manifest.clone());
    let of = inputs.first().map(|input| input.name.clone()).unwrap_or_default();
    let found = blocking(move || {
        let written = list_written_files(&outputs)?;
        Ok(result(&outputs, &written).and_then(|result| Ok((result, files(&outputs, &written, &manifest, &of)?))))
    });
    match found.await.map_err(node_error)? {
        Ok((result, files)) => Ok(AttemptOutputs { result, files, logs: tails() }),
        Err(reason) => Err(AttemptError::Failed(reason, tails())),
    }
}

async fn wait_for_full_disk(node: &Node) {
    while !node.store.space.is_full() {
        tokio::time::sleep(DISK_CHECK_INTERVAL).await;
        let space = Arc::clone(&node.store.space);
        let _ = blocking(move || space.refresh()).await;
    }
}

type ShardOutputs = Vec<Vec<(String, LocalInput)>>;

fn mount(name: &str, file: &LocalInput) -> Mount {
    match &file.unpacked {
        Some(unpacked) => Mount { from: unpacked.folder.clone(), name: media_type::unpacked_name(name) },
        None => Mount { from: file.path().to_owned(), name: name.to_owned() },
    }
}

/// Returns the file that a program opens, given where the input is mounted.
fn main_file(input: &LocalInput, mounted_at: &str) -> String {
    input.unpacked.as_ref().map_or_else(|| mounted_at.to_owned(), |slide| format!("{mounted_at}/{}", slide.main_file))
}

/// The inputs, followed by the outputs of the shards.
fn mounts(inputs: &[LocalInput], shards: &ShardOutputs) -> Vec<Mount> {
    let shard_mounts = shards.iter().flatten().map(|(name, created)| mount(name, created));
    inputs.iter().map(|input| mount(&input.name, input)).chain(shard_mounts).collect()
}

/// The program's environment, excluding the standard variables and secrets.
fn environment(job: &RunJob, manifest: &Manifest, token: &str, notify_url: Option<&str>) -> Vec<(String, String)> {
    let Paths { inputs, outputs, logs, databases } = &manifest.paths;
    let run = job.run.to_string();
    let mut all = vec![
        ("MICROTOME_RUN", &*run),
        ("MICROTOME_API", "/run/microtome/api.sock"),
        ("MICROTOME_NOTIFY", "http+unix://%2Frun%2Fmicrotome%2Fapi.sock/notify"),
        ("MICROTOME_TOKEN", token),
        ("MICROTOME_INPUTS", inputs),
        ("MICROTOME_OUTPUTS", outputs),
        ("MICROTOME_LOGS", logs),
        ("MICROTOME_DATABASES", databases),
    ];
    all.extend(notify_url.map(|url| ("NOTIFY_URL", url)));
    let config = format!("{inputs}/config.json");
    if manifest.api.is_some() {
        all.extend(notify_url.map(|url| ("PIRUS_NOTIFY_URL", url)));
        all.push(("PIRUS_CONFIG_FILE", &config));
    }
    let proxy = format!("http://127.0.0.1:{PROXY_PORT}");
    if !manifest.network.is_empty() {
        // Some programs read the lower-case names and others the upper-case ones.
        all.extend(["http_proxy", "https_proxy", "HTTP_PROXY", "HTTPS_PROXY"].map(|name| (name, &*proxy)));
    }
    all.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

/// Builds `config.json` for programs written for Pirus. Input ids in the parameters are replaced by file names.
fn pirus_config(job: &RunJob, parameters: &Value, inputs: &[LocalInput], notify_url: Option<&str>) -> Vec<u8> {
    let mounts = mounts(inputs, &Vec::new());
    let names = mount_names(mounts.iter().map(|mount| mount.name.as_str()));
    let mut parameters = parameters.clone();
    for value in parameters.as_object_mut().into_iter().flat_map(|object| object.values_mut()) {
        let of_input = inputs.iter().zip(&names).find(|(input, _)| value.as_str() == Some(input.id.as_str()));
        if let Some((input, name)) = of_input {
            *value = json!(main_file(input, name));
        }
    }
    let config = json!({ "run": parameters, "pirus": { "notify_url": notify_url, "run_id": job.run } });
    serde_json::to_vec_pretty(&config).unwrap_or_default()
}

/// Builds `run.json`, which describes the run to the program.
fn run_json(job: &RunJob, parameters: &Value, at: &Paths, inputs: &[LocalInput], shards: &ShardOutputs) -> Vec<u8> {
    let mounts = mounts(inputs, shards);
    let names = mount_names(mounts.iter().map(|mount| mount.name.as_str()));
    let mut paths = names.into_iter().map(|name| format!("{}/{name}", at.inputs));
    let inputs: Vec<_> = inputs
        .iter()
        .zip(&mut paths)
        .map(|(input, path)| {
            let LocalInput { id, name, size, media_type, storage_options: terms, .. } = input;
            let (key, metadata, path) = (&terms.key, &terms.metadata, main_file(input, &path));
            json!({
                "id": id, "name": name, "path": path, "size": size, "media_type": media_type, "key": key, "metadata": metadata
            })
        })
        .collect();
    let shards: Vec<Vec<_>> = shards
        .iter()
        .map(|shard| {
            shard.iter().zip(&mut paths).map(|((name, _), path)| json!({ "name": name, "path": path })).collect()
        })
        .collect();
    let names = job.details.databases.iter().filter_map(|file| file.key.split('/').next());
    let mut databases: Vec<_> = names.collect();
    databases.dedup();
    let databases: Vec<_> =
        databases.into_iter().map(|name| json!({ "name": name, "path": format!("{}/{name}", at.databases) })).collect();
    let folder = job.details.input_folder.as_ref().map(|folder| {
        json!({ "space": folder.space, "prefix": folder.prefix, "path": format!("{}/{FOLDER_NAME}", at.inputs) })
    });
    let run_json = json!({
        "run": job.run,
        "pipeline": job.pipeline,
        "parameters": parameters,
        "inputs": inputs,
        "folder": folder,
        "databases": databases,
        "share": job.details.share,
        "parts": shards,
    });
    serde_json::to_vec_pretty(&run_json).unwrap_or_default()
}

/// Reads the program's optional result, which must be a small JSON object.
fn result(outputs: &Path, written: &[WrittenFile]) -> Result<Value, String> {
    let Some(found) = written.iter().find(|file| file.path == Path::new(RESULT)) else { return Ok(json!({})) };
    if found.size > RUN_PARAMETERS_LEN_MAX as u64 {
        return Err(format!("{RESULT} has {} bytes, but at most {RUN_PARAMETERS_LEN_MAX} are allowed", found.size));
    }
    let text = fs::read(outputs.join(RESULT)).map_err(|error| format!("{RESULT}: {error}"))?;
    match serde_json::from_slice(&text) {
        Ok(result @ Value::Object(_)) => Ok(result),
        Ok(_) => Err(format!("{RESULT} is not a JSON object")),
        Err(error) => Err(format!("{RESULT} is not valid JSON: {error}")),
    }
}

/// Returns the outputs declared in the manifest, or all files if it declares none.
fn files(
    outputs: &Path,
    written: &[WrittenFile],
    manifest: &Manifest,
    input_name: &str,
) -> Result<Vec<PendingOutput>, String> {
    // Sparse files and hard links can make the total size exceed the disk usage.
    let (bytes, limit) = (written.iter().map(|file| file.size).sum::<u64>(), manifest.resources.disk_mb << 20);
    if bytes > limit {
        return Err(format!(
            "the program wrote {} MiB of outputs, but its pipeline allows {} MiB",
            bytes >> 20,
            limit >> 20
        ));
    }
    if let Some(invalid) = written.iter().map(|file| file.path.to_string_lossy()).find(|name| !is_valid_name(name)) {
        return Err(format!("the program wrote a file with an invalid name: {}", invalid.escape_debug()));
    }
    let to_output = |output: &str, path: &Path, media_type: &str| PendingOutput {
        output: output.to_owned(),
        relative_path: path.to_string_lossy().into_owned(),
        name: output_name(input_name, &path.to_string_lossy().replace('/', " ")),
        media_type: media_type.to_owned(),
        path: outputs.join(path),
    };
    if manifest.outputs.is_empty() {
        let files = written.iter().filter(|file| file.path != Path::new(RESULT));
        let named = |path: &Path| {
            let name = path.to_string_lossy();
            to_output(&name, path, media_type::of_name(&name))
        };
        let files: Vec<_> = files.map(|file| named(&file.path)).collect();
        return match files.len() > RUN_OUTPUTS_MAX {
            true => Err(format!(
                "the program wrote {} files, but a run can have at most {RUN_OUTPUTS_MAX} outputs",
                files.len()
            )),
            false => Ok(files),
        };
    }
    let mut files = Vec::new();
    for expected in &manifest.outputs {
        match written.iter().find(|file| file.path == Path::new(&expected.file)) {
            Some(file) => files.push(to_output(&expected.name, &file.path, &expected.media_type)),
            None if expected.optional => {}
            None => return Err(format!("the program succeeded but has not written {}", expected.file)),
        }
    }
    Ok(files)
}

fn is_valid_name(name: &str) -> bool {
    name.len() <= NAME_LEN_MAX && !name.chars().any(|char| char.is_control() || char == char::REPLACEMENT_CHARACTER)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(names: &[&str]) -> (tempfile::TempDir, Vec<WrittenFile>) {
        let folder = tempfile::tempdir().unwrap();
        for name in names {
            let path = folder.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, "{}").unwrap();
        }
        let written = list_written_files(folder.path()).unwrap();
        (folder, written)
    }

    fn manifest(outputs: &Value) -> Manifest {
        serde_json::from_value(json!({
            "name": "x", "version": "1.0.0", "description": "x", "kind": "process", "command": ["x"], "outputs": outputs,
        }))
        .unwrap()
    }

    #[test]
    fn declared_outputs_are_required_and_the_default_is_all_files() {
        let (folder, all) = written(&["a/table.csv", "mask.png", "result.json"]);
        let created = files(folder.path(), &all, &manifest(&json!([])), "CMU-1.svs").unwrap();
        let actual: Vec<_> = created.iter().map(|file| (&*file.output, &*file.name, &*file.media_type)).collect();
        let expected = [("a/table.csv", "CMU-1 a table.csv", "text/csv"), ("mask.png", "CMU-1 mask.png", "image/png")];
        assert_eq!(actual, expected);
        let declared =
            |file: &str, optional: bool| manifest(&json!([{ "name": "m", "file": file, "optional": optional }]));
        assert_eq!(files(folder.path(), &all, &declared("mask.png", false), "x").unwrap().len(), 1);
        assert_eq!(files(folder.path(), &all, &declared("no.png", true), "x").unwrap().len(), 0);
        assert!(files(folder.path(), &all, &declared("no.png", false), "x").unwrap_err().contains("no.png"));
    }

    #[test]
    fn a_result_is_a_small_object() {
        let (folder, all) = written(&["result.json"]);
        assert_eq!(result(folder.path(), &all), Ok(json!({})));
        for (text, word) in [("[1]", "not a JSON object"), ("{", "not valid JSON"), (&*" ".repeat(70_000), "at most")] {
            fs::write(folder.path().join(RESULT), text).unwrap();
            let written = list_written_files(folder.path()).unwrap();
            assert!(result(folder.path(), &written).unwrap_err().contains(word), "{word}");
        }
    }
}
