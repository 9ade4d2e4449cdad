//! Runs a package program in its sandbox: prepares its files and resources, and collects its outputs.
//!
//! The sandbox has only a loopback network. The program reaches the node through the run's API socket, and granted
//! hosts through an HTTP proxy.

use super::{
    RunExecutor, RunJob,
    attempt_state::{AttemptHandle, COMPUTING_FRACTION},
    database_cache,
    error::AttemptError,
    granted_hosts_and_secrets,
    input::LocalInput,
    input_folder,
    layer_cache::{self, CachedLayer},
    linked_file::LinkedFile,
    outputs::AttemptOutputs,
    program_api::{RunApi, bind},
    program_description::{ShardOutputs, environment, mounts, pirus_config, run_json},
    program_outputs, tes_task,
    unpacked_slide::UnpackedSlide,
};
use crate::spawn_helpers::blocking;
use microtome_pipeline::{
    API_PORT, ExtraMount, Log, Mount, Package, ProgramExit, Proxy, Sandbox, SandboxError, SandboxTask, SlurmJob,
    SlurmRequest,
};
use microtome_proto::{
    media_type,
    pipeline::{Kind, Manifest, with_defaults},
    run::Tails,
    tes::EARLIER_EXIT_CODES,
};
use serde_json::json;
use std::{fs, io, path::Path, sync::Arc, time::Duration};

/// The name of the proxy's socket in a run's folder.
const PROXY: &str = "proxy.sock";
/// The folder in a run's folder that the sandbox works in.
const WORK: &str = "work";
/// Error for programs that need the network on a node that cannot restrict it.
const NO_NETWORK: &str = "this node cannot restrict a program's network to granted hosts: that needs bubblewrap and user namespaces for \
     programs, or podman for containers";
/// How long to wait for a stopped program to exit.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);
/// Interval of the free space check, so that programs are stopped before uploads fail.
const DISK_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Writes can fail on a disk with fewer free bytes than this.
const FULL_BELOW: u64 = 1 << 20;
const DISK_FULL: &str = "this node's disk is full";

