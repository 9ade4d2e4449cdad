//! Policies that hide what identifies a patient when slides are given out.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::{fmt, str::FromStr};

/// What is hidden. Of several policies, the strictest applies. Unless nothing is hidden, only slides are given out.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Redaction {
    /// Files are given out as they are.
    #[default]
    Nothing,
    /// The label and macro images.
    Label,
    /// Also file names, barcodes, dates, operators, serial numbers and other texts.
    Identifiers,
}

impl Redaction {
    /// Whether files are given out as they are.
    pub fn is_nothing(&self) -> bool {
        *self == Self::Nothing
    }

    const fn as_str(self) -> &'static str {
        match self {
            Self::Nothing => "nothing",
            Self::Label => "label",
            Self::Identifiers => "identifiers",
        }
    }
}

impl fmt::Display for Redaction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for Redaction {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let found = [Self::Nothing, Self::Label, Self::Identifiers]
            .into_iter()
            .find(|hide| hide.as_str().eq_ignore_ascii_case(text));
        found.ok_or("expected nothing, label or identifiers")
    }
}
