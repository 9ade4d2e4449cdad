//! Finds cases, teams, schedules and users by name as well as by id, and the names to show beside ids.

use crate::commands::Context;
use crate::commands::deletions::note_deleted_cases;
use anyhow::Context as _;
use microtome_client::{
    Client, ClientError, fetch_all_pages,
    transfer::failure::{NotFound, WrongUsage},
};
use microtome_proto::{
    CaseId, ScheduleId, TeamId, UserId,
    case_number::number_key,
    page::{Page, PageQuery},
    search::CaseSearch,
    site::SiteScope,
    space::Member,
};
use std::{collections::BTreeMap, fmt::Display, str::FromStr, time::Duration};
use unicode_normalization::UnicodeNormalization as _;

/// Maximum number of ids in an error.
const NAMED_MAX: usize = 10;
/// Beyond this many cases, one listing replaces the request for each.
const SINGLE_CASES_MAX: usize = 10;
/// A name is not worth the client's long wait for a cluster that has gone.
const LOOK_UP_TIMEOUT: Duration = Duration::from_secs(5);

/// Names by id. They are asked for with the caller's own rights, and an id stands alone if that fails.
#[derive(Debug, Default)]
pub(crate) struct Names(BTreeMap<String, String>);

impl Names {
    pub(crate) async fn of_nodes(client: &Client) -> Self {
        let nodes = attempt(fetch_all_pages(async |query| client.nodes(&query).await)).await;
        Self(nodes.into_iter().map(|node| (node.id.to_string(), node.name)).collect())
    }

    /// The caller's teams and their members.
    pub(crate) async fn of_teams(client: &Client) -> Self {
        let mut names = BTreeMap::new();
        for team in attempt(fetch_all_pages(async |query| client.teams(&query).await)).await {
            names.insert(team.id.to_string(), team.name);
            names.extend(team.members.into_iter().map(|member| (member.user.to_string(), member.name)));
        }
        Self(names)
    }

    /// Only administrators may list users, so others do not ask.
    pub(crate) async fn add_users(&mut self, client: &Client) {
        let users = attempt(async {
            let me = client.me().await?;
            if me.administrator {
                return fetch_all_pages(async |query| client.users(&query).await).await;
            }
            Ok(Vec::from_iter(me.user))
        });
        self.0.extend(users.await.into_iter().map(|user| (user.id.to_string(), user.name)));
    }

    /// Labels a case, and remembers its name for the next file.
    pub(crate) async fn case(&mut self, client: &Client, id: &CaseId) -> String {
        if !self.0.contains_key(id.as_str()) && self.0.len() <= SINGLE_CASES_MAX {
            let cases = if self.0.len() < SINGLE_CASES_MAX {
                attempt(async { Ok(vec![client.case(id).await?]) }).await
            } else {
                attempt(fetch_all_pages(async |query| client.cases(None, &query).await)).await
            };
            // A failure is remembered too.
            self.0.insert(id.to_string(), String::new());
            self.0.extend(cases.into_iter().map(|case| (case.id.to_string(), case.name)));
        }
        self.label(id)
    }

    /// For example "Histology (t-1)".
    pub(crate) fn label(&self, id: &impl Display) -> String {
        let id = id.to_string();
        with_name(&id, self.0.get(&id).map_or("", String::as_str))
    }

    pub(crate) fn member(&self, member: &Member) -> String {
        match member {
            Member::User(id) => format!("user:{}", self.label(id)),
            Member::Team(id) => format!("team:{}", self.label(id)),
        }
    }

    /// Names the team in a text that begins with the scope of a replication. A later id may be the other cluster's.
    pub(crate) fn in_scope(&self, scope: &SiteScope, text: &impl Display) -> String {
        let SiteScope::Team(id) = scope else { return text.to_string() };
        text.to_string().replacen(id.as_str(), &self.label(id), 1)
    }
}

/// Fetches what a command can do without.
pub(crate) async fn attempt<T>(look_up: impl Future<Output = Result<Vec<T>, ClientError>>) -> Vec<T> {
    match tokio::time::timeout(LOOK_UP_TIMEOUT, Box::pin(look_up)).await {
        Ok(Ok(found)) => found,
        _ => Vec::new(),
    }
}

pub(crate) fn with_name(id: &str, name: &str) -> String {
    if name.is_empty() { id.to_owned() } else { format!("{name} ({id})") }
}

pub(crate) async fn case(context: &Context, text: &str) -> anyhow::Result<CaseId> {
    let found = listed_case(context, text).await;
    if found.as_ref().is_err_and(anyhow::Error::is::<NotFound>) {
        note_deleted_cases(context, text).await;
    }
    found
}