pub(super) async fn execute(
    runs: &RunExecutor,
    job: &RunJob,
    package: &Package,
    inputs: Vec<LocalInput>,
    folder: &Path,
    handle: &AttemptHandle,
) -> Result<AttemptOutputs, AttemptError> {
    let mut package = package.clone();
    if let Some(accepted) = &job.details.task {
        package.manifest = tes_task::manifest(&accepted.task, &package.manifest);
    }
    if let Some(memory_mb) = job.memory_mb {
        package.manifest.resources.memory_mb = memory_mb;
    }
    let (manifest, work) = (&package.manifest, folder.join(WORK));
    let sandbox = runs.sandbox(manifest.kind).await;
    let has_loopback = sandbox.has_loopback(manifest.kind);
    if !manifest.network.is_empty() && !has_loopback {
        return Err(AttemptError::Rejected(NO_NETWORK.to_owned()));
    }
    let grant = runs.grants.get(job.pipeline_name());
    let (of, granted) = (manifest.clone(), grant.cloned());
    let secrets =
        blocking(move || Ok(granted_hosts_and_secrets::secrets(&of, granted.as_ref()))).await.map_err(node_error)?;
    let secrets = secrets.map_err(AttemptError::failed)?;
    let (stdout, stderr) = start_logs(runs, job, &work, &secrets).await?;
    let tails = || Tails { stdout: stdout.last_lines(), stderr: stderr.last_lines() };
    let files = Box::pin(ProgramFiles::prepare(runs, job, manifest.kind, inputs, folder, handle)).await?;

    let slurm_job = handle.unless_stopped(Box::pin(start_slurm_job(runs, job, manifest, folder, handle))).await;
    let slurm_job = slurm_job.ok_or(AttemptError::Stopped)?.map_err(|error| sandbox_error(error, tails()))?;
    let gpus = handle.unless_stopped(runs.gpus.lease(manifest.gpus, slurm_job.as_ref())).await;
    let gpus = gpus.ok_or(AttemptError::Stopped)??;
    let gpu_access = gpus.access().await?;
    handle.set_label("running");

    let api = RunApi::serve(Arc::clone(&files.inputs), manifest.cpus, folder, handle).map_err(node_error)?;
    let proxy = if manifest.network.is_empty() {
        None
    } else {
        let (listener, allowed) =
            (bind(folder, PROXY).map_err(node_error)?, granted_hosts_and_secrets::allowed(manifest, grant));
        Some(Proxy::serve(listener, allowed, Some(api.socket()), stderr.clone()))
    };
    let notify_url = has_loopback.then(|| format!("http://127.0.0.1:{API_PORT}/notify/{}", api.token()));
    let mut variables = gpu_access.variables.clone();
    variables.extend((manifest.gpus > 0).then(|| ("MICROTOME_GPUS".to_owned(), gpus.names.join(","))));
    let parameters = with_defaults(&job.parameters, &package.form);
    // A task has its inputs at paths of its own.
    let inputs = if job.details.task.is_some() { &[][..] } else { &files.inputs[..] };
    let task = SandboxTask {
        package: &package,
        command: if files.shards.is_empty() { &manifest.command } else { &manifest.merge },
        inputs: mounts(inputs, &files.shards).into_iter().chain(files.input_folder).collect(),
        databases: files.databases,
        layer: files.layer.as_ref().map(|layer| &*layer.path),
        extra_mounts: files.task_mounts,
        gpus: gpu_access,
        slurm_job: slurm_job.as_ref(),
        work: &work,
        run_json: run_json(job, &parameters, &manifest.paths, inputs, &files.shards),
        config_json: manifest.api.is_some().then(|| pirus_config(job, &parameters, inputs, notify_url.as_deref())),
        environment: [variables, environment(job, manifest, api.token(), notify_url.as_deref()), secrets].concat(),
        socket: Some(api.socket().to_owned()),
        proxy: proxy.is_some().then(|| folder.join(PROXY)),
        pixels: api.pixels(),
        resources: manifest.resources,
        stdout: stdout.clone(),
        stderr: stderr.clone(),
    };
    let watched = runs.link_checks.watch(files.links).await.map_err(node_error)?;
    let (ended, verifying) = watched.beside(Box::pin(supervise(runs, &sandbox, task, handle)), handle).await;
    let ended = ended?;
    let interrupted_job =
        slurm_job.as_ref().and_then(|job| job.interrupted_id(*ended.as_ref().ok()?)).map(str::to_owned);
    drop((api, proxy, gpus, slurm_job));
    // Also if the program has failed, because damage may be the cause.
    let confirming = Box::pin(watched.confirm(verifying, handle, &runs.store.stop));
    handle.unless_stopped(confirming).await.ok_or(AttemptError::Stopped)??;
    let exit_codes = match job.details.task.as_ref().map(|_| work.clone()) {
        Some(work) => blocking(move || Ok(tes_task::exit_codes(&work))).await.map_err(node_error)?,
        None => Vec::new(),
    };
    let earlier =
        if exit_codes.is_empty() { String::new() } else { format!("{EARLIER_EXIT_CODES}{}", json!(exit_codes)) };
    match (ended.map_err(|error| sandbox_error(error, tails()))?, interrupted_job) {
        (ProgramExit::Code(0), _) => {}
        (ProgramExit::Stopped, _) => return Err(AttemptError::Stopped),
        (_, Some(id)) => {
            return Err(AttemptError::Failed(
                format!("Slurm has ended its job {id}: see 'scontrol show job {id}'"),
                tails(),
            ));
        }
        (ended @ ProgramExit::Limit(_), _) => return Err(AttemptError::Failed(format!("{ended}{earlier}"), tails())),
        (ended, _) => return Err(failure(runs, format!("{ended}{earlier}"), tails(), manifest.resources.disk_mb).await),
    }
    handle.set_progress(COMPUTING_FRACTION);
    let (manifest, accepted) = (manifest.clone(), job.details.task.clone());
    let input_name = inputs.first().map(|input| input.name.clone()).unwrap_or_default();
    let found =
        blocking(move || match accepted {
            Some(accepted) => Ok(tes_task::outputs(&accepted, &manifest, &work)?
                .map(|files| (json!({ "exit_codes": exit_codes }), files))),
            None => program_outputs::collect(&work.join("outputs"), &manifest, &input_name),
        });
    match found.await.map_err(node_error)? {
        Ok((result, files)) => Ok(AttemptOutputs { result, files, logs: tails() }),
        Err(reason) => Err(AttemptError::Failed(reason + &earlier, tails())),
    }
}

