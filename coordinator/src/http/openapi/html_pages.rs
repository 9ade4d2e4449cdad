//! Renders the API description as self-contained HTML pages.

use super::{
    document::{by_status, document},
    route_declaration::{ApiTag, Operation, ParameterLocation},
    schema_html::{self, escaped, inline_html, kind, plain},
};
use microtome_proto::Code;
use serde_json::Value;
use std::fmt::{self, Write as _};

/// A minimal style sheet in the console's colours.
const STYLE: &str = include_str!("page.css");

/// `/docs`.
pub(super) fn operations(tags: &[ApiTag]) -> String {
    let document = document(tags, true);
    let schemas = document["components"]["schemas"].as_object();
    page("Microtome: the API", |out| {
        let (version, count) = (env!("CARGO_PKG_VERSION"), tags.iter().map(|tag| tag.operations.len()).sum());
        let count: usize = count;
        write!(
            out,
            "<h1>The API of Microtome {version}</h1><p>{count} operations, also available as <a \
             href=\"openapi.json\">openapi.json</a>. Any coordinator or node handles a request, passes it on, or redirects \
             (307) to a server that can. Errors are <a href=\"docs/problems\">problems with a code</a>, a cause and \
             a solution. If authentication is on, send a token as <code>Authorization: Bearer …</code>, as \
             <code>?token=…</code>, or, for reads, in the cookie <code>microtome_token</code>. \
             Everything else is in <a href=\"docs/manual/\">the manual</a>.</p><nav>"
        )?;
        for tag in tags {
            write!(out, "<a href=\"#{}\">{}</a>", anchor(tag.name), escaped(tag.name))?;
        }
        out.write_str("<a href=\"#forms\">Schemas</a></nav>")?;
        for tag in tags {
            let (anchor, name, text) = (anchor(tag.name), escaped(tag.name), escaped(tag.text));
            write!(out, "<h2 id=\"{anchor}\">{name}</h2><p class=\"muted\">{text}</p>")?;
            for operation in &tag.operations {
                render_operation(out, operation, &document["paths"][operation.path][operation.method])?;
            }
        }
        out.write_str("<h2 id=\"forms\">Schemas</h2><p class=\"muted\">Types used in requests and responses.</p>")?;
        schemas.map_or(Ok(()), |schemas| schema_html::render(out, schemas))
    })
}

/// `/docs/problems`.
pub(super) fn problems() -> String {
    page("Microtome: problems", |out| {
        out.write_str(
            "<h1>Problems</h1><p>Each error is <code>application/problem+json</code> (RFC 9457). Its <code>code</code> \
             never changes its meaning; <code>detail</code> says what happened, to what, and why. \
             <a href=\"../docs\">The operations</a> list the codes that they can return.</p><nav>",
        )?;
        for code in Code::ALL {
            write!(out, "<a href=\"#{code}\"><code>{code}</code></a>")?;
        }
        out.write_str("</nav>")?;
        for code in Code::ALL {
            let (status, title) = (code.status(), escaped(code.title()));
            write!(
                out,
                "<section class=\"entry\" id=\"{code}\"><code>{code}</code> <span class=\"muted\">{status}</span> \
                 <strong>{title}</strong><dl><dt>Cause</dt><dd>{}</dd><dt>Solution</dt><dd>{}</dd></dl></section>",
                inline_html(code.cause()),
                inline_html(code.way_out()),
            )?;
        }
        Ok(())
    })
}

fn page(title: &str, fill: impl FnOnce(&mut String) -> fmt::Result) -> String {
    let mut out = format!(
        "<!doctype html><html lang=\"en\"><head><meta charset=\"utf-8\"><meta name=\"viewport\" \
         content=\"width=device-width\"><title>{title}</title><style>{STYLE}</style></head><body>"
    );
    // Writing to a `String` cannot fail.
    let _ = fill(&mut out);
    out.push_str("</body></html>\n");
    out
}

