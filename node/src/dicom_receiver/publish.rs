//! Uploads a series from the inbox as one slide, together with the instances that have arrived earlier.

use super::{
    inbox::{Destination, Inbox, WaitingSeries, instances_in},
    instance_names::{Scan, is_among},
    stored_slides::stored_slides,
};
use crate::{
    pixels::{BlockingReader, hash_range},
    replicas::{confirmation::until_stored, store::ReplicaStore},
    spawn_helpers::blocking,
};
use anyhow::{Context as _, anyhow, ensure};
use futures_util::{StreamExt as _, stream::FuturesUnordered};
use microtome_client::{ClientError, Source};
use microtome_proto::{
    Code,
    arrival::ArrivedFile,
    material::{CreateMaterial, Material, MaterialState},
    media_type,
    token::Transfer,
};
use microtome_slide::{FileSource, ReadAt, Slide, SlideArchive, SlideError, ZipOfFiles};
use std::{
    collections::{BTreeMap, HashSet},
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(250);
const CONCURRENT_UPLOADS: usize = 2;
/// After this, a series that does not open is stored as it is, so that it has replicas.
const INCOMPLETE_WAIT: Duration = Duration::from_secs(3600);
const RETRY_PAUSE_MIN: Duration = Duration::from_secs(2);
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(1800);
const CLEANING_INTERVAL: Duration = Duration::from_secs(86_400);

type Files = BTreeMap<String, Arc<dyn ReadAt>>;

/// Runs until the node stops.
pub(crate) async fn publish_settled(inbox: Arc<Inbox>) {
    let (mut uploads, mut busy) = (FuturesUnordered::new(), HashSet::new());
    let mut cleaning = tokio::time::interval(CLEANING_INTERVAL);
    while !inbox.config.senders.is_empty() || !inbox.waiting.lock().is_empty() {
        if let Some((folder, series)) = next_due(&inbox, &busy).filter(|_| busy.len() < CONCURRENT_UPLOADS) {
            busy.insert(folder.clone());
            uploads.push(Box::pin(attempt(&inbox, folder, series)));
        }
        tokio::select! {
            Some(folder) = uploads.next() => drop(busy.remove(&folder)),
            _ = cleaning.tick() => {
                let inbox = Arc::clone(&inbox);
                tokio::task::spawn_blocking(move || inbox.remove_old_receipts());
            }
            () = tokio::time::sleep(POLL_INTERVAL) => {}
            () = inbox.store.stop.cancelled() => return,
        }
    }
}

fn next_due(inbox: &Inbox, busy: &HashSet<PathBuf>) -> Option<(PathBuf, WaitingSeries)> {
    let (arriving, now): (HashSet<_>, _) = (inbox.arriving.lock().values().cloned().collect(), Instant::now());
    let waiting = inbox.waiting.lock();
    let due = waiting.iter().filter(|(folder, series)| {
        series.due_at <= now && !busy.contains(*folder) && !arriving.contains(&series.destination.series)
    });
    due.min_by_key(|(_, series)| series.due_at).map(|(folder, series)| (folder.clone(), series.clone()))
}

async fn attempt(inbox: &Arc<Inbox>, folder: PathBuf, series: WaitingSeries) -> PathBuf {
    let waited = series.changed_at.elapsed();
    if let Err(error) = Box::pin(publish(inbox, &folder, &series.destination, waited)).await {
        let error = name_missing_sender(error);
        let Destination { series: uid, sender, .. } = &series.destination;
        tracing::warn!(series = uid, sender, error = format!("{error:#}"), "cannot store a DICOM series; will retry");
        if let Some(current) =
            inbox.waiting.lock().get_mut(&folder).filter(|current| current.changed_at == series.changed_at)
        {
            current.fault = Some(format!("Series {uid} from {sender} waits in {}: {error:#}", folder.display()));
            current.due_at = Instant::now() + (waited / 4).clamp(RETRY_PAUSE_MIN, RETRY_PAUSE_MAX);
        }
    }
    folder
}

/// The coordinator's own advice is meant for users.
fn name_missing_sender(error: anyhow::Error) -> anyhow::Error {
    match error.downcast_ref() {
        Some(ClientError::Problem(problem)) if problem.code == Code::Forbidden => anyhow!(
            "{}. If the coordinators lack its [[dicom.senders]] entry, add it, and restart them and then this node",
            problem.detail
        ),
        _ => error,
    }
}

/// Returns the names of the waiting instances in the order of their arrival. Blocks.
fn waiting_in(folder: &Path) -> io::Result<Vec<String>> {
    let mut found = Vec::new();
    for path in instances_in(folder)? {
        found.push((path.metadata()?.modified()?, path.file_name().unwrap_or_default().to_string_lossy().into_owned()));
    }
    found.sort();
    Ok(found.into_iter().map(|(_, name)| name).collect())
}

/// Stores the instances of one scan. Those of a further scan stay for the next call.
async fn publish(inbox: &Arc<Inbox>, folder: &Path, to: &Destination, waited: Duration) -> anyhow::Result<()> {
    let client = &inbox.store.client;
    let owned = folder.to_owned();
    let waiting = blocking(move || waiting_in(&owned)).await?;
    let mut stored = stored_slides(&inbox.store, to).await?;
    let (repeats, mut new): (Vec<_>, Vec<_>) =
        waiting.into_iter().partition(|name| stored.iter().any(|slide| is_among(name, &slide.files)));
    let mut scan = Scan::default();
    new.truncate(new.iter().take_while(|name| scan.admit(name)).count());
    let paths: Vec<_> = repeats.iter().chain(&new).map(|name| folder.join(name)).collect();
    let owned = folder.to_owned();
    let open = move |name: String| Ok((name.clone(), Arc::new(FileSource::open(owned.join(name))?) as _));
    let mut files: Files = blocking(move || new.into_iter().map(open).collect()).await?;
    if !files.is_empty() {
        let next_key = format!("{}{}.zip", to.key_prefix, stored.last().map_or(0, |last| u64::from(last.number)) + 1);
        let earlier =
            stored.pop().filter(|last| last.files.iter().all(|name| scan.admit(name))).map(|last| last.arrived);
        if let Some(slide) = &earlier
            && slide.is_present
        {
            files.extend(Box::pin(files_of(inbox, &client.material(&slide.material).await?)).await?);
        }
        let zip = || ZipOfFiles::new(files.clone().into_iter().collect());
        let source = Arc::new(zip().without_checksums());
        let opens = match blocking(move || Ok(Slide::open(source).map(drop))).await? {
            Err(error @ SlideError::Damaged(_)) if waited < INCOMPLETE_WAIT => return Err(error.into()),
            opened => opened.is_ok(),
        };
        let continued = match earlier {
            Some(lost) if !lost.is_present => {
                // Its node may return, or the sender may send the rest again.
                ensure!(
                    zip().len() >= lost.size || waited >= INCOMPLETE_WAIT,
                    "its slide {} cannot be read: start its node, or send the whole series again",
                    lost.material
                );
                if is_same(zip(), &lost).await? { Some(lost) } else { None }
            }
            Some(slide) if opens && slide.is_own => Some(slide),
            _ => None,
        };
        let key = continued.as_ref().map_or(next_key, |slide| slide.key.clone());
        Box::pin(upload(&inbox.store, to, key, continued, zip())).await?;
    }
    let (inbox, folder) = (Arc::clone(inbox), folder.to_owned());
    Ok(blocking(move || inbox.remove(&folder, &paths)).await?)
}

async fn is_same(zip: ZipOfFiles, stored: &ArrivedFile) -> io::Result<bool> {
    Ok(zip.len() == stored.size && blocking(move || hash_range(&zip, 0..zip.len())).await? == stored.blake3)
}

async fn files_of(inbox: &Inbox, material: &Material) -> anyhow::Result<Vec<(String, Arc<dyn ReadAt>)>> {
    let source: Arc<dyn ReadAt> = if let Some(blob) = inbox.store.blobs.get(&material.id) {
        Arc::new(BlockingReader(blob))
    } else {
        let path = inbox.partial_file(material.id.as_str());
        let space = &inbox.store.space;
        let _room = space.with_room(|| space.try_reserve(material.size)).await?;
        inbox.store.client_for(Transfer::Fetch, &material.id).await?.download(material, &path, &|_| {}).await?;
        // The file lasts while it is open.
        Arc::new(
            blocking(move || FileSource::open(&path).and_then(|file| std::fs::remove_file(path).map(|()| file)))
                .await?,
        )
    };
    Ok(blocking(move || Ok(SlideArchive::open(&*source).map(|archive| archive.open_files(&source)))).await??)
}

/// Fails if another node has stored a part of the series meanwhile, so that the next attempt includes it.
async fn upload(
    store: &ReplicaStore,
    to: &Destination,
    key: String,
    continued: Option<ArrivedFile>,
    zip: ZipOfFiles,
) -> anyhow::Result<()> {
    let client = &store.client;
    let request = CreateMaterial {
        name: to.name.clone(),
        size: zip.len(),
        media_type: Some(media_type::SLIDE_ZIP.to_owned()),
        space: Some(to.space.clone()),
        key: Some(key),
        continues: continued.as_ref().map(|slide| slide.material.clone()),
        ..CreateMaterial::default()
    };
    let replaced = continued.filter(|slide| !slide.has_left).map(|slide| slide.blake3);
    let material = client.create_material_for(&format!("DICOM {}", to.sender), &request, replaced.as_deref()).await?;
    if let Err(error) = store
        .client_for(Transfer::Send, &material.id)
        .await?
        .upload(&material, Arc::new(SeriesSource(zip)), &|_| {})
        .await
    {
        if client.material(&material.id).await.is_ok_and(|current| current.state == MaterialState::Receiving) {
            client.delete_material(&material.id).await?;
        }
        return Err(error.into());
    }
    // A node of version 0.9.0 may have answered before that.
    until_stored(store, &material.id).await.context("its upload is not confirmed")?;
    tracing::info!(material = %material.id, sender = to.sender, "stored a DICOM series");
    Ok(())
}

struct SeriesSource(ZipOfFiles);

impl Source for SeriesSource {
    fn name(&self) -> String {
        "the DICOM series".to_owned()
    }

    fn size(&self) -> u64 {
        self.0.len()
    }

    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        let len = self.size().saturating_sub(offset).min(buf.len() as u64) as usize;
        self.0.read_exact_at(&mut buf[..len], offset.min(self.size())).map(|()| len)
    }
}
