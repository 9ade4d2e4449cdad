//! Reads the sheets of an XLSX file, cell by cell.

use crate::{
    grid::{Grid, MARGIN, Row},
    hidden_columns::HiddenColumns,
};
use calamine::{DataRef, Dimensions, ExcelDateTime, Reader as _, SheetType, SheetVisible, Xlsx};
use microtome_proto::{
    attributes::comparable,
    limits::{SHEET_COLUMNS_MAX, SHEET_LEN_MAX, WORKBOOK_LEN_MAX},
};
use std::{
    collections::BTreeMap,
    fmt::Display,
    io::{self, Read, Seek},
};

/// The library keeps all parts but the sheets in memory, at a multiple of their size.
const OTHER_PART_LEN_MAX: u64 = 64 << 20;
const SHEETS_MAX: usize = 100;

pub(crate) struct Workbook<R> {
    file: Xlsx<R>,
    /// A program that computes no formulas asks the next spreadsheet program to do so.
    asks_to_compute: bool,
    /// In the order of the sheets.
    hidden: Vec<Option<HiddenColumns>>,
}

fn damaged(error: impl Display) -> String {
    format!("it cannot be read as a workbook ({error}): save it as XLSX or CSV")
}

impl<R: Read + Seek> Workbook<R> {
    pub(crate) fn open(mut file: R) -> Result<Self, String> {
        check_unpacked_size(&mut file)?;
        let asks_to_compute = asks_to_compute(&mut file);
        let hidden = HiddenColumns::of_sheets(&mut file).unwrap_or_default();
        Ok(Self { file: Xlsx::new(file).map_err(damaged)?, asks_to_compute, hidden })
    }

    /// Returns the wanted sheet's name, or those of all visible ones.
    pub(crate) fn names(&self, wanted: Option<&str>) -> Result<Vec<String>, String> {
        let is_taken = |sheet: &&calamine::Sheet| match wanted {
            Some(name) => comparable(name) == comparable(&sheet.name),
            None => sheet.visible == SheetVisible::Visible && sheet.typ == SheetType::WorkSheet,
        };
        let names: Vec<_> =
            self.file.sheets_metadata().iter().filter(is_taken).map(|sheet| sheet.name.clone()).collect();
        if names.is_empty() || names.len() > SHEETS_MAX {
            return Err(format!("give --sheet with one of its sheets: {:.500}", self.file.sheet_names().join(", ")));
        }
        Ok(names)
    }

    pub(crate) fn read(&mut self, name: &str) -> Result<Grid, String> {
        let mut grid = Grid::default();
        let mut row = Row::default();
        let mut has_blank_cells = false;
        let mut cells = self.file.worksheet_cells_reader(name).map_err(damaged)?;
        while let Some((cell, style)) = cells.next_cell_with_style_id().map_err(damaged)? {
            let (line, column) = cell.get_position();
            if line.saturating_add(1) != row.number {
                grid.push(std::mem::replace(&mut row, Row::new(line.saturating_add(1))))?;
            }
            let format = cells.styles().get(style).and_then(|style| style.number_format.as_ref());
            let value = cell.get_value();
            let is_typed = !matches!(value, DataRef::String(_) | DataRef::SharedString(_));
            has_blank_cells |= *value == DataRef::Empty;
            row.set(column as usize, &text_of(value, format.map_or("", |format| &format.format_code)), is_typed)?;
        }
        drop(cells);
        grid.push(row)?;
        if has_blank_cells || self.asks_to_compute {
            self.check_formulas(name)?;
        }
        let merged = self.file.merge_cells_by_sheet_name(name).map_err(damaged)?;
        if !merged.is_empty() {
            grid = fill_merged(grid.rows, merged)?;
        }
        name.clone_into(&mut grid.name);
        grid.hidden = self.hidden_columns(name).ok_or(
            "it is not clear which of its columns are hidden: copy the sheet into a new workbook, or save it as CSV",
        )?;
        Ok(grid)
    }

    fn hidden_columns(&self, name: &str) -> Option<HiddenColumns> {
        let position = self.file.sheets_metadata().iter().position(|sheet| sheet.name == name)?;
        self.hidden.get(position)?.clone()
    }

    /// A workbook that a program has written may have formulas that nobody has computed. XlsxWriter gives them all the value 0.
    fn check_formulas(&mut self, name: &str) -> Result<(), String> {
        let mut cells = self.file.worksheet_cells_reader(name).map_err(damaged)?;
        let mut first_zero = None;
        let mut has_results = !self.asks_to_compute;
        while let Some(cell) = cells.next_cell_with_formula().map_err(damaged)? {
            if cell.formula.is_none() {
                continue;
            }
            if cell.value == DataRef::Empty {
                return Err(not_computed(cell.pos));
            }
            if text_of(&cell.value, "") == "0" {
                first_zero.get_or_insert(cell.pos);
            } else {
                has_results = true;
            }
        }
        match first_zero {
            Some(position) if !has_results => Err(not_computed(position)),
            _ => Ok(()),
        }
    }
}

fn not_computed((line, column): (u32, u32)) -> String {
    format!(
        "cell {} has a formula without a value: open the workbook in a spreadsheet program, let it compute all formulas \
         (Ctrl+Shift+F9 in LibreOffice), and save it",
        Row::new(line.saturating_add(1)).address(column as usize)
    )
}

