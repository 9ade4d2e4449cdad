//! Finds the case or slide that an information system names. Only whole numbers and barcodes match.

use super::{announcements::barcode_in_team, case_files::scans_of};
use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{accounts::Teams, cases::Cases, intake::AnnouncedBarcodes, materials::MaterialRecord},
        state::reader::{StateReader, TableReader as _},
    },
    laboratory::cases::{numbers::cases_with_number, spelling::case_key},
    people::access::{Action, Resource, Subject},
};
use microtome_proto::{
    CaseId, MaterialId,
    intake::{LookupMatch, LookupQuery},
};
use std::collections::BTreeSet;

/// `with_barcode` are the cases in which a search has found the barcode's text.
pub fn find(
    view: &dyn StateReader,
    subject: &Subject,
    query: &LookupQuery,
    with_barcode: BTreeSet<CaseId>,
) -> Result<Vec<LookupMatch>, StateError> {
    let (mut cases, mut matches) = (with_barcode, Vec::new());
    if let Some(accession) = &query.accession {
        cases.clear();
        for team in view.scan_keys::<Teams>(&[], None) {
            cases.extend(cases_with_number(view, &team?, accession)?);
        }
    } else if let Some(barcode) = &query.barcode {
        for team in view.scan_keys::<Teams>(&[], None) {
            cases.extend(view.get_record::<AnnouncedBarcodes>(&barcode_in_team(&team?, barcode))?);
        }
    }
    let has_barcode = |record: &MaterialRecord, wanted: &str| {
        let announced = record.relation().and_then(|relation| relation.announced_as.as_ref()?.split(' ').next());
        record.barcodes().map(|(_, code)| code).chain(announced).any(|code| case_key(code) == case_key(wanted))
    };
    let pieces = |text: &str| format!("-{}-", case_key(text));
    let is_wanted = |(id, record): &(MaterialId, MaterialRecord)| {
        query.barcode.as_ref().is_none_or(|code| has_barcode(record, code))
            && query.slide.as_ref().is_none_or(|slide| {
                id.as_str() == slide || has_barcode(record, slide) || pieces(&record.spec.name).contains(&pieces(slide))
            })
    };
    for case in cases {
        let (true, Some(record)) =
            (subject.may(view, Action::Read, Resource::Case(&case))?, view.get_record::<Cases>(&case)?)
        else {
            continue;
        };
        let slides: Vec<_> = scans_of(view, &case)?.into_iter().filter(is_wanted).map(|(id, _)| id).collect();
        if query.accession.is_some() || !slides.is_empty() {
            let team_name = view.get_record::<Teams>(&record.team)?.map(|team| team.name).unwrap_or_default();
            matches.push(LookupMatch { case, accession: record.name, team_name, slides });
        }
    }
    Ok(matches)
}
