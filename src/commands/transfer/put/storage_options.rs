//! Storage options shared by `put` and `import`.

use crate::{
    commands::{Context, arguments::names},
    config::parse_duration,
};
use clap::Args;
use microtome_proto::{CaseId, limits::POPULATION_MAX, material::CreateMaterial};
use std::time::Duration;

/// Replication, expiry and placement of uploaded files.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct StorageArgs {
    /// Number of replicas; defaults to the cluster's setting. Raises that of files that are already stored
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=i64::from(POPULATION_MAX)))]
    pub(super) population: Option<u32>,
    /// Delete the files after this time, even if they are in use, such as 30m, 12h or 7d
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    expires_in: Option<Duration>,
    /// Delete the files once they have not been read for this time
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    idle: Option<Duration>,
    /// Case to add the files to
    #[arg(long = "case", id = "case", value_name = "CASE")]
    case_name_or_id: Option<String>,
    /// Set by [`Self::look_up_case`].
    #[arg(skip)]
    pub(crate) case: Option<CaseId>,
    /// Preferred node for the upload, by name or ID; append ! to require it
    #[arg(long, value_name = "NODE")]
    node: Option<String>,
    /// Preferred zone for the upload; append ! to require it
    #[arg(long, value_name = "ZONE")]
    zone: Option<String>,
    /// Preferred node label for the upload; append ! to require it
    #[arg(long, value_name = "KEY=VALUE")]
    label: Option<String>,
    /// Searchable metadata, such as batch=2412; can be repeated
    #[arg(long = "metadata", value_name = "KEY=VALUE", value_parser = parse_pair)]
    metadata: Vec<(String, String)>,
}

fn parse_pair(text: &str) -> Result<(String, String), String> {
    let (key, value) =
        text.split_once('=').filter(|(key, _)| !key.is_empty()).ok_or("expected KEY=VALUE, such as batch=2412")?;
    Ok((key.to_owned(), value.to_owned()))
}

impl StorageArgs {
    pub(crate) async fn look_up_case(&mut self, context: &Context) -> anyhow::Result<()> {
        self.case = names::optional(context, self.case_name_or_id.as_deref(), names::case).await?;
        Ok(())
    }

    /// Default options with an optional case.
    pub(crate) fn of_case(case: Option<&CaseId>) -> Self {
        Self { case: case.cloned(), ..Self::default() }
    }

    /// Applies the options to a request. Metadata already in the request takes precedence.
    pub(crate) fn apply(&self, mut new: CreateMaterial) -> CreateMaterial {
        for (key, value) in &self.metadata {
            new.metadata.entry(key.clone()).or_insert_with(|| value.clone());
        }
        CreateMaterial {
            population: self.population,
            expires_in_s: self.expires_in.map(|time| time.as_secs()),
            idle_expires_in_s: self.idle.map(|time| time.as_secs()),
            case: self.case.clone(),
            node: self.node.clone(),
            zone: self.zone.clone(),
            label: self.label.clone(),
            ..new
        }
    }
}
