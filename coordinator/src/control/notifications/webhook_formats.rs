//! The request bodies of webhooks.

use super::{NotificationContent, email_templates::Email};
use crate::WebhookFormat;
use serde_json::{Value, json};

pub(super) fn body(format: WebhookFormat, content: &NotificationContent, Email { subject, text }: &Email) -> Value {
    // Slack would read `<!channel>` or `<URL|label>` in a file's name as markup.
    let escape = |text: &str| text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    let slack_text = format!("*{}*\n{}", escape(subject), escape(text));
    match format {
        WebhookFormat::Slack => json!({ "text": slack_text }),
        WebhookFormat::Json => {
            let mut body = match content {
                NotificationContent::Event(event) => json!(event),
                NotificationContent::Other(subject) => json!(subject),
            };
            body["text"] = slack_text.into();
            body
        }
        WebhookFormat::Teams => {
            // Unlike a TextBlock, a TextRun is not read as Markdown.
            let paragraph = |text: &str, weight: &str| json!({ "type": "RichTextBlock", "inlines": [{ "type": "TextRun", "text": text, "weight": weight }] });
            let lines = text.lines().filter(|line| !line.is_empty()).map(|line| paragraph(line, "Default"));
            let body: Vec<_> = [paragraph(subject, "Bolder")].into_iter().chain(lines).collect();
            json!({
                "type": "message",
                "attachments": [{
                    "contentType": "application/vnd.microsoft.card.adaptive",
                    "content": { "type": "AdaptiveCard", "version": "1.2", "body": body },
                }],
            })
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::notifications::NotificationSubject;

    #[test]
    fn a_name_cannot_mention_a_slack_channel() {
        let content = NotificationContent::Other(NotificationSubject::Run("r-1".parse().unwrap()));
        let email = Email { subject: "<!channel>".to_owned(), text: "H&E".to_owned() };
        for format in [WebhookFormat::Slack, WebhookFormat::Json] {
            assert_eq!(body(format, &content, &email)["text"], "*&lt;!channel&gt;*\nH&amp;E");
        }
    }
}
