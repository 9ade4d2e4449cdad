//! Runs unmodified tus clients against the built program. Each client uploads in several modes. Then an upload is
//! interrupted at 40 %, the node is killed, and a new process resumes it. Parallel uploads are interrupted the same
//! way, and the node is also killed during concatenation.

use crate::{
    Outcome, python, root,
    servers::{Folder, READY_WITHIN, Server, ours, succeed},
};
use std::{
    fs,
    path::Path,
    process::Command,
    thread,
    time::{Duration, Instant},
};

/// The reference implementation's client in Python.
const TUSPY: &[&str] = &["tuspy==1.1.0"];
const FILE_LEN: usize = 40_000_000;
const NODE: &str = "node";

/// A client script. It takes the creation URL, a file and a mode, and prints the upload URL even if it stops early.
struct Client<'a> {
    name: &'a str,
    command: &'a dyn Fn() -> Command,
    ways: &'a [&'a str],
    /// Whether the client supports parallel uploads.
    in_parts: bool,
}

/// Tests all clients. Skips tuspy if Python is missing.
pub fn check() -> Outcome {
    eprintln!("\n== tus clients");
    let folder = Folder::new("tus")?;
    let file = folder.path().join("file.bin");
    let bytes = noise();
    fs::write(&file, &bytes).map_err(|error| format!("cannot write {}: {error}", file.display()))?;
    let coordinator = Server::start(folder.path(), "coordinator", &["coordinator"])?;
    let arguments = ["node", "--coordinator", &coordinator.url];
    let mut node = Server::start(folder.path(), NODE, &arguments)?;
    wait_for_room(folder.path(), &coordinator.url)?;

    let script = |name: &str| root().join("web/test/tus").join(name);
    let javascript = || {
        let mut command = Command::new("node");
        command.arg(script("client.mjs")).arg(folder.path().join("uploads.json"));
        command
    };
    let tuspy = python::is_there().then(|| python::venv(TUSPY)).transpose()?;
    let in_python = || {
        let mut command = Command::new(tuspy.as_deref().unwrap_or(Path::new("python3")));
        command.arg(script("client.py")).arg(folder.path().join("uploads-python.json"));
        command
    };
    let mut clients = vec![Client {
        name: "tus-js-client",
        command: &javascript,
        ways: &["whole", "pieces", "at-once", "stream"],
        in_parts: true,
    }];
    if tuspy.is_some() {
        let ways = &["whole", "pieces", "sums"];
        clients.push(Client { name: "tuspy", command: &in_python, ways, in_parts: false });
    } else {
        eprintln!("tuspy: skipped; it needs python3 with its venv module");
    }
    for client in clients {
        let sending = |way: &str| {
            let mut command = (client.command)();
            command.arg(format!("{}/v1/uploads", coordinator.url)).arg(&file).arg(way);
            command
        };
        let send = |way: &str| {
            let said = succeed(&mut sending(way), &format!("{}, {way}", client.name))?;
            said.lines().last().map(str::to_owned).ok_or_else(|| format!("{}, {way}: no upload URL printed", client.name))
        };
        for way in client.ways {
            let upload = send(way)?;
            arrived(folder.path(), &upload, &bytes).map_err(|error| format!("{}, {way}: {error}", client.name))?;
        }
        let broken_off = send("break")?;
        node = node.killed(folder.path(), NODE, &arguments)?;
        let gone_on = send("resume")?;
        if gone_on != broken_off {
            return Err(format!("{}: resumed at {gone_on}, not at {broken_off}", client.name));
        }
        arrived(folder.path(), &gone_on, &bytes).map_err(|error| format!("{}, resumed: {error}", client.name))?;
        eprintln!("{}: {}, and interrupted at 40 %, the node killed, resumed", client.name, client.ways.join(", "));
        if !client.in_parts {
            continue;
        }
        let whole = |upload: &str, how: &str| {
            is_joined(folder.path(), upload)?;
            arrived(folder.path(), upload, &bytes).map_err(|error| format!("{}, {how}: {error}", client.name))
        };
        whole(&send("parallel")?, "in parts")?;
        // The final upload has no URL yet.
        send("break-parallel")?;
        node = node.killed(folder.path(), NODE, &arguments)?;
        whole(&send("resume-parallel")?, "in parts, resumed")?;
        let mut sender = sending("parallel");
        let sender = thread::spawn(move || succeed(&mut sender, "sending in parts"));
        begins_to_join(folder.path())?;
        node = node.killed(folder.path(), NODE, &arguments)?;
        let said = sender.join().map_err(|_| "the sender's thread panicked".to_owned())??;
        whole(said.lines().last().unwrap_or_default(), "in parts, node killed during concatenation")?;
        eprintln!("{}: 3 parallel parts, with the node killed during the upload and during concatenation", client.name);
    }
    drop(node);
    Ok(())
}

/// Checks the file on the node's disk, which must exist once the upload is acknowledged.
fn arrived(folder: &Path, upload: &str, expected: &[u8]) -> Outcome {
    let id = upload.rsplit('/').next().unwrap_or_default();
    let file = folder.join(NODE).join("materials").join(id).join("file");
    let found = fs::read(&file).map_err(|error| format!("{}: {error}", file.display()))?;
    if found == expected { Ok(()) } else { Err(format!("{upload} differs from the uploaded file")) }
}

/// Waits for concatenation, which finishes after the acknowledgement.
fn is_joined(folder: &Path, upload: &str) -> Outcome {
    let id = upload.rsplit('/').next().unwrap_or_default();
    let file = folder.join(NODE).join("materials").join(id).join("file");
    within(&format!("{upload} is concatenated"), || file.exists())
}

/// Waits until the node has reserved space for a concatenation.
fn begins_to_join(folder: &Path) -> Outcome {
    within("concatenation starts", || {
        let incoming = fs::read_dir(folder.join(NODE).join("incoming")).into_iter().flatten().flatten();
        let mut notes = incoming.filter_map(|folder| fs::read_to_string(folder.path().join("incoming.json")).ok());
        notes.any(|note| note.contains("\"final;"))
    })
}

fn within(what: &str, holds: impl Fn() -> bool) -> Outcome {
    let started = Instant::now();
    while !holds() {
        if started.elapsed() > READY_WITHIN {
            return Err(format!("timed out waiting until {what}"));
        }
        thread::sleep(Duration::from_millis(2));
    }
    Ok(())
}

/// Waits until the node has reported its free space.
fn wait_for_room(folder: &Path, coordinator: &str) -> Outcome {
    let started = Instant::now();
    let empty = folder.join("empty.bin");
    fs::write(&empty, "x").map_err(|error| error.to_string())?;
    loop {
        let mut put = ours(folder);
        put.args(["put", "--population", "1", "--server", coordinator]).arg(&empty);
        match succeed(&mut put, "waiting for the node") {
            Ok(_) => return Ok(()),
            Err(_) if started.elapsed() < READY_WITHIN => thread::sleep(Duration::from_millis(200)),
            Err(error) => return Err(error),
        }
    }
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
