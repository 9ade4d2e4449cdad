//! Says which stored files keep another expiry than that of their place, and applies that of the place.

use crate::{
    commands::Context,
    progress::Progress,
    terminal::{note, pluralise, time},
};
use clap::Args;
use microtome_client::ClientError;
use microtome_proto::{
    CaseId, Code, MaterialId, Timestamp,
    expiry::{ApplyExpiry, ExpiryChanges, FILES_PER_STEP},
};

#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct StoredExpiryArgs {
    /// Give the files the expiry of their case or space, instead of keeping their own. A person is asked first
    #[arg(long)]
    apply_expiry: bool,
}

impl StoredExpiryArgs {
    pub(crate) const fn is_given(self) -> bool {
        self.apply_expiry
    }

    pub(crate) async fn in_space(self, context: &Context, space: &str) -> anyhow::Result<()> {
        let mut request = ApplyExpiry::default();
        request.space = Some(space.to_owned());
        self.tell_or_apply(context, &[request], &format!("microtome spaces set {space}")).await
    }

    /// Looks at all files of the case, unless some are named.
    pub(crate) async fn in_case(self, context: &Context, case: &CaseId, files: &[MaterialId]) -> anyhow::Result<()> {
        let mut request = ApplyExpiry::default();
        request.case = Some(case.clone());
        let mut requests = Vec::new();
        for some in files.chunks(FILES_PER_STEP) {
            request.materials = some.to_vec();
            requests.push(request.clone());
        }
        if files.is_empty() {
            requests.push(request);
        }
        self.tell_or_apply(context, &requests, &format!("microtome cases set {case}")).await
    }

    async fn tell_or_apply(self, context: &Context, requests: &[ApplyExpiry], command: &str) -> anyhow::Result<()> {
        let found = match in_steps(context, requests, false).await {
            // The command itself has succeeded, also where a lack of rights prevents the count.
            Err(error) if !self.apply_expiry && matches!(error.code(), Some(Code::NotFound | Code::Forbidden)) => {
                return Ok(());
            }
            found => found?,
        };
        if found.refused > 0 {
            note(&format!("files that keep another expiry, and that you may not change: {}", found.refused));
        }
        if found.extended + found.shortened == 0 {
            return Ok(());
        }
        if !self.apply_expiry {
            note(&format!("{}. To change that, run '{command} --apply-expiry'", describe_present(&found)));
            return Ok(());
        }
        note(&describe_change(&found));
        anyhow::ensure!(context.terminal.goes_on()?, "the files keep their expiry");
        let changed = in_steps(context, requests, true).await?;
        note(&format!("files whose expiry was changed: {}", changed.extended + changed.shortened));
        Ok(())
    }
}

async fn in_steps(context: &Context, requests: &[ApplyExpiry], apply: bool) -> Result<ExpiryChanges, ClientError> {
    let _progress =
        Progress::of_fraction(if apply { "changing the files' expiry" } else { "reading the files' expiry" });
    let mut total = ExpiryChanges::default();
    for request in requests {
        let mut request = request.clone();
        request.apply = apply;
        loop {
            total.add(&context.client.apply_expiry(&request).await?);
            request.cursor = total.next_cursor;
            if request.cursor.is_none() {
                break;
            }
        }
    }
    Ok(total)
}

fn first_at(end: Option<Timestamp>) -> String {
    end.map(|end| format!(", the first at {}", time(end))).unwrap_or_default()
}

fn describe_present(found: &ExpiryChanges) -> String {
    let mut parts = Vec::new();
    if found.extended > 0 {
        let files = pluralise(found.extended, "stored file keeps", "stored files keep");
        parts.push(format!("{files} an earlier expiry, and will be deleted for good{}", first_at(found.first_old_end)));
    }
    if found.shortened > 0 {
        let files = pluralise(found.shortened, "stored file keeps", "stored files keep");
        parts.push(format!("{files} a later expiry or none"));
    }
    parts.join("; ")
}

fn describe_change(found: &ExpiryChanges) -> String {
    let mut parts = Vec::new();
    if found.extended > 0 {
        parts.push(format!("{} will be kept longer", pluralise(found.extended, "file", "files")));
    }
    if found.shortened > 0 {
        let files = pluralise(found.shortened, "file", "files");
        parts.push(format!("{files} will be deleted for good sooner{}", first_at(found.first_new_end)));
    }
    parts.join("; ")
}
