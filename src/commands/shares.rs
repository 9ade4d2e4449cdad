//! `shares`: links and S3 key pairs.

use super::{Context, arguments::names};
use crate::{
    terminal::{note, time},
    user_input::values::parse_duration,
};
use clap::{Args, Subcommand};
use comfy_table::Cell;
use microtome_client::ClientError;
use microtome_proto::{
    Code, MaterialId, ShareId,
    link_contents::{HIDDEN_BY_DEFAULT, PreviewLink},
    redaction::Redaction,
    share::{CreateShare, CreatedShare, S3Access, Share, ShareTarget, bucket_name},
};
use std::time::Duration;

#[derive(Debug, Args)]
pub(crate) struct ShareArgs {
    /// Name of a space, or ID of a case or material
    #[arg(value_name = "SPACE|CASE|MATERIAL", required_unless_present = "case")]
    target: Option<String>,
    /// Share the case with this name or ID instead
    #[arg(long, conflicts_with = "target")]
    case: Option<String>,
    /// How long the link works, such as 15min, 12h or 30d
    #[arg(long = "for", value_name = "DURATION", default_value = "7d", value_parser = parse_duration)]
    lifetime: Duration,
    /// Purpose or recipient of the link; shown by 'microtome shares ls'
    #[arg(long)]
    label: Option<String>,
    /// What to hide: nothing, label (also the macro image), or identifiers (also names, barcodes, dates and serial
    /// numbers)
    #[arg(long, value_name = "WHAT", default_value_t = HIDDEN_BY_DEFAULT)]
    hide: Redaction,
    /// Show this plain picture although the link hides something; check that it shows no label. Can be repeated
    #[arg(long = "include-picture", value_name = "MATERIAL")]
    pictures: Vec<MaterialId>,
    /// Also show the annotations; while identifiers are hidden, only their outlines and classes
    #[arg(long)]
    annotations: bool,
    /// Also give out the files' attributes, at FILE.attributes.json
    #[arg(long)]
    attributes: bool,
}

#[derive(Debug, Args)]
pub(crate) struct S3KeyArgs {
    /// Name of the space; by default, all spaces that you may read
    space: Option<String>,
    /// Also allow writing and deleting, as far as your own rights go
    #[arg(long, conflicts_with = "hide")]
    write: bool,
    /// How long the key pair works, such as 12h or 30d
    #[arg(long = "for", value_name = "DURATION", default_value = "90d", value_parser = parse_duration)]
    lifetime: Duration,
    /// Purpose of the key pair; shown by 'microtome shares ls'
    #[arg(long)]
    label: Option<String>,
    /// What to hide: nothing, label or identifiers
    #[arg(long, value_name = "WHAT", default_value_t)]
    hide: Redaction,
    /// Also give out the files' attributes, as far as they fit into headers
    #[arg(long, conflicts_with = "write")]
    attributes: bool,
}

#[derive(Debug, Args)]
pub(crate) struct UnshareArgs {
    /// Share ID (see 'microtome shares ls')
    id: ShareId,
}

#[derive(Debug, Subcommand)]
pub(crate) enum SharesCommand {
    /// List share links and S3 key pairs, with their last use
    Ls,
    /// Create a share link, with which people and programs read a space, case or material without a login
    Add(ShareArgs),
    /// Create a key pair with which S3 clients use a space as a bucket; other readers need only a share link
    AddKey(S3KeyArgs),
    /// Revoke a share link or an S3 key pair
    Rm(UnshareArgs),
}

pub(super) async fn run(context: &Context, command: SharesCommand) -> anyhow::Result<()> {
    match command {
        SharesCommand::Ls => list(context).await,
        SharesCommand::Add(options) => create(context, options).await,
        SharesCommand::AddKey(options) => create_s3_key(context, options).await,
        SharesCommand::Rm(options) => revoke(context, options).await,
    }
}

