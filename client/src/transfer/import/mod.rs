//! Copies files from other systems. Repeating an import resumes it and skips files already stored.

mod checksum;
mod remote;
mod remote_file;
#[doc(hidden)]
pub mod s3;
mod swift;
pub(crate) mod tusd;
mod urls;

use super::{
    context::Context,
    failure::WrongUsage,
    keys_from_file_names::clean_key,
    put::{
        FolderOptions, FolderUpload, StorageOptions, TransferReport,
        concurrent_uploads::{ItemContent, SourceEntry, Transfer, TransferItem},
        store_folder,
    },
};
use anyhow::Context as _;
use futures_util::{Stream, StreamExt as _, TryStreamExt as _, stream};
use remote::RemoteServer;
use remote_file::RemoteFile;
use reqwest::Url;
use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

const MARKERS: &str = "folder markers";

/// The kinds of local sources.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SourceKind {
    /// A folder of plain files
    Folder,
    /// A tusd or goup folder: ID or ID.bin next to ID.info
    Tusd,
    /// A text file with one URL per line
    List,
}

/// What to import, and where to. Credentials for S3 and Swift come from their usual environment variables.
#[derive(Debug, Clone, Default)]
pub struct ImportOptions {
    /// A folder, a list of URLs, or an `http(s)`, `s3` or `swift` URL.
    pub source: PathBuf,
    /// The target. Files from goup default to their original space.
    pub space: Option<String>,
    /// Prefix of the keys.
    pub key: Option<String>,
    /// The S3 server, if it is not Amazon's.
    pub endpoint: Option<Url>,
    /// The kind of a local source. It is detected by default.
    pub kind: Option<SourceKind>,
    /// Replication, expiry and placement.
    pub store: StorageOptions,
    /// How files are found and sent.
    pub folder: FolderOptions,
}

/// Imports all files of the source.
pub async fn run(context: &Context, options: ImportOptions) -> anyhow::Result<TransferReport> {
    Ok(match options.source.to_str() {
        Some(source) if source.starts_with("s3://") => {
            let bucket = s3::Bucket::open(source, options.endpoint.as_ref())?;
            let (server, prefix) = (Arc::new(bucket.server), bucket.prefix);
            let pages = || s3::list(Arc::clone(&server), prefix.clone());
            Box::pin(import_store(context, &options, Arc::clone(&server) as _, pages, &prefix)).await?
        }
        Some(source) if source.starts_with("swift") && source.contains("://") => {
            let container = swift::Container::open(source).await?;
            let (server, prefix) = (Arc::new(container.server), container.prefix);
            let pages = || swift::list(Arc::clone(&server), prefix.clone());
            Box::pin(import_store(context, &options, Arc::clone(&server) as _, pages, &prefix)).await?
        }
        Some(source) if source.starts_with("http://") || source.starts_with("https://") => {
            let lines = vec![urls::parse(source)];
            Box::pin(urls::import(context, &options, lines)).await?
        }
        Some(source) if source.contains("://") => {
            let message = format!("unsupported source '{source}': see 'microtome help materials import'");
            return Err(WrongUsage(message).into());
        }
        _ => Box::pin(import_path(context, &options)).await?,
    })
}

async fn import_path(context: &Context, options: &ImportOptions) -> anyhow::Result<TransferReport> {
    let path = options.source.as_path();
    let display_path = path.display().to_string();
    let is_folder = path.metadata().with_context(|| display_path.clone())?.is_dir();
    let kind = match options.kind {
        Some(kind) => kind,
        None if !is_folder => SourceKind::List,
        None if tusd::is_tusd_folder(path) => SourceKind::Tusd,
        None => SourceKind::Folder,
    };
    if is_folder != (kind != SourceKind::List) {
        let message = if is_folder { "a folder, but a list must be a file" } else { "a file, not a folder" };
        return Err(WrongUsage(format!("{display_path} is {message}")).into());
    }
    match kind {
        SourceKind::List => {
            let lines = urls::read(path)?;
            urls::import(context, options, lines).await
        }
        SourceKind::Tusd => {
            context.note(&format!(
                "importing {display_path} as a tusd folder (use --as folder to import it as plain files)"
            ));
            tusd::import(context, options).await
        }
        SourceKind::Folder => {
            let folder = FolderUpload {
                path,
                space: options.space.as_deref(),
                key: options.key.as_deref(),
                store: &options.store,
                options: &options.folder,
                wait: false,
            };
            store_folder(context, &folder).await
        }
    }
}

