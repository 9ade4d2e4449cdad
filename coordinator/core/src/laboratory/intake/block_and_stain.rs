//! Says where a slide lies on its case's tray.
//!
//! Guests get the result although identifiers are hidden from them, and any piece of a file's name can be a patient's. So
//! only common or announced stains are given, and only blocks that are too short to identify anybody.

use super::{
    announcements::plain,
    numbers::{Reading, runs::stem},
    rescans,
};
use microtome_proto::intake::IntakeSource;
use std::{collections::BTreeMap, sync::LazyLock};

const STAINS: &str = "H&E, HES, HPS, PAS, PAS-D, AB-PAS, Giemsa, MGG, Gram, GMS, Grocott, EvG, Masson, Trichrome, Reticulin, \
    Congo red, Sirius red, Alcian blue, Perls, Orcein, Mucicarmine, Ziehl-Neelsen, AFB, Pap, \
    LFB, LFB-HE, LFB-PAS, Ki-67, MIB-1, HER2, ER, PR, \
    PgR, PD-L1, p16, p40, p53, p57, p63, S100, SOX10, Melan-A, HMB-45, PRAME, TTF-1, Napsin A, GATA3, PAX5, PAX8, CDX2, \
    SATB2, WT1, PanCK, AE1/AE3, CK5/6, CK8/18, EMA, CEA, SMA, DOG1, GFAP, Desmin, Vimentin, Calretinin, Synaptophysin, \
    Chromogranin, E-cadherin, AMACR, PSA, ALK, BRAF, EBER, MUM1, Cyclin D1, BCL2, BCL6, MLH1, MSH2, MSH6, PMS2";

/// A control must not pass for the patient's own stain.
const CONTROL_WORDS: &str = "neg negative negativ pos positive positiv control controls controle kontrolle ctrl ctl nc nk isotype \
    negctrl posctrl negcontrol poscontrol";

/// Without a rule, a higher number after a letter is more likely something else.
const GUESSED_BLOCK_MAX: u8 = 50;

const UUID_GROUPS: [usize; 5] = [8, 4, 4, 4, 12];

static STAINS_BY_LETTERS: LazyLock<BTreeMap<String, &str>> =
    LazyLock::new(|| STAINS.split(", ").map(|stain| (plain(stain), stain)).collect());

/// The words of a file's name, without the number of its case.
pub(super) fn name_words(name: &str, number: &str) -> Vec<String> {
    let mut words: Vec<_> = stem(name).split(|it: char| !it.is_alphanumeric()).map(str::to_lowercase).collect();
    words.retain(|word| !word.is_empty());
    remove_uuids(&mut words);
    let number = plain(number);
    if let Some(len) = (1..=words.len()).find(|len| words[..*len].concat() == number) {
        return words.split_off(len);
    }
    // TCGA names the site of a patient by two letters, among them HE and ER.
    if words.len() >= 3 && words[0] == "tcga" {
        return words.split_off(3);
    }
    if number.is_empty() {
        blank_patient_number(&mut words);
    }
    // An unknown number can begin like a block or a stain: S26, S100, PR-1202.
    if words.len() > 1 && (words[0].len() > 2 || words[1].parse::<u64>().is_ok()) {
        return words.split_off(1);
    }
    words
}

/// A group of a UUID can be `CD39`.
fn remove_uuids(words: &mut Vec<String>) {
    let is_group = |(word, len): (&String, usize)| word.len() == len && word.bytes().all(|it| it.is_ascii_hexdigit());
    while let Some(start) = words.windows(UUID_GROUPS.len()).position(|all| all.iter().zip(UUID_GROUPS).all(is_group)) {
        words.drain(start..start + UUID_GROUPS.len());
    }
}

/// Outside a case, `P16` or `S100` is a stain only after the patient's own number, and if the name has no other stain.
fn blank_patient_number(words: &mut [String]) {
    let is_letter_and_number = |word: &str| word.get(1..).is_some_and(|rest| rest.parse::<u16>().is_ok());
    let Some(at) = words.iter().position(|word| is_letter_and_number(word) && common_stain(word).is_some()) else {
        return;
    };
    let follows_number = words[..at].iter().any(|word| word.contains(char::is_numeric));
    if !follows_number || stains_in(words).len() > 1 {
        // As long as the word, so that it still counts as the number of the name.
        words[at] = "-".repeat(words[at].len());
    }
}

/// The most reliable reading comes first.
pub(super) fn block(readings: &[Reading], words: &[String]) -> Option<String> {
    for Reading { number, .. } in readings {
        let block = rescans::block_name(number.part.as_deref(), number.block.as_deref());
        let letters = block.chars().filter(char::is_ascii_alphabetic).count();
        if (1..=3).contains(&block.len()) && block.is_ascii() && letters <= 1 {
            return Some(match (&number.part, &number.block) {
                // Block 11 of part 1 is not block 1 of part 11.
                (Some(part), Some(own)) if letters == 0 => format!("{}.{}", plain(part), plain(own)),
                _ => block.to_uppercase(),
            });
        }
    }
    let first = words.first()?;
    let digits = first.strip_prefix(|it: char| it.is_ascii_alphabetic())?;
    if digits.len() > 2
        || !digits.parse::<u8>().is_ok_and(|count| count <= GUESSED_BLOCK_MAX)
        || common_stain(first).is_some()
    {
        return None;
    }
    Some(first.to_uppercase())
}

