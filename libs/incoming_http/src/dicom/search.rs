//! The filters and paging of a QIDO-RS query.

use super::{
    Dataset,
    attributes::{ALL, Attribute},
};
use axum::{extract::Query, http::Uri};
use microtome_proto::{Code, Problem};
use std::collections::BTreeMap;

/// Maximum number of bytes in all filter values. A hundred UIDs fit.
const PATTERNS_LEN_MAX: usize = 8 << 10;

/// A parsed query. All attributes are always returned, and filters on unknown ones are ignored, as DICOM allows.
#[derive(Debug)]
pub struct Search {
    /// By tag. One of an attribute's patterns must match.
    filters: BTreeMap<&'static str, (Attribute, Vec<String>)>,
    offset: usize,
    limit: usize,
}

impl Search {
    /// Parses the query of `uri`.
    ///
    /// # Errors
    /// `bad_request` for invalid paging, or too much text.
    pub fn parse(uri: &Uri) -> Result<Self, Problem> {
        let invalid = |detail: String| Problem::new(Code::BadRequest, detail);
        let Query(pairs) =
            Query::<Vec<(String, String)>>::try_from_uri(uri).map_err(|error| invalid(error.body_text()))?;
        if pairs.iter().map(|(_, value)| value.len() + 1).sum::<usize>() > PATTERNS_LEN_MAX {
            return Err(invalid(format!("the values of the query exceed {PATTERNS_LEN_MAX} bytes")));
        }
        let is_fuzzy = pairs.iter().any(|(name, value)| name == "fuzzymatching" && value.eq_ignore_ascii_case("true"));
        let mut search = Self { filters: BTreeMap::new(), offset: 0, limit: usize::MAX };
        for (name, value) in pairs.iter().filter(|(_, value)| !value.is_empty()) {
            let count =
                || value.parse().map_err(|_| invalid(format!("{name} is '{value:.40}': it must be a whole number")));
            let named =
                ALL.iter().find(|known| [known.keyword, known.tag].iter().any(|own| own.eq_ignore_ascii_case(name)));
            match (name.as_str(), named) {
                ("offset", _) => search.offset = count()?,
                ("limit", _) => search.limit = count()?,
                (_, Some(attribute)) => {
                    let (_, patterns) = search.filters.entry(attribute.tag).or_insert((*attribute, Vec::new()));
                    match attribute.vr {
                        "UI" | "CS" => patterns.extend(value.split([',', '\\']).map(str::to_lowercase)),
                        "LO" | "PN" | "SH" if is_fuzzy => patterns.push(format!("*{}*", value.to_lowercase())),
                        _ => patterns.push(value.to_lowercase()),
                    }
                }
                _ => {}
            }
        }
        Ok(search)
    }

    /// Whether a data set passes the filters on the attributes that it has.
    pub fn matches(&self, dataset: &Dataset) -> bool {
        self.filters.values().all(|(attribute, patterns)| {
            let Some(mut values) = dataset.texts(*attribute) else { return true };
            values.resize(values.len().max(1), String::new());
            values
                .iter()
                .any(|value| patterns.iter().any(|pattern| is_match(*attribute, pattern, &value.to_lowercase())))
        })
    }

    /// Returns the requested page of the matching data sets.
    pub fn page(&self, datasets: impl IntoIterator<Item = Dataset>) -> Vec<Dataset> {
        datasets.into_iter().filter(|dataset| self.matches(dataset)).skip(self.offset).take(self.limit).collect()
    }
}

fn is_match(attribute: Attribute, pattern: &str, value: &str) -> bool {
    match pattern.split_once('-').filter(|_| matches!(attribute.vr, "DA" | "TM")) {
        Some((from, to)) => !value.is_empty() && from <= value && (value <= to || value.starts_with(to)),
        None => has_wildcard_match(&pattern.chars().collect::<Vec<_>>(), &value.chars().collect::<Vec<_>>()),
    }
}

/// `*` stands for any text and `?` for one character.
fn has_wildcard_match(pattern: &[char], text: &[char]) -> bool {
    let (mut in_pattern, mut in_text, mut last_star) = (0, 0, None);
    while in_text < text.len() {
        match (pattern.get(in_pattern), last_star) {
            (Some('*'), _) => (in_pattern, last_star) = (in_pattern + 1, Some((in_pattern + 1, in_text))),
            (Some(letter), _) if *letter == '?' || *letter == text[in_text] => {
                (in_pattern, in_text) = (in_pattern + 1, in_text + 1);
            }
            (_, Some((after, start))) => {
                (in_pattern, in_text, last_star) = (after, start + 1, Some((after, start + 1)));
            }
            (_, None) => return false,
        }
    }
    pattern[in_pattern..].iter().all(|letter| *letter == '*')
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dicom::attributes as tag;

    #[test]
    fn filters_match_by_keyword_or_tag() {
        let study = Dataset::default()
            .with(tag::PatientID, "S26-1202 Ä")
            .with(tag::StudyDate, "20260317")
            .with(tag::StudyInstanceUID, "2.25.1")
            .with(tag::PatientName, ());
        let matches = |query: &str| Search::parse(&format!("/?{query}").parse().unwrap()).unwrap().matches(&study);
        for query in [
            "00100020=*26-12*%C3%A4",
            "PatientID=1202&fuzzymatching=true",
            "StudyDate=20260101-20260317",
            "StudyDate=20260317-",
            "0020000d=2.25.7&0020000D=2.25.8,2.25.1",
            "PatientName=*&Unknown=x&Modality=SM&includefield=x",
        ] {
            assert!(matches(query), "{query}");
        }
        for query in
            ["PatientID=1202", "PatientID=S26-120?", "StudyDate=-20260316", "PatientName=a*", "StudyInstanceUID=2.25"]
        {
            assert!(!matches(query), "{query}");
        }
    }
}
