//! The resources that this node offers to programs, and the GPUs that are free.

use super::error::AttemptError;
use microtome_pipeline::{GpuAccess, SlurmJob, own_memory_limit};
use parking_lot::Mutex;
use std::path::PathBuf;
use tokio::sync::{Semaphore, SemaphorePermit};

/// Resources for programs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ProgramResources {
    /// Memory in MiB. Defaults to all of the machine or its control group.
    pub memory_mb: Option<u64>,
    /// Processors. Defaults to all that this process may use.
    pub cpus: Option<u32>,
    /// The CDI file that describes the GPUs.
    pub cdi_file: PathBuf,
    /// Names of devices in it, in the order of Slurm's indices.
    pub gpus: Vec<String>,
    /// Memory of each GPU, in MiB.
    pub gpu_memory_mb: u64,
}

impl ProgramResources {
    /// Returns the memory in MiB and the processors, with the machine's as defaults.
    pub(super) fn memory_and_cpus(&self) -> (u64, u32) {
        let mut system = sysinfo::System::new();
        system.refresh_memory();
        let memory = own_memory_limit().unwrap_or(u64::MAX).min(system.total_memory());
        let cpus =
            std::thread::available_parallelism().map_or(1, |count| u32::try_from(count.get()).unwrap_or(u32::MAX));
        (self.memory_mb.unwrap_or(memory >> 20), self.cpus.unwrap_or(cpus))
    }
}

/// Hands out whole GPUs. The coordinators count them, but a cancelled program may hold its GPUs a little longer.
pub(super) struct GpuPool {
    resources: ProgramResources,
    free: Mutex<Vec<String>>,
    permits: Semaphore,
}

/// GPUs that return to the pool when this is dropped.
pub(super) struct GpuLease<'a> {
    pool: &'a GpuPool,
    pub(super) names: Vec<String>,
    /// `None` if Slurm has chosen them.
    permits: Option<SemaphorePermit<'a>>,
}

impl GpuPool {
    pub(super) fn new(resources: &ProgramResources) -> Self {
        let (free, permits) = (Mutex::new(resources.gpus.clone()), Semaphore::new(resources.gpus.len()));
        Self { resources: resources.clone(), free, permits }
    }

    /// Waits for `count` GPUs, or takes those of a Slurm job.
    pub(super) async fn lease(&self, count: u32, job: Option<&SlurmJob>) -> Result<GpuLease<'_>, AttemptError> {
        let (all, wanted) = (&self.resources.gpus, count as usize);
        let too_few = || AttemptError::Rejected(format!("this node does not have the {count} GPUs that the run needs"));
        if let Some(job) = job {
            let names: Vec<_> = job.gpus().iter().filter_map(|index| all.get(*index).cloned()).take(wanted).collect();
            return if names.len() == wanted {
                Ok(GpuLease { pool: self, names, permits: None })
            } else {
                Err(too_few())
            };
        }
        if wanted > all.len() {
            return Err(too_few());
        }
        let permits = self.permits.acquire_many(count).await.map_err(|_| too_few())?;
        Ok(GpuLease { pool: self, names: self.free.lock().drain(..wanted).collect(), permits: Some(permits) })
    }
}

impl GpuLease<'_> {
    /// Reads the CDI file again, because it changes with the driver.
    pub(super) async fn access(&self) -> Result<GpuAccess, AttemptError> {
        if self.names.is_empty() {
            return Ok(GpuAccess::default());
        }
        let (file, names) = (self.pool.resources.cdi_file.clone(), self.names.clone());
        let read = tokio::task::spawn_blocking(move || GpuAccess::read(&file, &names)).await;
        read.unwrap_or_else(|error| Err(error.to_string())).map_err(AttemptError::Rejected)
    }
}

impl Drop for GpuLease<'_> {
    fn drop(&mut self) {
        if self.permits.is_some() {
            self.pool.free.lock().append(&mut self.names);
        }
    }
}
