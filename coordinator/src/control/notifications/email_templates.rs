//! Renders notification e-mails from the operator's templates or the defaults.

use super::NotificationContent;
use crate::{config::NotificationSettings, core::data::records::notifications::NotificationSubject};
use microtome_proto::{
    alert::Alert,
    batch::{Batch, BatchState},
    event::Event,
    run::{Run, RunState},
    wording,
};
use std::fmt::Write as _;

/// Longest subject, in characters.
const SUBJECT_MAX: usize = 200;

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Email {
    pub(super) subject: String,
    pub(super) text: String,
    /// The page that it is about. The text has it too, but a card needs a button.
    pub(super) link: Option<String>,
}

/// Renders a notification. Templates for runs and batches may use `{name}`, `{pipeline}`, `{id}`, `{outcome}` (a few
/// words) and `{details}` (several lines).
pub(super) fn compose(content: &NotificationContent, settings: &NotificationSettings, page_url: &str) -> Email {
    let (content, inputs) = match content {
        NotificationContent::Event(event, inputs) => (event, inputs),
        NotificationContent::Other(subject) => return compose_without_template(subject, page_url),
        NotificationContent::Test(cluster) => {
            return Email {
                subject: subject_line(&format!("[{cluster}] Test")),
                text: "An administrator has run 'microtome cluster test'. Alerts will arrive here.\n".to_owned(),
                link: None,
            };
        }
    };
    let (id, name, pipeline, outcome, mut details) = match content {
        Event::Run(run) => (run.id.to_string(), &run.name, &run.pipeline, outcome_of_run(run), details_of_run(run)),
        Event::Batch(batch) => {
            (batch.id.to_string(), &batch.name, &batch.pipeline, outcome_of_batch(batch), details_of_batch(batch))
        }
        _ => return Email { link: None, subject: String::new(), text: String::new() },
    };
    let mut link = None;
    for (input, name) in inputs {
        let url = format!("{page_url}view/{input}");
        let _ = writeln!(details, "\n{name}\n{url}");
        link.get_or_insert(url);
    }
    if let Event::Batch(batch) = content {
        let url = link.insert(format!("{page_url}batches/{}", batch.id));
        let _ = writeln!(details, "\nThe whole batch:\n{url}");
    }
    let fill = |template: &str| {
        let values = [
            ("name", name.as_str()),
            ("pipeline", pipeline),
            ("id", &id),
            ("outcome", &outcome),
            ("details", &details),
        ];
        fill(template, &values)
    };
    let subject = fill(settings.subject.as_deref().unwrap_or("{name}: {outcome}"));
    let subject = subject_line(&subject);
    let text = fill(settings.text.as_deref().unwrap_or("{name} ({pipeline}, {id}): {outcome}.\n\n{details}"));
    Email { subject, text, link }
}

/// Renders a notification about uploaded files or an alert.
fn compose_without_template(subject: &NotificationSubject, page_url: &str) -> Email {
    match subject {
        NotificationSubject::CaseComplete { case, accession, slides } => Email {
            link: Some(format!("{page_url}cases/{case}")),
            subject: subject_line(&format!("{accession} is complete")),
            text: format!("All slides of {accession} have arrived: {slides}.\n\n{page_url}cases/{case}\n"),
        },
        NotificationSubject::Arrival { space, prefix, files, bytes, address } => Email {
            link: Some(address.clone()),
            subject: subject_line(&format!("{} has arrived", prefix.trim_end_matches('/'))),
            text: format!(
                "{files} files, {}, are in the space '{space}' under '{prefix}':\n\n{address}\n",
                wording::size(*bytes)
            ),
        },
        NotificationSubject::File { name, size, refused: None } => Email {
            link: None,
            subject: subject_line(&format!("{name}: arrived")),
            text: format!("'{name}' has arrived: {}.\n", wording::size(*size)),
        },
        NotificationSubject::File { name, refused: Some(reason), .. } => Email {
            link: None,
            subject: subject_line(&format!("{name}: rejected")),
            text: format!("'{name}' was rejected and not stored: {reason}\n"),
        },
        NotificationSubject::Alert { cluster, alert: Alert { summary, remedy, since, .. }, ended_at } => match ended_at
        {
            None => Email {
                link: None,
                subject: subject_line(&format!("[{cluster}] Alert: {summary}")),
                text: format!("{summary}.\n\nSince: {since}\nWhat to do: {remedy}\n"),
            },
            Some(ended_at) => Email {
                link: None,
                subject: subject_line(&format!("[{cluster}] Resolved: {summary}")),
                text: format!("This no longer applies: {summary}.\n\nIt lasted from {since} to {ended_at}.\n"),
            },
        },
        NotificationSubject::Run(_) | NotificationSubject::Batch(_) | NotificationSubject::FileOfSpace(_) => {
            Email { link: None, subject: String::new(), text: String::new() }
        }
    }
}

