//! Forwards loopback ports inside a sandbox to the node's Unix sockets.
//!
//! A sandbox has no network, but many programs can only connect to a host and port. With the process backend, the
//! launcher does the forwarding. In a container, [`start`] spawns a second process for it and then executes the
//! program.

use rustix::{
    event::{PollFd, PollFlags, poll},
    io::retry_on_intr,
};
use std::{
    env,
    ffi::OsString,
    io::{self, BufRead as _, BufReader, Write as _},
    net::{Ipv4Addr, TcpListener},
    os::{fd::AsFd, unix::process::CommandExt as _},
    path::Path,
    process::{self, Command, Stdio},
    thread,
    time::Duration,
};
use tokio::{io::copy_bidirectional, net::UnixStream, runtime};

/// Loopback port of the node's HTTP API. Above the ephemeral port range.
pub const API_PORT: u16 = 61_001;
/// Loopback port of the HTTP proxy.
pub const PROXY_PORT: u16 = 61_002;

/// A port and the sandbox path of the socket that it is forwarded to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ForwardedPort {
    pub(super) number: u16,
    pub(super) socket: &'static str,
}

pub(super) const LOOPBACK_API: ForwardedPort = ForwardedPort { number: API_PORT, socket: "/run/microtome/api.sock" };
pub(super) const LOOPBACK_PROXY: ForwardedPort =
    ForwardedPort { number: PROXY_PORT, socket: "/run/microtome/proxy.sock" };

/// Path of this binary in a container. Its libraries are mounted too, because the image may lack them.
pub(super) const LAUNCHER: &str = "/run/microtome/launcher";
pub(super) const LIBRARIES: &str = "/run/microtome/lib";
/// The host's dynamic loader, needed to use those libraries.
pub(super) const LOADER: &str = "/run/microtome/lib/loader";
/// Subcommands of the hidden command: start a program with forwarded ports, or forward the ports.
pub(super) const START: &str = "start";
const SERVE: &str = "serve";
/// Message and exit code for a program that cannot be started.
pub(super) const NOT_STARTED: &str = "the program cannot be started in its container";
const NOT_STARTED_CODE: i32 = 127;

/// Delay after a failed `accept`.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(50);

/// Listeners and the sockets that they forward to.
pub(super) type RelayListeners = Vec<(TcpListener, &'static str)>;

pub(super) fn listen(numbers: &[u16]) -> io::Result<RelayListeners> {
    let ports = [LOOPBACK_API, LOOPBACK_PROXY].into_iter().filter(|port| numbers.contains(&port.number));
    ports.map(|port| Ok((TcpListener::bind((Ipv4Addr::LOCALHOST, port.number))?, port.socket))).collect()
}

/// Starts to [`serve`] in a new thread at the first connection, which most programs never make. Returns then, or when
/// `until` becomes readable.
pub(super) fn serve_on_demand(listeners: RelayListeners, until: impl AsFd) {
    let sources = listeners.iter().map(|(listener, _)| listener.as_fd()).chain([until.as_fd()]);
    let mut sources: Vec<_> = sources.map(|source| PollFd::from_borrowed_fd(source, PollFlags::IN)).collect();
    let polled = retry_on_intr(|| poll(&mut sources, None));
    if polled.is_err() || sources.last().is_some_and(|until| until.revents().is_empty()) {
        // If this fails, the listeners are closed, and the program gets an error.
        let _ = thread::Builder::new().spawn(|| serve(listeners));
    }
}

/// Forwards connections until the process exits.
fn serve(listeners: RelayListeners) -> io::Result<()> {
    runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
        for (listener, socket) in listeners {
            listener.set_nonblocking(true)?;
            let listener = tokio::net::TcpListener::from_std(listener)?;
            tokio::spawn(async move {
                loop {
                    let Ok((mut program, _)) = listener.accept().await else {
                        // Probably out of file descriptors. Wait for some to be closed.
                        tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
                        continue;
                    };
                    tokio::spawn(async move {
                        // On an error, the other side sees its connection close.
                        if let Ok(mut node) = UnixStream::connect(socket).await {
                            let _ = copy_bidirectional(&mut program, &mut node).await;
                        }
                    });
                }
            });
        }
        std::future::pending().await
    })
}

/// The command that starts a program in a container with these ports.
pub(super) fn command(ports: &[ForwardedPort], has_loader: bool) -> Vec<String> {
    let mut args = launcher_command(has_loader);
    args.extend([START.to_owned(), numbers(ports.iter().map(|port| port.number))]);
    args
}

fn launcher_command(has_loader: bool) -> Vec<String> {
    let loader = [LOADER, "--library-path", LIBRARIES];
    let loader = if has_loader { &loader[..] } else { &[] };
    loader.iter().copied().chain([LAUNCHER, super::launcher_protocol::CONFINE]).map(str::to_owned).collect()
}

fn numbers(ports: impl Iterator<Item = u16>) -> String {
    ports.map(|number| number.to_string()).collect::<Vec<_>>().join(",")
}

/// Runs a subcommand of the hidden command in a container. Returns only on failure.
pub(super) fn run_subcommand(mut args: impl Iterator<Item = OsString>) -> io::Error {
    let (subcommand, ports) = (args.next().unwrap_or_default(), args.next().unwrap_or_default());
    let ports: Vec<u16> = ports.to_string_lossy().split(',').filter_map(|number| number.parse().ok()).collect();
    if subcommand == START {
        return start(&ports, args.collect());
    }
    if subcommand != SERVE {
        return io::Error::new(
            io::ErrorKind::InvalidInput,
            "unknown subcommand: this command is for internal use by nodes",
        );
    }
    let served = listen(&ports).and_then(|listeners| {
        writeln!(io::stdout(), "ready")?;
        serve(listeners)
    });
    served.err().unwrap_or_else(|| io::ErrorKind::UnexpectedEof.into())
}

/// Spawns the relay process, then executes the program.
fn start(ports: &[u16], args: Vec<OsString>) -> io::Error {
    let spawn_relay = || -> io::Result<()> {
        let own = launcher_command(Path::new(LOADER).exists());
        let (first, rest) = own.split_first().ok_or(io::ErrorKind::NotFound)?;
        let mut relay = Command::new(first);
        relay.args(rest).args([SERVE, &numbers(ports.iter().copied())]).env_clear();
        let relay = relay.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?;
        let mut line = String::new();
        relay.stdout.map(|ready| BufReader::new(ready).read_line(&mut line)).transpose()?;
        if line.is_empty() { Err(io::Error::other("the loopback relay did not start")) } else { Ok(()) }
    };
    let mut args = args.into_iter();
    let program = args.next().unwrap_or_default();
    let error = match spawn_relay() {
        Ok(()) => Command::new(&program).args(args).exec(),
        Err(error) => error,
    };
    let reason = match error.kind() {
        io::ErrorKind::NotFound => "it was not found".to_owned(),
        _ => error.to_string(),
    };
    // The node looks for this line.
    let _ = writeln!(io::stderr(), "{NOT_STARTED}: '{}': {reason}", program.to_string_lossy());
    process::exit(NOT_STARTED_CODE)
}

/// Returns the arguments after the hidden command, if any.
pub(super) fn subcommand_args() -> Option<impl Iterator<Item = OsString>> {
    let mut args = env::args_os().skip(2).peekable();
    args.peek().is_some().then_some(args)
}
