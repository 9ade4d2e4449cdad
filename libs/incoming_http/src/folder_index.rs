//! The index page of a shared folder, in the form that rclone, fsspec and GDAL all parse: a title that begins with
//! "Index of", one relative link for each entry, and no other URL.

use axum::{
    http::{HeaderValue, StatusCode, Uri, header},
    response::{Html, IntoResponse as _, Response},
};
use microtome_proto::text::percent_encoded;
use std::collections::BTreeSet;

/// Responds with the index of the folder `path`. The names of folders end with a slash. If `uri` does not, the response
/// is a redirect, because the links are relative. `left_out` is the number of files that the link does not give out.
pub fn respond(uri: &Uri, path: &str, names: &BTreeSet<String>, left_out: u64) -> Response {
    if !uri.path().ends_with('/') {
        return (StatusCode::MOVED_PERMANENTLY, [(header::LOCATION, format!("{}/", uri.path()))]).into_response();
    }
    let link = |name: &String| {
        let (bare, slash) = name.strip_suffix('/').map_or((&**name, ""), |bare| (bare, "/"));
        // fsspec matches patterns such as `*.svs` against the link as it is written.
        let href = percent_encoded(bare).replace("%2E", ".");
        format!("<li><a href=\"{href}{slash}\">{}</a></li>\n", escaped(name))
    };
    let (title, links) = (format!("Index of /{}", escaped(path)), names.iter().map(link).collect::<String>());
    let remark = match left_out {
        0 => String::new(),
        1 => "<p>This link leaves out 1 file.</p>\n".to_owned(),
        count => format!("<p>This link leaves out {count} files.</p>\n"),
    };
    let page = format!(
        "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n<title>{title}</title>\n<h1>{title}</h1>\n\
         <ul>\n{links}</ul>\n{remark}</html>\n"
    );
    let headers = [
        (header::CACHE_CONTROL, "no-store"),
        (header::CONTENT_SECURITY_POLICY, "default-src 'none'"),
        (header::REFERRER_POLICY, "no-referrer"),
    ];
    (headers.map(|(name, value)| (name, HeaderValue::from_static(value))), Html(page)).into_response()
}

/// Also escapes colons, so that fsspec does not take a name for a URL.
fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('"', "&quot;").replace('=', "&#61;").replace(':', "&#58;")
}