/// Like [`case`], without a word about the trash.
pub(crate) async fn listed_case(context: &Context, text: &str) -> anyhow::Result<CaseId> {
    let cases = fetch_all_pages(async |PageQuery { limit, cursor }| {
        let mut search = CaseSearch { limit, cursor, ..CaseSearch::default() };
        if text.contains(char::is_alphanumeric) {
            search.for_name = Some(text.to_owned());
        } else {
            search.q = Some(text.to_owned());
        }
        context.client.search_cases(&search).await.map(|page| Page { items: page.items, next_cursor: page.next_cursor })
    });
    let candidates = async { Ok(cases.await?.into_iter().map(|found| (found.case.id, found.case.name)).collect()) };
    find("case", text, candidates).await
}

pub(crate) async fn team(context: &Context, text: &str) -> anyhow::Result<TeamId> {
    let teams = fetch_all_pages(async |query| context.client.teams(&query).await);
    find("team", text, async { Ok(teams.await?.into_iter().map(|team| (team.id, team.name)).collect()) }).await
}

pub(crate) async fn schedule(context: &Context, text: &str) -> anyhow::Result<ScheduleId> {
    let schedules = context.client.schedules();
    find("schedule", text, async { Ok(schedules.await?.items.into_iter().map(|it| (it.id, it.name)).collect()) }).await
}

pub(crate) async fn user(context: &Context, text: &str) -> anyhow::Result<UserId> {
    let users = fetch_all_pages(async |query| context.client.users(&query).await);
    find("user", text, async { Ok(users.await?.into_iter().map(|user| (user.id, user.name)).collect()) }).await
}

/// Only administrators may list users. Others see their teams' members, and a team's administrator may search.
async fn visible_user(context: &Context, text: &str) -> anyhow::Result<UserId> {
    if let Some(id) = id(text) {
        return Ok(id);
    }
    let client = &context.client;
    let me = client.me().await?;
    if me.administrator {
        return user(context, text).await;
    }
    let is_wanted = |name: &str| name.to_lowercase() == text.trim().to_lowercase();
    if let Some(own) = me.user
        && is_wanted(&own.name)
    {
        return Ok(own.id);
    }
    let teams = fetch_all_pages(async |query| client.teams(&query).await).await?;
    if let Some(colleague) = teams.into_iter().flat_map(|team| team.members).find(|one| is_wanted(&one.name)) {
        return Ok(colleague.user);
    }
    let people = attempt(async { Ok(client.find_people(text).await?.items) }).await;
    if let Some(person) = people.into_iter().find(|one| is_wanted(&one.name)) {
        return Ok(person.id);
    }
    let remedy = "ask them or an administrator for the ID, and write it like user:u-7";
    Err(NotFound(format!("there is no user '{text}' among those that you may see: {remedy}")).into())
}

/// Finds `user:NAME` or `team:NAME`.
pub(crate) async fn member(context: &Context, text: &str) -> anyhow::Result<Member> {
    match text.split_once(':') {
        Some(("user", name)) => Box::pin(visible_user(context, name)).await.map(Member::User),
        Some(("team", name)) => team(context, name).await.map(Member::Team),
        _ => Err(WrongUsage(format!("'{text}' does not name a user or a team: write user:NAME or team:NAME")).into()),
    }
}

pub(crate) async fn optional<Id>(
    context: &Context,
    text: Option<&str>,
    look_up: impl AsyncFn(&Context, &str) -> anyhow::Result<Id>,
) -> anyhow::Result<Option<Id>> {
    let Some(text) = text else { return Ok(None) };
    Box::pin(look_up(context, text)).await.map(Some)
}

/// These ids end in a number, so `t-cells` is a name.
pub(crate) fn id<Id: FromStr>(text: &str) -> Option<Id> {
    text.split_once('-').and_then(|(_, number)| number.parse::<u64>().ok()).and_then(|_| text.parse().ok())
}

/// Refuses to choose among equal names, because a slide in the wrong case belongs to the wrong patient.
async fn find<Id: FromStr + Display>(
    noun: &str,
    text: &str,
    candidates: impl Future<Output = anyhow::Result<Vec<(Id, String)>>>,
) -> anyhow::Result<Id> {
    if let Some(id) = id(text) {
        return Ok(id);
    }
    let fold = |name: &str| name.trim().to_lowercase().nfc().collect::<String>();
    let mut found = candidates.await.with_context(|| format!("cannot look up the {noun} '{text}'"))?;
    let is_exact = |(_, name): &(Id, String)| fold(name) == fold(text);
    if noun == "case" && !found.iter().any(is_exact) {
        found.retain(|(_, name)| number_key(name) == number_key(text));
    } else {
        found.retain(is_exact);
    }
    if found.len() > 1 {
        let ids: Vec<_> = found.iter().take(NAMED_MAX).map(|(id, _)| id.to_string()).collect();
        return Err(WrongUsage(format!("several {noun}s are named '{text}': use the ID, {}", ids.join(" or "))).into());
    }
    let missing = || NotFound(format!("there is no {noun} '{text}': list them with 'microtome {noun}s ls'"));
    Ok(found.pop().ok_or_else(missing)?.0)
}
