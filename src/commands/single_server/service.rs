//! Has systemd start `serve` with the machine.

use super::settings::{Settings, unicode};
use crate::commands::cluster::setup::run_program;
use anyhow::{Context as _, ensure};
use std::{env, fs, path::PathBuf, process::Command};

pub(super) struct Service {
    /// Others than root get a service of their own account, which needs no privileges.
    is_of_system: bool,
    unit: String,
}

impl Service {
    /// Fails if systemd cannot run it.
    pub(super) fn find(settings: &Settings, has_own_data: bool) -> anyhow::Result<Self> {
        ensure!(
            has_own_data || env::var_os("SUDO_USER").is_none(),
            "with sudo, this would be root's server and not yours: run it without sudo, or name the data folder with --data"
        );
        let digest = blake3::hash(settings.data.as_os_str().as_encoded_bytes()).to_hex();
        let unit = if has_own_data {
            format!("microtome-serve-{:.8}.service", digest.as_str())
        } else {
            "microtome-serve.service".to_owned()
        };
        let service = Self { is_of_system: rustix::process::geteuid().is_root(), unit };
        service.systemctl(&["show-environment"]).with_context(|| {
            format!(
                "systemd does not run here, or not for your account. Leave out --at-boot, and have the machine run \
                 this at its start: microtome serve --data '{}'",
                settings.data.display()
            )
        })?;
        Ok(service)
    }

    fn scope(&self) -> &'static str {
        if self.is_of_system { "--system" } else { "--user" }
    }

    fn systemctl(&self, words: &[&str]) -> anyhow::Result<String> {
        run_program(Command::new("systemctl").arg(self.scope()).args(words))
    }

    fn folder(&self) -> anyhow::Result<PathBuf> {
        if self.is_of_system {
            return Ok("/etc/systemd/system".into());
        }
        let named = env::var_os("XDG_CONFIG_HOME").map(PathBuf::from).filter(|folder| folder.is_absolute());
        let settings = named.or_else(|| Some(env::home_dir()?.join(".config")));
        Ok(settings.context("you have no home folder")?.join("systemd/user"))
    }

    /// Does not start it.
    pub(super) fn install(&self, settings: &Settings) -> anyhow::Result<()> {
        if !self.is_of_system {
            // Without it, the service would start at a login and end at a logout.
            run_program(Command::new("loginctl").arg("enable-linger"))
                .context("your services may not run while you are logged out: run 'sudo loginctl enable-linger $USER', and repeat this")?;
        }
        let program = quoted(unicode(&env::current_exe()?)?);
        let data = quoted(unicode(&settings.data)?);
        let target = if self.is_of_system { "multi-user.target" } else { "default.target" };
        let text = format!(
            "# Written by 'microtome serve --at-boot'.\n\
             [Unit]\nDescription=Microtome\nAfter=network-online.target remote-fs.target\nStartLimitIntervalSec=0\n\n\
             [Service]\nExecStart={program} serve --data {data} --no-browser\nRestart=on-failure\nRestartSec=5\n\n\
             [Install]\nWantedBy={target}\n"
        );
        let folder = self.folder()?;
        let file = folder.join(&self.unit);
        fs::create_dir_all(folder)
            .and_then(|()| fs::write(&file, text))
            .with_context(|| format!("cannot write {}", file.display()))?;
        self.systemctl(&["daemon-reload"])?;
        self.systemctl(&["enable", &self.unit]).map(drop)
    }

    pub(super) fn start(&self) -> anyhow::Result<()> {
        self.systemctl(&["restart", &self.unit]).map(drop)
    }

    pub(super) fn log_command(&self) -> String {
        format!("journalctl {} --unit {}", self.scope(), self.unit)
    }

    pub(super) fn describe(&self) -> String {
        format!("starts with the machine. To end that: systemctl {} disable --now {}", self.scope(), self.unit)
    }
}

/// Makes a path one word of a unit's command.
fn quoted(path: &str) -> String {
    let escaped = path.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
    format!("\"{}\"", escaped.replace('%', "%%").replace('$', "$$"))
}
