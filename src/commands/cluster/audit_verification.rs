//! `audit verify`: checks the hash chain of the cluster's audit log, or of an export.

use crate::commands::Context;
use anyhow::{Context as _, ensure};
use clap::Args;
use microtome_proto::{
    audit::{AuditFilter, ChainVerifier, ExportVerifier, Verification},
    limits::PAGE_ITEMS_MAX,
    page::PageQuery,
};
use std::{
    fs::File,
    io::{self, BufRead as _, BufReader, Read as _},
    path::{Path, PathBuf},
};

#[derive(Debug, Args)]
pub(super) struct VerifyArgs {
    /// An export in CSV or JSON lines, to check without the cluster
    file: Option<PathBuf>,
    /// Fail unless the log contains this hash, which an earlier verification printed; detects a rewritten log
    #[arg(long, value_name = "HASH", value_parser = parse_hash)]
    contains: Vec<String>,
}

fn parse_hash(text: &str) -> Result<String, &'static str> {
    let is_hash = text.len() == 64 && text.bytes().all(|digit| digit.is_ascii_hexdigit());
    is_hash.then(|| text.to_ascii_lowercase()).ok_or("use the 64 hexadecimal digits that 'audit verify' has printed")
}

pub(super) async fn verify(context: &Context, VerifyArgs { file, contains }: VerifyArgs) -> anyhow::Result<()> {
    let result = match &file {
        Some(path) => of_file(path, contains).with_context(|| format!("cannot read {}", path.display()))?,
        None => of_cluster(context, contains).await?,
    };
    if context.terminal.json {
        context.terminal.document(&result)?;
    } else {
        report(&result).iter().try_for_each(|line| context.terminal.line(line))?;
    }
    let remedy = match file {
        Some(_) => "the export is not intact: keep it, and compare it with a new export",
        None => {
            "the audit log is not intact: compare it with an earlier export or backup. If one of its files was deleted, \
             'microtome cluster audit --action release_material' shows who released it"
        }
    };
    ensure!(result.faults.is_empty(), remedy);
    Ok(())
}

fn of_file(path: &Path, hashes: Vec<String>) -> io::Result<Verification> {
    let (mut file, mut verifier, mut line) =
        (BufReader::new(File::open(path)?), ExportVerifier::new(hashes), Vec::new());
    while file.by_ref().take(ExportVerifier::ENTRY_LEN_MAX as u64).read_until(b'\n', &mut line)? > 0
        && verifier.add_line(&String::from_utf8_lossy(&line))
    {
        line.clear();
    }
    Ok(verifier.finish())
}

async fn of_cluster(context: &Context, mut hashes: Vec<String>) -> anyhow::Result<Verification> {
    // No later entry would show that the newest ones are missing.
    let head = context.client.audit_head().await.context("cannot get the newest hash of the audit log")?;
    ensure!(!head.hash.is_empty(), "the audit log has no hashes yet: upgrade all coordinators, and then try again");
    hashes.push(head.hash);
    let (mut verifier, mut query) =
        (ChainVerifier::new(hashes), PageQuery { limit: Some(PAGE_ITEMS_MAX), cursor: None });
    loop {
        let page = context.client.search_audit(&AuditFilter::default(), &query).await?;
        page.items.iter().for_each(|entry| verifier.add(entry));
        query.cursor = page.next_cursor;
        if query.cursor.is_none() {
            return Ok(verifier.finish());
        }
    }
}

fn report(result: &Verification) -> Vec<String> {
    if !result.faults.is_empty() {
        return result.faults.clone();
    }
    let mut lines = vec![format!("Intact. Entries checked: {}", result.entries)];
    if !result.whole_log {
        lines.push(
            "This is a part of the log. It is as exported, but cannot show whether the log was complete.".to_owned(),
        );
    }
    if result.older_entries > 0 {
        let count = result.older_entries;
        lines.push(format!("Entries from before the hash chain: {count}. A change before the upgrade would not show."));
    }
    lines.extend(result.restored_before.iter().map(|sequence| {
        format!("The cluster was restored before entry {sequence}. Entries made after that backup are not in the log.")
    }));
    lines.extend(
        result.newest.iter().map(|newest| format!("Newest hash, of entry {}: {}", newest.sequence, newest.hash)),
    );
    lines
}
