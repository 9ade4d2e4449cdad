//! Runs the built program on loopback for tests with third-party tools.

use crate::target;
use std::{
    env, fs,
    io::{BufRead as _, BufReader},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    sync::mpsc,
    thread,
};
use test_servers::{Seen as _, TIMEOUT, eventually_blocking, free_port};

/// Returns a `microtome` command isolated from the caller's environment.
pub fn microtome(folder: &Path) -> Command {
    let mut command = Command::new(target().join("debug/microtome"));
    let others = env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("MICROTOME_"));
    for (name, _) in others {
        command.env_remove(name);
    }
    command.current_dir(folder).env("HOME", folder).env_remove("XDG_STATE_HOME").stdin(Stdio::null());
    command
}

/// A server process, killed on drop.
pub struct Server {
    child: Child,
    /// Base URL.
    pub url: String,
}

impl Server {
    /// Starts a server on a free port, with its data and log in `folder`.
    ///
    /// # Errors
    /// Returns the server's output if it does not become ready.
    pub fn start(folder: &Path, name: &str, arguments: &[&str]) -> Result<Self, String> {
        Self::start_at(&format!("127.0.0.1:{}", free_port()), folder, name, arguments)
    }

    /// Kills the server and restarts it at the same address, on the same data.
    ///
    /// # Errors
    /// As for [`start`](Self::start).
    pub fn kill_and_restart(self, folder: &Path, name: &str, arguments: &[&str]) -> Result<Self, String> {
        let address = self.url.trim_start_matches("http://").to_owned();
        drop(self);
        Self::start_at(&address, folder, name, arguments)
    }

    fn start_at(address: &str, folder: &Path, name: &str, arguments: &[&str]) -> Result<Self, String> {
        let log = folder.join(format!("{name}.log"));
        let file = fs::File::create(&log).map_err(|error| format!("cannot write {}: {error}", log.display()))?;
        let mut child = microtome(folder)
            .args(arguments)
            .args(["--json", "--listen", address, "--exit-with-parent", &std::process::id().to_string()])
            .arg("--data-dir")
            .arg(folder.join(name))
            .stdout(Stdio::piped())
            .stderr(file)
            .spawn()
            .map_err(|error| format!("cannot start debug/microtome in {} as {name}: {error}", target().display()))?;
        let output = child.stdout.take();
        let mut server = Self { child, url: String::new() };
        let (sender, receiver) = mpsc::channel();
        thread::spawn(move || {
            let mut line = String::new();
            let _ = output.map(|output| BufReader::new(output).read_line(&mut line));
            let _ = sender.send(line);
        });
        let line = receiver.recv_timeout(TIMEOUT).unwrap_or_default();
        let log = || fs::read_to_string(&log).unwrap_or_default();
        server.url =
            field(&line, "url").ok_or_else(|| format!("the {name} did not become ready: {line}\n{}", log()))?;
        Ok(server)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Uploads a file as soon as the node has reported its free space, and returns the material's id.
pub fn put(coordinator: &str, folder: &Path, file: &Path, token: Option<&str>) -> Result<String, String> {
    let mut command = microtome(folder);
    command.args(["put", "--json", "--population", "1", "--server", coordinator]).arg(file);
    if let Some(token) = token {
        command.args(["--token", token]);
    }
    let output = eventually_blocking("the first upload", || succeed(&mut command, "put").seen());
    field(&output, "id").ok_or_else(|| format!("'put' printed no id: {output}"))
}

/// A task's temporary folder, deleted on drop.
pub struct TempFolder(PathBuf);

impl TempFolder {
    /// Creates the folder.
    ///
    /// # Errors
    /// Fails on I/O errors.
    pub fn new(task: &str) -> Result<Self, String> {
        let folder = env::temp_dir().join(format!("microtome-{task}-{}", std::process::id()));
        fs::create_dir_all(&folder).map_err(|error| format!("cannot create {}: {error}", folder.display()))?;
        Ok(Self(folder))
    }

    /// Returns the folder's path.
    pub fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for TempFolder {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

/// Runs a command and returns its standard output and standard error.
///
/// # Errors
/// Includes the same output if the command fails.
pub fn succeed(command: &mut Command, what: &str) -> Result<String, String> {
    let output = command.output().map_err(|error| format!("{what}: cannot start: {error}"))?;
    let text = format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    if output.status.success() { Ok(text) } else { Err(format!("{what} failed ({}):\n{text}", output.status)) }
}

/// Extracts a string field from JSON. Does not handle escapes, which ids and URLs do not need.
pub fn field(json: &str, key: &str) -> Option<String> {
    let (_, rest) = json.split_once(&format!("\"{key}\""))?;
    let value = rest.trim_start().strip_prefix(':')?.trim_start().strip_prefix('"')?;
    value.split_once('"').map(|(value, _)| value.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_field_is_found_with_and_without_spaces() {
        assert_eq!(field(r#"{"a":1,"url":"http://h:1","id":"x"}"#, "url").as_deref(), Some("http://h:1"));
        assert_eq!(field("{\n  \"id\": \"m-1\"\n}", "id").as_deref(), Some("m-1"));
        assert_eq!(field(r#"{"id":5}"#, "id"), None);
    }
}
