//! Imports single URLs and lists of URLs.

use super::{ImportOptions, read_text, remote::WebServer, remote_file::RemoteFile};
use crate::transfer::{
    context::Context,
    failure::WrongUsage,
    put::{
        TransferReport,
        concurrent_uploads::{ItemContent, SourceEntry, Transfer, TransferItem},
    },
};
use anyhow::anyhow;
use futures_util::stream;
use percent_encoding::percent_decode_str;
use reqwest::Url;
use std::{path::Path, sync::Arc};

/// A line of a list: its label for messages, and its URL and target key or a parse error.
pub(super) type ListLine = (String, Result<(Url, String), String>);

/// Reads a list, skipping empty lines and lines that start with `#`.
pub(super) fn read(path: &Path) -> anyhow::Result<Vec<ListLine>> {
    let lines: Vec<_> = read_text(path)?.lines().map(str::trim).filter(|line| !line.is_empty()).map(parse).collect();
    if !lines.is_empty() && lines.iter().all(|(_, parsed)| parsed.is_err()) {
        let path = path.display();
        let message = format!("{path} is not a list of URLs: expected one per line, such as https://HOST/PATH");
        return Err(WrongUsage(format!("{message}. To upload the file itself, use 'microtome put {path}'")).into());
    }
    Ok(lines.into_iter().filter(|(line, _)| !line.starts_with('#')).collect())
}

/// Parses a URL and an optional key, separated by whitespace. The key defaults to the URL's path.
pub(super) fn parse(line: &str) -> ListLine {
    let (address, key) = line.split_once([' ', '\t']).unwrap_or((line, ""));
    let parsed = match Url::parse(address) {
        Ok(url) if matches!(url.scheme(), "http" | "https") => {
            let path = percent_decode_str(url.path()).decode_utf8_lossy().into_owned();
            let key = if key.trim().is_empty() { path } else { key.trim().to_owned() };
            match key.trim_matches('/') {
                "" => Err("the URL has no path to use as a key: add a key after the URL".to_owned()),
                _ => Ok((url, key)),
            }
        }
        _ => Err("invalid URL: expected https://HOST/PATH".to_owned()),
    };
    // The query may contain a secret.
    (address.split('?').next().unwrap_or_default().to_owned(), parsed)
}

pub(super) async fn import(
    context: &Context,
    options: &ImportOptions,
    lines: Vec<ListLine>,
) -> anyhow::Result<TransferReport> {
    let space = options.space()?;
    let source = options.source.display().to_string();
    let name = source.split('?').next().unwrap_or_default().to_owned();
    let mut transfer = Transfer::new(context, &options.store, &source, &name).with_options(&options.folder);
    transfer.compare_keys(&space, options.key.as_deref().unwrap_or_default()).await?;
    let server = Arc::new(WebServer::new()?);
    let files = lines.into_iter().map(|(label, parsed)| {
        let found = parsed.and_then(|(url, key)| Ok((url, options.key_of(&key)?)));
        Ok(match found {
            Err(reason) => SourceEntry::Failed(label, anyhow!(reason)),
            Ok((url, key)) => {
                let content = ItemContent::Remote(Box::new(RemoteFile::new(Arc::clone(&server) as _, url, None)));
                SourceEntry::File(TransferItem {
                    label,
                    space: Some(Arc::clone(&space)),
                    key: Some(key),
                    size: 0,
                    content,
                    attributes: None,
                })
            }
        })
    });
    transfer.run(stream::iter(files)).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_has_an_address_and_maybe_a_key() {
        let key = |line: &str| parse(line).1.map(|(_, key)| key);
        assert_eq!(key("https://a.example/P/6/a%20b.pdf").unwrap(), "/P/6/a b.pdf");
        assert_eq!(key("https://a.example/get?id=7 \tdocuments/7.pdf").unwrap(), "documents/7.pdf");
        assert!(key("https://a.example/").unwrap_err().contains("key"));
        assert!(key("ftp://a.example/b").is_err() && key("notes").is_err());
        assert_eq!(parse("https://a.example/b?signature=secret").0, "https://a.example/b");
    }

    #[test]
    fn a_list_may_have_comments_but_must_contain_a_url() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("list.txt");
        std::fs::write(&path, "\u{feff}# documents\r\nhttps://a.example/b\r\n\r\nnonsense\r\n").unwrap();
        assert_eq!(read(&path).unwrap().iter().map(|(_, parsed)| parsed.is_ok()).collect::<Vec<_>>(), [true, false]);
        std::fs::write(&path, "some\nnotes\n").unwrap();
        assert!(read(&path).unwrap_err().to_string().contains("microtome put"));
    }
}
