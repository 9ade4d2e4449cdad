//! Overlay images. Each grid cell has the colour of its class or is transparent.

use crate::counter_grid::CellGrid;
use image::{
    ExtendedColorType, ImageEncoder,
    codecs::png::{CompressionType, FilterType, PngEncoder},
};
use serde::Serialize;
use std::io;

/// Dimensions of an image that covers the whole slide.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub(crate) struct OverlayShape {
    /// Width in its own pixels.
    pub(crate) width: u32,
    /// Height in its own pixels.
    pub(crate) height: u32,
    /// Width of one image pixel in level-0 pixels.
    pub(crate) downsample: f64,
}

/// Opacity of a class. The slide always remains visible.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ClassOpacity {
    /// Draws attention.
    Full,
    /// Just enough to distinguish the class from missing data.
    Faint,
}

/// A class of cells as the legend shows it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct LegendClass {
    /// `#rrggbb`, without the overlay's opacity.
    colour: String,
    /// Text for the legend.
    label: String,
    #[serde(skip)]
    strength: ClassOpacity,
}

impl LegendClass {
    /// A class of this colour, as 0xrrggbb.
    pub(crate) fn new(colour: u32, strength: ClassOpacity, label: impl Into<String>) -> Self {
        Self { colour: format!("#{colour:06x}"), label: label.into(), strength }
    }

    fn rgba(&self) -> [u8; 4] {
        let channel = |at: usize| self.colour.get(at..at + 2).and_then(|hex| u8::from_str_radix(hex, 16).ok());
        let opacity = match self.strength {
            ClassOpacity::Full => 150,
            ClassOpacity::Faint => 50,
        };
        [channel(1), channel(3), channel(5), Some(opacity)].map(Option::unwrap_or_default)
    }
}

/// Renders the overlay as PNG and returns it with its shape. `class` maps a cell's column and row to a class index.
pub(crate) fn overlay(
    grid: CellGrid,
    classes: &[LegendClass],
    class: impl Fn(u32, u32) -> Option<usize>,
) -> io::Result<(Vec<u8>, OverlayShape)> {
    let colours: Vec<[u8; 4]> = classes.iter().map(LegendClass::rgba).collect();
    let colour = |column, row| class(column, row).and_then(|class| colours.get(class)).copied().unwrap_or_default();
    let cells = (0..grid.rows).flat_map(|row| (0..grid.columns).map(move |column| (column, row)));
    let data: Vec<u8> = cells.flat_map(|(column, row)| colour(column, row)).collect();
    let mut png = Vec::new();
    PngEncoder::new_with_quality(&mut png, CompressionType::Fast, FilterType::Adaptive)
        .write_image(&data, grid.columns, grid.rows, ExtendedColorType::Rgba8)
        .map_err(io::Error::other)?;
    Ok((png, OverlayShape { width: grid.columns, height: grid.rows, downsample: grid.side as f64 }))
}