/// Replaces control characters and truncates the text for use as a subject.
fn subject_line(text: &str) -> String {
    text.chars().map(|char| if char.is_control() { ' ' } else { char }).take(SUBJECT_MAX).collect()
}

/// Substitutes placeholders in a single pass. Inserted values are not expanded again.
fn fill(template: &str, values: &[(&str, &str)]) -> String {
    let mut text = String::new();
    let mut rest = template;
    while let Some((before, after)) = rest.split_once('{') {
        text.push_str(before);
        let found = values.iter().find_map(|(name, value)| Some((value, after.strip_prefix(name)?.strip_prefix('}')?)));
        match found {
            Some((value, after)) => {
                text.push_str(value);
                rest = after;
            }
            None => {
                text.push('{');
                rest = after;
            }
        }
    }
    text + rest
}

fn outcome_of_run(run: &Run) -> String {
    match run.state {
        RunState::Done => "done".to_owned(),
        RunState::Canceled => "cancelled".to_owned(),
        _ => "failed".to_owned(),
    }
}

fn details_of_run(run: &Run) -> String {
    let mut text = String::new();
    if let Some(reason) = &run.reason {
        let _ = writeln!(text, "{reason}");
    }
    for output in &run.outputs {
        let _ = writeln!(text, "{}: {}", output.name, output.material);
    }
    for (name, last) in [("standard output", &run.logs.stdout), ("standard error", &run.logs.stderr)] {
        if !last.is_empty() && run.state == RunState::Error {
            let _ = writeln!(text, "\nThe last lines on {name}:\n{last}");
        }
    }
    text
}

fn outcome_of_batch(batch: &Batch) -> String {
    let runs = &batch.runs;
    let mut summary = format!("{} of {} done", runs.done, runs.total);
    for (count, word) in [(runs.failed, "failed"), (runs.canceled, "cancelled")] {
        if count > 0 {
            let _ = write!(summary, ", {count} {word}");
        }
    }
    if batch.state == BatchState::Canceled { format!("cancelled, {summary}") } else { summary }
}

fn details_of_batch(batch: &Batch) -> String {
    let mut text = String::new();
    if batch.runs.earlier > 0 {
        let _ = writeln!(text, "{} were already done.", batch.runs.earlier);
    }
    for failure in &batch.failures {
        let name = if failure.name.is_empty() { failure.input.as_str() } else { &failure.name };
        let _ = writeln!(text, "{name} ({}): {}", failure.run, failure.reason);
    }
    if let Some(reason) = &batch.reason {
        let _ = writeln!(text, "{reason}");
        return text;
    }
    let left = (batch.runs.failed as usize).saturating_sub(batch.failures.len());
    if left > 0 {
        let _ = writeln!(text, "… and {left} more that failed");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use microtome_proto::{
        Timestamp,
        batch::{BatchFailure, Tally},
    };

    fn batch() -> NotificationContent {
        NotificationContent::Event(
            Event::Batch(Box::new(Batch {
                id: "batch-7".parse().unwrap(),
                name: "nightly {id}".to_owned(),
                pipeline: "tissue".to_owned(),
                parameters: serde_json::json!({}),
                state: BatchState::Done,
                runs: Tally { total: 100, done: 95, failed: 5, canceled: 0, earlier: 2 },
                failures: vec![BatchFailure {
                    run: "r-3".parse().unwrap(),
                    input: "m-1".parse().unwrap(),
                    name: "x.svs".to_owned(),
                    reason: "no slide".to_owned(),
                }],
                reason: None,
                schedule: None,
                created_at: Timestamp::default(),
                ended_at: None,
                skipped: Default::default(),
                seconds_left: None,
                notes: Vec::new(),
            })),
            Vec::new(),
        )
    }

    #[test]
    fn one_e_mail_summarises_a_batch() {
        let email = compose(&batch(), &NotificationSettings::default(), "/");
        assert_eq!(email.subject, "nightly {id}: 95 of 100 done, 5 failed");
        for part in ["2 were already done", "x.svs (r-3): no slide", "and 4 more that failed"] {
            assert!(email.text.contains(part), "{}", email.text);
        }
    }

    #[test]
    fn placeholders_are_substituted_only_once() {
        let settings = NotificationSettings {
            subject: Some("[lab]\n{pipeline} {nothing} {".to_owned()),
            text: Some("{name}".to_owned()),
            ..NotificationSettings::default()
        };
        let email = compose(&batch(), &settings, "/");
        assert_eq!(email.subject, "[lab] tissue {nothing} {");
        assert_eq!(email.text, "nightly {id}");
    }
}
