//! `cases`: manages a team's cases.

use super::arguments::{
    names::{self, Names},
    optional_limit::{OptionalLimit, or_none},
};
use crate::{
    commands::deletions::note_way_back,
    commands::{
        Context,
        arguments::lifetime::{self, Lifetime},
        intake::{note_mismatches, warn_of_free_number},
        materials::{daily_verbs, find, rename_and_move::describe_hold},
        place_expiry::{PlaceExpiry, note_exceptions_in_case},
    },
    terminal::{name_of, pluralise, time},
};
use clap::{Args, Subcommand};
use comfy_table::Cell;
use microtome_client::fetch_all_pages;
use microtome_proto::{
    CaseId,
    account::{Case, CaseState, CreateCase, PatchCase, PatchCaseStatus},
    announcement::AnnouncedCase,
    case_number::number_key,
    deletion::DeleteOptions,
    material::Material,
    note::CreateNote,
    search::CaseSearch,
    worklist::{CasePriority, PatchAssignment, WorklistQuery},
};

/// Lists, creates, updates and deletes cases.
#[derive(Debug, Subcommand)]
pub(crate) enum CasesCommand {
    /// List the cases of your teams, or the materials of one
    Ls {
        /// Case name or ID
        #[arg(conflicts_with = "team")]
        case: Option<String>,
        /// List only this team's cases
        #[arg(long, value_name = "TEAM")]
        team: Option<String>,
    },
    /// Create a case; upload to it with 'microtome put --case'
    Add(AddCaseArgs),
    /// Show a case
    Show {
        /// Case name or ID
        case: String,
    },
    /// Change a case's name, description or expiry
    Set(SetCaseArgs),
    /// Search cases, the latest activity first
    Find(find::FindCasesArgs),
    /// Set a case's state, or mark it as read or unread
    #[command(group = clap::ArgGroup::new("status").required(true).multiple(true))]
    Mark {
        /// Case name or ID
        case: String,
        /// New state: open, in-progress or closed
        #[arg(long, group = "status", value_parser = find::parse_variant::<CaseState>)]
        state: Option<CaseState>,
        /// Mark it as read by you
        #[arg(long, group = "status")]
        read: bool,
        /// Mark it as not read by you
        #[arg(long, group = "status", conflicts_with = "read")]
        unread: bool,
    },
    /// Set who is to read a case, and how soon
    #[command(group = clap::ArgGroup::new("assignment").required(true).multiple(true))]
    Assign {
        /// Case name or ID
        case: String,
        /// Name or ID of a member of its team
        #[arg(group = "assignment")]
        user: Option<String>,
        /// Remove the assignee
        #[arg(long, group = "assignment", conflicts_with = "user")]
        nobody: bool,
        /// New priority: routine or urgent
        #[arg(long, group = "assignment", value_parser = find::parse_variant::<CasePriority>)]
        priority: Option<CasePriority>,
        /// Number of slides with which the case is complete; 0 if unknown
        #[arg(long, group = "assignment", value_name = "SLIDES")]
        expect: Option<u32>,
    },
    /// Show or change the rule that puts new slides into a team's cases
    Intake(Box<super::intake_rule::IntakeArgs>),
    /// Create a consultation: a link that opens a case for somebody without an account
    Consult(super::intake::ConsultArgs),
    /// List the notes on a case, or add one
    Notes {
        /// Case name or ID
        case: String,
        /// Add this note
        #[arg(long, value_name = "TEXT")]
        add: Option<String>,
        /// Notify this user of the new note
        #[arg(long, value_name = "USER", requires = "add")]
        to: Option<String>,
    },
    /// Delete a case and all its materials
    Rm {
        /// Case name or ID
        case: String,
        /// Bypass the trash, so that this cannot be undone
        #[arg(long)]
        for_good: bool,
    },
}

/// See [`CasesCommand::Add`].
#[derive(Debug, Args)]
pub(crate) struct AddCaseArgs {
    /// Name or ID of the team that owns the case
    team: String,
    /// Case name
    name: String,
    /// Description of the case
    #[arg(long, value_name = "TEXT", default_value = "")]
    description: String,
    /// Delete materials this long after they arrive, such as 90s, 30min, 12h, 7d or 6mo
    #[arg(long, value_name = "TIME")]
    expires_in: Option<Lifetime>,
    /// Delete materials that have not been read for this time
    #[arg(long, value_name = "TIME")]
    idle_expires_in: Option<Lifetime>,
}

/// See [`CasesCommand::Set`].
#[derive(Debug, Args)]
pub(crate) struct SetCaseArgs {
    /// Case name or ID
    case: String,
    /// New name
    #[arg(long, value_name = "NAME")]
    name: Option<String>,
    /// New description
    #[arg(long, value_name = "TEXT")]
    description: Option<String>,
    /// Delete materials this long after they arrive, such as 30min, 12h, 7d or 6mo, or 'none'
    #[arg(long, value_name = "TIME", value_parser = or_none::<Lifetime>)]
    expires_in: Option<OptionalLimit<Lifetime>>,
    /// Delete materials that have not been read for this time, or 'none'
    #[arg(long, value_name = "TIME", value_parser = or_none::<Lifetime>)]
    idle_expires_in: Option<OptionalLimit<Lifetime>>,
}

