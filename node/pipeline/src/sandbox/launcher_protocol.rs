//! The protocol between a node and a launcher: one JSON line per message, over the launcher's standard input. Both
//! sides are the same binary, so the format need not be stable.

use microtome_proto::pipeline::Resources;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// Describes the program to launch.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct LaunchRequest {
    /// The program and its arguments.
    pub(super) command: Vec<String>,
    /// Working folder.
    pub(super) folder: PathBuf,
    /// The complete environment.
    pub(super) environment: Vec<(String, String)>,
    /// Paths that it may read and execute.
    pub(super) read: Vec<PathBuf>,
    /// Paths that it may also write.
    pub(super) write: Vec<PathBuf>,
    pub(super) resources: Resources,
    /// Whether it has a private loopback interface, and may therefore use IP sockets.
    pub(super) has_loopback: bool,
    /// Loopback ports to forward to the node's sockets.
    pub(super) ports: Vec<u16>,
}

/// A message from the launcher to the node.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum LauncherEvent {
    /// The launcher is waiting for the launch request.
    Ready,
    /// The program is running. Lists the restrictions that this machine cannot enforce.
    Started(Vec<String>),
    /// The program cannot be started.
    Failed(String),
    /// The program exited and left too many processes. It hit the kernel's limit before the watchdog noticed.
    TooManyProcesses,
    /// The program exited with this code.
    Code(i32),
    /// The program was terminated by this signal.
    Signal(i32),
}

/// Name of the hidden command that calls [`confine`].
pub const CONFINE: &str = "confine";