/// `stated` is the file's metadata entry.
pub(super) fn stain(stated: Option<&str>, readings: &[Reading], words: &[String]) -> Option<String> {
    let mut pieces = vec![stain_alone(stated, readings, words)?];
    pieces.extend(words.iter().filter(|word| CONTROL_WORDS.split(' ').any(|known| known == *word)).cloned());
    Some(pieces.join(" "))
}

fn stain_alone(stated: Option<&str>, readings: &[Reading], words: &[String]) -> Option<String> {
    if let Some(stated) = stated {
        return common_stain(stated);
    }
    let mut at_its_place = String::new();
    for reading in readings {
        let Some(read) = &reading.number.stain else { continue };
        if reading.barcode.is_some() {
            return common_stain(read).or(Some(read.clone()));
        }
        // A rule takes only PAS from the name's PAS-D.
        if reading.source == IntakeSource::Name {
            at_its_place = plain(read);
        } else if let Some(stain) = common_stain(read) {
            return Some(stain);
        }
    }
    stains_in(words).into_iter().max_by_key(|stain| plain(stain).starts_with(&at_its_place))
}

fn stains_in(mut words: &[String]) -> Vec<String> {
    let mut found = Vec::new();
    while let [word, rest @ ..] = words {
        let next = rest.first().map_or("", String::as_str);
        words = rest;
        // CD3_1 is the first slide of CD3, and not CD31.
        let is_pair = STAINS_BY_LETTERS.contains_key(&format!("{word}{next}")) || word == "cd" || word == "ck";
        if is_pair && let Some(stain) = common_stain(&format!("{word}{next}")) {
            found.push(stain);
            words = rest.get(1..).unwrap_or_default();
        } else if !(matches!(word.as_str(), "er" | "pr") && next.len() >= 3 && next.parse::<u64>().is_ok()) {
            found.extend(common_stain(word));
        }
    }
    found
}

fn common_stain(text: &str) -> Option<String> {
    let letters = plain(text);
    if let Some(stain) = STAINS_BY_LETTERS.get(&letters) {
        return Some((*stain).to_owned());
    }
    let number = letters.strip_prefix("cd").or(letters.strip_prefix("ck"))?;
    let digits = number.strip_suffix(['a', 'b', 'c']).unwrap_or(number);
    if digits.len() > 3 || digits.parse::<u16>().is_err() {
        return None;
    }
    Some(letters[..2].to_uppercase() + number)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::laboratory::intake::numbers::Fit;

    fn label(name: &str, readings: &[Reading]) -> String {
        let words = name_words(name, "S26-01234");
        format!("{}|{}", block(readings, &words).unwrap_or_default(), stain(None, readings, &words).unwrap_or_default())
    }

    #[test]
    fn a_name_gives_block_and_stain_in_any_spelling() {
        for (name, expected) in [
            ("S26-01234_A1_HE.svs", "A1|H&E"),
            ("s26_01234 b10 ki-67.svs", "B10|Ki-67"),
            ("A1 H&E.svs", "A1|H&E"),
            ("1_he_2.ome.tif", "|H&E"),
            ("1 pas-d.svs", "|PAS-D"),
            ("1 LFB-HE.svs", "|LFB-HE"),
            ("1 cd79a.svs", "|CD79a"),
            ("1 CK5-6", "|CK5/6"),
            ("HE.svs", "|H&E"),
            ("S26-01234_p16.svs", "|p16"),
            ("S26-01234_A1_CD3_1.svs", "A1|CD3"),
            ("PR-1202 A1.svs", "|"),
            ("S100 B1.svs", "B1|"),
            ("1 Heller.svs", "|"),
            ("2026-ER-1202.svs", "|"),
            ("", "|"),
            ("S26-01234_A1_HER2_neg control.svs", "A1|HER2 neg control"),
            ("flower_q85.jpg", "|"),
        ] {
            assert_eq!(label(name, &[]), expected, "{name}");
        }
    }

    #[test]
    fn no_stain_is_read_out_of_an_id() {
        for (name, expected) in [
            ("DEMO-AA-0001-01Z-00-DX1.11111111-CD34-4A00-9A00-0123456789AB.svs", ""),
            ("0123abcd-cd39-cd20-9a00-0123456789ab_HE.svs", "H&E"),
            ("TCGA-HE-7128-01Z-00-DX1.svs", ""),
            ("TCGA-ER-A19T-01Z-00-DX1_Ki67.svs", "Ki-67"),
            ("P16.svs", ""),
            ("S100.svs", ""),
            ("patient P63.svs", ""),
            ("P16_HE.svs", "H&E"),
            ("2024_P16_HE.svs", "H&E"),
            ("P16_p63.svs", "p63"),
            ("mouse_1_p16.svs", "p16"),
            ("mouse_1_HE.svs", "H&E"),
            ("liver_CD3.svs", "CD3"),
        ] {
            assert_eq!(stain(None, &[], &name_words(name, "")).unwrap_or_default(), expected, "{name}");
        }
    }

    #[test]
    fn other_words_at_the_places_of_block_and_stain_are_not_given() {
        let mut reading = Reading::new(IntakeSource::Name, "S26-01234".to_owned(), Fit::Sure);
        reading.number.block = Some("1961".to_owned());
        reading.number.stain = Some("Surname".to_owned());
        assert_eq!(label("S26-01234_1961_Surname.svs", &[reading]), "|");
        assert_eq!(stain(Some("Surname"), &[], &["he".to_owned()]), None);
    }
}
