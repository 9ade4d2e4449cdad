//! The serving scenarios: workload, slide and servers.

use super::ask::{Asks, Form};
use crate::servers::Kind;
use crate::slides::Which;

#[derive(Clone, Debug)]
pub(crate) struct Road {
    /// For `--only`.
    pub(crate) name: String,
    pub(crate) title: String,
    pub(crate) slide: Which,
    pub(crate) asks: Asks,
    /// Microtome comes first. Peers that are not installed are skipped.
    pub(crate) servers: &'static [Kind],
    /// No server caches these responses, so requests may repeat between measurements (never within one).
    pub(crate) goes_round: bool,
    /// Whether the hot mode is measured too.
    pub(crate) hot: bool,
}

const SIDE: u32 = 1024;

/// Returns all scenarios for an Aperio slide with `levels` levels.
pub(crate) fn roads(levels: usize) -> Vec<Road> {
    use Kind::{CutFiles, Iipsrv, Microtome, OpenSlide, Range};
    let road = |name: &str, title: &str, slide, asks, servers| Road {
        name: name.to_owned(),
        title: title.to_owned(),
        slide,
        asks,
        servers,
        goes_round: false,
        hot: true,
    };
    let own = |below| Asks::DeepZoom { tile_size: None, overlap: 0, below };
    let mut roads = vec![
        Road {
            goes_round: true,
            ..road(
                "native",
                "native tile of level 0",
                Which::Aperio,
                Asks::Native,
                &[Microtome, Range, CutFiles, OpenSlide],
            )
        },
        road(
            "between",
            "Deep Zoom tile of an intermediate level, built from four native tiles",
            Which::Aperio,
            own(1),
            &[Microtome, OpenSlide],
        ),
        road(
            "openslide-grid",
            "Deep Zoom tile of full resolution in openslide's own grid (254, overlap 1)",
            Which::Aperio,
            Asks::DeepZoom { tile_size: Some(254), overlap: 1, below: 0 },
            &[Microtome, OpenSlide],
        ),
        road(
            "recoded",
            "256-pixel tile decoded and encoded again",
            Which::Pyramid,
            Asks::Recoded,
            &[Microtome, Iipsrv, OpenSlide],
        ),
        road(
            "iiif",
            "IIIF region 1000×1000 scaled to 500×500",
            Which::Pyramid,
            Asks::Iiif { side: 1000, to: 500 },
            &[Microtome, Iipsrv, OpenSlide],
        ),
        road(
            "iiif-aperio",
            "IIIF region 1000×1000 scaled to 500×500, from widely spaced levels",
            Which::Aperio,
            Asks::Iiif { side: 1000, to: 500 },
            &[Microtome, OpenSlide],
        ),
        road("jp2k", "JPEG 2000 tile as JPEG", Which::Jpeg2000, Asks::Native, &[Microtome, OpenSlide]),
    ];
    for form in [Form::Png, Form::Raw] {
        roads.extend((0..levels).map(|level| {
            let (name, suffix) = (format!("region-{}-{level}", form.suffix()), form.suffix());
            let title = format!("region of {SIDE}×{SIDE} of level {level} as {suffix}");
            let asks = Asks::Region { level, side: SIDE, form };
            // None of the servers caches regions.
            Road { hot: false, ..road(&name, &title, Which::Aperio, asks, &[Microtome, OpenSlide]) }
        }));
    }
    roads
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scenarios_have_unique_names_and_list_microtome_first() {
        let roads = roads(3);
        let mut names: Vec<_> = roads.iter().map(|road| road.name.as_str()).collect();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), roads.len());
        assert!(roads.iter().all(|road| road.servers.first() == Some(&Kind::Microtome)));
    }
}
