//! The attributes of a converted instance, as VL Whole Slide Microscopy Image (PS3.3, A.32.8).

use super::converted::{Content, Instance};
use microtome_incoming_http::dicom::{self, Dataset, SlideNames, attributes as tag, object};
use microtome_slide::{Level, Slide, dicom::SLIDE_CLASS};
use serde_json::Value;

/// The attributes of a search result.
pub(super) fn summary(instance: Instance, names: &SlideNames) -> Dataset {
    dicom::series(names)
        .with(tag::SOPClassUID, SLIDE_CLASS)
        .with(tag::SOPInstanceUID, names.alias.uid(instance.object))
        .with(tag::ImageType, instance.image_type())
        .with(tag::InstanceNumber, instance.object)
        .with(tag::NumberOfFrames, instance.grid().0 * instance.grid().1)
        .with(tag::Columns, instance.frame_size.0)
        .with(tag::Rows, instance.frame_size.1)
        .with(tag::TotalPixelMatrixColumns, instance.size.0)
        .with(tag::TotalPixelMatrixRows, instance.size.1)
}

/// All attributes but the pixels. `profile` is the member of the element with the ICC profile.
pub(super) fn all(
    instance: Instance,
    names: &SlideNames,
    slide: &Slide,
    is_rgb: bool,
    profile: (&str, Value),
) -> Dataset {
    let dataset = with_pixel_format(summary(instance, names), is_rgb)
        .with(tag::OpticalPathSequence, optical_path(slide, profile));
    with_geometry(with_acquisition(dataset, instance, names), instance, slide)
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
        // A nominal value, as the standard allows.
        .with(tag::LossyImageCompressionRatio, 10)
        .with(tag::LossyImageCompressionMethod, "ISO_10918_1")
}

fn with_acquisition(dataset: Dataset, instance: Instance, names: &SlideNames) -> Dataset {
    let ((date, time), uid) = (dicom::date_and_time(names.created_at), |object| names.alias.uid(object));
    let shows_label = if matches!(instance.content, Content::Associated(_)) { "YES" } else { "NO" };
    let specimen = Dataset::default()
        .with(tag::SpecimenIdentifier, &names.name)
        .with(tag::SpecimenUID, uid(object::SPECIMEN))
        .with(tag::IssuerOfTheSpecimenIdentifierSequence, ())
        .with(tag::SpecimenPreparationSequence, ());
    let dataset = if instance.object == object::LABEL {
        dataset.with(tag::BarcodeValue, ()).with(tag::LabelText, ())
    } else {
        dataset
    };
    dataset
        .with(tag::AcquisitionContextSequence, ())
        .with(tag::IssuerOfTheContainerIdentifierSequence, ())
        .with(tag::ContainerTypeCodeSequence, code("433466003", "SCT", "Microscope slide"))
        .with(tag::SpecificCharacterSet, "ISO_IR 192")
        .with(tag::Manufacturer, "Microtome")
        .with(tag::ManufacturerModelName, "Microtome")
        .with(tag::DeviceSerialNumber, "unknown")
        .with(tag::SoftwareVersions, env!("CARGO_PKG_VERSION"))
        .with(tag::AcquisitionDateTime, format!("{date}{time}"))
        .with(tag::ContentDate, date)
        .with(tag::ContentTime, time)
        .with(tag::AcquisitionUID, uid(object::ACQUISITION))
        .with(tag::FrameOfReferenceUID, uid(object::FRAME_OF_REFERENCE))
        .with(
            tag::DimensionOrganizationSequence,
            Dataset::default().with(tag::DimensionOrganizationUID, uid(object::DIMENSION_ORGANIZATION)),
        )
        .with(tag::ContainerIdentifier, &names.name)
        .with(tag::SpecimenDescriptionSequence, specimen)
        .with(tag::BurnedInAnnotation, shows_label)
        .with(tag::SpecimenLabelInImage, shows_label)
        .with(tag::FocusMethod, "AUTO")
        .with(tag::ExtendedDepthOfField, "NO")
}

fn with_geometry(dataset: Dataset, instance: Instance, slide: &Slide) -> Dataset {
    /// Viewers need a spacing for labels and overviews, which files do not state. This is the length of a glass slide.
    const GLASS_MM: f64 = 75.0;
    let ((mpp_x, mpp_y), top) = (slide.stated_mpp().unwrap_or((1.0, 1.0)), &slide.levels()[0]);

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
        .with(tag::OpticalPathIdentificationSequence, Dataset::default().with(tag::OpticalPathIdentifier, "1"))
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
        .with(tag::ImageComments, slide.stated_mpp().is_none().then_some("The pixel size is unknown. 1 um is assumed."))
        .with(tag::SharedFunctionalGroupsSequence, groups)
        .with(tag::DimensionOrganizationType, "TILED_FULL")
        .with(tag::PositionReferenceIndicator, "SLIDE_CORNER")
        .with(tag::VolumetricProperties, "VOLUME")
        // Viewers then show the slide as the file stores it.
        .with(tag::ImageOrientationSlide, [0, 1, 0, 1, 0, 0])
        .with(tag::TotalPixelMatrixOriginSequence, origin)
        .with(tag::ImagedVolumeWidth, instance.size.0 as f64 * spacing[1])
        .with(tag::ImagedVolumeHeight, instance.size.1 as f64 * spacing[0])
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

fn optical_path(slide: &Slide, profile: (&str, Value)) -> Dataset {
    let illumination = match slide.channels() {
        [] => code("111744", "DCM", "Brightfield illumination"),
        _ => code("111743", "DCM", "Epifluorescence illumination"),
    };
    let path = Dataset::default()
        .with(tag::OpticalPathIdentifier, "1")
        .with(tag::IlluminationTypeCodeSequence, illumination)
        .with(tag::IlluminationColorCodeSequence, code("414298005", "SCT", "Full Spectrum"));
    let path = slide
        .objective_power()
        .into_iter()
        .fold(path, |path, power| path.with(tag::ObjectiveLensPower, (power * 1e3).round() / 1e3));
    path.with_member(tag::ICCProfile, Some(profile))
}

fn code(value: &str, scheme: &str, meaning: &str) -> Dataset {
    Dataset::default()
        .with(tag::CodeValue, value)
        .with(tag::CodingSchemeDesignator, scheme)
        .with(tag::CodeMeaning, meaning)
}
