//! The serving scenarios: workload, slide and servers.

use super::workload::{ImageWorkload, RegionEncoding};
use crate::servers::ServerKind;
use crate::slides::SlideKind;

#[derive(Clone, Debug)]
pub(crate) struct ServingScenario {
    /// For `--only`.
    pub(crate) name: String,
    pub(crate) title: String,
    pub(crate) slide: SlideKind,
    pub(crate) workload: ImageWorkload,
    /// Microtome comes first. Peers that are not installed are skipped.
    pub(crate) servers: &'static [ServerKind],
    /// No server caches these responses, so requests may repeat between measurements (never within one).
    pub(crate) wraps: bool,
    /// Whether the hot mode is measured too.
    pub(crate) hot: bool,
}

const SIDE: u32 = 1024;

/// Returns all scenarios for an Aperio slide with `levels` levels.
pub(crate) fn scenarios(levels: usize) -> Vec<ServingScenario> {
    use ServerKind::{CutFiles, Iipsrv, Microtome, OpenSlide, Range};
    let scenario = |name: &str, title: &str, slide, workload, servers| ServingScenario {
        name: name.to_owned(),
        title: title.to_owned(),
        slide,
        workload,
        servers,
        wraps: false,
        hot: true,
    };
    let own = |below| ImageWorkload::DeepZoom { tile_size: None, overlap: 0, below };
    let mut scenarios = vec![
        ServingScenario {
            wraps: true,
            ..scenario(
                "native",
                "native tile of level 0",
                SlideKind::Aperio,
                ImageWorkload::Native,
                &[Microtome, Range, CutFiles, OpenSlide],
            )
        },
        scenario(
            "between",
            "Deep Zoom tile of an intermediate level, built from four native tiles",
            SlideKind::Aperio,
            own(1),
            &[Microtome, OpenSlide],
        ),
        scenario(
            "openslide-grid",
            "Deep Zoom tile of full resolution in openslide's own grid (254, overlap 1)",
            SlideKind::Aperio,
            ImageWorkload::DeepZoom { tile_size: Some(254), overlap: 1, below: 0 },
            &[Microtome, OpenSlide],
        ),
        scenario(
            "recoded",
            "256-pixel tile decoded and encoded again",
            SlideKind::Pyramid,
            ImageWorkload::Recoded,
            &[Microtome, Iipsrv, OpenSlide],
        ),
        scenario(
            "iiif",
            "IIIF region 1000×1000 scaled to 500×500",
            SlideKind::Pyramid,
            ImageWorkload::Iiif { side: 1000, to: 500 },
            &[Microtome, Iipsrv, OpenSlide],
        ),
        scenario(
            "iiif-aperio",
            "IIIF region 1000×1000 scaled to 500×500, from widely spaced levels",
            SlideKind::Aperio,
            ImageWorkload::Iiif { side: 1000, to: 500 },
            &[Microtome, OpenSlide],
        ),
        scenario("jp2k", "JPEG 2000 tile as JPEG", SlideKind::Jpeg2000, ImageWorkload::Native, &[Microtome, OpenSlide]),
    ];
    for encoding in [RegionEncoding::Png, RegionEncoding::Raw] {
        scenarios.extend((0..levels).map(|level| {
            let (name, suffix) = (format!("region-{}-{level}", encoding.suffix()), encoding.suffix());
            let title = format!("region of {SIDE}×{SIDE} of level {level} as {suffix}");
            let workload = ImageWorkload::Region { level, side: SIDE, encoding };
            // None of the servers caches regions.
            ServingScenario {
                hot: false,
                ..scenario(&name, &title, SlideKind::Aperio, workload, &[Microtome, OpenSlide])
            }
        }));
    }
    scenarios
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scenarios_have_unique_names_and_list_microtome_first() {
        let scenarios = scenarios(3);
        let mut names: Vec<_> = scenarios.iter().map(|scenario| scenario.name.as_str()).collect();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), scenarios.len());
        assert!(scenarios.iter().all(|scenario| scenario.servers.first() == Some(&ServerKind::Microtome)));
    }
}
