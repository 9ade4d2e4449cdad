//! Part of `cargo xtask agree`. Writes generated vendor files, for which real samples are lacking, to the folder in
//! `MICROTOME_MADE_FILES`. `tests/openslide_comparison/compare_with_openslide.py` then opens them with OpenSlide.

use crate::{argos_and_huron, ndpi, philips, scn, ventana_and_trestle};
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
        ("leica.scn", scn::file().0),
        ("ventana.bif", ventana_and_trestle::file()),
        ("trestle.tif", ventana_and_trestle::trestle()),
    ];
    for (name, bytes) in files {
        std::fs::write(std::path::Path::new(&folder).join(name), bytes).unwrap();
    }
}
