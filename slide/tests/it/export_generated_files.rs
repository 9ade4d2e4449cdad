//! Part of `cargo xtask agree`. Writes generated vendor files, for which real samples are lacking, to the folder in
//! `MICROTOME_MADE_FILES`. `tests/openslide_comparison/compare_with_openslide.py` then opens them with OpenSlide.

use crate::{
    argos_and_huron,
    common::archives::zip,
    dicom,
    mirax::{self, Positions},
    ndpi, philips, scn, ventana_and_trestle,
};
use jpeg_encoder::SamplingFactor;

#[test]
fn made_files_are_there_for_openslide() {
    let Some(folder) = std::env::var_os("MICROTOME_MADE_FILES") else { return };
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
        ("leica.scn", scn::file().0),
        ("ventana.bif", ventana_and_trestle::file()),
        ("trestle.tif", ventana_and_trestle::trestle()),
    ];
    for (name, bytes) in files {
        std::fs::write(std::path::Path::new(&folder).join(name), bytes).unwrap();
    }
}
