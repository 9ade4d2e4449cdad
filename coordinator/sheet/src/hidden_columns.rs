//! Finds the columns that a workbook hides. The library that reads its cells does not tell.

use crate::grid::MARGIN;
use microtome_proto::limits::SHEET_COLUMNS_MAX;
use quick_xml::{Reader, escape::unescape, events::Event};
use std::{
    collections::BTreeMap,
    io::{BufReader, Read, Seek},
};
use zip::ZipArchive;

/// Of a workbook's sheets with the hidden ones.
const SHEETS_MAX: usize = 500;
/// For a list of parts, and for what a sheet has before its cells.
const XML_LEN_MAX: u64 = 8 << 20;

/// An element's attributes, by their names without a prefix.
type Element = BTreeMap<String, String>;

/// Says for each column of a sheet whether it is hidden.
#[derive(Debug, Clone, Default)]
pub(crate) struct HiddenColumns(Vec<bool>);

impl HiddenColumns {
    pub(crate) fn contains(&self, column: usize) -> bool {
        self.0.get(column) == Some(&true)
    }

    /// Returns those of each sheet, in the workbook's order. It is `None` for a sheet that cannot be read.
    pub(crate) fn of_sheets(file: impl Read + Seek) -> Option<Vec<Option<Self>>> {
        let mut archive = ZipArchive::new(file).ok()?;
        let parts = elements(&mut archive, "_rels/.rels", "Relationship", "Relationships")?;
        let is_workbook = |part: &&Element| value(part, "Type").ends_with("/officeDocument");
        let workbook = value(parts.iter().find(is_workbook)?, "Target");
        let (folder, name) = workbook.split_at(workbook.rfind('/').map_or(0, |slash| slash + 1));
        let related = elements(&mut archive, &format!("{folder}_rels/{name}.rels"), "Relationship", "Relationships")?;
        let targets: BTreeMap<_, _> = related.iter().map(|part| (value(part, "Id"), value(part, "Target"))).collect();
        let mut sheets = Vec::new();
        for sheet in elements(&mut archive, workbook, "sheet", "workbook")?.iter().take(SHEETS_MAX) {
            let target = targets.get(value(sheet, "id"))?;
            let path = if target.starts_with('/') { (*target).to_owned() } else { format!("{folder}{target}") };
            sheets.push(Self::of_sheet(&mut archive, &path));
        }
        Some(sheets)
    }

    fn of_sheet(archive: &mut ZipArchive<impl Read + Seek>, path: &str) -> Option<Self> {
        let mut hidden = vec![false; SHEET_COLUMNS_MAX + MARGIN];
        for range in elements(archive, path, "col", "worksheet")? {
            // A column that was dragged shut has no width.
            if matches!(value(&range, "hidden"), "1" | "true") || value(&range, "width").parse() == Ok(0.0) {
                let first: usize = value(&range, "min").parse().ok()?;
                let last: usize = value(&range, "max").parse().ok()?;
                let end = last.min(hidden.len());
                if let Some(columns) = hidden.get_mut(first.saturating_sub(1)..end) {
                    columns.fill(true);
                }
            }
        }
        Some(Self(hidden))
    }
}

fn value<'a>(element: &'a Element, name: &str) -> &'a str {
    element.get(name).map_or("", |value| value.trim())
}

/// Returns the elements called `wanted` that a part has before its cells, or before the end of its `root`.
fn elements(archive: &mut ZipArchive<impl Read + Seek>, path: &str, wanted: &str, root: &str) -> Option<Vec<Element>> {
    let path = path.trim_start_matches('/');
    let index = match archive.index_for_name(path) {
        Some(index) => index,
        // Some programs write other letter case, or the separator of Windows.
        None => archive.file_names().position(|name| name.replace('\\', "/").eq_ignore_ascii_case(path))?,
    };
    let mut reader = Reader::from_reader(BufReader::new(archive.by_index(index).ok()?.take(XML_LEN_MAX)));
    let mut buffer = Vec::new();
    let mut found = Vec::new();
    loop {
        buffer.clear();
        match reader.read_event_into(&mut buffer).ok()? {
            Event::Start(tag) | Event::Empty(tag) if tag.local_name().as_ref() == b"sheetData" => return Some(found),
            Event::Start(tag) | Event::Empty(tag) if tag.local_name().as_ref() == wanted.as_bytes() => {
                let mut element = Element::new();
                for attribute in tag.attributes().with_checks(false) {
                    let attribute = attribute.ok()?;
                    let name = String::from_utf8_lossy(attribute.key.local_name().as_ref()).into_owned();
                    element.insert(name, unescape(&String::from_utf8_lossy(&attribute.value)).ok()?.into_owned());
                }
                found.push(element);
            }
            Event::End(tag) if tag.local_name().as_ref() == root.as_bytes() => return Some(found),
            Event::Eof => return None,
            _ => {}
        }
    }
}
