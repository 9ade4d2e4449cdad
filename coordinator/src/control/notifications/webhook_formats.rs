//! The request bodies of webhooks.

use super::{NotificationContent, email_templates::Email};
use crate::{WebhookFormat, core::data::records::notifications::NotificationSubject};
use reqwest::Url;
use serde_json::{Value, json};

pub(super) fn body(format: WebhookFormat, content: &NotificationContent, rendered: &Email) -> Value {
    if let NotificationContent::Other(NotificationSubject::FileOfSpace(message)) = content {
        return json!(message);
    }
    let Email { subject, text, .. } = rendered;
    // Slack would read `<!channel>` or `<URL|label>` in a file's name as markup.
    let escape = |text: &str| text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    let slack_text = format!("*{}*\n{}", escape(subject), escape(text));
    match format {
        WebhookFormat::Slack => json!({ "text": slack_text }),
        WebhookFormat::Json => {
            let mut body = match content {
                NotificationContent::Event(event, _) => json!(event),
                NotificationContent::Test(cluster) => json!({ "about": "test", "id": { "cluster": cluster } }),
                NotificationContent::Other(subject) => json!(subject),
            };
            if let NotificationContent::Other(NotificationSubject::Alert { alert, .. }) = content {
                // The stored form lacks the topic.
                body["id"]["alert"] = json!(alert);
            }
            body["text"] = slack_text.into();
            body
        }
        WebhookFormat::Teams => {
            let mut body = json!({});
            add_card(&mut body, rendered);
            body
        }
    }
}

/// Whether it is a workflow or a connector of Microsoft Teams. A workflow accepts any body, but shows only a card.
pub(super) fn is_teams(url: &Url) -> bool {
    let is_workflow = url.path().contains("/workflows/") && url.path().contains("/triggers/");
    is_workflow || url.domain().is_some_and(|host| host.ends_with(".webhook.office.com"))
}

pub(super) fn add_card(message: &mut Value, Email { subject, text, link }: &Email) {
    // Unlike a TextBlock, a TextRun is not read as Markdown.
    let paragraph = |text: &str, weight: &str| json!({ "type": "RichTextBlock", "inlines": [{ "type": "TextRun", "text": text, "weight": weight }] });
    let lines = text.lines().filter(|line| !line.is_empty()).map(|line| paragraph(line, "Default"));
    let body: Vec<_> = [paragraph(subject, "Bolder")].into_iter().chain(lines).collect();
    let mut card = json!({ "type": "AdaptiveCard", "version": "1.2", "body": body });
    if let Some(url) = link {
        card["actions"] = json!([{ "type": "Action.OpenUrl", "title": "Open", "url": url }]);
    }
    message["type"] = "message".into();
    message["attachments"] = json!([{ "contentType": "application/vnd.microsoft.card.adaptive", "content": card }]);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_cannot_mention_a_slack_channel() {
        let content = NotificationContent::Other(NotificationSubject::Run("r-1".parse().unwrap()));
        let email = Email { link: None, subject: "<!channel>".to_owned(), text: "H&E".to_owned() };
        for format in [WebhookFormat::Slack, WebhookFormat::Json] {
            assert_eq!(body(format, &content, &email)["text"], "*&lt;!channel&gt;*\nH&amp;E");
        }
    }
}
