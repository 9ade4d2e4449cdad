//! Writes one arriving instance to the disk, checks it, and adds it to the inbox.

use super::{
    config::DicomSender,
    inbox::{Destination, Inbox, Receipt, hash},
};
use crate::{
    dicom_json,
    spawn_helpers::blocking,
    storage::disk::{BulkWriter, SpaceReservation},
};
use microtome_incoming_http::dicom::{attributes as tag, is_uid};
use microtome_slide::{
    FileSource, SlideError,
    dicom::{self, Instance, SLIDE_CLASS},
};
use std::{
    fs::{self, File},
    io, mem,
    path::PathBuf,
    sync::{Arc, atomic::Ordering},
};
use tokio::task::{JoinHandle, spawn_blocking};

const BUFFER_LEN: usize = 1 << 20;

/// A status of PS3.4, B.2.3 and PS3.7, annex C, with its reason.
#[derive(Debug, Clone)]
pub(crate) struct Refusal(pub(crate) u16, pub(crate) String);

impl Refusal {
    pub(super) const CLASS_NOT_SUPPORTED: u16 = 0x0122;
    pub(crate) const OUT_OF_RESOURCES: u16 = 0xa700;
    const MISMATCH: u16 = 0xa900;
    pub(crate) const CANNOT_UNDERSTAND: u16 = 0xc000;
    const SYNTAX_NOT_SUPPORTED: u16 = 0xc122;
}

impl From<io::Error> for Refusal {
    fn from(error: io::Error) -> Self {
        Self(Self::OUT_OF_RESOURCES, format!("the disk is full or failing: {error}"))
    }
}

/// Dropping it before [`finish`](Self::finish) records that the transfer has broken off.
pub(crate) struct InstanceWriter {
    inbox: Arc<Inbox>,
    sender: DicomSender,
    path: PathBuf,
    /// As the file's header states them.
    class: String,
    uid: String,
    buffer: Vec<u8>,
    /// One buffer is written while the next is received.
    writing: Option<JoinHandle<io::Result<PartialFile>>>,
    refusal: Option<Refusal>,
    is_stored: bool,
}

struct PartialFile {
    writer: BulkWriter,
    len: u64,
    room: SpaceReservation,
    spare: Vec<u8>,
}

impl InstanceWriter {
    pub(crate) fn new(inbox: &Arc<Inbox>, sender: &DicomSender) -> Self {
        Self {
            inbox: Arc::clone(inbox),
            sender: sender.clone(),
            path: inbox.partial_file(&rand::random::<u128>().to_string()),
            class: String::new(),
            uid: String::new(),
            buffer: Vec::new(),
            writing: None,
            refusal: None,
            is_stored: false,
        }
    }

    /// Takes the next bytes of a DICOM file. After a refusal they are discarded, because senders finish before they listen.
    pub(crate) async fn write(&mut self, bytes: &[u8]) {
        if self.refusal.is_none() {
            self.buffer.extend_from_slice(bytes);
            if self.buffer.len() >= BUFFER_LEN {
                self.refusal = self.flush().await.map(|writing| self.writing = Some(writing)).err();
            }
        }
    }

    async fn flush(&mut self) -> Result<JoinHandle<io::Result<PartialFile>>, Refusal> {
        let mut file = match self.writing.take() {
            Some(writing) => writing.await.map_err(io::Error::other)??,
            None => self.create().await?,
        };
        mem::swap(&mut self.buffer, &mut file.spare);
        Ok(spawn_blocking(move || {
            // Making the slide copies the instance, so a disk that it fills by itself would never be emptied.
            let needed = file.len + 2 * file.spare.len() as u64;
            let raised = file.room.space().with_room(|| file.room.raise_to(needed));
            tokio::runtime::Handle::current().block_on(raised).map_err(io::Error::other)?;
            file.writer.write_at(&file.spare, file.len)?;
            file.len += file.spare.len() as u64;
            file.spare.clear();
            Ok(file)
        }))
    }

    /// Returns the UID of the series.
    fn read_start(&mut self) -> String {
        let tags = [tag::MediaStorageSOPClassUID, tag::MediaStorageSOPInstanceUID, tag::SeriesInstanceUID]
            .map(|tag| tag.number());
        let series;
        [self.class, self.uid, series] =
            dicom::first_texts(&self.buffer, tags).map(|uid| if is_uid(&uid) { uid } else { String::new() });
        series
    }

