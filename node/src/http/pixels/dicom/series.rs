//! The metadata, frames and files of a slide's instances.

use super::{
    attributes,
    converted::{Content, Instance, JPEG_BASELINE},
};
use crate::{
    dicom_json::{self, INLINE_LEN_MAX},
    http::{pixels::redact_tile, replica_body},
    pixels::{ImageSpec, OpenedSlide, PixelEngine},
    storage::disk,
};
use axum::body::Body;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use microtome_incoming_http::dicom::{
    self, Dataset, SERIES_ATTRIBUTES, STUDY_ATTRIBUTES, SlideNames, attributes as tag,
};
use microtome_proto::{Code, Problem};
use microtome_slide::{
    JpegColor,
    dicom::{ElementReader, Instance as OriginalFile, SLIDE_CLASS},
    icc,
};
use std::{ops::Range, sync::Arc};

pub(crate) const RESPONSE_LEN_MAX: u64 = 256 << 20;
/// Pixel Data of undefined length, and the end of its items.
const PIXELS_START: &[u8] = b"\xe0\x7f\x10\x00OB\0\0\xff\xff\xff\xff";
const PIXELS_END: &[u8] = b"\xfe\xff\xdd\xe0\0\0\0\0";
const CONCURRENT_FRAMES: usize = 4;

pub(crate) struct Series {
    pub(crate) engine: Arc<PixelEngine>,
    pub(crate) opened: Arc<OpenedSlide>,
    pub(crate) names: SlideNames,
    /// Whether the instances are the slide's own DICOM files.
    pub(crate) is_original: bool,
}

#[derive(Clone, Copy)]
pub(crate) enum Member {
    Converted(Instance),
    /// Index into the slide's DICOM files.
    Original(usize),
}

impl Series {
    pub(crate) fn members(&self) -> Vec<Member> {
        let slide = &self.opened.slide;
        if self.is_original {
            (0..slide.dicom_instances().len()).map(Member::Original).collect()
        } else {
            Instance::all(slide, self.names.hide).into_iter().map(Member::Converted).collect()
        }
    }

    pub(crate) fn find(&self, uid: &str) -> Result<Member, Problem> {
        let found = self.members().into_iter().find(|member| self.uid(*member) == uid);
        found.ok_or_else(|| Problem::new(Code::NotFound, format!("the slide has no instance '{uid:.64}'")))
    }

    fn original(&self, index: usize) -> &OriginalFile {
        &self.opened.slide.dicom_instances()[index]
    }

    pub(crate) fn uid(&self, member: Member) -> String {
        match member {
            Member::Converted(instance) => self.names.alias.uid(instance.object),
            Member::Original(index) => self.original(index).uid(),
        }
    }

    pub(crate) fn transfer_syntax(&self, member: Member) -> String {
        match member {
            Member::Converted(_) => JPEG_BASELINE.to_owned(),
            Member::Original(index) => self.original(index).transfer_syntax(),
        }
    }

