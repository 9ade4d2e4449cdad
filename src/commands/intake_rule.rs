//! `cases intake`.

use crate::{
    commands::{Context, arguments::names, materials::find::parse_variant},
    terminal::note,
};
use anyhow::Context as _;
use clap::Args;
use comfy_table::Cell;
use microtome_proto::{
    TeamId,
    intake::{BarcodeExample, IntakeRule, IntakeSource, NEEDS_A_CASE, NameExample, PlannedFiling, SLIDES_MAX},
};
use std::collections::BTreeSet;

const PROGRESS_STEP: usize = 100;

#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("sample").multiple(true))]
pub(crate) struct IntakeArgs {
    /// Team name or ID
    team: String,
    /// Add an example of a slide's name to the rule, such as S26-01234_A1_HE.svs
    #[arg(long, value_name = "NAME", group = "sample", requires = "accession")]
    #[allow(clippy::doc_markdown, reason = "the help shows this text")]
    example: Option<String>,
    /// Add an example of a barcode that has the accession number at a fixed position, such as S26012340101
    #[arg(long, group = "sample", requires = "accession")]
    barcode: Option<String>,
    /// The accession number in the example or barcode
    #[arg(long, requires = "sample")]
    accession: Option<String>,
    /// The part in the example
    #[arg(long, requires = "example")]
    part: Option<String>,
    /// The block in the example
    #[arg(long, requires = "example")]
    block: Option<String>,
    /// The stain in the example
    #[arg(long, requires = "example")]
    stain: Option<String>,
    /// Ignore these when looking for a slide's case: accession, container, patient, metadata, label, name or folder
    #[arg(long, value_name = "SOURCES", value_delimiter = ',', value_parser = parse_variant::<IntakeSource>)]
    ignore: Vec<IntakeSource>,
    /// Undo --ignore for these sources
    #[arg(long, value_name = "SOURCES", value_delimiter = ',', value_parser = parse_variant::<IntakeSource>)]
    read: Vec<IntakeSource>,
    /// Also apply the rule to the slides of this space
    #[arg(long)]
    space: Vec<String>,
    /// Apply the rule to what members upload outside a case or space [default: true, from the rule's first example on]
    #[arg(long, value_name = "BOOL")]
    from_members: Option<bool>,
    /// Apply the rule to what the cluster's administrators upload outside a case or space; in a cluster without logins,
    /// everybody is an administrator
    #[arg(long, value_name = "true|false", hide_possible_values = true)]
    from_administrators: Option<bool>,
    /// Notify mailto:ADDRESS or a webhook URL when a case is complete
    #[arg(long, value_name = "URL")]
    notify: Vec<String>,
    /// Start from an empty rule
    #[arg(long)]
    clear: bool,
    /// Also apply the rule to slides that were uploaded earlier
    #[arg(long, conflicts_with = "dry_run")]
    file: bool,
    /// Only show what the rule would do
    #[arg(long)]
    dry_run: bool,
}

impl IntakeArgs {
    fn change(self, rule: &mut IntakeRule) {
        if self.clear {
            rule.examples.clear();
            rule.from_members = false;
            rule.spaces.clear();
            rule.notify.clear();
            rule.barcodes.iter_mut().for_each(Vec::clear);
            rule.ignored_sources.iter_mut().for_each(Vec::clear);
            // The server keeps a field that is left out.
            if rule.from_administrators.is_some() {
                rule.from_administrators = Some(false);
            }
        }
        let is_first_example =
            self.accession.is_some() && rule.examples.is_empty() && rule.barcodes.iter().all(Vec::is_empty);
        rule.from_administrators = self.from_administrators.or(rule.from_administrators);
        rule.from_members = self.from_members.unwrap_or(rule.from_members || is_first_example);
        let accession = self.accession.unwrap_or_default();
        if let Some(text) = self.barcode {
            let mut barcode = BarcodeExample::default();
            barcode.text = text;
            barcode.accession.clone_from(&accession);
            add_new(rule.barcodes.get_or_insert_default(), [barcode]);
        }
        if let Some(text) = self.example {
            add_new(
                &mut rule.examples,
                [NameExample { text, accession, part: self.part, block: self.block, stain: self.stain }],
            );
        }
        if !self.ignore.is_empty() {
            add_new(rule.ignored_sources.get_or_insert_default(), self.ignore);
        }
        if let Some(ignored) = &mut rule.ignored_sources {
            ignored.retain(|source| !self.read.contains(source));
        }
        add_new(&mut rule.spaces, self.space);
        add_new(&mut rule.notify, self.notify);
    }
}

