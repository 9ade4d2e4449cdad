//! `spaces`: manages spaces, their members and their quotas.

mod export;
mod findings;
mod sources;

use super::{
    Context,
    arguments::{
        names::{self, Names},
        new_space,
        optional_limit::{OptionalLimit, or_none},
    },
    materials::rename_and_move::describe_hold,
    place_expiry::{PlaceExpiry, SHOWN_FILES_MAX, note_exceptions_in_space},
};
use crate::{
    commands::arguments::lifetime::{self, Lifetime},
    terminal::{name_of, note, size, time},
    user_input::values::Size,
};
use clap::{Args, Subcommand, ValueEnum};
use comfy_table::Cell;
use microtome_client::{
    fetch_all_pages,
    transfer::failure::{NotFound, WrongUsage},
};
use microtome_proto::{
    Code,
    pipeline::PipelineLimits,
    redaction::Redaction,
    space::{PatchSpace, Space, SpaceRole, Visibility},
};

/// Manages spaces, their permissions and their quotas.
#[derive(Debug, Subcommand)]
pub(crate) enum SpacesCommand {
    /// List the spaces that you have access to
    Ls,
    /// Show a space
    Show(SpaceNameArgs),
    /// Create or update a space; omitted settings are left unchanged
    Set(Box<SetSpaceArgs>),
    /// Delete a space, which must be empty
    Rm(SpaceNameArgs),
    /// Export spaces to a folder
    Export(Box<export::ExportArgs>),
    /// Serve the files of a folder or bucket in a space, without copying them
    Attach(sources::AttachArgs),
    /// Look for new, moved, changed and missing files in a space's source
    Scan(sources::ScanArgs),
    /// List the files that scans have left out or doubt, with the reasons
    Findings(findings::ListArgs),
    /// Say of such files whether each is the same slide as before, a new one, or to be ignored
    Answer(findings::AnswerArgs),
    /// Stop reading a space's source; its materials stay
    Detach(SpaceNameArgs),
    /// Show all sources with their last scans
    Sources,
}

