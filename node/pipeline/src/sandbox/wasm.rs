//! The WebAssembly backend. Passes the layout to `microtome-wasm` and enforces the disk limit.

use super::{
    ExceededLimit, ProgramControl, ProgramExit, SandboxError, SandboxTask,
    layout::{BindMount, SandboxLayout},
    log_capture::check_final_disk_usage,
    process_tree::UnlinkedFile,
    watchdog::{POLL_INTERVAL, POLL_INTERVAL_MAX, exceeded_disk_limit, run_blocking},
};
use crate::Log;
use microtome_wasm::{self as wasm, Engine};
use std::{
    fs::{self, File},
    io,
    os::{fd::OwnedFd, unix::fs::MetadataExt as _},
    path::PathBuf,
    pin::pin,
    sync::Arc,
    time::Instant,
};
use tokio::net::unix::pipe::Receiver;

/// Folders hidden from modules, which cannot use sockets or shared memory.
const HIDDEN_FOLDERS: &[&str] = &["run", "dev"];

pub(super) async fn execute(
    engine: &Engine,
    task: &SandboxTask<'_>,
    control: &ProgramControl,
) -> Result<ProgramExit, SandboxError> {
    let Some(module) = task.command.first() else {
        return Err(SandboxError::Program("its command names no module".to_owned()));
    };
    let layout = SandboxLayout::for_task(task)?;
    let ((stdout, copy_stdout), (stderr, copy_stderr)) = (pipe_to(&task.stdout)?, pipe_to(&task.stderr)?);
    let visible = |mounts: &[BindMount], writable: bool| -> Vec<wasm::ModuleMount> {
        let is_visible =
            |mount: &&BindMount| !HIDDEN_FOLDERS.contains(&mount.guest.split('/').nth(1).unwrap_or_default());
        let visible = mounts.iter().filter(is_visible);
        visible
            .map(|BindMount { host, guest }| wasm::ModuleMount { host: host.clone(), guest: guest.clone(), writable })
            .collect()
    };
    let program = wasm::ModuleTask {
        module: task.package.folder.join(module),
        arguments: task.command.to_vec(),
        environment: task.environment.clone(),
        mounts: [visible(&layout.read, false), visible(&layout.write, true)].concat(),
        scratch: layout.private.clone(),
        resources: task.resources,
        stdout,
        stderr,
        pixels: Arc::clone(&task.pixels),
    };
    let written = layout.writable_folders().iter().map(fs::canonicalize).collect::<io::Result<_>>()?;
    let (ended, (), ()) = tokio::join!(supervise(engine, program, written, control), copy_stdout, copy_stderr);
    Ok(check_final_disk_usage(ended?, &layout, task.resources.disk_mb).await?)
}

/// Returns the write end of a pipe, and a future that copies the pipe into `log`.
fn pipe_to(log: &Log) -> io::Result<(File, impl Future<Output = ()>)> {
    let (out, inside) = io::pipe()?;
    let out = Receiver::from_owned_fd(out.into())?;
    Ok((File::from(OwnedFd::from(inside)), log.clone().capture(out)))
}

/// Runs a module and stops it if it exceeds the disk limit.
async fn supervise(
    engine: &Engine,
    program: wasm::ModuleTask,
    written: Vec<PathBuf>,
    control: &ProgramControl,
) -> Result<ProgramExit, SandboxError> {
    let resources = program.resources;
    let mut program = pin!(engine.execute(program, control));
    let mut interval = POLL_INTERVAL;
    loop {
        tokio::select! {
            ended = &mut program => return match ended {
                Ok(wasm::ModuleExit::Code(code)) => Ok(ProgramExit::Code(code)),
                Ok(wasm::ModuleExit::Trapped) => Ok(ProgramExit::Trapped),
                Ok(wasm::ModuleExit::Limit(wasm::ModuleLimit::Time)) => Ok(ProgramExit::Limit(ExceededLimit::Time(resources.time_s))),
                Ok(wasm::ModuleExit::Limit(wasm::ModuleLimit::Cpu)) => Ok(ProgramExit::Limit(ExceededLimit::Cpu(resources.cpu_s))),
                Ok(wasm::ModuleExit::Limit(wasm::ModuleLimit::Memory)) => Ok(ProgramExit::Limit(ExceededLimit::Memory(resources.memory_mb))),
                Ok(wasm::ModuleExit::Stopped) => Ok(ProgramExit::Stopped),
                Err(wasm::Error::Program(why)) => Err(SandboxError::Program(why)),
                Err(wasm::Error::Io(error)) => Err(SandboxError::Io(error)),
            },
            () = tokio::time::sleep(interval) => {
                let (folders, begun) = (written.clone(), Instant::now());
                if let Some(limit) = run_blocking(move || exceeded_disk_limit(&folders, resources.disk_mb, unlinked_files(&folders))).await {
                    control.stop();
                    program.await.map_err(|error| SandboxError::Io(io::Error::other(error)))?;
                    return Ok(ProgramExit::Limit(limit));
                }
                interval = (begun.elapsed() * 10).clamp(POLL_INTERVAL, POLL_INTERVAL_MAX);
            }
        }
    }
}

/// Returns the unlinked files from `folders` that this process still has open.
fn unlinked_files(folders: &[PathBuf]) -> Vec<UnlinkedFile> {
    let open = fs::read_dir("/proc/self/fd").into_iter().flatten().flatten().map(|file| file.path());
    let theirs =
        open.filter(|file| fs::read_link(file).is_ok_and(|was| folders.iter().any(|folder| was.starts_with(folder))));
    let metadata = theirs.filter_map(|file| fs::metadata(file).ok()).filter(|metadata| metadata.nlink() == 0);
    metadata
        .map(|metadata| UnlinkedFile { device: metadata.dev(), inode: metadata.ino(), size: metadata.blocks() * 512 })
        .collect()
}