/// Renders an operation. `spec` is its entry in the OpenAPI document.
fn render_operation(out: &mut String, operation: &Operation, spec: &Value) -> fmt::Result {
    let Operation { method, path, id, summary, text, .. } = operation;
    let (path, summary) = (escaped(path), escaped(summary));
    write!(
        out,
        "<details id=\"{id}\"><summary><span class=\"method\">{}</span> <code>{path}</code><span \
         class=\"muted\">{summary}</span></summary>",
        method.to_uppercase()
    )?;
    if !text.is_empty() {
        write!(out, "<p>{}</p>", inline_html(text))?;
    }
    if !operation.parameters.is_empty() {
        out.write_str("<table><tr><th>Parameter</th><th>In</th><th>Type</th><th></th></tr>")?;
        for (at, parameter) in operation.parameters.iter().enumerate() {
            let optional = if parameter.is_required { "" } else { " <span class=\"muted\">(optional)</span>" };
            write!(
                out,
                "<tr><td><code>{}</code></td><td>{}</td><td>{}</td><td>{}{optional}</td></tr>",
                escaped(&parameter.name),
                parameter.location.name(),
                kind(&spec["parameters"][at]["schema"]),
                inline_html(&parameter.text)
            )?;
        }
        out.write_str("</table>")?;
    }
    if let Some(body) = &operation.body {
        let schema = kind(&spec["requestBody"]["content"][body.media_type]["schema"]);
        let optional = if body.is_required { "" } else { " <span class=\"muted\">(optional)</span>" };
        write!(out, "<p>Body: {schema} <span class=\"muted\">{}</span>{optional}</p>", body.media_type)?;
    }
    out.write_str("<table><tr><th>Status</th><th>Response</th></tr>")?;
    for response in &operation.responses {
        let media_types = response.media_types.join(", ");
        let (status, text) = (response.status, inline_html(response.text));
        let content = spec["responses"][status.to_string()]["content"].as_object();
        let schema = content.and_then(|content| content.values().next()?.get("schema")).map(kind).unwrap_or_default();
        write!(out, "<tr><td>{status}</td><td>{text} {schema} <span class=\"muted\">{media_types}</span></td></tr>")?;
    }
    for (status, codes) in by_status(&operation.codes, true) {
        let links: Vec<_> = codes.iter().map(|code| format!("<a href=\"docs/problems#{code}\">{code}</a>")).collect();
        write!(out, "<tr><td>{status}</td><td>{}</td></tr>", links.join(", "))?;
    }
    write!(out, "</table><pre>{}</pre></details>", escaped(&curl(operation)))
}

/// Builds an example `curl` command.
fn curl(operation: &Operation) -> String {
    let (mut path, mut query, mut rest) = (operation.path.to_owned(), String::new(), String::new());
    for parameter in &operation.parameters {
        let Some(example) = parameter.example.as_ref().map(plain) else { continue };
        match parameter.location {
            ParameterLocation::Path => path = path.replace(&format!("{{{}}}", parameter.name), &example),
            ParameterLocation::Query => {
                let _ = write!(query, "{}{}={example}", if query.is_empty() { '?' } else { '&' }, parameter.name);
            }
            ParameterLocation::Header => {
                let _ = write!(rest, " \\\n  -H '{}: {example}'", parameter.name);
            }
        }
    }
    if let Some(body) = operation.body.as_ref().filter(|body| body.is_required || body.example.is_some()) {
        let sent = body.example.as_ref().map_or_else(|| "@part".to_owned(), Value::to_string);
        let flag = if body.example.is_some() { "-d" } else { "--data-binary" };
        let _ = write!(rest, " \\\n  -H 'Content-Type: {}' {flag} '{sent}'", body.media_type);
    }
    let method = match operation.method {
        "get" => String::new(),
        "head" => " --head".to_owned(),
        other => format!(" -X {}", other.to_uppercase()),
    };
    format!("curl -L{method} 'http://127.0.0.1:7400{path}{query}'{rest}")
}

fn anchor(name: &str) -> String {
    name.to_lowercase().replace(' ', "-")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_html_escaped() {
        assert_eq!(inline_html("`a<b` & \"c\""), "<code>a&lt;b</code> &amp; &quot;c&quot;");
        assert_eq!(inline_html("an `open end"), "an <code>open end</code>");
    }
}
