//! Runs the built program on loopback for tests with third-party tools.

use crate::target;
use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
};
use test_servers::{Seen as _, Server, eventually_blocking, isolated_command};

fn program() -> PathBuf {
    target().join("debug/microtome")
}

/// Returns a `microtome` command isolated from the caller's environment.
pub fn microtome(folder: &Path) -> Command {
    isolated_command(&program(), folder)
}

/// Starts a server on a free port, with its data and log in `folder`.
///
/// # Errors
/// Returns the server's output if it does not become ready.
pub fn start_server(folder: &Path, name: &str, arguments: &[&str]) -> Result<Server, String> {
    let mut server = Server::isolated(&program(), folder, name, arguments);
    server.start_and_wait()?;
    Ok(server)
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
