//! The WebAssembly backend. Passes the layout to `microtome-wasm` and enforces the disk limit.

use super::{
    Control, Ended, Limit, SandboxError, Task,
    control::Want,
    outputs::judged,
    places::{Place, Places},
    processes::Nameless,
    watch::{REST, REST_MAX, elsewhere, wrote_too_much},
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
const UNSEEN: &[&str] = &["run", "dev"];

pub(super) async fn carry_out(engine: &Engine, task: &Task<'_>, control: &Control) -> Result<Ended, SandboxError> {
    let Some(module) = task.command.first() else {
        return Err(SandboxError::Program("its command names no module".to_owned()));
    };
    let places = Places::of(task)?;
    let ((stdout, said), (stderr, said_wrong)) = (into(&task.stdout)?, into(&task.stderr)?);
    let seen = |places: &[Place], writable: bool| -> Vec<wasm::Place> {
        let is_seen = |place: &&Place| !UNSEEN.contains(&place.inside.split('/').nth(1).unwrap_or_default());
        let seen = places.iter().filter(is_seen);
        seen.map(|Place { here, inside }| wasm::Place { here: here.clone(), inside: inside.clone(), writable })
            .collect()
    };
    let program = wasm::Task {
        module: task.package.folder.join(module),
        arguments: task.command.to_vec(),
        environment: task.environment.clone(),
        places: [seen(&places.read, false), seen(&places.write, true)].concat(),
        own: places.own.clone(),
        resources: task.resources,
        stdout,
        stderr,
        pixels: Arc::clone(&task.pixels),
    };
    let written = places.written().iter().map(fs::canonicalize).collect::<io::Result<_>>()?;
    let (ended, (), ()) = tokio::join!(held(engine, program, written, control), said, said_wrong);
    Ok(judged(ended?, &places, task.resources.disk_mb).await?)
}

/// Returns the write end of a pipe, and a future that copies the pipe into `log`.
fn into(log: &Log) -> io::Result<(File, impl Future<Output = ()>)> {
    let (out, inside) = io::pipe()?;
    let out = Receiver::from_owned_fd(out.into())?;
    Ok((File::from(OwnedFd::from(inside)), log.clone().keep(out)))
}

/// Runs a module, forwards control requests and stops it if it exceeds the disk limit.
async fn held(
    engine: &Engine,
    program: wasm::Task,
    written: Vec<PathBuf>,
    control: &Control,
) -> Result<Ended, SandboxError> {
    let (resources, switch) = (program.resources, wasm::Control::default());
    let (mut program, mut heard) = (pin!(engine.carry_out(program, &switch)), control.heard());
    let mut rest = REST;
    loop {
        match *heard.borrow_and_update() {
            Want::Run => switch.resume(),
            Want::Pause => switch.pause(),
            Want::Stop => switch.stop(),
        }
        tokio::select! {
            ended = &mut program => return match ended {
                Ok(wasm::Ended::Code(code)) => Ok(Ended::Code(code)),
                Ok(wasm::Ended::Trapped) => Ok(Ended::Trapped),
                Ok(wasm::Ended::Limit(wasm::Limit::Time)) => Ok(Ended::Limit(Limit::Time(resources.time_s))),
                Ok(wasm::Ended::Limit(wasm::Limit::Cpu)) => Ok(Ended::Limit(Limit::Cpu(resources.cpu_s))),
                Ok(wasm::Ended::Limit(wasm::Limit::Memory)) => Ok(Ended::Limit(Limit::Memory(resources.memory_mb))),
                Ok(wasm::Ended::Stopped) => Ok(Ended::Stopped),
                Err(wasm::Error::Program(why)) => Err(SandboxError::Program(why)),
                Err(wasm::Error::Machine(error)) => Err(SandboxError::Machine(error)),
            },
            _ = heard.changed() => {}
            () = tokio::time::sleep(rest) => {
                let (folders, begun) = (written.clone(), Instant::now());
                if let Some(limit) = elsewhere(move || wrote_too_much(&folders, resources.disk_mb, nameless(&folders))).await {
                    switch.stop();
                    program.await.map_err(|error| SandboxError::Machine(io::Error::other(error)))?;
                    return Ok(Ended::Limit(limit));
                }
                rest = (begun.elapsed() * 10).clamp(REST, REST_MAX);
            }
        }
    }
}

/// Returns the unlinked files from `folders` that this process still has open.
fn nameless(folders: &[PathBuf]) -> Vec<Nameless> {
    let open = fs::read_dir("/proc/self/fd").into_iter().flatten().flatten().map(|file| file.path());
    let theirs =
        open.filter(|file| fs::read_link(file).is_ok_and(|was| folders.iter().any(|folder| was.starts_with(folder))));
    let about = theirs.filter_map(|file| fs::metadata(file).ok()).filter(|about| about.nlink() == 0);
    about.map(|about| Nameless { device: about.dev(), inode: about.ino(), size: about.blocks() * 512 }).collect()
}