fn asks_to_compute(file: impl Read + Seek) -> bool {
    let Ok(mut archive) = zip::ZipArchive::new(file) else { return false };
    let Ok(part) = archive.by_name("xl/workbook.xml") else { return false };
    let text = io::read_to_string(part).unwrap_or_default();
    text.contains(r#"fullCalcOnLoad="1""#) || text.contains(r#"fullCalcOnLoad="true""#)
}

/// Unpacks all parts once, because their stated sizes may be false.
fn check_unpacked_size(file: impl Read + Seek) -> Result<(), String> {
    let mut archive = zip::ZipArchive::new(file).map_err(damaged)?;
    let mut room = WORKBOOK_LEN_MAX;
    for index in 0..archive.len() {
        let part = archive.by_index(index).map_err(damaged)?;
        let name = part.name().to_ascii_lowercase();
        let limit = if name.ends_with("sharedstrings.xml") {
            room.min(SHEET_LEN_MAX)
        } else if [".rels", "styles.xml", "workbook.xml"].iter().any(|ending| name.ends_with(ending)) {
            room.min(OTHER_PART_LEN_MAX)
        } else {
            room
        };
        let stated = part.size();
        if stated > limit {
            return Err(format!(
                "its part {name:.60} unpacks to more than {} MiB: save the sheet as CSV, or attach it in parts",
                limit >> 20
            ));
        }
        if io::copy(&mut part.take(stated + 1), &mut io::sink()).map_err(damaged)? > stated {
            return Err(damaged("a part is larger than it says"));
        }
        room -= stated;
    }
    Ok(())
}

/// A cell that is merged over several rows stands for each of them.
fn fill_merged(rows: Vec<Row>, mut merged: Vec<Dimensions>) -> Result<Grid, String> {
    merged.retain(|range| (range.start.1 as usize) < SHEET_COLUMNS_MAX + MARGIN);
    merged.sort_by_key(|range| std::cmp::Reverse(range.start));
    let mut grid = Grid::default();
    // By column, the last line that a merged cell covers.
    let mut last_lines = BTreeMap::<usize, u32>::new();
    for row in rows {
        let line = row.number - 1;
        last_lines.retain(|_, last| *last >= line);
        let above = grid.rows.last().unwrap_or(&row);
        let mut filled = Row::new(row.number);
        for column in 0..row.width().max(above.width()) {
            let source = if last_lines.contains_key(&column) { above } else { &row };
            filled.set(column, source.cell(column), source.is_typed(column))?;
        }
        while let Some(range) = merged.pop_if(|range| range.start.0 <= line) {
            last_lines.insert(range.start.1 as usize, range.end.0);
            if range.end.1 > range.start.1 {
                grid.spans.push((range.start.0 + 1, range.start.1 as usize..=range.end.1 as usize));
            }
        }
        grid.push(filled)?;
    }
    Ok(grid)
}

fn text_of(value: &DataRef<'_>, format: &str) -> String {
    match value {
        DataRef::Int(number) => formatted(*number as f64, format),
        DataRef::Float(number) => formatted(*number, format),
        DataRef::String(text) | DataRef::DurationIso(text) => text.replace("\r\n", "\n"),
        DataRef::SharedString(text) => text.replace("\r\n", "\n"),
        DataRef::Bool(is_true) => is_true.to_string().to_uppercase(),
        DataRef::DateTime(time) => moment(time),
        DataRef::DateTimeIso(text) => text.trim_end_matches("T00:00:00").replace('T', " "),
        DataRef::Error(error) => error.to_string(),
        DataRef::Empty => String::new(),
    }
}

/// Follows a format only where it changes the meaning, and never rounds as a narrow column does.
fn formatted(number: f64, format: &str) -> String {
    // Excel keeps 15 digits, so that 0.1 + 0.2 is 0.3.
    let plain = |number: f64| format!("{number:.14e}").parse().unwrap_or(number).to_string();
    let format = format.split(';').next().unwrap_or_default();
    if format.ends_with('%') && !format.ends_with("\\%") {
        return plain(number * 100.0) + "%";
    }
    if number.fract() != 0.0 {
        return plain(number);
    }
    if number >= 0.0
        && let Some(identifier) = with_zeros(&number.to_string(), format)
    {
        return identifier;
    }
    number.to_string()
}

/// Applies a format for identifiers, such as `00000` or `"S26-"0000`.
fn with_zeros(digits: &str, format: &str) -> Option<String> {
    // `None` stands for a digit.
    let mut places = Vec::new();
    let mut letters = format.chars();
    while let Some(letter) = letters.next() {
        match letter {
            '0' => places.push(None),
            '-' | ' ' => places.push(Some(letter)),
            '\\' => places.push(Some(letters.next()?)),
            '"' => places.extend(letters.by_ref().take_while(|inner| *inner != '"').map(Some)),
            _ => return None,
        }
    }
    let mut left = places.iter().filter(|place| place.is_none()).count();
    if left < 2 {
        return None;
    }
    let mut digits = format!("{}{digits}", "0".repeat(left.saturating_sub(digits.len())));
    let mut text = String::new();
    for place in places {
        if let Some(letter) = place {
            text.push(letter);
        } else {
            left -= 1;
            text.extend(digits.drain(..digits.len() - left));
        }
    }
    Some(text)
}

fn moment(time: &ExcelDateTime) -> String {
    if time.is_duration() || (0.0..1.0).contains(&time.as_f64()) {
        let seconds = (time.as_f64() * 86_400.0).round() as i64;
        return format!("{:02}:{:02}:{:02}", seconds / 3_600, seconds / 60 % 60, seconds % 60);
    }
    let (year, month, day, hour, minute, second, _) = time.to_ymd_hms_milli();
    format!("{year:04}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02}").replace(" 00:00:00", "")
}
