//! `require_mount`: whether a data folder's disk must be mounted.

use super::env_and_flags::FromText;
use microtome_node::RequireMount;
use serde::Deserialize;
use std::path::PathBuf;

/// `true`, `false` or a mount point.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(try_from = "RawMountSetting")]
pub(crate) enum MountSetting {
    Flag(bool),
    Point(PathBuf),
}

/// Booleans may also be strings, as in environment variables.
#[derive(Deserialize)]
#[serde(untagged, expecting = "true, false or the path of a mount point")]
enum RawMountSetting {
    Flag(bool),
    Text(String),
}

impl TryFrom<RawMountSetting> for MountSetting {
    type Error = String;

    fn try_from(raw: RawMountSetting) -> Result<Self, String> {
        match raw {
            RawMountSetting::Flag(flag) => Ok(Self::Flag(flag)),
            RawMountSetting::Text(text) => Self::from_text(&text),
        }
    }
}

impl From<MountSetting> for RequireMount {
    fn from(setting: MountSetting) -> Self {
        match setting {
            MountSetting::Flag(false) => Self::No,
            MountSetting::Flag(true) => Self::Yes,
            MountSetting::Point(point) => Self::At(point),
        }
    }
}

impl FromText for MountSetting {
    fn from_text(text: &str) -> Result<Self, String> {
        match text.trim() {
            "true" => Ok(Self::Flag(true)),
            "false" => Ok(Self::Flag(false)),
            point if point.starts_with('/') => Ok(Self::Point(PathBuf::from(point))),
            other => Err(format!("'{other}' is neither 'true' nor 'false' nor the path of a mount point")),
        }
    }
}
