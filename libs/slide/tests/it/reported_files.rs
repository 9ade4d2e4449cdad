//! Files of other programs that were once refused or shown wrongly. Skipped without the test data folder.

use crate::common::{
    pixels::difference,
    real_slide_files::{folder, mean, source},
};
use microtome_slide::{Axis, Rgb, Slide};

fn corner(slide: &Slide) -> Rgb {
    slide.region(0, 0, 0, 256, 192).unwrap()
}

#[test]
#[ignore = "needs real slides"]
fn reported_files_give_the_right_results() {
    let Some(folder) = folder().map(|folder| folder.join("reports")).filter(|folder| folder.is_dir()) else {
        return test_requirements::skip("real slides in MICROTOME_TEST_DATA");
    };
    let open = |name: &str| Slide::open(source(&folder.join(name))).unwrap_or_else(|error| panic!("{name}: {error}"));
    assert_eq!(corner(&open("bioformats-jpeg2000.ome.tiff")), corner(&open("source-of-jpeg2000.png")));
    // Bio-Formats has compressed the planes again.
    assert!(
        difference(&corner(&open("bioformats-jpeg-planes.ome.tiff")), &corner(&open("source-of-jpeg-planes.svs")))
            < 8.0
    );
    let [red, green, blue] = mean(&corner(&open("two-colour-tables.ome.tif")));
    assert!(red == 0.0 && green > 20.0 && blue > 20.0, "{red} {green} {blue}");
    assert_eq!(open("fluor12.ome.tif").region(0, 0, 0, 1024, 1024).unwrap().data.iter().max(), Some(&255));
    assert_eq!(open("two-regions.ome.tif").images().iter().map(|image| image.width).collect::<Vec<_>>(), [768, 1024]);
    let argos = open("argos.avs");
    assert_eq!((argos.focal_planes(), argos.objective_power()), (Axis { count: 3, index: 1 }, Some(40.0)));
    assert_eq!(open("dp200-left.bif").levels()[0].width, 768);
    assert_eq!(open("philips-noxml.tif").vendor(), "generic-tiff");
    for name in ["srational.tif", "mpp-comma.svs", "mpp-point.svs"] {
        assert_eq!(open(name).mpp(), Some((0.25, 0.25)), "{name}");
    }
}