/// Everything that a program reads besides its package.
struct ProgramFiles {
    inputs: Arc<Vec<LocalInput>>,
    input_folder: Option<Mount>,
    shards: ShardOutputs,
    databases: Vec<Mount>,
    layer: Option<CachedLayer>,
    task_mounts: Vec<ExtraMount>,
    /// The files among all these whose bytes have not been verified for this run.
    links: Vec<LinkedFile>,
}

impl ProgramFiles {
    async fn prepare(
        runs: &RunExecutor,
        job: &RunJob,
        kind: Kind,
        mut inputs: Vec<LocalInput>,
        folder: &Path,
        handle: &AttemptHandle,
    ) -> Result<Self, AttemptError> {
        let mut shards = Vec::new();
        for shard in &job.details.parts {
            let mut created = Vec::new();
            for output in shard {
                created
                    .push((output.name.clone(), LocalInput::get(&runs.store, &output.material, folder, handle).await?));
            }
            shards.push(created);
        }
        let databases = handle.unless_stopped(Box::pin(database_cache::mounts(runs, job, folder, handle))).await;
        let (databases, database_links) = databases.ok_or(AttemptError::Stopped)??;
        let layer = match &job.details.layer {
            Some(id) => handle
                .unless_stopped(Box::pin(layer_cache::get(runs, id, kind, folder, handle)))
                .await
                .ok_or(AttemptError::Stopped)?
                .map(Some)?,
            None => None,
        };
        let mut links = Vec::new();
        let mut input_folder = None;
        if let Some(source) = &job.details.input_folder {
            let (mount, folder_links) = input_folder::build(runs, source, folder, handle).await?;
            input_folder = Some(mount);
            links = folder_links;
            inputs.clear();
        }
        let is_unpacked =
            |input: &LocalInput| job.details.task.is_none() && media_type::is_slide_archive(&input.media_type);
        for (index, input) in inputs.iter_mut().enumerate().filter(|(_, input)| is_unpacked(input)) {
            let target = folder.join("unpacked").join(index.to_string());
            input.unpacked = Some(UnpackedSlide::write(&runs.store, input, target, handle).await?);
        }
        let shard_outputs = shards.iter().flatten().map(|(_, output)| output);
        let mounted = inputs.iter().filter(|input| input.unpacked.is_none()).chain(shard_outputs);
        links.extend(mounted.filter_map(|file| file.linked_at(file.path())));
        links.extend(database_links);
        let inputs = Arc::new(inputs);
        let task_mounts = match job.details.task.clone() {
            Some(accepted) => {
                let (inputs, work) = (Arc::clone(&inputs), folder.join(WORK));
                blocking(move || tes_task::prepare(&accepted, &inputs, &work)).await.map_err(node_error)?
            }
            None => Vec::new(),
        };
        Ok(Self { inputs, input_folder, shards, databases, layer, task_mounts, links })
    }
}

/// Creates the working folder, and the logs of standard output and standard error.
async fn start_logs(
    runs: &RunExecutor,
    job: &RunJob,
    work: &Path,
    secrets: &[(String, String)],
) -> Result<(Log, Log), AttemptError> {
    let (work, folder) = (work.to_owned(), runs.logs().folder_of(&job.run, job.attempt));
    let redacted: Vec<_> = secrets.iter().map(|(_, value)| value.clone()).collect();
    let logs = blocking(move || {
        fs::create_dir_all(work)?;
        fs::create_dir_all(&folder)?;
        Ok((
            Log::with_secrets(&folder.join("stdout"), &redacted)?,
            Log::with_secrets(&folder.join("stderr"), &redacted)?,
        ))
    });
    let logs = logs.await.map_err(node_error)?;
    runs.logs().start(&job.run, job.attempt, logs.clone());
    Ok(logs)
}