/// An entry of an object store's listing.
#[derive(Debug, Clone, PartialEq, Eq)]
struct ListedObject {
    key: String,
    size: u64,
    /// The ETag without its quotes.
    version: String,
    /// Whether this is an empty placeholder for a folder.
    is_marker: bool,
}

impl ImportOptions {
    fn space(&self) -> Result<Arc<str>, WrongUsage> {
        let missing = || WrongUsage("specify the target space with --space NAME".to_owned());
        self.space.as_deref().map(Arc::from).ok_or_else(missing)
    }

    /// Maps a source key to its target key.
    fn key_of(&self, key: &str) -> Result<String, String> {
        let prefix = self.key.as_deref().unwrap_or_default();
        let slash = if prefix.is_empty() || prefix.ends_with('/') { "" } else { "/" };
        clean_key(&format!("{prefix}{slash}{key}"))
    }
}

/// Imports the objects of an object store, keeping their keys. The listing is read twice: once for the files and once
/// for the progress totals.
async fn import_store<S: Stream<Item = anyhow::Result<Vec<ListedObject>>>>(
    context: &Context,
    options: &ImportOptions,
    server: Arc<dyn RemoteServer>,
    pages: impl Fn() -> S,
    prefix: &str,
) -> anyhow::Result<TransferReport> {
    let space = options.space()?;
    let source = options.source.display().to_string();
    let mut transfer = Transfer::new(context, &options.store, &source, &source).with_options(&options.folder);
    // The prefix may end in the middle of a name, and target keys are normalised, so list its whole folder.
    let folder = prefix.rsplit_once('/').map(|(folder, _)| folder).unwrap_or_default();
    let listed = options.key_of(folder).unwrap_or_default();
    transfer.compare_keys(&space, &listed).await?;
    let objects = pages().map_ok(|page| stream::iter(page.into_iter().map(anyhow::Ok))).try_flatten();
    let files = objects.map_ok(|object| {
        if object.is_marker {
            return SourceEntry::Skipped(MARKERS);
        }
        let label = object.key.clone();
        let found = options.key_of(&object.key).map_err(anyhow::Error::msg).and_then(|key| {
            let file = RemoteFile::new(Arc::clone(&server), server.address(&object.key)?, Some(object.version));
            let content = ItemContent::Remote(Box::new(file));
            let space = Some(Arc::clone(&space));
            Ok(TransferItem {
                label: label.clone(),
                space,
                key: Some(key),
                size: object.size,
                content,
                attributes: None,
            })
        });
        found.map_or_else(|error| SourceEntry::Failed(label, error), SourceEntry::File)
    });
    let counting = async {
        let mut pages = std::pin::pin!(pages());
        let (mut files, mut bytes) = (0, 0);
        while let Some(Ok(page)) = pages.next().await {
            let objects = page.iter().filter(|object| !object.is_marker);
            files += objects.clone().count();
            bytes += objects.map(|object| object.size).sum::<u64>();
        }
        transfer.expect(files, bytes);
        std::future::pending::<()>().await;
    };
    tokio::select! {
        report = transfer.run(files) => report,
        () = counting => anyhow::bail!("the list of {source} did not end"),
    }
}

/// Splits a source URL into its bucket and prefix.
fn split_bucket<'a>(source: &'a str, scheme: &str, example: &str) -> Result<(&'a str, &'a str), WrongUsage> {
    let rest = source.strip_prefix(scheme).unwrap_or_default();
    let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
    if bucket.is_empty() {
        return Err(WrongUsage(format!("'{source}' has no bucket: expected {example}")));
    }
    Ok((bucket, prefix))
}

/// Percent-encodes a URL path as object stores and their signatures require.
pub(crate) fn encode_path(path: &str) -> String {
    path.split('/').map(encode).collect::<Vec<_>>().join("/")
}

/// Percent-encodes a path segment or query value according to RFC 3986.
fn encode(text: &str) -> String {
    const SET: &percent_encoding::AsciiSet =
        &percent_encoding::NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');
    percent_encoding::utf8_percent_encode(text, SET).to_string()
}

/// Appends `path` to a URL that has no query.
fn join(base: &Url, path: &str) -> anyhow::Result<Url> {
    let base = base.as_str().trim_end_matches('/');
    Url::parse(&format!("{base}/{path}")).with_context(|| format!("{base}/{path} is not a valid URL"))
}

/// Reads and decodes a text file.
fn read_text(path: &Path) -> anyhow::Result<String> {
    let bytes = std::fs::read(path).with_context(|| format!("cannot read {}", path.display()))?;
    microtome_proto::text::decode(bytes).with_context(|| path.display().to_string())
}