pub(crate) async fn run(context: &Context, command: CasesCommand) -> anyhow::Result<()> {
    let client = &context.client;
    match command {
        CasesCommand::Ls { case: None, team } => list(context, team).await,
        CasesCommand::Add(AddCaseArgs { team, name, description, expires_in, idle_expires_in }) => {
            let request = CreateCase {
                team: names::team(context, &team).await?,
                name,
                description,
                expires_in_s: expires_in.map(Lifetime::seconds),
                idle_expires_in_s: idle_expires_in.map(Lifetime::seconds),
                identity: None,
            };
            print_case(context, &client.create_case(&request).await?, Vec::new()).await
        }
        CasesCommand::Show { case } => show(context, &case).await,
        CasesCommand::Ls { case: Some(case), .. } => {
            let case = names::case(context, &case).await?;
            daily_verbs::show_list(context, &checked_files(context, &case).await?)
        }
        CasesCommand::Set(args) => set(context, args).await,
        CasesCommand::Find(options) => find::cases(context, options).await,
        CasesCommand::Mark { case, state, read, unread } => {
            client
                .set_case_status(
                    &names::case(context, &case).await?,
                    &PatchCaseStatus { state, read: (read || unread).then_some(read) },
                )
                .await?;
            let mut marks = Vec::from_iter(state.map(state_in_words));
            if read {
                marks.push("read by you".to_owned());
            } else if unread {
                marks.push("not read by you".to_owned());
            }
            context.terminal.done(&format!("marked {case} as {}", marks.join(" and ")))
        }
        CasesCommand::Intake(options) => super::intake_rule::run(context, *options).await,
        CasesCommand::Consult(options) => super::intake::consult(context, options).await,
        CasesCommand::Assign { case, user, nobody, priority, expect } => {
            let patch = PatchAssignment {
                assignee: (nobody || user.is_some()).then_some(user),
                priority,
                expected_slides: expect.map(|slides| (slides > 0).then_some(slides)),
            };
            client.assign_case(&names::case(context, &case).await?, &patch).await?;
            context.terminal.done(&format!("changed {case}: {}", describe_assignment(&patch)))
        }
        CasesCommand::Notes { case, add, to } => {
            notes(context, &case, add.map(|text| CreateNote { text, to, annotation: None })).await
        }
        CasesCommand::Rm { case, for_good } => remove(context, &case, for_good).await,
    }
}

async fn set(context: &Context, args: SetCaseArgs) -> anyhow::Result<()> {
    let patch = PatchCase {
        name: args.name,
        description: args.description,
        expires_in_s: lifetime::changed(args.expires_in),
        idle_expires_in_s: lifetime::changed(args.idle_expires_in),
    };
    let before = context.client.case(&names::case(context, &args.case).await?).await?;
    let after = context.client.patch_case(&before.id, &patch).await?;
    if number_key(&before.name) != number_key(&after.name) {
        warn_of_free_number(context, &before).await;
    }
    print_case(context, &after, Vec::new()).await?;
    if args.expires_in.is_some() || args.idle_expires_in.is_some() {
        let files = fetch_all_pages(async |query| context.client.materials_of_case(&after.id, &query).await).await?;
        note_exceptions_in_case(&after, &files);
    }
    Ok(())
}

async fn remove(context: &Context, case: &str, for_good: bool) -> anyhow::Result<()> {
    let client = &context.client;
    let id = names::case(context, case).await?;
    let before = client.case(&id).await;
    if let Ok(before) = &before {
        let files = fetch_all_pages(async |query| client.materials_of_case(&id, &query).await).await?;
        let effect = format!(
            "this deletes the case {} with its notes and {}",
            names::with_name(id.as_str(), &before.name),
            pluralise(files.len() as u64, "file", "files")
        );
        if for_good || client.trash().await?.keep_s == 0 {
            context.terminal.confirm_final(&format!("{effect}, for good"))?;
        } else {
            context.terminal.confirm(&effect)?;
        }
    }
    let mut options = DeleteOptions::default();
    options.for_good = for_good.then_some(true);
    let deletion = client.delete_case_with(&id, &options).await?;
    if let Ok(before) = before {
        warn_of_free_number(context, &before).await;
    }
    if let Some(deletion) = &deletion {
        note_way_back(deletion);
    }
    context
        .terminal
        .done(&format!("deleted {case}; its materials are being removed, but published or held results elsewhere stay"))
}

fn state_in_words(state: CaseState) -> String {
    name_of(&state).replace('_', " ")
}

