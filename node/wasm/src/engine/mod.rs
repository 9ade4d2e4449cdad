//! Runs modules with wasmtime.
//!
//! Each module runs as a future on a dedicated thread, so it can be paused, stopped and timed even while it sleeps.
//! Running code is interrupted by epochs: a counter advances 100 times per second, and compiled code checks it at every
//! loop and call. [`Supervisor`] then checks the limits and the control handle. Fuel would be deterministic, but the
//! limits are in seconds rather than instructions, and checking a counter is cheaper than maintaining one.

mod imports;
mod limits_and_control;
mod module_cache;
mod wasi_context;

use crate::{Error, ModuleExit, ModuleLimit, ModuleTask, Pixels, ProgramControl, pause_and_stop::DesiredState};
use limits_and_control::{EpochTicker, MemoryLimiter, Supervisor};
use module_cache::ModuleCache;
use std::{
    fs::File,
    io::{self, Write as _},
    num::NonZeroUsize,
    sync::Arc,
    thread,
};
use tokio::{
    runtime,
    sync::{oneshot, watch::Receiver},
};
use wasmtime::{Config, InstancePre, Linker, Store};
use wasmtime_wasi::{
    I32Exit, ResourceTableError,
    p1::{WasiP1Ctx, add_to_linker_async},
};

/// Innermost stack frames shown for a trap. Kept short so that the program's own output stays visible.
const BACKTRACE_FRAMES: usize = 10;

/// Runs modules. Clones share the same engine.
#[derive(Debug, Clone)]
pub struct Engine {
    wasmtime: wasmtime::Engine,
    modules: Arc<ModuleCache>,
}

type ResultSender = oneshot::Sender<Result<ModuleExit, Error>>;

/// Host state of a running module.
struct HostState {
    wasi: WasiP1Ctx,
    memory: MemoryLimiter,
    pixels: Arc<dyn Pixels>,
}

impl Engine {
    /// Creates an engine, to be shared by all modules.
    ///
    /// # Errors
    /// Fails if wasmtime does not support this processor.
    pub fn new() -> Result<Self, String> {
        let mut config = Config::new();
        // The imports assume 32-bit pointers into a single memory.
        config.epoch_interruption(true).wasm_memory64(false).wasm_multi_memory(false);
        config.wasm_backtrace_max_frames(NonZeroUsize::new(BACKTRACE_FRAMES));
        let wasmtime = wasmtime::Engine::new(&config)
            .map_err(|error| format!("this machine cannot run WebAssembly: {error:#}"))?;
        Ok(Self { wasmtime, modules: Arc::default() })
    }

    /// Runs a module to completion. Dropping the future stops it shortly afterwards.
    ///
    /// The module is compiled first unless it was also the last one to run. For a large module this takes seconds and
    /// cannot be interrupted.
    ///
    /// # Errors
    /// Fails if the module cannot be started, or on an I/O error.
    pub async fn execute(&self, task: ModuleTask, control: &ProgramControl) -> Result<ModuleExit, Error> {
        let (engine, desired) = (self.clone(), control.subscribe());
        let (mut sender, receiver) = oneshot::channel();
        thread::Builder::new().name("wasm".to_owned()).spawn(move || {
            let ended = execute(&engine, task, desired, &mut sender);
            // The caller may be gone.
            let _ = sender.send(ended);
        })?;
        receiver.await.unwrap_or_else(|_| Err(io::Error::other("the WebAssembly thread exited unexpectedly").into()))
    }
}

fn execute(
    engine: &Engine,
    task: ModuleTask,
    desired: Receiver<DesiredState>,
    sender: &mut ResultSender,
) -> Result<ModuleExit, Error> {
    let Engine { wasmtime: engine, modules } = engine;
    let module = modules.compiled(engine, &task.module)?;
    let mut linker = Linker::new(engine);
    add_to_linker_async(&mut linker, |state: &mut HostState| &mut state.wasi).map_err(io::Error::other)?;
    imports::add_to(&mut linker).map_err(io::Error::other)?;
    let program = linker.instantiate_pre(&module).map_err(|error| Error::Program(format!("{error:#}")))?;

    let supervisor = Supervisor { resources: task.resources, desired, sender };
    let mut stderr = task.stderr.try_clone()?;
    let (memory, pixels) = (MemoryLimiter::new(task.resources.memory_mb), Arc::clone(&task.pixels));
    let mut store = Store::new(engine, HostState { wasi: wasi_context::build(task)?, memory, pixels });
    store.limiter(|state| &mut state.memory);
    store.set_epoch_deadline(1);
    store.epoch_deadline_async_yield_and_update(1);
    let _epochs = EpochTicker::start(engine)?;
    // A separate runtime, because the node's may shut down first.
    let runtime = runtime::Builder::new_current_thread().enable_time().build()?;
    Ok(match runtime.block_on(supervisor.supervise(run(&program, &mut store))) {
        Ok(result) => exit_of(result, &mut stderr),
        Err(ended) => ended,
    })
}

async fn run(program: &InstancePre<HostState>, store: &mut Store<HostState>) -> wasmtime::Result<()> {
    let instance = program.instantiate_async(&mut *store).await?;
    instance.get_typed_func::<(), ()>(&mut *store, "_start")?.call_async(store, ()).await
}

/// Maps the result of `_start` to an outcome.
fn exit_of(result: wasmtime::Result<()>, stderr: &mut File) -> ModuleExit {
    let Err(error) = result else { return ModuleExit::Code(0) };
    if let Some(I32Exit(code)) = error.downcast_ref() {
        return ModuleExit::Code(*code);
    }
    if let Some(limit) = error.downcast_ref::<ModuleLimit>() {
        return ModuleExit::Limit(*limit);
    }
    // Write the backtrace, then the cause. The reader may be gone.
    for cause in error.chain() {
        let _ = match cause.downcast_ref() {
            Some(ResourceTableError::Full) => writeln!(stderr, "it opened too many files"),
            _ => writeln!(stderr, "{cause}"),
        };
    }
    ModuleExit::Trapped
}
