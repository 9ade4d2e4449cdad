//! Which analyses there are, and the version of their results.

/// Results state it. Increment it whenever a measurement or the form of partial results changes: merging those of different
/// versions would give an output that neither produces.
pub const VERSION: u8 = 3;

/// An analysis. Each takes one slide, and optionally a region of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Analysis {
    /// How much of the slide is tissue, and where.
    Tissue,
    /// How much haematoxylin and eosin there is, and where.
    Stain,
    /// Where the slide is sharp, and where blurred.
    Focus,
    /// How many nuclei there are, and where they are dense.
    Nuclei,
    /// How many nuclei are positive in an immunostain, and how strongly.
    Ihc,
}

impl Analysis {
    /// All analyses.
    pub const ALL: &[Self] = &[Self::Tissue, Self::Stain, Self::Focus, Self::Nuclei, Self::Ihc];

    /// Looks up an analysis by name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|analysis| analysis.name() == name)
    }

    /// The name of its pipeline.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Tissue => "tissue",
            Self::Stain => "stain",
            Self::Focus => "focus",
            Self::Nuclei => "nuclei",
            Self::Ihc => "ihc",
        }
    }

    /// Label for progress displays.
    pub const fn label(self) -> &'static str {
        match self {
            Self::Tissue => "finding tissue",
            Self::Stain => "separating the stains",
            Self::Focus => "measuring sharpness",
            Self::Nuclei => "counting nuclei",
            Self::Ihc => "scoring nuclei",
        }
    }
}