    pub(crate) fn associated_name(&self, member: Member) -> Option<&'static str> {
        match member {
            Member::Converted(Instance { content: Content::Associated(name), .. }) => Some(name),
            Member::Converted(_) => None,
            Member::Original(index) => self.original(index).associated_name(),
        }
    }

    /// The attributes of a search result.
    pub(crate) fn summary(&self, member: Member) -> Dataset {
        let own = [
            tag::SOPClassUID,
            tag::SOPInstanceUID,
            tag::ImageType,
            tag::InstanceNumber,
            tag::NumberOfFrames,
            tag::Columns,
            tag::Rows,
            tag::TotalPixelMatrixColumns,
            tag::TotalPixelMatrixRows,
        ];
        let dataset = match member {
            Member::Converted(instance) => attributes::summary(instance, &self.names),
            Member::Original(index) => dicom_json::attributes(
                self.original(index),
                &[&own[..], &STUDY_ATTRIBUTES, &SERIES_ATTRIBUTES].concat(),
            ),
        };
        dataset.with(tag::AvailableTransferSyntaxUID, self.transfer_syntax(member))
    }

    /// Returns a JSON array. Long binary values are below `url`, which is that of the series.
    pub(crate) async fn metadata(&self, members: Vec<Member>, url: &str, is_inline: bool) -> Result<Vec<u8>, Problem> {
        let (inline_len_max, mut json) = (if is_inline { INLINE_LEN_MAX } else { 256 }, vec![b'[']);
        for member in members {
            json.extend((json.len() > 1).then_some(b','));
            match member {
                Member::Converted(instance) => {
                    let dataset = self
                        .dataset(instance, inline_len_max, url)
                        .await?
                        .with(tag::AvailableTransferSyntaxUID, JPEG_BASELINE);
                    json.extend(serde_json::to_vec(&dataset).unwrap_or_default());
                }
                Member::Original(index) => {
                    let (url, file) =
                        (format!("{url}/instances/{}/bulk", self.uid(member)), self.original(index).bytes.clone());
                    let write = move |opened: &OpenedSlide| {
                        let url_of = |value: &Range<u64>| {
                            format!("{url}/{}/{}", value.start - file.start, value.end - value.start)
                        };
                        dicom_json::write(
                            ElementReader::of_file(opened.source(), &file),
                            inline_len_max,
                            &url_of,
                            &mut json,
                        )
                        .map(|()| json)
                    };
                    json = self.engine.read(&self.opened, write).await?;
                }
            }
        }
        json.push(b']');
        Ok(json)
    }

    async fn dataset(&self, instance: Instance, inline_len_max: u64, url: &str) -> Result<Dataset, Problem> {
        let own = match self.engine.icc_profile(&self.opened).await {
            // Associated images come from another camera.
            _ if matches!(instance.content, Content::Associated(_)) => None,
            // A damaged profile must not hide the slide.
            Err(problem) if problem.status == 422 => None,
            profile => profile?.filter(|profile| profile.get(16..20) == Some(b"RGB ")),
        };
        let profile = match own {
            Some(profile) if profile.len() as u64 > inline_len_max => ("BulkDataURI", format!("{url}/icc").into()),
            profile => ("InlineBinary", BASE64_STANDARD.encode(profile.unwrap_or_else(icc::srgb_input_profile)).into()),
        };
        Ok(attributes::all(instance, &self.names, &self.opened.slide, self.is_rgb(instance).await?, profile))
    }

    /// Returns a value of an original file, which must lie before its pixels.
    pub(crate) async fn bulk_data(&self, member: Member, at: u32, len: u32) -> Result<Option<Bytes>, Problem> {
        let Member::Original(index) = member else { return Ok(None) };
        let start = self.original(index).bytes.start + u64::from(at);
        let pixels = self.original(index).frame(0).next();
        self.read(Vec::from_iter(
            Some(start..start + u64::from(len)).filter(|value| pixels.is_some_and(|pixels| value.end <= pixels.start)),
        ))
        .await
    }

    async fn read(&self, ranges: Vec<Range<u64>>) -> Result<Option<Bytes>, Problem> {
        if ranges.iter().map(|range| range.end - range.start).sum::<u64>() > RESPONSE_LEN_MAX {
            return Err(Problem::new(
                Code::TooLarge,
                format!("it has more than {} MiB: retrieve the instance", RESPONSE_LEN_MAX >> 20),
            ));
        }
        let read = move |opened: &OpenedSlide| {
            let mut bytes = Vec::new();
            for range in &ranges {
                let at = bytes.len();
                bytes.resize(at + (range.end - range.start) as usize, 0);
                opened.source().read_exact_at(&mut bytes[at..], range.start)?;
            }
            Ok((!ranges.is_empty()).then(|| bytes.into()))
        };
        self.engine.read(&self.opened, read).await
    }

    /// Returns a frame, counted from 1.
    pub(crate) async fn frame(&self, member: Member, number: u32) -> Result<Option<Bytes>, Problem> {
        match member {
            Member::Original(index) => self.read(self.original(index).frame(number.wrapping_sub(1)).collect()).await,
            Member::Converted(instance) => {
                self.jpeg(instance, number, |image| self.engine.image(&self.opened, image, None)).await
            }
        }
    }

    /// All frames of an instance must have the same colour space, so a stored tile in another one is rendered.
    async fn jpeg<F: Future<Output = Result<Bytes, Problem>>>(
        &self,
        instance: Instance,
        number: u32,
        render: impl FnOnce(ImageSpec) -> F,
    ) -> Result<Option<Bytes>, Problem> {
        let Some((column, row)) = instance.position(number) else { return Ok(None) };
        let is_rgb = self.is_rgb(instance).await?;
        if let Content::Tiles(level) = instance.content
            && let Some(tile) = self.engine.native(&self.opened, level, column, row).await?
            && JpegColor::of(&tile) == Some(if is_rgb { JpegColor::Rgb } else { JpegColor::YCbCr })
        {
            return Ok(Some(redact_tile(tile, self.names.hide)));
        }
        Box::pin(render(instance.image(&self.opened.slide, column, row, is_rgb))).await.map(Some)
    }

    async fn is_rgb(&self, instance: Instance) -> Result<bool, Problem> {
        let Content::Tiles(level) = instance.content else { return Ok(false) };
        Ok(self.engine.native_color(&self.opened, level).await? == JpegColor::Rgb)
    }

    /// Streams an instance as a DICOM file.
    pub(crate) async fn file(self: Arc<Self>, member: Member) -> Result<Body, Problem> {
        let instance = match member {
            Member::Converted(instance) => instance,
            Member::Original(index) => {
                let body =
                    replica_body::shared_body(Arc::clone(self.opened.blob()), None, self.original(index).bytes.clone());
                return body.await.map_err(|error| disk::problem(&error));
            }
        };
        let mut head = dicom::file_header(SLIDE_CLASS, &self.uid(member), JPEG_BASELINE);
        head.extend(self.dataset(instance, u64::MAX, "").await?.encode(false));
        head.extend(PIXELS_START);
        // The table of offsets stays empty, because the lengths of rendered frames are not known yet.
        dicom::write_item(&mut head, &[]);
        let frames = (1..u32::MAX).take_while(move |number| instance.position(*number).is_some()).map(move |number| {
            let series = Arc::clone(&self);
            async move {
                let frame =
                    series.jpeg(instance, number, |image| series.engine.render_once(&series.opened, image)).await?;
                let mut item = Vec::new();
                dicom::write_item(&mut item, &frame.unwrap_or_default());
                Ok(item)
            }
        });
        let frames = stream::iter(frames).buffered(CONCURRENT_FRAMES).map_err(|problem: Problem| {
            tracing::warn!(%problem, "cannot send the rest of a DICOM instance");
            problem.detail
        });
        Ok(Body::from_stream(stream::iter([Ok(head)]).chain(frames).chain(stream::iter([Ok(PIXELS_END.to_vec())]))))
    }
}
