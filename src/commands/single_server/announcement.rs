//! Says where the server is, and what to do next.

use super::{OwnServer, settings::Settings};
use crate::{commands::local_server::AUTHORITIES_FILE, terminal::Terminal};
use microtome_proto::text::percent_encoded;
use std::{
    env, fs,
    io::{self, IsTerminal as _},
    process::Stdio,
};

const ON_THIS_COMPUTER: &str = "There are no logins, and only you can connect, from this computer. To let colleagues in, run 'microtome serve --colleagues'.";
const SECOND_COPIES: &str = "Uploads get a second copy there. For the slides of served folders, and all others too, run afterwards: microtome materials population 2 --all";
const NO_BACKUPS: &str =
    "Annotations have no backup yet. For one each night, run 'microtome serve --at-boot --backups FOLDER'.";

#[derive(Default)]
pub(super) struct Announcement {
    pub(super) space: Option<String>,
    /// Whether Ctrl-C would stop the server.
    pub(super) runs_here: bool,
    pub(super) opens_browser: bool,
    /// Whether the data folder had no server. Its disk may not be mounted.
    pub(super) is_new: bool,
    /// The log of a service must not have it.
    pub(super) shows_password: bool,
    pub(super) service: Option<String>,
    pub(super) join_command: Option<String>,
}

impl Announcement {
    /// Errors are ignored, so that the server goes on even if standard output is closed.
    pub(super) fn print(&self, terminal: Terminal, settings: &Settings, own: &OwnServer) {
        let for_colleagues = settings.address().and(settings.get("accounts", "url"));
        let server = for_colleagues.unwrap_or(&own.url);
        let path = self.space.as_ref().map(|space| format!("spaces/{}", percent_encoded(space)));
        let page = format!("{server}/{}", path.as_deref().unwrap_or_default());
        let password_file = Some(settings.data.join("coordinator/first-password")).filter(|file| file.exists());
        let ca_file = for_colleagues.map(|_| settings.data.join(AUTHORITIES_FILE)).filter(|file| file.exists());
        if terminal.json {
            let _ = terminal.record(&serde_json::json!({
                "server": server, "page": page, "space": self.space, "data": settings.data, "ca_file": ca_file,
                "password_file": password_file, "backups": settings.backups(), "join_command": self.join_command,
            }));
            return;
        }
        let mut pairs = Vec::new();
        if let (Some(folder), Some(space)) = (&settings.folder, &self.space) {
            // The space has all of a served folder, also if only a part of it was named.
            let served = settings.served_folders().unwrap_or_default();
            let whole = served.iter().find(|(root, name)| name == space && folder.starts_with(root));
            let folder = whole.map_or(folder, |(root, _)| root);
            pairs.push(("slides", format!("{}, which is only read, as the space '{space}'", folder.display())));
        }
        let state = if self.is_new { ", which is new: it has no annotations or accounts yet" } else { "" };
        pairs.push(("data", format!("{}{state}", settings.data.display())));
        pairs.extend(settings.backups().map(|folder| ("backups", format!("{}, each night", folder.display()))));
        pairs.extend(self.service.clone().map(|service| ("service", service)));
        pairs.extend(
            ca_file
                .map(|file| ("certificate", format!("{}: colleagues import it into their browsers", file.display()))),
        );
        if let Some(file) = &password_file {
            let login = match fs::read_to_string(file) {
                Ok(password) if self.shows_password => format!("password {}", password.trim()),
                _ => format!("with the password in {}", file.display()),
            };
            pairs.push(("first login", format!("{}, {login}", own.administrator.as_deref().unwrap_or("admin"))));
        }
        let stop = if self.runs_here { " (stop it with Ctrl-C)" } else { "" };
        let _ = terminal.line(&format!("Microtome is ready at {page}{stop}"));
        let _ = terminal.pairs(&pairs);
        let _ = terminal.lines(self.next_steps(settings, own));
        if self.opens_browser {
            open_browser(&format!("{}/{}", own.url, path.unwrap_or_default()));
        }
    }

    fn next_steps(&self, settings: &Settings, own: &OwnServer) -> Vec<String> {
        let mut steps = Vec::new();
        if let Some(command) = &self.join_command {
            steps.push(
                "Install Microtome on each further machine, and run this there within an hour. Treat it like a password:"
                    .to_owned(),
            );
            steps.push(format!("  {command}"));
            steps.push(SECOND_COPIES.to_owned());
        } else if !own.has_logins() {
            steps.push(ON_THIS_COMPUTER.to_owned());
        } else if own.user_count < 2 {
            let first = settings.served_folders().unwrap_or_default().into_iter().next().map(|(_, space)| space);
            let space = self.space.clone().or(first).unwrap_or_else(|| "SPACE".to_owned());
            steps.push(format!(
                "To add a colleague, run 'microtome login admin', and then: microtome users add NAME --space '{space}'"
            ));
        }
        if settings.backups().is_none() && self.join_command.is_none() {
            steps.push(NO_BACKUPS.to_owned());
        }
        if !steps.is_empty() {
            steps.insert(0, String::new());
        }
        steps
    }
}

fn open_browser(page: &str) {
    let has_screen = ["DISPLAY", "WAYLAND_DISPLAY"].iter().any(|name| env::var_os(name).is_some());
    if has_screen && io::stdout().is_terminal() {
        // In a group of its own, Ctrl-C does not close it.
        let _ = tokio::process::Command::new("xdg-open")
            .arg(page)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .process_group(0)
            .spawn();
    }
}
