//! `[programs]` of nodes, and `[messages]` of coordinators.

use super::{ConfigError, ConfigLayers, Setting};
use microtome_coordinator::{NotificationSettings, Smtp};
use microtome_node::{Grant, ProgramResources, ProgramSettings};
use microtome_pipeline::GpuAccess;
use microtome_proto::{pipeline::Endpoint, token::Secret};
use serde::Deserialize;
use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};
use toml::Spanned;

const CDI_FILE: &str = "/etc/cdi/nvidia.json";

/// `[programs.grants.NAME]`: network access and secrets granted to one pipeline.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct GrantSection {
    network: Vec<Spanned<String>>,
    secrets: BTreeMap<String, Spanned<String>>,
}

impl ConfigLayers {
    fn invalid_grant(&self, value: &Spanned<String>, message: String) -> ConfigError {
        Setting { value: (), origin: Some(self.file.origin(value)) }.invalid(message)
    }

    fn grant(&self, section: &GrantSection) -> Result<Grant, ConfigError> {
        let host = |text: &Spanned<String>| {
            let host: Result<Endpoint, String> = text.get_ref().parse();
            host.map_err(|reason| self.invalid_grant(text, reason))
        };
        let secret = |(name, path): (&String, &Spanned<String>)| {
            if Path::new(path.get_ref()).is_absolute() {
                Ok((name.clone(), PathBuf::from(path.get_ref())))
            } else {
                let message =
                    format!("'{}' must be the absolute path of the file that contains the secret", path.get_ref());
                Err(self.invalid_grant(path, message))
            }
        };
        Ok(Grant {
            network: section.network.iter().map(host).collect::<Result<_, _>>()?,
            secrets: section.secrets.iter().map(secret).collect::<Result<_, _>>()?,
        })
    }

    /// Resolves the sandbox settings for pipeline programs.
    pub(super) fn programs(&self, data_dirs: &[PathBuf]) -> Result<ProgramSettings, ConfigError> {
        let section = &self.file.programs;
        let folders = self.get_or(&section.read, None, "PROGRAMS_READ", Vec::new())?;
        let read: Vec<_> = folders.value.iter().map(PathBuf::from).collect();
        if let Some(path) = read.iter().find(|path| !path.is_absolute()) {
            return Err(folders.invalid(format!("'{}' is not an absolute path", path.display())));
        }
        for data_dir in data_dirs {
            let data_dir = std::path::absolute(data_dir).unwrap_or_else(|_| data_dir.to_owned());
            if let Some(path) = read.iter().find(|path| data_dir.starts_with(path) || path.starts_with(&data_dir)) {
                let (path, data_dir) = (path.display(), data_dir.display());
                return Err(folders.invalid(format!(
                    "programs that read {path} could read all materials in {data_dir}: remove it from 'read'"
                )));
            }
        }
        let unconfined = self.get_or(&section.unconfined, None, "PROGRAMS_UNCONFINED", false)?;
        // Has no effect and is not listed, but an unknown key would stop the server.
        self.get(&section.bubblewrap_only, None, "PROGRAMS_BUBBLEWRAP_ONLY")?;
        // This binary is also the sandbox launcher.
        let launcher = std::env::current_exe().ok();
        let grants = section.grants.iter().map(|(name, section)| Ok((name.clone(), self.grant(section)?)));
        let grants = grants.collect::<Result<_, ConfigError>>()?;
        let slurm_options = self.get_or(&section.slurm_options, None, "PROGRAMS_SLURM_OPTIONS", Vec::new())?.value;
        let slurm_node = self.get(&section.slurm_node, None, "PROGRAMS_SLURM_NODE")?;
        let slurm = slurm_node.map(|node| [slurm_options, vec![format!("--nodelist={}", node.value)]].concat());
        Ok(ProgramSettings {
            launcher,
            read,
            unconfined: unconfined.value,
            grants,
            resources: self.program_resources()?,
            slurm,
        })
    }

    fn program_resources(&self) -> Result<ProgramResources, ConfigError> {
        let section = &self.file.programs;
        let gpus = self.get_or(&section.gpus, None, "PROGRAMS_GPUS", Vec::new())?;
        let cdi_file =
            PathBuf::from(self.get_or(&section.cdi_file, None, "PROGRAMS_CDI_FILE", CDI_FILE.to_owned())?.value);
        if gpus.value.iter().collect::<BTreeSet<_>>().len() < gpus.value.len() {
            return Err(gpus.invalid("a GPU is listed twice"));
        }
        if !gpus.value.is_empty() {
            GpuAccess::read(&cdi_file, &gpus.value).map_err(|reason| gpus.invalid(reason))?;
        }
        Ok(ProgramResources {
            memory_mb: self.get(&section.memory_mb, None, "PROGRAMS_MEMORY_MB")?.map(|memory| memory.value),
            cpus: self.get(&section.cpus, None, "PROGRAMS_CPUS")?.map(|cpus| cpus.value),
            cdi_file,
            gpus: gpus.value,
            gpu_memory_mb: self.get_or(&section.gpu_memory_mb, None, "PROGRAMS_GPU_MEMORY_MB", 0)?.value,
        })
    }

    /// Resolves the notification settings.
    pub(super) fn messages(&self) -> Result<NotificationSettings, ConfigError> {
        let section = &self.file.messages;
        let smtp = self.confidential((&section.smtp, "MESSAGES_SMTP"), (&section.smtp_file, "MESSAGES_SMTP_FILE"))?;
        let from = self.get(&section.smtp_from, None, "MESSAGES_SMTP_FROM")?;
        let hello = self.get(&section.smtp_hello, None, "MESSAGES_SMTP_HELLO")?.map(|name| name.value);
        let smtp = match (smtp, from) {
            (Some(url), Some(from)) => Some(Smtp { url: Secret::new(url.value), from: from.value, hello }),
            (None, None) => None,
            (Some(url), None) => return Err(url.invalid("'smtp_from' is missing: set the sender address for e-mails")),
            (None, Some(from)) => return Err(from.invalid("'smtp' is missing: set the URL of the mail server")),
        };
        let list = |value, variable| self.get_or(value, None, variable, Vec::<String>::new()).map(|list| list.value);
        let text = |value, variable| self.get(value, None, variable).map(|text| text.map(|text| text.value));
        Ok(NotificationSettings {
            smtp,
            mail_domains: list(&section.mail_domains, "MESSAGES_MAIL_DOMAINS")?,
            webhooks: list(&section.webhooks, "MESSAGES_WEBHOOKS")?,
            subject: text(&section.subject, "MESSAGES_SUBJECT")?,
            text: text(&section.text, "MESSAGES_TEXT")?,
        })
    }
}
