//! A sheet's cells as they stand in the file, in little more memory than their text.

use crate::hidden_columns::HiddenColumns;
use microtome_proto::limits::{METADATA_LEN_MAX, SHEET_CELLS_MAX, SHEET_COLUMNS_MAX, SHEET_LEN_MAX, SHEET_ROWS_MAX};

/// Rows above the header, and columns before the first, that do not count towards the limits.
pub(crate) const MARGIN: usize = 50;
/// Marks the end of a cell that a workbook has as a number or date.
const TYPED: u32 = 1 << 31;

#[derive(Debug, Clone, Default)]
pub(crate) struct Row {
    /// As a spreadsheet shows it.
    pub(crate) number: u32,
    text: String,
    ends: Vec<u32>,
}

impl Row {
    pub(crate) fn new(number: u32) -> Self {
        Self { number, ..Self::default() }
    }

    /// Cells come from left to right.
    pub(crate) fn set(&mut self, column: usize, text: &str, is_typed: bool) -> Result<(), String> {
        let text =
            text.trim_matches(|letter: char| letter.is_whitespace() || matches!(letter, '\u{feff}' | '\u{200b}'));
        if text.is_empty() {
            return Ok(());
        }
        if column >= SHEET_COLUMNS_MAX + MARGIN {
            return Err(format!("cell {} has a value, so {}", self.address(column), too_wide()));
        }
        if text.len() > METADATA_LEN_MAX {
            return Err(format!(
                "cell {} has more than {METADATA_LEN_MAX} bytes: shorten it, or close its quote",
                self.address(column)
            ));
        }
        if column < self.width() {
            return Err(format!("cell {} is out of order: open the workbook and save it again", self.address(column)));
        }
        self.ends.resize(column, self.text.len() as u32);
        self.text += text;
        self.ends.push(self.text.len() as u32 | if is_typed { TYPED } else { 0 });
        Ok(())
    }

    pub(crate) const fn width(&self) -> usize {
        self.ends.len()
    }

    pub(crate) fn cell(&self, column: usize) -> &str {
        let Some(end) = self.ends.get(column) else { return "" };
        let start = if column == 0 { 0 } else { self.ends[column - 1] };
        &self.text[(start & !TYPED) as usize..(end & !TYPED) as usize]
    }

    pub(crate) fn is_typed(&self, column: usize) -> bool {
        self.ends.get(column).is_some_and(|end| end & TYPED != 0)
    }

    pub(crate) fn filled(&self) -> impl Iterator<Item = &str> {
        (0..self.width()).map(|column| self.cell(column)).filter(|cell| !cell.is_empty())
    }

    /// Such as `AB12`.
    pub(crate) fn address(&self, column: usize) -> String {
        let mut address = self.number.to_string();
        let mut rest = column + 1;
        while rest > 0 {
            address.insert(0, char::from(b'A' + ((rest - 1) % 26) as u8));
            rest = (rest - 1) / 26;
        }
        address
    }
}

#[derive(Debug, Default)]
pub(crate) struct Grid {
    pub(crate) name: String,
    /// Without empty ones.
    pub(crate) rows: Vec<Row>,
    /// Absent for a workbook.
    pub(crate) separator: Option<u8>,
    /// For each row of a text file, its number of fields with the empty ones.
    pub(crate) field_counts: Vec<usize>,
    /// The number and the text of each such row whose first lines could be whole rows.
    pub(crate) rows_of_several_lines: Vec<(u32, String)>,
    /// Whether a text file ends within a line.
    pub(crate) has_open_end: bool,
    /// The row and the columns of each cell that is merged sideways.
    pub(crate) spans: Vec<(u32, std::ops::RangeInclusive<usize>)>,
    pub(crate) hidden: HiddenColumns,
    pub(crate) notes: Vec<String>,
    len: u64,
    cells: usize,
}

impl Grid {
    pub(crate) fn push(&mut self, mut row: Row) -> Result<(), String> {
        if row.width() == 0 {
            return Ok(());
        }
        self.len += row.text.len() as u64;
        if self.len > SHEET_LEN_MAX {
            return Err(too_large());
        }
        self.cells += row.width();
        if self.cells > SHEET_CELLS_MAX {
            return Err(format!("the sheet has more than {SHEET_CELLS_MAX} cells: attach it in parts"));
        }
        if self.rows.len() == SHEET_ROWS_MAX + MARGIN {
            return Err(too_long());
        }
        row.text.shrink_to_fit();
        row.ends.shrink_to_fit();
        self.rows.push(row);
        Ok(())
    }
}

pub(crate) fn too_long() -> String {
    format!("the sheet has more than {SHEET_ROWS_MAX} rows: attach it in parts")
}

pub(crate) fn too_wide() -> String {
    format!("the sheet has more than {SHEET_COLUMNS_MAX} columns: delete those that you do not need")
}

pub(crate) fn too_large() -> String {
    format!("the sheet has more than {} MiB of text: attach it in parts", SHEET_LEN_MAX >> 20)
}
