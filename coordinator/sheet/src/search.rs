//! Finds the one sheet of a file that is about the slides.

use crate::{
    grid::Grid, key_column::KeyColumn, lists, slides::Slides, table::Table, text_file, titles, workbook::Workbook,
};
use microtome_proto::sheet::AttachOptions;
use std::io::{BufRead, Seek};

const ZIP_START: &[u8] = b"PK\x03\x04";
/// That of XLS, and of a workbook with a password.
const COMPOUND_FILE_START: &[u8] = b"\xd0\xcf\x11\xe0";

pub(crate) struct Search<'a> {
    pub(crate) slides: &'a Slides<'a>,
    pub(crate) options: &'a AttachOptions,
    /// The path of one slide.
    pub(crate) example: &'a str,
}

impl Search<'_> {
    pub(crate) fn in_file(&self, mut file: impl BufRead + Seek) -> Result<(Table, KeyColumn), String> {
        let unreadable = |error| format!("it cannot be read: {error}");
        let start = file.fill_buf().map_err(unreadable)?;
        if start.starts_with(COMPOUND_FILE_START) {
            return Err("it is in Excel's old format, or has a password: save it as XLSX without one".to_owned());
        }
        if start.starts_with(ZIP_START) {
            return self.in_workbook(Workbook::open(file)?);
        }
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes).map_err(unreadable)?;
        self.in_grid(text_file::read(bytes, self.options.encoding.as_deref())?)
    }

    fn in_workbook(&self, mut workbook: Workbook<impl BufRead + Seek>) -> Result<(Table, KeyColumn), String> {
        let mut found = None::<(Table, KeyColumn)>;
        let mut others = Vec::new();
        let mut question = None;
        for name in workbook.names(self.options.sheet.as_deref())? {
            let (table, key) = match workbook.read(&name).and_then(|grid| self.in_grid(grid)) {
                Ok(sheet) => sheet,
                Err(reason) => {
                    others.push(format!("in the sheet '{name}', {reason}"));
                    continue;
                }
            };
            let Some((first, first_key)) = &found else {
                found = Some((table, key));
                continue;
            };
            let first_name = &first.grid.name;
            let both =
                format!("the sheets '{first_name}' and '{name}' both name slides: attach one at a time, with --sheet");
            if first_key.may_be_chance(first) || key.may_be_chance(&table) {
                return Err(both);
            }
            // A sheet of slides goes before those of their patients.
            match (first_key.is_indirect(), key.is_indirect()) {
                (false, false) => return Err(both),
                (false, true) => others.push(about_subjects(&name)),
                (true, true) => {
                    others.push(about_subjects(&name));
                    question = Some(both);
                }
                (true, false) => {
                    others.push(about_subjects(first_name));
                    question = None;
                    found = Some((table, key));
                }
            }
        }
        if let Some(question) = question {
            return Err(question);
        }
        let Some((mut table, key)) = found else { return Err(others.join("; ")) };
        table
            .grid
            .notes
            .extend(others.iter().map(|reason| format!("left out: {}", reason.split(": ").next().unwrap_or_default())));
        Ok((table, key))
    }

    fn in_grid(&self, grid: Grid) -> Result<(Table, KeyColumn), String> {
        let mut table = Table::new(grid, self.options)?;
        if let Some(condition) = &self.options.rows {
            table.keep_rows(condition)?;
        }
        let mut options = self.options.clone();
        if let Some(attribute) = &self.options.lists {
            table = lists::unfolded(&table, attribute, &table.columns(options.omit.as_deref())?)?;
            options.by = Some(lists::KEY_TITLE.to_owned());
        }
        let named = table.columns(options.by.as_deref())?;
        if let Some(key) = KeyColumn::find(&table, self.slides, &options)? {
            return Ok((table, key));
        }
        let first = table.grid.rows.first().ok_or("there are no rows below the header")?;
        let titled = |is_so: fn(&str) -> bool| table.names.iter().position(|title| is_so(title));
        let likely = titled(titles::is_of_slides).or(titled(titles::is_of_subjects));
        let column = named.first().copied().or(likely).unwrap_or(0);
        Err(format!(
            "no row names a slide: cell {} has '{:.60}', and a slide is '{}'. Check the spelling and leading zeros",
            first.address(column),
            first.cell(column),
            self.example
        ))
    }
}

fn about_subjects(sheet: &str) -> String {
    format!("the sheet '{sheet}', which can be attached by itself")
}