/// Names what a link would leave out, and asks a person whether to make it all the same.
pub(super) async fn confirm_contents(context: &Context, link: &PreviewLink) -> anyhow::Result<()> {
    let contents = match context.client.preview_link(link).await {
        Ok(contents) => contents,
        // The request that makes the link says what is missing.
        Err(error) if error.code() == Some(Code::NotFound) => return Ok(()),
        Err(error) => return Err(error.into()),
    };
    for file in &contents.left_out_files {
        if file.may_include {
            note(&format!("left out: {file}; '--include-picture {}' includes it", file.material));
        } else {
            note(&format!("left out: {file}"));
        }
    }
    if contents.left_out > 0 && contents.files > 0 {
        note(&format!("the link leaves out {} of {} files", contents.left_out, contents.left_out + contents.files));
        anyhow::ensure!(context.terminal.goes_on()?, "no link was made");
    }
    Ok(())
}

async fn create_link(context: &Context, target: ShareTarget, options: &ShareArgs) -> anyhow::Result<CreatedShare> {
    let hide = Some(options.hide);
    let preview = PreviewLink { target: target.clone(), hide, pictures: options.pictures.clone(), consultation: false };
    confirm_contents(context, &preview).await?;
    let request = CreateShare {
        target,
        expires_in_s: options.lifetime.as_secs(),
        label: options.label.clone(),
        hide,
        s3: None,
        attributes: options.attributes,
        annotations: options.annotations,
        pictures: preview.pictures,
    };
    Ok(context.client.create_share(&request).await?)
}

fn is_unknown_target(error: &anyhow::Error) -> bool {
    let code = error.downcast_ref::<ClientError>().and_then(ClientError::code);
    matches!(code, Some(Code::NotFound | Code::Forbidden))
}

async fn create(context: &Context, options: ShareArgs) -> anyhow::Result<()> {
    let case = names::optional(context, options.case.as_deref(), names::case).await?;
    let target = options.target.clone().unwrap_or_default();
    let by_id = target.parse().map(ShareTarget::Material).or_else(|_| target.parse().map(ShareTarget::Case)).ok();
    let space = ShareTarget::Space(target);
    let created = match by_id {
        None => create_link(context, case.map_or(space, ShareTarget::Case), &options).await?,
        // The name of a space can look like an id: case-studies.
        Some(by_id) => match create_link(context, by_id, &options).await {
            Err(error) if is_unknown_target(&error) => match create_link(context, space, &options).await {
                Err(other) if is_unknown_target(&other) => return Err(error),
                created => created?,
            },
            created => created?,
        },
    };
    note_if_shortened(&created.share, options.lifetime);
    let url = context.client.page_url_for_others(created.path.as_ref().map_or("", |path| &path.0)).await;
    if context.terminal.json {
        let mut document = serde_json::to_value(&created)?;
        document["url"] = url.into();
        return context.terminal.document(&document);
    }
    let Share { id, expires_at, .. } = &created.share;
    context.terminal.line(&url)?;
    let files = files_given_out(&created.share);
    note(&format!(
        "anyone with this link can read {files} until {}; it is shown only once, and \
         'microtome shares rm {id}' revokes it",
        time(*expires_at)
    ));
    Ok(())
}

fn files_given_out(share: &Share) -> String {
    let target = match &share.target {
        ShareTarget::AllSpaces => "all your spaces".to_owned(),
        target => target.to_string(),
    };
    let files = match share.hide {
        Redaction::Nothing => format!("the original files of {target}"),
        Redaction::Label => format!("the slides of {target}, without their labels,"),
        Redaction::Identifiers => format!("the de-identified slides of {target}"),
    };
    format!("{files}{}", further_contents(share))
}

fn further_contents(share: &Share) -> &'static str {
    match (share.annotations, share.attributes) {
        (true, true) => " with annotations and attributes",
        (true, false) => " with annotations",
        (false, true) => " with attributes",
        (false, false) => "",
    }
}

fn s3_endpoint(context: &Context) -> Option<String> {
    let server = context.client.page_url("");
    if microtome_proto::proxy::path_of(&server).is_empty() {
        return Some(server);
    }
    note(&format!("S3 does not work below a path, as in {server}: set AWS_ENDPOINT_URL to a server's own address"));
    None
}

