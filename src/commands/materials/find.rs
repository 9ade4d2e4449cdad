//! `find`: searches materials and cases on the server.

use crate::{
    commands::deletions::note_deleted_cases,
    commands::{
        Context,
        arguments::{dates::parse_past, selection::SelectionArgs},
    },
    terminal::{name_of, note, time},
};
use clap::Args;
use comfy_table::Cell;
use microtome_proto::{
    Timestamp,
    account::CaseState,
    intake::{SlideIntake, Verdict},
    material::{Content, MaterialState},
    search::{CaseSearch, FoundCase, FoundMaterial, MaterialKind, MaterialOrder, MaterialSearch, SearchPage},
    worklist::{CaseOrder, CasePriority, VerdictQuery, WorklistQuery},
};
use serde::{Serialize, de::DeserializeOwned};

#[derive(Debug, Args)]
pub(crate) struct FindArgs {
    /// Words in the name, barcode, case or uploader's name, or a patient's ID
    words: Vec<String>,
    #[command(flatten)]
    selection: SelectionArgs,
    /// Only one kind of material: slide, output or other
    #[arg(long, value_parser = parse_variant::<MaterialKind>)]
    kind: Option<MaterialKind>,
    /// Order: newest, oldest, name, case or sender
    #[arg(long, value_parser = parse_variant::<MaterialOrder>)]
    sort: Option<MaterialOrder>,
    /// Only materials that nobody has used since this date, or for this long (90d)
    #[arg(long, value_name = "TIME", value_parser = parse_past)]
    unused_since: Option<Timestamp>,
    /// Search the trash
    #[arg(long)]
    trashed: bool,
    /// Only slides with this verdict on their scan: good or look
    #[arg(long, value_parser = parse_variant::<Verdict>)]
    verdict: Option<Verdict>,
    /// Maximum number of results, up to 1000
    #[arg(long, default_value_t = 100)]
    limit: u32,
}

#[derive(Debug, Args)]
pub(crate) struct FindCasesArgs {
    /// Words in the name, the description or a slide's name, or a patient's ID
    words: Vec<String>,
    /// Only cases in this state: open, in-progress or closed
    #[arg(long, value_parser = parse_variant::<CaseState>)]
    state: Option<CaseState>,
    /// Only cases that you have not marked as read
    #[arg(long)]
    unread: bool,
    /// Only the cases of this user
    #[arg(long, value_name = "USER")]
    assignee: Option<String>,
    /// Only cases of this priority: routine or urgent
    #[arg(long, value_parser = parse_variant::<CasePriority>)]
    priority: Option<CasePriority>,
    /// Order: activity, priority, oldest or name
    #[arg(long, value_parser = parse_variant::<CaseOrder>)]
    sort: Option<CaseOrder>,
    /// Maximum number of results, up to 1000
    #[arg(long, default_value_t = 100)]
    limit: u32,
}

/// Parses a value of one of the API's enumerations.
pub(crate) fn parse_variant<T: DeserializeOwned>(text: &str) -> Result<T, serde_json::Error> {
    serde_json::from_value(text.to_lowercase().replace(['-', ' '], "_").into())
}

pub(crate) async fn materials(context: &Context, options: FindArgs) -> anyhow::Result<()> {
    let FindArgs { words, selection, kind, sort, unused_since, trashed, verdict, limit } = options;
    note_deleted_cases(context, selection.filter.as_ref().filter(|_| trashed).unwrap_or(&words.join(" "))).await;
    let search = MaterialSearch {
        q: Some(words.join(" ")),
        kind,
        sort,
        unused_since,
        trashed: Some(trashed),
        limit: Some(limit),
        ..MaterialSearch::default()
    };
    let found = context.client.search_selection(&search, VerdictQuery { verdict }, &selection.to_request()).await?;
    found.notes.iter().flatten().for_each(|text| note(text));
    let row = |FoundMaterial { material, case_name, .. }: &FoundMaterial| {
        let remark = match (material.trashed_until, &material.content) {
            (Some(until), _) => format!("can be restored until {}", time(until)),
            (None, Some(Content::Unreadable { reason, .. })) => reason.clone(),
            _ if material.state == MaterialState::Archived => "archived".to_owned(),
            _ => found.intake.get(material.id.as_str()).map(warnings).unwrap_or_default(),
        };
        let [case, sender] = [case_name, &material.owner].map(|name| Cell::new(name.as_deref().unwrap_or("-")));
        vec![
            Cell::new(&material.id),
            Cell::new(
                material.terms.key.as_ref().filter(|key| key.ends_with(&material.name)).unwrap_or(&material.name),
            ),
            case,
            Cell::new(time(material.created_at)),
            sender,
            Cell::new(remark),
        ]
    };
    print(context, &found.page, &["ID", "NAME", "CASE", "CREATED", "SENT BY", "NOTE"], row)
}

fn warnings(intake: &SlideIntake) -> String {
    let defects = intake.scan.iter().flat_map(|scan| &scan.defects).map(|defect| defect.text.as_str());
    intake.mismatch.then_some("It names another case").into_iter().chain(defects).collect::<Vec<_>>().join("; ")
}

pub(crate) async fn cases(context: &Context, options: FindCasesArgs) -> anyhow::Result<()> {
    let FindCasesArgs { words, state, unread, assignee, priority, sort, limit } = options;
    note_deleted_cases(context, &words.join(" ")).await;
    let search = CaseSearch {
        q: Some(words.join(" ")),
        state,
        read: unread.then_some(false),
        limit: Some(limit),
        ..CaseSearch::default()
    };
    let row = |found: &FoundCase| {
        vec![
            Cell::new(&found.case.id),
            Cell::new(&found.case.name),
            Cell::new(name_of(&found.state)),
            Cell::new(found.slide_count),
            Cell::new(time(found.active_at)),
            Cell::new(if found.read { "yes" } else { "no" }),
            Cell::new(name_of(&found.priority)),
            Cell::new(found.assignee.as_ref().map_or("-", |user| &user.name)),
        ]
    };
    print(
        context,
        &context
            .client
            .worklist(&search, &WorklistQuery { assignee, priority, sort, ..WorklistQuery::default() })
            .await?,
        &["ID", "NAME", "STATE", "SLIDES", "LATEST", "READ", "PRIORITY", "ASSIGNEE"],
        row,
    )
}

fn print<T: Serialize>(
    context: &Context,
    page: &SearchPage<T>,
    header: &[&str],
    row: impl Fn(&T) -> Vec<Cell>,
) -> anyhow::Result<()> {
    if context.terminal.json {
        return context.terminal.document(page);
    }
    if !page.items.is_empty() {
        context.terminal.table(header, page.items.iter().map(row).collect(), &[])?;
    }
    note(&format!("{} of {} results", page.items.len(), page.total));
    Ok(())
}
