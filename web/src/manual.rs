//! Serves the pages of `docs/` as HTML, so that the manual matches the running version and needs no internet access.

use super::PAGE_HEADERS;
use axum::{Router, http::header::CONTENT_TYPE, response::Html, routing::get};
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd, html::push_html};
use std::borrow::Cow;

const ROOT: &str = "/docs/manual/";

macro_rules! pages {
    ($($path:literal,)*) => { &[$(($path, include_str!(concat!("../../docs/", $path)))),*] };
}

/// The path and the Markdown of each page.
const PAGES: &[(&str, &str)] = pages![
    "README.md",
    "guide/README.md",
    "guide/application.md",
    "guide/colleagues.md",
    "guide/folder.md",
    "guide/recover.md",
    "guide/scanner.md",
    "guide/servers.md",
    "guide/study.md",
    "reference/README.md",
    "reference/access.md",
    "reference/admission.md",
    "reference/alerts.md",
    "reference/analyses.md",
    "reference/annotations.md",
    "reference/api.md",
    "reference/archives.md",
    "reference/arrivals.md",
    "reference/attributes.md",
    "reference/audit.md",
    "reference/calibration.md",
    "reference/cases.md",
    "reference/changes.md",
    "reference/checks.md",
    "reference/classifier.md",
    "reference/commands.md",
    "reference/concepts.md",
    "reference/configuration.md",
    "reference/console.md",
    "reference/deleting.md",
    "reference/dicom.md",
    "reference/dicomweb.md",
    "reference/erasing.md",
    "reference/events/certificate.md",
    "reference/events/disk-full.md",
    "reference/events/majority-lost.md",
    "reference/events/new-hardware.md",
    "reference/events/restore.md",
    "reference/events/secret.md",
    "reference/events/server-dead.md",
    "reference/events/stolen-node.md",
    "reference/events/upgrade.md",
    "reference/features.md",
    "reference/folders.md",
    "reference/glossary.md",
    "reference/images.md",
    "reference/information-systems.md",
    "reference/install.md",
    "reference/intake.md",
    "reference/limits.md",
    "reference/logins.md",
    "reference/tickets.md",
    "reference/metrics.md",
    "reference/moving/envinorma.md",
    "reference/moving/goup.md",
    "reference/moving/hsdemo.md",
    "reference/moving/pirus.md",
    "reference/moving/regovar.md",
    "reference/network-faults.md",
    "reference/networks.md",
    "reference/nodes.md",
    "reference/operations.md",
    "reference/people.md",
    "reference/performance.md",
    "reference/pipelines.md",
    "reference/placement.md",
    "reference/problems.md",
    "reference/proxies.md",
    "reference/python.md",
    "reference/reading.md",
    "reference/recovery.md",
    "reference/redaction.md",
    "reference/replication.md",
    "reference/resources.md",
    "reference/retention.md",
    "reference/s3.md",
    "reference/scaling.md",
    "reference/scripts.md",
    "reference/selections.md",
    "reference/serve.md",
    "reference/settings.md",
    "reference/shares.md",
    "reference/slide-list.md",
    "reference/sources.md",
    "reference/spaces.md",
    "reference/standby.md",
    "reference/stored.md",
    "reference/swift.md",
    "reference/tables.md",
    "reference/tes.md",
    "reference/tls.md",
    "reference/tutorial.md",
    "reference/unknown-files.md",
    "reference/uploads.md",
    "reference/viewer.md",
    "reference/zarr.md",
];

const INDEX: &str = PAGES[0].1;

/// These lie beside the manual's folder, in the source and on the server.
const BESIDE: [(&str, &str); 2] =
    [("CHANGELOG.md", include_str!("../../CHANGELOG.md")), ("SECURITY.md", include_str!("../../SECURITY.md"))];

macro_rules! pictures {
    ($($name:literal),*) => { &[$(($name, include_bytes!(concat!("../../docs/pictures/", $name)))),*] };
}

const PICTURES: &[(&str, &[u8])] = pictures![
    "annotation.jpg",
    "case.jpg",
    "cells.jpg",
    "overview.jpg",
    "slide-list.jpg",
    "viewer.jpg",
    "worklist.jpg"
];

