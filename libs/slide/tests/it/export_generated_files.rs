//! Part of `cargo xtask agree`. Writes generated vendor files, for which real samples are lacking, to the folder in
//! `MICROTOME_MADE_FILES`. `tests/openslide_comparison/compare_with_openslide.py` then opens them with OpenSlide.

use crate::{
    argos_and_huron,
    common::{archives::zip, pixels::picture},
    czi, dicom,
    mirax::{self, Positions},
    ndpi, ome_sets, philips, sakura, scn, ventana_and_trestle, vms, vsi,
};
use jpeg_encoder::SamplingFactor;

#[test]
#[ignore = "'cargo xtask agree' starts this"]
fn made_files_are_there_for_openslide() {
    let folder = std::env::var_os("MICROTOME_MADE_FILES").unwrap();
    let files = [
        ("ndpi-444.ndpi", ndpi::fixture(SamplingFactor::F_1_1)),
        ("ndpi-422.ndpi", ndpi::fixture(SamplingFactor::F_2_1)),
        ("philips.tiff", philips::file().0),
        ("argos.avs", argos_and_huron::argos()),
        ("huron.tif", argos_and_huron::huron()),
        ("dicom.zip", zip(&dicom::series())),
        ("mirax-png.zip", zip(&mirax::files(Positions::Plain, "PNG"))),
        ("mirax-bmp.zip", zip(&mirax::files(Positions::Compressed, "BMP24"))),
        ("mirax-jpeg.zip", zip(&mirax::files(Positions::Nominal, "JPEG"))),
        ("mirax-grid.zip", zip(&mirax::files(Positions::Grid, "JPEG"))),
        ("vms.zip", zip(&vms::vms())),
        ("vmu.zip", zip(&vms::vmu(&picture(48, 200)))),
        ("sakura.svslide", sakura::FILE.into()),
        ("zeiss-plain.czi", czi::mosaic(0)),
        ("zeiss-zstd.czi", czi::mosaic(6)),
        // OpenSlide does not read the next ones. They are seeds for fuzzing, and for comparisons with Bio-Formats.
        ("zeiss-jpeg-xr.czi", czi::jpeg_xr()),
        ("zeiss-fluorescent.czi", czi::fluorescent()),
        ("zeiss-masked.czi", czi::masked()),
        ("jpeg-ls.dcm", dicom::jpeg_ls()),
        ("two-channels.dcm", dicom::two_channels()),
        ("olympus.zip", zip(&vsi::brightfield())),
        ("olympus-fluorescent.zip", zip(&vsi::fluorescent())),
        ("ome-set.zip", zip(&ome_sets::set(false))),
        ("ome-companion.zip", zip(&ome_sets::set(true))),
        ("leica.scn", scn::file().0),
        ("ventana.bif", ventana_and_trestle::file()),
        ("trestle.tif", ventana_and_trestle::trestle()),
    ];
    for (name, bytes) in files {
        std::fs::write(std::path::Path::new(&folder).join(name), bytes).unwrap();
    }
}