/// Selects a space by name.
#[derive(Debug, Args)]
pub(crate) struct SpaceNameArgs {
    /// Space name
    name: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum VisibilityArg {
    /// Members only
    Private,
    /// Anyone with a token that allows reading
    Public,
    /// Anyone, without a token
    Anonymous,
}

/// See [`SpacesCommand::Set`].
#[derive(Debug, Args)]
pub(crate) struct SetSpaceArgs {
    /// Space name
    name: String,
    /// Read access to the space's files
    #[arg(long, value_enum)]
    visibility: Option<VisibilityArg>,
    /// Set a member's role (dropper, reader, writer or manager), such as user:u-7=writer or team:Histology=reader; a
    /// dropper can upload but not read
    #[arg(long = "member", value_name = "MEMBER=ROLE", value_parser = parse_member)]
    members: Vec<(String, SpaceRole)>,
    /// Remove a member
    #[arg(long = "no-member", value_name = "MEMBER")]
    no_members: Vec<String>,
    /// What to hide in links, and from those who may only read: nothing, label or identifiers
    #[arg(long, value_name = "WHAT")]
    hide: Option<Redaction>,
    /// What to hide from a member, such as user:u-7=identifiers. team:Histology=nothing lifts only that team's policy
    #[arg(long, value_name = "MEMBER=WHAT", value_parser = parse_hidden)]
    hide_from: Vec<(String, Redaction)>,
    /// Maximum total size, such as 500GiB, or 'none'
    #[arg(long, value_name = "SIZE", value_parser = or_none::<Size>)]
    quota: Option<OptionalLimit<Size>>,
    /// Maximum total size per owner, or 'none'
    #[arg(long, value_name = "SIZE", value_parser = or_none::<Size>)]
    quota_per_owner: Option<OptionalLimit<Size>>,
    /// Delete materials this long after they arrive, such as 30min, 12h, 7d or 6mo, or 'none'
    #[arg(long, value_name = "TIME", value_parser = or_none::<Lifetime>)]
    expires_in: Option<OptionalLimit<Lifetime>>,
    /// Delete materials that have not been read for this time, or 'none'
    #[arg(long, value_name = "TIME", value_parser = or_none::<Lifetime>)]
    idle_expires_in: Option<OptionalLimit<Lifetime>>,
    /// Bypass the trash, so that the space's deleted, overwritten and expired files are gone at once
    #[arg(long, value_name = "true|false")]
    skip_trash: Option<bool>,
    /// Acknowledge an upload once one node has it, for slow links between zones; it is lost if that node fails before
    /// it is copied
    #[arg(long, value_name = "true|false")]
    acknowledge_first_copy: Option<bool>,
    /// Tell this URL of files that are stored, unreadable or removed, or 'none'
    #[arg(long, value_name = "URL", value_parser = or_none::<String>)]
    webhook: Option<OptionalLimit<String>>,
    /// URL path at which a previous system served the files, such as /v1/AUTH_lab/reports; requests below it are routed
    /// to this space; 'none' clears the list
    #[arg(long = "former-address", value_name = "PATH")]
    former_addresses: Vec<String>,
    /// Let the space's writers install pipelines: 'default', limits such as memory_mb=16384,gpus=1, or 'none'
    #[arg(long, value_name = "LIMITS", value_parser = parse_pipeline_limits)]
    pipelines: Option<OptionalLimit<PipelineLimits>>,
}

fn parse_pipeline_limits(text: &str) -> Result<OptionalLimit<PipelineLimits>, String> {
    match text {
        "none" => Ok(OptionalLimit(None)),
        "default" => Ok(OptionalLimit(Some(PipelineLimits::default()))),
        _ => toml::from_str(&text.replace(',', "\n"))
            .map(|limits| OptionalLimit(Some(limits)))
            .map_err(|error| error.message().to_owned()),
    }
}

fn parse_member(text: &str) -> Result<(String, SpaceRole), String> {
    let (member, role) = text.rsplit_once('=').ok_or("expected MEMBER=ROLE, such as user:u-7=writer")?;
    let role =
        serde_json::from_value(role.into()).map_err(|_| "the role must be dropper, reader, writer or manager")?;
    Ok((member.to_owned(), role))
}

fn parse_hidden(text: &str) -> Result<(String, Redaction), String> {
    let (member, hide) = text.rsplit_once('=').ok_or("expected MEMBER=WHAT, such as user:u-7=identifiers")?;
    Ok((member.to_owned(), hide.parse()?))
}

pub(crate) async fn run(context: &Context, command: SpacesCommand) -> anyhow::Result<()> {
    match command {
        SpacesCommand::Attach(args) => Box::pin(sources::attach(context, args)).await,
        SpacesCommand::Scan(args) => Box::pin(sources::scan(context, args)).await,
        SpacesCommand::Findings(args) => Box::pin(findings::list(context, args)).await,
        SpacesCommand::Answer(args) => Box::pin(findings::answer(context, args)).await,
        SpacesCommand::Detach(SpaceNameArgs { name }) => sources::detach(context, &name).await,
        SpacesCommand::Sources => sources::list(context).await,
        SpacesCommand::Ls => list(context).await,
        SpacesCommand::Show(SpaceNameArgs { name }) => show(context, &name).await,
        SpacesCommand::Set(args) => Box::pin(set(context, &args)).await,
        SpacesCommand::Export(options) => Box::pin(export::run(context, *options)).await,
        SpacesCommand::Rm(SpaceNameArgs { name }) => remove(context, &name).await,
    }
}

async fn set(context: &Context, args: &SetSpaceArgs) -> anyhow::Result<()> {
    let name = &args.name;
    let mut patch = args.patch(context).await?;
    patch.skips_trash = args.skip_trash;
    patch.webhook = args.webhook.clone().map(|url| url.0);
    patch.acknowledges_first_copy = args.acknowledge_first_copy;
    let changed = match context.client.patch_space(name, &patch).await {
        Err(error) if error.code() == Some(Code::NotFound) => {
            // Whoever takes a member away means a space that exists.
            if !args.no_members.is_empty()
                && let Some(other) = new_space::similar(context, name).await?
            {
                return Err(NotFound(format!("there is no space '{name}', but there is '{other}'")).into());
            }
            new_space::announce(context, Some(name)).await?;
            context.client.put_space(name, &patch).await?
        }
        changed => changed?,
    };
    print_space(context, &changed).await?;
    if args.expires_in.is_some() || args.idle_expires_in.is_some() {
        note_exceptions_in_space(context, &changed, u64::MAX).await?;
    }
    Ok(())
}

async fn show(context: &Context, name: &str) -> anyhow::Result<()> {
    let space = context.client.space(name).await?;
    print_space(context, &space).await?;
    if !context.terminal.json && PlaceExpiry::of_space(&space).is_set() {
        note_exceptions_in_space(context, &space, SHOWN_FILES_MAX).await?;
    }
    Ok(())
}

async fn remove(context: &Context, name: &str) -> anyhow::Result<()> {
    if context.client.space(name).await?.materials == 0 {
        context.terminal.confirm_final(&format!(
            "this removes the space '{name}' for good, with its members, links, key pairs and schedules"
        ))?;
    }
    context.client.delete_space(name).await?;
    context.terminal.done(&format!("deleted the space '{name}'"))
}

impl SetSpaceArgs {
    async fn patch(&self, context: &Context) -> anyhow::Result<PatchSpace> {
        let visibility = self.visibility.map(|arg| match arg {
            VisibilityArg::Private => Visibility::Private,
            VisibilityArg::Public => Visibility::Public,
            VisibilityArg::Anonymous => Visibility::Anonymous,
        });
        let bytes = |limit: Option<OptionalLimit<Size>>| limit.map(|limit| limit.0.map(|size| size.0));
        let mut patch = PatchSpace {
            visibility,
            hide: self.hide,
            pipelines: self.pipelines.map(|limits| limits.0),
            quota_bytes: bytes(self.quota),
            quota_bytes_per_owner: bytes(self.quota_per_owner),
            expires_in_s: lifetime::changed(self.expires_in),
            idle_expires_in_s: lifetime::changed(self.idle_expires_in),
            former_addresses: (!self.former_addresses.is_empty())
                .then(|| self.former_addresses.iter().filter(|address| *address != "none").cloned().collect()),
            ..PatchSpace::default()
        };
        let roles = self.members.iter().map(|(member, role)| (member, Some(*role)));
        for (member, role) in roles.chain(self.no_members.iter().map(|member| (member, None))) {
            if patch.members.insert(names::member(context, member).await?, role).is_some() {
                return Err(WrongUsage("a member is specified more than once".to_owned()).into());
            }
        }
        for (member, hide) in &self.hide_from {
            patch.hide_from.insert(names::member(context, member).await?, *hide);
        }
        Ok(patch)
    }
}

async fn list(context: &Context) -> anyhow::Result<()> {
    let spaces = fetch_all_pages(async |query| context.client.spaces(&query).await).await?;
    if context.terminal.json {
        return context.terminal.document(&spaces);
    }
    if spaces.is_empty() {
        note("no spaces yet: create one with 'microtome spaces set NAME'");
        return Ok(());
    }
    let row = |space: &Space| {
        vec![
            Cell::new(&space.name),
            Cell::new(name_of(&space.description.visibility)),
            Cell::new(space.materials),
            Cell::new(size(space.bytes)),
            Cell::new(space.description.quota_bytes.map_or_else(|| "none".to_owned(), size)),
        ]
    };
    let rows = spaces.iter().map(row).collect();
    context.terminal.table(&["SPACE", "VISIBILITY", "MATERIALS", "SIZE", "QUOTA"], rows, &[2, 3, 4])
}

async fn print_space(context: &Context, space: &Space) -> anyhow::Result<()> {
    if context.terminal.json {
        return context.terminal.document(space);
    }
    let settings = &space.description;
    let mut names = Names::default();
    if !settings.members.is_empty() || !settings.hide_from.is_empty() {
        names = Names::of_teams(&context.client).await;
        names.add_users(&context.client).await;
    }
    let bytes = |quota: Option<u64>| quota.map_or_else(|| "none".to_owned(), size);
    let mut pairs = vec![
        ("space", space.name.clone()),
        ("visibility", name_of(&settings.visibility)),
        ("materials", format!("{}, {}", space.materials, size(space.bytes))),
        ("quota", bytes(settings.quota_bytes)),
        ("quota per owner", bytes(settings.quota_bytes_per_owner)),
    ];
    pairs.extend(PlaceExpiry::of_space(space).rows(context).await?);
    pairs.extend(space.hold.as_ref().and_then(describe_hold).map(|hold| ("hold", hold)));
    if space.skips_trash {
        pairs.push(("trash", "skipped: deleting, overwriting and expiry are final".to_owned()));
    }
    if settings.acknowledges_first_copy {
        pairs.push(("uploads", "acknowledged with their first copy".to_owned()));
    }
    pairs.extend(space.webhook_origin.as_ref().map(|origin| ("webhook", format!("{origin}/…"))));
    pairs.extend(settings.former_addresses.iter().map(|address| ("former address", address.clone())));
    pairs.extend((!settings.hide.is_nothing()).then(|| ("hides", settings.hide.to_string())));
    pairs.extend(
        settings.hide_from.iter().map(|(member, hide)| ("hides from", format!("{}  {hide}", names.member(member)))),
    );
    let limits = settings.pipelines.and_then(|limits| toml::to_string(&limits).ok());
    pairs.extend(limits.map(|limits| ("pipelines", limits.trim().replace(" = ", "=").replace('\n', ","))));
    pairs.extend(space.created_at.map(|at| ("set up", time(at))));
    pairs.extend(
        settings
            .members
            .iter()
            .map(|(member, role)| ("member", format!("{}  {}", names.member(member), name_of(role)))),
    );
    context.terminal.pairs(&pairs)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_and_limits_are_read() {
        assert_eq!(parse_member("team:n=3=writer").unwrap(), ("team:n=3".to_owned(), SpaceRole::Writer));
        assert!(["user:u-7", "user:u-7=boss"].iter().all(|text| parse_member(text).is_err()));
        assert_eq!(or_none::<Size>("10 GiB").unwrap().0, Some(Size(10 << 30)));
        assert!(or_none::<Size>("none").unwrap().0.is_none() && or_none::<Size>("much").is_err());
        assert_eq!(or_none::<Lifetime>("7d").unwrap().0, "1w".parse().ok());
    }
}