/// Waits for a job if this node uses Slurm. WebAssembly modules run inside the node.
async fn start_slurm_job(
    runs: &RunExecutor,
    job: &RunJob,
    manifest: &Manifest,
    folder: &Path,
    handle: &AttemptHandle,
) -> Result<Option<SlurmJob>, SandboxError> {
    let Some(options) = runs.slurm.as_deref().filter(|_| manifest.kind != Kind::Wasm) else { return Ok(None) };
    let (name, launcher) = (format!("microtome-{}", job.run), &runs.settings.launcher);
    handle.set_label("waiting for Slurm");
    SlurmJob::start(&SlurmRequest { name, options, launcher, folder, manifest }, |reason| handle.set_label(reason))
        .await
        .map(Some)
}

/// Runs the program until it exits, the attempt is stopped or the disk is full.
async fn supervise(
    runs: &RunExecutor,
    sandbox: &Sandbox,
    task: SandboxTask<'_>,
    handle: &AttemptHandle,
) -> Result<Result<ProgramExit, SandboxError>, AttemptError> {
    let mut execution = Box::pin(sandbox.execute(task, handle.program()));
    let reason = tokio::select! {
        ended = &mut execution => {
            // A program can fill the disk between two checks, and can ignore a failed write.
            let has_filled_disk = free_bytes(runs).await < FULL_BELOW;
            return if has_filled_disk { Err(AttemptError::Rejected(DISK_FULL.to_owned())) } else { Ok(ended) };
        }
        () = wait_for_full_disk(runs) => AttemptError::Rejected(DISK_FULL.to_owned()),
        () = handle.stopped() => AttemptError::Stopped,
    };
    // The folder can be removed only after all processes have exited.
    handle.program().stop();
    let _ = tokio::time::timeout(STOP_TIMEOUT, execution).await;
    Err(reason)
}

async fn wait_for_full_disk(runs: &RunExecutor) {
    while !runs.store.space.is_full() {
        tokio::time::sleep(DISK_CHECK_INTERVAL).await;
        free_bytes(runs).await;
    }
}

/// Also updates whether the disk counts as full.
async fn free_bytes(runs: &RunExecutor) -> u64 {
    let space = Arc::clone(&runs.store.space);
    blocking(move || space.refresh()).await.map_or(u64::MAX, |usage| usage.free)
}

/// Leaves the run to another node if the program lacked disk space that it was entitled to. That space can be free again,
/// because programs delete their temporary files, and so do the other runs that failed with it.
async fn failure(runs: &RunExecutor, reason: String, logs: Tails, disk_mb: u64) -> AttemptError {
    let names_full_disk =
        [&logs.stderr, &logs.stdout].iter().any(|log| log.to_lowercase().contains("no space left on device"));
    let is_scarce = free_bytes(runs).await >> 20 < disk_mb.saturating_mul(runs.limit() as u64);
    if (names_full_disk && is_scarce) || runs.store.space.is_full() {
        AttemptError::Rejected(DISK_FULL.to_owned())
    } else {
        AttemptError::Failed(reason, logs)
    }
}

fn sandbox_error(error: SandboxError, logs: Tails) -> AttemptError {
    match error {
        SandboxError::Program(reason) => AttemptError::Failed(reason, logs),
        SandboxError::Unsupported(_) | SandboxError::Io(_) => AttemptError::Rejected(error.to_string()),
    }
}

#[expect(clippy::needless_pass_by_value, reason = "for `map_err`")]
fn node_error(error: io::Error) -> AttemptError {
    AttemptError::Rejected(error.to_string())
}
