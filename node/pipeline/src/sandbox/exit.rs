//! The outcome of a program, and its description for users.

use microtome_proto::{pipeline::Resources, run::EXIT_CODE_REASON, wording::period};
use std::fmt;

/// How a program ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProgramExit {
    /// Exited with this code.
    Code(i32),
    /// Terminated by a signal that the sandbox did not send.
    Signal(i32),
    /// A WebAssembly module trapped, for example on an out-of-bounds read. The reason is at the end of stderr.
    Trapped,
    /// Terminated, with all descendants, for exceeding a limit.
    Limit(ExceededLimit),
    /// Stopped by the caller.
    Stopped,
}

/// A limit that was exceeded, with its value from [`Resources`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExceededLimit {
    /// Wall-clock seconds, excluding pauses.
    Time(u64),
    /// CPU seconds.
    Cpu(u64),
    /// Memory, in MiB.
    Memory(u64),
    /// Processes and threads.
    Processes(u32),
    /// Disk usage, in MiB.
    Disk(u64),
    /// Nesting depth of folders.
    Depth(usize),
}

const SIGKILL: i32 = 9;
const SIGXCPU: i32 = 24;
const SIGXFSZ: i32 = 25;

impl ProgramExit {
    /// Maps a fatal signal to an outcome. Some signals indicate an exceeded rlimit.
    pub(super) fn from_signal(signal: i32, resources: &Resources) -> Self {
        match signal {
            SIGXCPU => Self::Limit(ExceededLimit::Cpu(resources.cpu_s)),
            SIGXFSZ => Self::Limit(ExceededLimit::Disk(resources.disk_mb)),
            other => Self::Signal(other),
        }
    }
}

impl fmt::Display for ProgramExit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Code(code) => write!(f, "{EXIT_CODE_REASON}{code}"),
            Self::Signal(SIGKILL) => {
                f.write_str("it was killed (signal 9), possibly because the system ran out of memory")
            }
            Self::Signal(signal) => write!(f, "it was terminated by signal {signal}"),
            Self::Limit(ExceededLimit::Time(seconds)) => {
                write!(f, "it ran for more than {} and was terminated", period(*seconds))
            }
            Self::Limit(ExceededLimit::Cpu(seconds)) => {
                write!(f, "it used more than {} of CPU time and was terminated", period(*seconds))
            }
            Self::Limit(ExceededLimit::Memory(mib)) => {
                write!(
                    f,
                    "it used more than {mib} MiB of memory and was terminated. To give it more, run or retry with --memory"
                )
            }
            Self::Limit(ExceededLimit::Processes(max)) => {
                write!(f, "it had more than {max} processes and threads and was terminated")
            }
            Self::Limit(ExceededLimit::Disk(mib)) => write!(f, "it wrote more than {mib} MiB and was terminated"),
            Self::Limit(ExceededLimit::Depth(max)) => {
                write!(f, "it nested folders more than {max} levels deep and was terminated")
            }
            Self::Trapped => {
                f.write_str("its WebAssembly module crashed (trapped): see the end of its log for the reason")
            }
            Self::Stopped => f.write_str("it was stopped"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_outcome_has_a_description() {
        let resources = Resources::default();
        for (ended, sentence) in [
            (ProgramExit::Code(3), "it ended with code 3"),
            (
                ProgramExit::Limit(ExceededLimit::Memory(2048)),
                "it used more than 2048 MiB of memory and was terminated. To give it more, run or retry with --memory",
            ),
            (ProgramExit::from_signal(24, &resources), "it used more than 4 hours of CPU time and was terminated"),
            (ProgramExit::from_signal(11, &resources), "it was terminated by signal 11"),
        ] {
            assert_eq!(ended.to_string(), sentence);
        }
    }
}
