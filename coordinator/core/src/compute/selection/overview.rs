//! Sums up a column over a whole selection: its values with their counts, or the points of a plot.

use super::{Selected, columns::Column};
use crate::{
    data::state::pagination::{PresentError, bad_query},
    laboratory::{attributes::values::natural_order, search::rows::SelectedFile},
};
use microtome_proto::{
    attributes::comparable,
    columns::{ValueType, quantity},
    search::MaterialKind,
    selection::{ColumnValues, PlotPoint, ValueCount},
};
use std::{cmp::Reverse, collections::BTreeMap};

const VALUES_MAX: usize = 100;
/// A part of the slides would look like all of them, so more are refused.
const POINTS_MAX: usize = 5_000;

impl Selected {
    pub fn column_values(&self, name: &str) -> Result<ColumnValues, PresentError> {
        let column = self.columns.find(name).map_err(bad_query)?;
        let mut values = ColumnValues::default();
        let mut counts = BTreeMap::<String, ValueCount>::new();
        for file in &self.files {
            let cell = column.of(file);
            if cell.is_empty() {
                values.empty += 1;
                continue;
            }
            if let Some(number) = number_in(&column, file) {
                values.numbers += 1;
                values.least = Some(number.min(values.least.unwrap_or(number)));
                values.greatest = Some(number.max(values.greatest.unwrap_or(number)));
            }
            let count = counts.entry(comparable(&cell)).or_default();
            if count.files == 0 {
                count.value = cell.into_owned();
            }
            count.files += 1;
        }
        values.distinct = counts.len() as u64;
        let mut frequent: Vec<_> = counts.into_iter().collect();
        frequent.sort_by_key(|(_, count)| Reverse(count.files));
        frequent.truncate(VALUES_MAX);
        frequent.sort_by(|(one, _), (other, _)| natural_order(one, other));
        values.counts = frequent.into_iter().map(|(_, count)| count).collect();
        Ok(values)
    }

    pub fn points(&self, name: &str, against: Option<&str>) -> Result<Vec<PlotPoint>, PresentError> {
        let vertical = self.columns.find(name).map_err(bad_query)?;
        let horizontal = match against {
            Some(other) => self.columns.find(other).map_err(bad_query)?,
            None => Column::default(),
        };
        let mut points = Vec::new();
        for file in self.files.iter().filter(|file| file.kind == MaterialKind::Slide) {
            let Some(y) = number_in(&vertical, file) else { continue };
            if points.len() == POINTS_MAX {
                return Err(bad_query(format!("a plot has at most {POINTS_MAX} slides: choose a folder, or filter")));
            }
            let mut point = PlotPoint::new(file.id.clone(), file.path.clone(), y);
            point.x = horizontal.of(file).into_owned();
            point.x_number = number_in(&horizontal, file);
            points.push(point);
        }
        points.sort_by(|one, other| natural_order(&one.path, &other.path));
        Ok(points)
    }
}

/// A column that a person has declared to be text has codes, such as the ear tag `007`.
fn number_in(column: &Column, file: &SelectedFile) -> Option<f64> {
    if let Some(described) = column.description(file)
        && described.value_type == ValueType::Text
        && described.is_chosen
    {
        return None;
    }
    quantity(&column.of(file))
}