fn describe_assignment(patch: &PatchAssignment) -> String {
    let mut changes = Vec::new();
    if let Some(assignee) = &patch.assignee {
        changes.push(format!("assigned to {}", assignee.as_deref().unwrap_or("nobody")));
    }
    if let Some(priority) = &patch.priority {
        changes.push(format!("priority {}", name_of(priority)));
    }
    match patch.expected_slides {
        Some(Some(count)) => changes.push(format!("expects {}", pluralise(count.into(), "slide", "slides"))),
        Some(None) => changes.push("expects an unknown number of slides".to_owned()),
        None => {}
    }
    changes.join(", ")
}

/// Lists the files of a case, and warns of those that name another.
async fn checked_files(context: &Context, case: &CaseId) -> anyhow::Result<Vec<Material>> {
    let all = fetch_all_pages(async |query| context.client.materials_of_case(case, &query).await).await?;
    note_mismatches(context, case, &all).await;
    Ok(all)
}

async fn show(context: &Context, case: &str) -> anyhow::Result<()> {
    let case = context.client.case(&names::case(context, case).await?).await?;
    let files = checked_files(context, &case.id).await?;
    let AnnouncedCase { missing, announced, .. } = context.client.announcement(&case.id).await?;
    let patient = announced.and_then(|announced| announced.patient_id);
    if context.terminal.json {
        let mut document = serde_json::to_value(&case)?;
        if !missing.is_empty() {
            document["missing_slides"] = serde_json::to_value(missing)?;
        }
        if let Some(patient) = patient {
            document["patient_id"] = patient.into();
        }
        return context.terminal.document(&document);
    }
    let search = CaseSearch { id: Some(case.id.clone()), ..CaseSearch::default() };
    let worklist = async { Ok(context.client.worklist(&search, &WorklistQuery::default()).await?.items) };
    let mut details = Vec::from_iter(patient.map(|patient| ("patient", patient)));
    if let Some(work) = names::attempt(worklist).await.first() {
        details.push(("state", state_in_words(work.state)));
        details.push(("assignee", work.assignee.as_ref().map_or("nobody", |user| &user.name).to_owned()));
        details.push(("priority", name_of(&work.priority)));
    }
    details.extend(case.hold.as_ref().and_then(describe_hold).map(|hold| ("hold", hold)));
    for slide in missing {
        let pieces: Vec<_> = [slide.part, slide.block, slide.stain].into_iter().flatten().collect();
        details.push(("missing", format!("{} {}", slide.barcode, pieces.join(" "))));
    }
    print_case(context, &case, details).await?;
    if PlaceExpiry::of_case(&case).is_set() {
        note_exceptions_in_case(&case, &files);
    }
    Ok(())
}

async fn list(context: &Context, team: Option<String>) -> anyhow::Result<()> {
    let team = names::optional(context, team.as_deref(), names::team).await?;
    let cases = fetch_all_pages(async |query| context.client.cases(team.as_ref(), &query).await).await?;
    if context.terminal.json {
        return context.terminal.document(&cases);
    }
    let names = Names::of_teams(&context.client).await;
    let rows = cases.iter().map(|case| {
        vec![
            Cell::new(&case.id),
            Cell::new(names.label(&case.team)),
            Cell::new(&case.name),
            Cell::new(time(case.created_at)),
        ]
    });
    context.terminal.table(&["ID", "TEAM", "NAME", "SINCE"], rows.collect(), &[])
}

async fn notes(context: &Context, case: &str, new: Option<CreateNote>) -> anyhow::Result<()> {
    let case = names::case(context, case).await?;
    if let Some(note) = new {
        context.client.add_case_note(&case, &note).await?;
    }
    let notes = context.client.case_notes(&case).await?;
    if context.terminal.json {
        return context.terminal.document(&notes);
    }
    let rows = notes.iter().map(|note| {
        vec![Cell::new(time(note.at)), Cell::new(&note.signature), Cell::new(note.text.replace(char::is_control, " "))]
    });
    context.terminal.table(&["TIME", "BY", "NOTE"], rows.collect(), &[])
}

async fn print_case(context: &Context, case: &Case, details: Vec<(&str, String)>) -> anyhow::Result<()> {
    if context.terminal.json {
        return context.terminal.document(case);
    }

    let names = Names::of_teams(&context.client).await;
    let mut pairs = vec![
        ("case", case.id.to_string()),
        ("name", case.name.clone()),
        ("team", names.label(&case.team)),
        ("created by", names.label(&case.created_by)),
        ("since", time(case.created_at)),
    ];
    pairs.extend(Some(case.description.clone()).filter(|text| !text.is_empty()).map(|text| ("about", text)));
    pairs.extend(PlaceExpiry::of_case(case).rows(context).await?);
    pairs.extend(details);
    context.terminal.pairs(&pairs)
}