    async fn create(&mut self) -> Result<PartialFile, Refusal> {
        let series = self.read_start();
        if self.inbox.store.is_standby.load(Ordering::Relaxed) {
            return Err(Refusal(Refusal::OUT_OF_RESOURCES, "this cluster is a standby: send to the first site".into()));
        }
        match self.class.as_str() {
            SLIDE_CLASS => drop(self.inbox.arriving.lock().insert(self.path.clone(), series)),
            "" => return Err(Refusal(Refusal::CANNOT_UNDERSTAND, "it is not a DICOM file".into())),
            _ => return Err(Refusal(Refusal::CLASS_NOT_SUPPORTED, "only whole-slide images are stored".into())),
        }
        let [syntax] = dicom::first_texts(&self.buffer, [tag::TransferSyntaxUID.number()]);
        if is_uid(&syntax) && dicom::transfer_syntaxes().all(|(known, _)| known != syntax) {
            return Err(Refusal(Refusal::SYNTAX_NOT_SUPPORTED, format!("the transfer syntax {syntax} is not read")));
        }
        let (path, space) = (self.path.clone(), Arc::clone(&self.inbox.store.space));
        let create = move || {
            let room = space.try_reserve(0).map_err(io::Error::other)?;
            Ok(PartialFile {
                writer: BulkWriter::new(File::create_new(&path)?, &path, 0),
                len: 0,
                room,
                spare: Vec::new(),
            })
        };
        Ok(blocking(create).await?)
    }

    /// Returns the SOP class and instance UIDs, and succeeds once the instance is durable. It must belong to `study`.
    pub(crate) async fn finish(mut self, study: Option<&str>) -> ([String; 2], Result<(), Refusal>) {
        if self.refusal.is_none() {
            self.refusal = self.store(study).await.err();
        }
        self.is_stored = self.refusal.is_none();
        ([self.class.clone(), self.uid.clone()], self.refusal.clone().map_or(Ok(()), Err))
    }

    async fn store(&mut self, study: Option<&str>) -> Result<(), Refusal> {
        let (file, path) = (self.flush().await?.await.map_err(io::Error::other)??, self.path.clone());
        let synced = blocking(move || file.writer.file().sync_data());
        let read = blocking(move || FileSource::open(path).map(|file| read_and_name(&file)));
        let (instance, file) = tokio::try_join!(read, synced)?.0.map_err(|error| match error {
            SlideError::Io(error) => error.into(),
            error => Refusal(Refusal::CANNOT_UNDERSTAND, error.to_string()),
        })?;
        let receipt = Receipt { destination: self.destination(&instance, study)?, file };
        let (inbox, path, uid) = (Arc::clone(&self.inbox), self.path.clone(), self.uid.clone());
        Ok(blocking(move || inbox.add(&path, &uid, receipt)).await?)
    }

    fn destination(&self, instance: &Instance, wanted_study: Option<&str>) -> Result<Destination, Refusal> {
        let wanted = [
            tag::SOPClassUID,
            tag::StudyInstanceUID,
            tag::SeriesInstanceUID,
            tag::PatientID,
            tag::ContainerIdentifier,
            tag::AccessionNumber,
            tag::IssuerOfPatientID,
            tag::PatientBirthDate,
        ];
        let attributes = dicom_json::attributes(instance, &wanted);
        let [class, study, series, patient, container, accession, issuer, birth] =
            wanted.map(|attribute| attributes.text(attribute));
        if ![&study, &series, &self.uid].into_iter().all(|uid| is_uid(uid)) {
            return Err(Refusal(Refusal::MISMATCH, "the UID of its study, series or instance is invalid".into()));
        }
        if class != self.class || instance.uid() != self.uid || wanted_study.is_some_and(|wanted| wanted != study) {
            return Err(Refusal(Refusal::MISMATCH, "its class, UID or study differs from the request's".into()));
        }
        let name = [&container, &accession].into_iter().find(|name| !name.is_empty()).unwrap_or(&series);
        let key_prefix = |subject: &str| format!("{study}/{series}-{:.8}-", hash(&series, subject));
        Ok(Destination {
            sender: self.sender.ae_title.clone(),
            space: self.sender.space.clone(),
            // A sender that reuses its UIDs must not get two glass slides into one.
            key_prefix: key_prefix(&format!("{patient}\0{issuer}\0{birth}\0{accession}\0{container}")),
            earlier_key_prefix: Some(key_prefix(&patient)),
            name: name[..name.floor_char_boundary(128)]
                .replace(|letter: char| letter.is_control() || letter == '/', "_")
                + ".zip",
            series,
        })
    }
}

fn read_and_name(file: &FileSource) -> Result<(Instance, String), SlideError> {
    let instance = Instance::open(file)?;
    let name = super::instance_names::file_name(&instance, file)?;
    Ok((instance, name))
}

impl Drop for InstanceWriter {
    fn drop(&mut self) {
        let series = self.inbox.arriving.lock().remove(&self.path);
        let series = series.unwrap_or_else(|| self.read_start());
        // Other kinds of objects are not missing from a slide.
        if !self.is_stored && self.class == SLIDE_CLASS {
            // An earlier instance with this UID must not vouch for this one.
            self.inbox.remove_receipt(&self.sender.space, &self.uid);
            let (sender, why) =
                (&self.sender.ae_title, self.refusal.as_ref().map_or("the transfer broke off", |refusal| &refusal.1));
            self.inbox
                .record_fault(&self.uid, format!("Series {series} from {sender} lacks instance {}: {why}", self.uid));
        }
        let path = mem::take(&mut self.path);
        spawn_blocking(move || fs::remove_file(path));
    }
}
