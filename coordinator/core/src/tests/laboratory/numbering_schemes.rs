//! Generates the names of slides, well-formed or with decoys.

use proptest::{prelude::RngExt as _, test_runner::TestRng};

/// The shapes of names in public collections and in laboratories' public scripts. Brackets mark the case.
/// `%` is a year of two digits, `#` a digit of a padded counter, `*` a counter without zeros, `?` a letter or digit,
/// `@` a block, `$` a stain and `~` a time.
pub(super) const SCHEMES: [&str; 28] = [
    "[S%-*]_@_$.svs", // CoPath
    "[SC%-*] @.svs",
    "[H%-*];S11;LAB - ~.ndpi",
    "[BR%-####]-A-1-9-$ - ~.ndpi",
    "[T%_#####]_@_$.mrxs",
    "STUDY_DCIS_[T%-#####]_@_$_MA.svs",
    "[E20%######]P1-a-8_$.tif",
    "[*-%]_$.ndpi",
    "[%AG#####]-37_STUDY_$.svs",
    "[########]-00012345-1_1_1_$.svs",
    "[AP%######]@.svs",
    "[HP%.*].@.ccRCC.scn",
    "[TCGA-A?-A#?#]-01Z-00-DX1.6d1f3c52-ab26-4234-9c1e-0123456789ab.svs", // TCGA
    "[%-#####]-$.mrxs",
    "[%#####].11.kfb",
    "[%#####]$.mrxs",
    "[T20%_*].kfb", // Tianchi
    "[D###]_$.ndpi",
    "[%.#####]_1E_$.mrxs",
    "[CASE###]A,H01,130103.mrxs",
    "LINE 31.1a [*-%] Gwat 3 - ~.ndpi",
    "PIG-002_[J-%-####]_$.ndpi", // Scaffan
    "[C3L-#####]-21.svs",        // CPTAC
    "[01BR###]-$.svs",           // CPTAC
    "[GTEX-1#??F]-0126.svs",     // GTEx
    "[patient_###]_node_4.tif",  // CAMELYON17
    "[IC-EN-#####]-01.isyntax",  // iCAIRD
    "SOB_B_TA-[%-*]-40-001.tif", // BreakHis
];
const STAINS: [&str; 8] = ["HE", "PAS", "Ki67", "CD20", "CK7", "p53", "HER2", "PD-L1"];
const WITHOUT_NUMBER: [&str; 9] = [
    "~.ndpi",
    "1M01.mrxs",
    "2026_11_30__RecognizedCode-27.czi",
    "Slide_####.svs",
    "20261201_101530.svs",
    "OUT-777_@_3_$.svs",
    "@_3_$.svs",
    "01.12.% 10.26.svs",
    "image 2026-12.svs",
];

pub(super) struct Name {
    pub(super) text: String,
    pub(super) number: String,
}

#[derive(Debug)]
pub(super) struct Slide {
    pub(super) name: String,
    pub(super) barcode: Option<String>,
    /// The only case that it may be filed in.
    pub(super) case: Option<String>,
    pub(super) is_well_formed: bool,
}

fn parse(marked: &str) -> Name {
    Name {
        text: marked.replace(['[', ']'], ""),
        number: marked.split(['[', ']']).nth(1).unwrap_or_default().to_owned(),
    }
}

/// A slide from January, whose counter shows whether it is padded.
pub(super) fn example(scheme: &str) -> Name {
    let fixed =
        [("%", "26"), ("*", "123"), ("#", "7"), ("?", "K"), ("@", "A1"), ("$", "HE"), ("~", "2026-01-09 08.15.30")];
    parse(&fixed.iter().fold(scheme.replacen('#', "0", 1), |text, (mark, value)| text.replace(mark, value)))
}

pub(super) struct Scanner(pub(super) TestRng);

impl Scanner {
    fn below(&mut self, end: usize) -> usize {
        self.0.random_range(0..end)
    }

    fn name(&mut self, scheme: &str) -> Name {
        let mut fill = |mark| match mark {
            '%' => (24 + self.below(4)).to_string(),
            '#' => self.below(10).to_string(),
            '*' => {
                let end = [99, 999, 9_999, 99_999][self.below(4)];
                (1 + self.below(end)).to_string()
            }
            '?' => ["2", "7", "C", "T"][self.below(4)].to_owned(),
            '@' => format!("{}{}", ["A", "B", "C", "D"][self.below(4)], 1 + self.below(14)),
            '$' => STAINS[self.below(STAINS.len())].to_owned(),
            '~' => format!(
                "2026-{:02}-{:02} {:02}.{:02}.26",
                1 + self.below(12),
                1 + self.below(28),
                self.below(24),
                self.below(60)
            ),
            other => other.to_string(),
        };
        parse(&scheme.chars().map(&mut fill).collect::<String>())
    }

    pub(super) fn slide(&mut self, scheme: &str) -> Slide {
        let Name { text, number } = self.name(scheme);
        let other = self.name(scheme).number;
        let well_formed = |name, barcode| Slide { name, barcode, case: Some(number.clone()), is_well_formed: true };
        let decoy = |name, case| Slide { name, barcode: None, case, is_well_formed: false };
        let with_ending = |text: &str, ending: &str| {
            let (stem, extension) = text.rsplit_once('.').unwrap();
            format!("{stem}{ending}.{extension}")
        };
        match self.below(16) {
            0 => well_formed(text.to_lowercase(), None),
            1 => well_formed(with_ending(&text, &self.name(" - ~").text), None),
            2 => well_formed(with_ending(&text, &self.name("_@_3").text), None),
            3 => well_formed(self.name("~.ndpi").text, Some(format!("{number};A;1"))),
            4 | 5 => {
                let unread = WITHOUT_NUMBER[self.below(WITHOUT_NUMBER.len())];
                decoy(self.name(unread).text, None)
            }
            6 => decoy(with_ending(&text, &format!(" compare {other}")), Some(number)),
            7 => {
                let foreign = self.name(&scheme.replace('[', "[X"));
                decoy(with_ending(&foreign.text, &format!(" compare {other}")), Some(foreign.number))
            }
            // Without padding, a digit more or less is simply another number.
            8 | 9 if scheme.contains('#') => {
                let mistyped = scheme.replacen('#', ["", "##"][self.below(2)], 1);
                decoy(self.name(&mistyped).text, None)
            }
            10 if other != number => Slide { barcode: Some(format!("{other};A;1")), ..decoy(text, None) },
            _ => well_formed(text, None),
        }
    }
}