pub(crate) async fn run(context: &Context, options: IntakeArgs) -> anyhow::Result<()> {
    let IntakeArgs { file, dry_run, .. } = options;
    let client = &context.client;
    let team = names::team(context, &options.team).await?;
    let before = client.intake_rule(&team).await?;
    let mut rule = before.clone();
    options.change(&mut rule);
    let mut planned = client.preview_intake_rule(&team, &rule).await?;
    if rule != before && !dry_run {
        client.set_intake_rule(&team, &rule).await?;
    }
    let may_have_more = planned.iter().filter(|slide| slide.moves).count() >= SLIDES_MAX;
    let outcome = if file { file_all(context, &team, &mut planned).await } else { Ok(()) };
    if context.terminal.json {
        context.terminal.document(&serde_json::json!({ "rule": rule, "slides": planned }))?;
    } else {
        print_rule(context, &rule)?;
        print_slides(context, &planned, if file { "done" } else { "with --file" })?;
    }
    if may_have_more {
        note(&format!("--file takes {SLIDES_MAX} slides at a time, and there may be more: repeat it for the rest"));
    }
    // The server tells nobody of files that they may not read, so there is no number to give.
    if file && !client.me().await.is_ok_and(|me| me.administrator) {
        note(
            "any slides that you may not read were left out, such as other members' own files: their owners or an \
             administrator of the cluster can file them with this command",
        );
    }
    outcome
}

/// Replaces each plan with what the rule has really done.
async fn file_all(context: &Context, team: &TeamId, planned: &mut [PlannedFiling]) -> anyhow::Result<()> {
    let is_from_old_server = |slide: &PlannedFiling| !slide.is_filed && slide.accession.is_some() && !slide.moves;
    anyhow::ensure!(!planned.iter().any(is_from_old_server), "nothing was filed: upgrade the coordinators first");
    let mut outcomes = context.transfers().outcome_counter();
    let mut count = 0;
    // The oldest first, as they have arrived.
    for slide in planned.iter_mut().rev().filter(|slide| slide.moves) {
        slide.moves = false;
        let filed = context.client.apply_intake_rule(team, &slide.material).await.map(|done| *slide = done);
        outcomes.count(&slide.name, filed.with_context(|| format!("{} was not filed", slide.name)))?;
        count += 1;
        if count % PROGRESS_STEP == 0 {
            note(&format!("{count} slides so far"));
        }
    }
    outcomes.finish(count, "filed")
}

fn print_rule(context: &Context, rule: &IntakeRule) -> anyhow::Result<()> {
    let names = rule.examples.iter().map(|it| format!("{} in {}", it.accession, it.text));
    let barcodes = rule.barcodes.iter().flatten().map(|it| format!("{} in the barcode {}", it.accession, it.text));
    let mut pairs = vec![
        ("examples", names.chain(barcodes).collect::<Vec<_>>().join(", ")),
        ("spaces", rule.spaces.join(", ")),
        ("from members", rule.from_members.to_string()),
        ("from administrators", rule.from_administrators.unwrap_or_default().to_string()),
    ];
    pairs.extend(rule.ignored_sources.iter().flatten().map(|source| ("ignores", format!("{source:?}").to_lowercase())));
    context.terminal.pairs(&pairs)
}

fn print_slides(context: &Context, planned: &[PlannedFiling], when: &str) -> anyhow::Result<()> {
    let rows = planned.iter().map(|slide| {
        let doubt = slide.doubt.as_deref().unwrap_or_default();
        let remark = if slide.is_filed { format!("stays: {doubt}") } else { doubt.to_owned() };
        vec![Cell::new(&slide.name), Cell::new(slide.accession.as_deref().unwrap_or(NEEDS_A_CASE)), Cell::new(remark)]
    });
    context.terminal.table(&["SLIDE", "BY THE RULE", "NOTE"], rows.collect(), &[])?;
    let (filed, doubted): (Vec<_>, Vec<_>) =
        planned.iter().filter(|slide| slide.moves).partition(|slide| slide.accession.is_some());
    let cases: BTreeSet<_> = filed.iter().filter(|slide| slide.creates_case).map(|slide| &slide.accession).collect();
    context.terminal.line(&format!(
        "{when}: new cases {}, filed slides {}, moved to '{NEEDS_A_CASE}' {}",
        cases.len(),
        filed.len(),
        doubted.len()
    ))
}

fn add_new<T: PartialEq>(list: &mut Vec<T>, items: impl IntoIterator<Item = T>) {
    for item in items {
        if !list.contains(&item) {
            list.push(item);
        }
    }
}