async fn create_s3_key(
    context: &Context,
    S3KeyArgs { space, write, lifetime, label, hide, attributes }: S3KeyArgs,
) -> anyhow::Result<()> {
    let target = space.map_or(ShareTarget::AllSpaces, ShareTarget::Space);
    let s3 = Some(if write { S3Access::Write } else { S3Access::Read });
    let request = CreateShare {
        target,
        expires_in_s: lifetime.as_secs(),
        label,
        hide: Some(hide),
        s3,
        attributes,
        annotations: false,
        pictures: Vec::new(),
    };
    let created = context.client.create_share(&request).await?;
    let CreatedShare { share, secret_key, .. } = &created;
    let endpoint = s3_endpoint(context);
    note_if_shortened(share, lifetime);
    note_unverified_files(context, share).await;
    let bucket = if let ShareTarget::Space(space) = &share.target { Some(bucket_name(space)) } else { None };
    if context.terminal.json {
        let mut document = serde_json::to_value(&created)?;
        (document["endpoint"], document["bucket"]) = (endpoint.into(), bucket.into());
        return context.terminal.document(&document);
    }
    let secret_key = secret_key.as_ref().map_or("", |key| &key.0);
    let endpoint = endpoint.map(|url| format!("AWS_ENDPOINT_URL='{url}' ")).unwrap_or_default();
    context.terminal.data(&format!(
        "export {endpoint}AWS_REGION=us-east-1\nexport AWS_ACCESS_KEY_ID={} AWS_SECRET_ACCESS_KEY={secret_key}",
        share.id
    ))?;
    note(&format!(
        "try 'aws s3 ls s3://{}'; the key pair {} {} until {}, is shown only once, and 'microtome shares rm {}' revokes it",
        bucket.unwrap_or_default(),
        if write { "reads and changes" } else { "reads" },
        files_given_out(share),
        time(share.expires_at),
        share.id
    ));
    Ok(())
}

/// Only administrators may ask about a source.
async fn note_unverified_files(context: &Context, share: &Share) {
    if !share.hide.is_nothing()
        && let ShareTarget::Space(space) = &share.target
        && let Ok(source) = context.client.source(space).await
        && source.totals.unverified > 0
    {
        note(&format!(
            "left out until they are verified in their source: {} of {} files",
            source.totals.unverified, source.totals.files
        ));
    }
}

fn note_if_shortened(share: &Share, wanted: Duration) {
    if share.expires_at.millis_since(share.created_at) / 1_000 < wanted.as_secs() {
        note("this share ends early, when your token expires: for a longer time, log in or use a service account");
    }
}

async fn list(context: &Context) -> anyhow::Result<()> {
    let shares = context.client.shares().await?.items;
    if context.terminal.json {
        return context.terminal.document(&shares);
    }
    if shares.is_empty() {
        note("no shares: create one with 'microtome shares add SPACE --for 30d'");
        return Ok(());
    }
    let row = |share: &Share| {
        let kind = match share.s3 {
            None => "link",
            Some(S3Access::Read) => "S3 read",
            Some(S3Access::Write) => "S3 write",
        };
        vec![
            Cell::new(&share.id),
            Cell::new(format!("{kind}{}", further_contents(share))),
            Cell::new(&share.target),
            Cell::new(share.hide),
            Cell::new(share.label.as_deref().unwrap_or_default()),
            Cell::new(&share.created_by),
            Cell::new(time(share.expires_at)),
            Cell::new(share.used_at.map_or("never".to_owned(), time)),
        ]
    };
    let header = ["ID", "KIND", "SHARES", "HIDES", "LABEL", "BY", "EXPIRES", "LAST USED"];
    context.terminal.table(&header, shares.iter().map(row).collect(), &[])
}

async fn revoke(context: &Context, UnshareArgs { id }: UnshareArgs) -> anyhow::Result<()> {
    context.client.revoke_share(&id).await?;
    if context.terminal.json {
        return context.terminal.document(&serde_json::json!({ "revoked": id }));
    }
    note(&format!("revoked {id}"));
    Ok(())
}