pub(super) fn routes(base_path: &str) -> Router {
    let route = |path: &'static str, markdown: Cow<'static, str>| {
        let navigation = navigation(base_path, path);
        get(move || async move { (PAGE_HEADERS, render(path, &markdown, &navigation)) })
    };
    let mut router = Router::new().route(ROOT, route("", INDEX.into()));
    for (name, markdown) in BESIDE {
        let page = route("", markdown.replace("](docs/", "](manual/").into());
        router = router.route(&format!("/docs/{name}"), page);
    }
    let mut router = PICTURES.iter().fold(router, |router, &(name, bytes)| {
        router.route(
            &format!("{ROOT}pictures/{name}"),
            get(move || async move { ([(CONTENT_TYPE, "image/jpeg")], bytes) }),
        )
    });
    for &(path, markdown) in PAGES {
        router = router.route(&format!("{ROOT}{path}"), route(path, markdown.into()));
    }
    router
}

/// Links to the two parts of the manual, and marks the one that has the page.
fn navigation(base_path: &str, path: &str) -> String {
    let mut links = vec![format!("<a href=\"{base_path}/\">Slides</a>")];
    for (folder, name) in [("guide/", "Guide"), ("reference/", "Reference")] {
        let mark = if path.starts_with(folder) { " aria-current=\"true\"" } else { "" };
        links.push(format!("<a href=\"{base_path}{ROOT}{folder}README.md\"{mark}>{name}</a>"));
    }
    links.push(format!("<a href=\"{base_path}/docs\">API</a>"));
    links.join(" · ")
}

fn title(markdown: &str) -> &str {
    markdown.lines().next().unwrap_or_default().trim_start_matches("# ")
}

fn render(path: &str, markdown: &str, navigation: &str) -> Html<String> {
    let outside = "../".repeat(path.split('/').count());
    let mut is_served = true;
    let events =
        Parser::new_ext(markdown, Options::ENABLE_TABLES).into_offset_iter().filter_map(|(mut event, range)| {
            match &mut event {
                Event::Start(Tag::Heading { id, .. }) => *id = Some(anchor(&markdown[range]).into()),
                // A link to another file of the source tree becomes plain text.
                Event::Start(Tag::Link { dest_url, .. }) => {
                    is_served =
                        dest_url.strip_prefix(&outside).is_none_or(|file| BESIDE.iter().any(|(name, _)| *name == file));
                    return is_served.then_some(event);
                }
                Event::End(TagEnd::Link) => return is_served.then_some(event),
                _ => {}
            }
            Some(event)
        });
    let mut html = format!(
        "<!doctype html><html lang=\"en\"><meta name=\"viewport\" content=\"width=device-width\">\
         <title>Microtome: {}</title><style>{}</style><nav>{navigation}</nav>",
        title(markdown),
        include_str!("manual.css"),
    );
    push_html(&mut html, events);
    Html(html)
}

/// Returns the anchor that GitHub gives to a heading, which the links in the pages use.
fn anchor(heading: &str) -> String {
    let words = heading.replace(|c: char| !c.is_alphanumeric() && !" -_".contains(c), "");
    words.trim().to_lowercase().replace(' ', "-")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page(path: &str) -> Option<&'static str> {
        PAGES.iter().find(|(known, _)| *known == path).map(|(_, markdown)| *markdown)
    }

    /// Follows a relative link as a browser does.
    fn resolve(path: &str, link: &str) -> String {
        let mut parts: Vec<_> = path.split('/').collect();
        parts.pop();
        for part in link.split('/') {
            if part == ".." {
                parts.pop();
            } else {
                parts.push(part);
            }
        }
        parts.join("/")
    }

    #[test]
    fn the_index_of_its_part_lists_every_page_and_every_picture_is_served() {
        for (path, markdown) in &PAGES[1..] {
            let (part, name) = path.split_once('/').unwrap();
            let index = page(&format!("{part}/README.md")).unwrap();
            assert!(name == "README.md" || index.contains(&format!("]({name})")), "add {path} to its index");
            for rest in markdown.split("](../pictures/").skip(1) {
                assert!(PICTURES.iter().any(|(name, _)| rest.starts_with(name)), "{path}: {rest:.20}");
            }
        }
    }

    #[test]
    fn every_link_leads_to_a_served_page_and_heading() {
        for (path, markdown) in PAGES {
            let Html(html) = render(path, markdown, "");
            let links = html.split("href=\"").skip(1).filter_map(|rest| rest.split('"').next());
            for link in links.filter(|link| {
                !link.starts_with('/') && !link.contains(':') && !BESIDE.iter().any(|(name, _)| link.ends_with(name))
            }) {
                let (file, heading) = link.split_once('#').unwrap_or((link, ""));
                let target = if file.is_empty() { (*path).to_owned() } else { resolve(path, file) };
                let text = page(&target).unwrap_or_else(|| panic!("{path}: {link}"));
                let has_heading =
                    heading.is_empty() || render(&target, text, "").0.contains(&format!("id=\"{heading}\""));
                assert!(has_heading, "{path}: {link}");
            }
        }
    }
}
