//! Shared state of an attempt: progress, pausing and cancellation.

use microtome_pipeline::ProgramControl;
use microtome_proto::run::Progress;
use parking_lot::Mutex;
use std::{
    ops::ControlFlow,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};
use tokio::{
    runtime,
    sync::{OwnedSemaphorePermit, Semaphore, watch},
};
use tokio_util::sync::CancellationToken;

/// Maximum length of a progress label in bytes.
const LABEL_LEN_MAX: usize = 200;

/// A cloneable handle to an attempt.
#[derive(Debug, Clone)]
pub(super) struct AttemptHandle(Arc<AttemptState>);

#[derive(Debug)]
struct AttemptState {
    progress: Mutex<Progress>,
    bytes_moved: AtomicU64,
    /// Whether the attempt is ordered to pause.
    is_paused: AtomicBool,
    /// Whether work is suspended. After a resume this stays true until the attempt has a slot again.
    suspended: watch::Sender<bool>,
    slot: Mutex<Option<OwnedSemaphorePermit>>,
    slots: Arc<Semaphore>,
    /// Controls the package program, if there is one.
    program: ProgramControl,
    runtime: runtime::Handle,
    stop: CancellationToken,
}

impl AttemptHandle {
    /// Creates a handle for an attempt that uses one of `slots` and stops with the node. Must be called inside the
    /// runtime.
    pub(super) fn new(node: &CancellationToken, slots: &Arc<Semaphore>, paused: bool) -> Self {
        let progress = Progress { value: 0.0, label: "waiting for a free slot".to_owned() };
        Self(Arc::new(AttemptState {
            progress: Mutex::new(progress),
            bytes_moved: AtomicU64::new(0),
            is_paused: AtomicBool::new(paused),
            suspended: watch::Sender::new(paused),
            slot: Mutex::default(),
            slots: Arc::clone(slots),
            program: ProgramControl::default(),
            runtime: runtime::Handle::current(),
            stop: node.child_token(),
        }))
    }

    /// Stops the attempt and its program.
    pub(super) fn stop(&self) {
        self.0.stop.cancel();
        self.0.program.stop();
    }

    /// Pauses or resumes the attempt. A paused attempt releases its slot and must acquire one again to resume.
    pub(super) fn pause(&self, pause: bool) {
        // The slot's lock serialises this with `resume`.
        let mut slot = self.0.slot.lock();
        if self.0.is_paused.swap(pause, Ordering::AcqRel) == pause {
            return;
        }
        if pause {
            self.0.suspended.send_replace(true);
            self.0.program.pause();
            slot.take();
            return;
        }
        let handle = self.clone();
        self.0.runtime.spawn(async move { handle.resume().await });
    }

    async fn resume(&self) {
        let Some(Ok(slot)) = self.unless_stopped(Arc::clone(&self.0.slots).acquire_owned()).await else { return };
        let mut current = self.0.slot.lock();
        // It may have been paused again in the meantime.
        if !self.0.is_paused.load(Ordering::Acquire) {
            *current = Some(slot);
            self.0.suspended.send_replace(false);
            self.0.program.resume();
        }
    }

    /// Waits until the attempt has a slot and is not paused. Returns `None` if it is stopped first.
    pub(super) async fn take_slot(&self) -> Option<()> {
        let mut suspended = self.0.suspended.subscribe();
        self.unless_stopped(suspended.wait_for(|suspended| !suspended)).await?.ok()?;
        if self.0.slot.lock().is_none() {
            self.0.suspended.send_replace(true);
            self.resume().await;
            self.unless_stopped(suspended.wait_for(|suspended| !suspended)).await?.ok()?;
        }
        Some(())
    }

    /// Whether the attempt is ordered to pause.
    pub(super) fn is_paused(&self) -> bool {
        self.0.is_paused.load(Ordering::Acquire)
    }

    /// The control handle of the package program.
    pub(super) fn program(&self) -> &ProgramControl {
        &self.0.program
    }

    pub(super) fn progress(&self) -> Progress {
        self.0.progress.lock().clone()
    }

    /// Sets the progress label.
    pub(super) fn set_label(&self, label: &str) {
        label[..label.floor_char_boundary(LABEL_LEN_MAX)].clone_into(&mut self.0.progress.lock().label);
    }

    /// Counts bytes downloaded from other nodes.
    pub(super) fn add_bytes_moved(&self, bytes: u64) {
        self.0.bytes_moved.fetch_add(bytes, Ordering::Relaxed);
    }

    pub(super) fn bytes_moved(&self) -> u64 {
        self.0.bytes_moved.load(Ordering::Relaxed)
    }

    /// Sets the progress, from 0 to 1.
    pub(super) fn set_progress(&self, value: f64) {
        self.0.progress.lock().value = value.clamp(0.0, 1.0);
    }

    /// Sets the progress from a worker thread. Blocks while the attempt is suspended, and returns whether to continue.
    pub(super) fn step(&self, value: f64) -> ControlFlow<()> {
        self.set_progress(value);
        if *self.0.suspended.borrow() {
            let mut suspended = self.0.suspended.subscribe();
            let _ = self.0.runtime.block_on(self.unless_stopped(suspended.wait_for(|suspended| !suspended)));
        }
        if self.0.stop.is_cancelled() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }

    /// Waits until the attempt is stopped.
    pub(super) async fn stopped(&self) {
        self.0.stop.cancelled().await;
    }

    /// Returns the output of `work`, or `None` if the attempt is stopped first.
    pub(super) async fn unless_stopped<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        self.0.stop.run_until_cancelled(work).await
    }
}

/// Fraction of the progress that covers computing. The rest covers publishing.
pub(super) const COMPUTING_FRACTION: f64 = 0.9;

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_paused_attempt_releases_its_slot_and_needs_one_to_resume() {
        let (slots, stop) = (Arc::new(Semaphore::new(1)), CancellationToken::new());
        let (first, second) = (AttemptHandle::new(&stop, &slots, false), AttemptHandle::new(&stop, &slots, false));
        first.take_slot().await.unwrap();
        let waiting = tokio::spawn({
            let second = second.clone();
            async move { second.take_slot().await }
        });
        first.pause(true);
        waiting.await.unwrap().unwrap();
        // The first attempt's worker blocks.
        let working = tokio::task::spawn_blocking({
            let first = first.clone();
            move || first.step(0.5)
        });
        first.pause(false);
        assert!(!first.is_paused() && !working.is_finished(), "the other one has the slot");
        second.pause(true);
        assert!(working.await.unwrap().is_continue());
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn stopping_unblocks_a_paused_attempt() {
        let (slots, stop) = (Arc::new(Semaphore::new(1)), CancellationToken::new());
        let handle = AttemptHandle::new(&stop, &slots, true);
        let working = tokio::task::spawn_blocking({
            let handle = handle.clone();
            move || handle.step(0.5)
        });
        stop.cancel();
        assert!(working.await.unwrap().is_break());
        assert!(handle.take_slot().await.is_none());
    }
}
