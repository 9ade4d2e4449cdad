//! `dicomweb/studies/UID/series/UID/…`: a slide's levels and associated images as DICOM instances.

use super::{LinkRequest, dicom_frames, not_found};
use crate::{
    http::pixels::{ImageRequestError, check_read},
    pixels::{OpenedSlide, SQUARE_SIDE},
};
use axum::response::Response;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use microtome_proto::internal::{Alias, SharedMaterial};
use microtome_server::dicom::{self, Dataset, Search, attributes as tag, object};
use microtome_slide::{JpegColor, Level, Selection, Slide};
use serde_json::Value;
use std::{ops::RangeInclusive, sync::Arc};

const WHOLE_SLIDE_MICROSCOPY: &str = "1.2.840.10008.5.1.4.1.1.77.1.6";
pub(super) const JPEG_BASELINE: &str = "1.2.840.10008.1.2.4.50";
/// Stored tiles of other sizes, such as strips, make poor frames.
const FRAME_SIDES: RangeInclusive<u32> = 64..=4096;
const INLINE_PROFILE_LEN_MAX: usize = 1 << 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Content {
    /// A level, in the file's own tiles.
    Tiles(usize),
    Squares(usize),
    Associated(&'static str),
    /// The smallest level in one frame. Slim shows it in its list if there is no overview.
    Thumbnail,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Instance {
    object: u16,
    pub(super) content: Content,
    pub(super) size: (u64, u64),
    frame_size: (u32, u32),
}

impl Instance {
    /// Returns the instance with this number in its UID, unless it is missing or hidden.
    pub(super) fn find(slide: &Slide, shared: &SharedMaterial, object: u16) -> Option<Self> {
        let whole = |content, (width, height): (u64, u64)| {
            let side = |side: u64| u16::try_from(side).ok().map(u32::from);
            Some(Self { object, content, size: (width, height), frame_size: (side(width)?, side(height)?) })
        };
        let associated = |name| {
            let image = slide.associated().iter().find(|image| image.name == name && shared.hide.is_nothing())?;
            whole(Content::Associated(name), (image.width, image.height))
        };
        match object {
            object::LABEL => associated("label"),
            object::OVERVIEW => associated("macro"),
            object::THUMBNAIL if associated("macro").is_none() => {
                let fits = |level: &&Level| level.width.max(level.height) <= u64::from(*FRAME_SIDES.end());
                slide
                    .levels()
                    .last()
                    .filter(fits)
                    .and_then(|level| whole(Content::Thumbnail, (level.width, level.height)))
            }
            _ => {
                let index = usize::from(object.checked_sub(object::FIRST_LEVEL)?);
                let Level { width, height, tile_width, tile_height, .. } = *slide.levels().get(index)?;
                let (content, frame_size) = if FRAME_SIDES.contains(&tile_width) && FRAME_SIDES.contains(&tile_height) {
                    (Content::Tiles(index), (tile_width, tile_height))
                } else {
                    (Content::Squares(index), (SQUARE_SIDE, SQUARE_SIDE))
                };
                Some(Self { object, content, size: (width, height), frame_size })
            }
        }
    }

    fn all(slide: &Slide, shared: &SharedMaterial) -> Vec<Self> {
        let levels = (object::FIRST_LEVEL..).take(slide.levels().len());
        levels
            .chain([object::LABEL, object::OVERVIEW, object::THUMBNAIL])
            .filter_map(|object| Self::find(slide, shared, object))
            .collect()
    }

    fn grid(self) -> (u64, u64) {
        (self.size.0.div_ceil(self.frame_size.0.into()), self.size.1.div_ceil(self.frame_size.1.into()))
    }

    /// Returns the column and row of a frame, counted from 1.
    pub(super) fn position(self, frame: u32) -> Option<(u32, u32)> {
        let (index, (columns, rows)) = (u64::from(frame.checked_sub(1)?), self.grid());
        (index < columns * rows).then(|| ((index % columns) as u32, (index / columns) as u32))
    }

    const fn image_type(self) -> [&'static str; 4] {
        match self.object {
            object::LABEL => ["ORIGINAL", "PRIMARY", "LABEL", "NONE"],
            object::OVERVIEW => ["ORIGINAL", "PRIMARY", "OVERVIEW", "NONE"],
            object::THUMBNAIL => ["DERIVED", "PRIMARY", "THUMBNAIL", "RESAMPLED"],
            object::FIRST_LEVEL => ["ORIGINAL", "PRIMARY", "VOLUME", "NONE"],
            _ => ["DERIVED", "PRIMARY", "VOLUME", "RESAMPLED"],
        }
    }

    /// The attributes of a search result.
    fn summary(self, shared: &SharedMaterial) -> Dataset {
        dicom::series(shared)
            .with(tag::SOPClassUID, WHOLE_SLIDE_MICROSCOPY)
            .with(tag::SOPInstanceUID, shared.alias.uid(self.object))
            .with(tag::AvailableTransferSyntaxUID, JPEG_BASELINE)
            .with(tag::ImageType, self.image_type())
            .with(tag::InstanceNumber, self.object)
            .with(tag::NumberOfFrames, self.grid().0 * self.grid().1)
            .with(tag::Columns, self.frame_size.0)
            .with(tag::Rows, self.frame_size.1)
            .with(tag::TotalPixelMatrixColumns, self.size.0)
            .with(tag::TotalPixelMatrixRows, self.size.1)
    }
}

pub(super) async fn respond(context: LinkRequest<'_>, rest: &str) -> Result<Response, ImageRequestError> {
    let (shared, opened) = (context.shared, &context.open(&Selection::default()).await?);
    let missing = || not_found(&format!("DICOMweb resource '{rest}'"));
    let find = |uid| {
        Alias::of_uid(uid).and_then(|(_, object)| Instance::find(&opened.slide, shared, object)).ok_or_else(missing)
    };
    let all = || Instance::all(&opened.slide, shared);
    match rest.trim_end_matches('/').split('/').collect::<Vec<_>>()[..] {
        ["instances"] => {
            let summaries = all().into_iter().map(|instance| instance.summary(shared));
            Ok(dicom::respond(&Search::parse(&context.request.uri)?.page(summaries)))
        }
        ["metadata"] => metadata(context, opened, all(), false).await,
        // wsidicom asks for single instances, and does not follow the URL of a profile.
        ["instances", uid, "metadata"] => metadata(context, opened, vec![find(uid)?], true).await,
        ["instances", uid, "frames", list] => dicom_frames::frames(context, opened, find(uid)?, list).await,
        ["icc"] => dicom_frames::profile(context, opened).await,
        ["rendered" | "thumbnail"] => dicom_frames::rendered(context, opened, None).await,
        ["instances", uid, "rendered" | "thumbnail"] | ["instances", uid, "frames", "1", "thumbnail"] => {
            dicom_frames::rendered(context, opened, Some(find(uid)?)).await
        }
        [""] | ["instances", _] => {
            Err(dicom_frames::not_acceptable("whole instances are not served: ask for their metadata and frames")
                .into())
        }
        _ => Err(missing()),
    }
}

async fn metadata(
    context: LinkRequest<'_>,
    opened: &Arc<OpenedSlide>,
    instances: Vec<Instance>,
    is_inline: bool,
) -> Result<Response, ImageRequestError> {
    let (engine, shared) = (&context.node.pixels, context.shared);
    let (study, series) = (dicom::study_uid(shared), shared.alias.uid(object::SERIES));
    // A damaged profile must not hide the slide.
    let profile = engine.icc_profile(opened).await.ok().flatten().and_then(|profile| {
        if is_inline {
            (profile.len() <= INLINE_PROFILE_LEN_MAX).then(|| ("InlineBinary", BASE64_STANDARD.encode(profile).into()))
        } else {
            let url = format!(
                "{}/t/{}/dicomweb/studies/{study}/series/{series}/icc",
                context.base_url(),
                context.link.token.0
            );
            Some(("BulkDataURI", url.into()))
        }
    });
    let mut datasets = Vec::new();
    for instance in instances {
        let middle = match instance.content {
            Content::Tiles(level) => {
                engine.native(opened, level, (instance.grid().0 / 2) as u32, (instance.grid().1 / 2) as u32).await
            }
            _ => Ok(None),
        };
        let is_rgb =
            check_read(opened.blob(), middle)?.is_some_and(|tile| JpegColor::of(&tile) == Some(JpegColor::Rgb));
        // Associated images come from another camera.
        let profile = profile.clone().filter(|_| !matches!(instance.content, Content::Associated(_)));
        let dataset = with_pixel_format(instance.summary(shared), is_rgb)
            .with(tag::OpticalPathSequence, optical_path(&opened.slide, profile));
        datasets.push(with_geometry(with_acquisition(dataset, instance, shared), instance, &opened.slide));
    }
    Ok(dicom::respond(&datasets))
}

fn with_pixel_format(dataset: Dataset, is_rgb: bool) -> Dataset {
    dataset
        .with(tag::SamplesPerPixel, 3)
        .with(tag::PhotometricInterpretation, if is_rgb { "RGB" } else { "YBR_FULL_422" })
        .with(tag::PlanarConfiguration, 0)
        .with(tag::BitsAllocated, 8)
        .with(tag::BitsStored, 8)
        .with(tag::HighBit, 7)
        .with(tag::PixelRepresentation, 0)
        .with(tag::LossyImageCompression, "01")
        .with(tag::LossyImageCompressionMethod, "ISO_10918_1")
}

fn with_acquisition(dataset: Dataset, instance: Instance, shared: &SharedMaterial) -> Dataset {
    let ((date, time), uid) = (dicom::date_and_time(shared.created_at), |object| shared.alias.uid(object));
    let shows_label = if matches!(instance.content, Content::Associated(_)) { "YES" } else { "NO" };
    let specimen = Dataset::default()
        .with(tag::SpecimenIdentifier, &shared.name)
        .with(tag::SpecimenUID, uid(object::SPECIMEN))
        .with(tag::SpecimenPreparationSequence, [(); 0]);
    dataset
        .with(tag::SpecificCharacterSet, "ISO_IR 192")
        .with(tag::Manufacturer, "Microtome")
        .with(tag::AcquisitionDateTime, format!("{date}{time}"))
        .with(tag::ContentDate, date)
        .with(tag::ContentTime, time)
        .with(tag::AcquisitionUID, uid(object::ACQUISITION))
        .with(tag::FrameOfReferenceUID, uid(object::FRAME_OF_REFERENCE))
        .with(
            tag::DimensionOrganizationSequence,
            Dataset::default().with(tag::DimensionOrganizationUID, uid(object::DIMENSION_ORGANIZATION)),
        )
        .with(tag::ContainerIdentifier, &shared.name)
        .with(tag::SpecimenDescriptionSequence, specimen)
        .with(tag::BurnedInAnnotation, shows_label)
        .with(tag::SpecimenLabelInImage, shows_label)
        .with(tag::FocusMethod, "AUTO")
        .with(tag::ExtendedDepthOfField, "NO")
}

fn with_geometry(dataset: Dataset, instance: Instance, slide: &Slide) -> Dataset {
    /// Viewers need a spacing for labels and overviews, which files do not state. This is the length of a glass slide.
    const GLASS_MM: f64 = 75.0;
    let ((mpp_x, mpp_y), top) = (slide.mpp().unwrap_or((1.0, 1.0)), &slide.levels()[0]);
    let (width_mm, height_mm) = (top.width as f64 * mpp_x / 1e3, top.height as f64 * mpp_y / 1e3);
    let of_level = |level: &Level| [mpp_y, mpp_x].map(|mpp| mpp * nominal_downsample(level, top) / 1e3);
    let spacing = match instance.content {
        Content::Tiles(level) | Content::Squares(level) => of_level(&slide.levels()[level]),
        Content::Thumbnail => of_level(slide.levels().last().unwrap_or(top)),
        Content::Associated("label") => [GLASS_MM / 3.0 / instance.size.0.max(instance.size.1) as f64; 2],
        Content::Associated(_) => [GLASS_MM / instance.size.0.max(instance.size.1) as f64; 2],
    };
    // A decimal string has at most 16 characters.
    let spacing = spacing.map(|mm| (mm * 1e12).round() / 1e12);
    let groups = Dataset::default()
        .with(
            tag::PixelMeasuresSequence,
            Dataset::default().with(tag::PixelSpacing, spacing).with(tag::SliceThickness, 0.001),
        )
        .with(
            tag::WholeSlideMicroscopyImageFrameTypeSequence,
            Dataset::default().with(tag::FrameType, instance.image_type()),
        );
    let origin =
        Dataset::default().with(tag::XOffsetInSlideCoordinateSystem, 0).with(tag::YOffsetInSlideCoordinateSystem, 0);
    dataset
        .with(tag::ImageComments, slide.mpp().is_none().then_some("The pixel size is unknown. 1 um is assumed."))
        .with(tag::SharedFunctionalGroupsSequence, groups)
        .with(tag::DimensionOrganizationType, "TILED_FULL")
        .with(tag::PositionReferenceIndicator, "SLIDE_CORNER")
        .with(tag::VolumetricProperties, "VOLUME")
        // Viewers then show the slide as the file stores it.
        .with(tag::ImageOrientationSlide, [0, 1, 0, 1, 0, 0])
        .with(tag::TotalPixelMatrixOriginSequence, origin)
        .with(tag::ImagedVolumeWidth, width_mm)
        .with(tag::ImagedVolumeHeight, height_mm)
        .with(tag::ImagedVolumeDepth, 1)
        .with(tag::NumberOfOpticalPaths, 1)
        .with(tag::TotalPixelMatrixFocalPlanes, 1)
}

/// Undoes the effect of rounding a level's size, because wsidicom accepts only powers of two.
fn nominal_downsample(level: &Level, top: &Level) -> f64 {
    let power = level.downsample.log2().round().exp2();
    let is_rounded = |side: u64, whole: u64| (whole as f64 / power - side as f64).abs() < 2.0;
    if is_rounded(level.width, top.width) && is_rounded(level.height, top.height) { power } else { level.downsample }
}

fn optical_path(slide: &Slide, profile: Option<(&str, Value)>) -> Dataset {
    let code = |value, scheme, meaning| {
        Dataset::default()
            .with(tag::CodeValue, value)
            .with(tag::CodingSchemeDesignator, scheme)
            .with(tag::CodeMeaning, meaning)
    };
    let illumination = match slide.channels() {
        [] => code("111744", "DCM", "Brightfield illumination"),
        _ => code("111743", "DCM", "Epifluorescence illumination"),
    };
    let path = Dataset::default()
        .with(tag::OpticalPathIdentifier, "1")
        .with(tag::IlluminationTypeCodeSequence, illumination)
        .with(tag::IlluminationColorCodeSequence, code("414298005", "SCT", "Full Spectrum"));
    let path = slide.objective_power().into_iter().fold(path, |path, power| path.with(tag::ObjectiveLensPower, power));
    profile.into_iter().fold(path, |path, profile| path.with_member(tag::ICCProfile, Some(profile)))
}
