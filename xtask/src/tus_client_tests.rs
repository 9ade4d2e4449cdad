//! Runs unmodified tus clients against the built program. Each client uploads in several modes. Then an upload is
//! interrupted at 40 %, the node is killed, and a new process resumes it. Parallel uploads are interrupted the same
//! way, and the node is also killed during concatenation.

use crate::{
    Outcome, PACKAGES_NEED, has_packages,
    local_cluster::{TempFolder, put, start_server, succeed},
    python, root,
    skips::skip,
};
use std::{
    fs,
    path::Path,
    process::Command,
    thread,
    time::{Duration, Instant},
};
use test_servers::{Seen as _, TIMEOUT, eventually_blocking};

/// The reference implementation's client in Python.
const TUSPY: &[&str] = &["tuspy==1.1.0"];
const FILE_LEN: usize = 40_000_000;
const NODE: &str = "node";

/// A client script. It takes the creation URL, a file and a mode, and prints the upload URL even if it stops early.
struct TusClient<'a> {
    name: &'a str,
    command: &'a dyn Fn() -> Command,
    modes: &'a [&'a str],
    /// Whether the client supports parallel uploads.
    in_parts: bool,
}

/// Tests all clients. Skips those for which Python or npm is missing.
pub fn check() -> Outcome {
    eprintln!("\n== tus clients");
    let folder = TempFolder::new("tus")?;
    let file = folder.path().join("file.bin");
    let bytes = noise();
    fs::write(&file, &bytes).map_err(|error| format!("cannot write {}: {error}", file.display()))?;
    let coordinator = start_server(folder.path(), "coordinator", &["coordinator"])?;
    let mut node = start_server(folder.path(), NODE, &["node", "--coordinator", &coordinator.url])?;
    wait_for_node(folder.path(), &coordinator.url)?;

    let script = |name: &str| root().join("web/test/tus").join(name);
    let javascript = || {
        let mut command = Command::new("node");
        command.arg(script("client.mjs")).arg(folder.path().join("uploads.json"));
        command
    };
    let tuspy = python::is_available().then(|| python::venv(TUSPY)).transpose()?;
    let in_python = || {
        let mut command = Command::new(tuspy.as_deref().unwrap_or(Path::new("python3")));
        command.arg(script("client.py")).arg(folder.path().join("uploads-python.json"));
        command
    };
    let mut clients = Vec::new();
    if has_packages() {
        clients.push(TusClient {
            name: "tus-js-client",
            command: &javascript,
            modes: &["whole", "pieces", "at-once", "stream"],
            in_parts: true,
        });
    } else {
        skip("tus-js-client", PACKAGES_NEED)?;
    }
    if tuspy.is_some() {
        let modes = &["whole", "pieces", "sums"];
        clients.push(TusClient { name: "tuspy", command: &in_python, modes, in_parts: false });
    } else {
        skip("tuspy", python::NEED)?;
    }
    for client in clients {
        let sending = |mode: &str| {
            let mut command = (client.command)();
            command.arg(format!("{}/v1/uploads", coordinator.url)).arg(&file).arg(mode);
            command
        };
        let send = |mode: &str| {
            let output = succeed(&mut sending(mode), &format!("{}, {mode}", client.name))?;
            output
                .lines()
                .last()
                .map(str::to_owned)
                .ok_or_else(|| format!("{}, {mode}: no upload URL printed", client.name))
        };
        for mode in client.modes {
            let upload = send(mode)?;
            check_stored(folder.path(), &upload, &bytes)
                .map_err(|error| format!("{}, {mode}: {error}", client.name))?;
        }
        let interrupted = send("break")?;
        node.kill();
        node.start_and_wait()?;
        let resumed = send("resume")?;
        if resumed != interrupted {
            return Err(format!("{}: resumed at {resumed}, not at {interrupted}", client.name));
        }
        check_stored(folder.path(), &resumed, &bytes).map_err(|error| format!("{}, resumed: {error}", client.name))?;
        eprintln!("{}: {}, and interrupted at 40 %, the node killed, resumed", client.name, client.modes.join(", "));
        if !client.in_parts {
            continue;
        }
        let check_final = |upload: &str, mode: &str| {
            wait_for_concatenation(folder.path(), upload);
            check_stored(folder.path(), upload, &bytes).map_err(|error| format!("{}, {mode}: {error}", client.name))
        };
        check_final(&send("parallel")?, "in parts")?;
        // The final upload has no URL yet.
        send("break-parallel")?;
        node.kill();
        node.start_and_wait()?;
        check_final(&send("resume-parallel")?, "in parts, resumed")?;
        let mut sender = sending("parallel");
        let sender = thread::spawn(move || succeed(&mut sender, "sending in parts"));
        catch_concatenation(folder.path())?;
        node.kill();
        node.start_and_wait()?;
        let output = sender.join().map_err(|_| "the sender's thread panicked".to_owned())??;
        check_final(output.lines().last().unwrap_or_default(), "in parts, node killed during concatenation")?;
        eprintln!("{}: 3 parallel parts, with the node killed during the upload and during concatenation", client.name);
    }
    drop(node);
    Ok(())
}

/// Checks the file on the node's disk, which must exist once the upload is acknowledged.
fn check_stored(folder: &Path, upload: &str, expected: &[u8]) -> Outcome {
    let id = upload.rsplit('/').next().unwrap_or_default();
    let file = folder.join(NODE).join("materials").join(id).join("file");
    let found = fs::read(&file).map_err(|error| format!("{}: {error}", file.display()))?;
    if found == expected { Ok(()) } else { Err(format!("{upload} differs from the uploaded file")) }
}

/// Waits for concatenation, which finishes after the acknowledgement.
fn wait_for_concatenation(folder: &Path, upload: &str) {
    let id = upload.rsplit('/').next().unwrap_or_default();
    let file = folder.join(NODE).join("materials").join(id).join("file");
    eventually_blocking(&format!("{upload} is concatenated"), || fs::metadata(&file).seen());
}

/// Returns while the node has space reserved for a concatenation. That is too brief for the pauses of `eventually`.
fn catch_concatenation(folder: &Path) -> Outcome {
    let started = Instant::now();
    while started.elapsed() < TIMEOUT {
        let incoming = fs::read_dir(folder.join(NODE).join("incoming")).into_iter().flatten().flatten();
        let mut notes = incoming.filter_map(|folder| fs::read_to_string(folder.path().join("incoming.json")).ok());
        if notes.any(|note| note.contains("\"final;")) {
            return Ok(());
        }
        thread::sleep(Duration::from_millis(2));
    }
    Err("the node began no concatenation".to_owned())
}

/// Waits until the node has reported its free space.
fn wait_for_node(folder: &Path, coordinator: &str) -> Outcome {
    let file = folder.join("first.bin");
    fs::write(&file, "x").map_err(|error| error.to_string())?;
    put(coordinator, folder, &file, None).map(drop)
}

/// Pseudorandom bytes.
fn noise() -> Vec<u8> {
    let mut state = 0x9e37_79b9_7f4a_7c15_u64;
    let next = || {
        // Xorshift, Marsaglia 2003.
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        state.to_le_bytes()
    };
    std::iter::repeat_with(next).flatten().take(FILE_LEN).collect()
}
