//! Says in `status` whether uploads were acknowledged with one copy.

use crate::{
    answers::alerts::check::Check,
    data::{
        encoding::stored_records::StateError,
        records::second_copies::SingleCopies,
        state::reader::{StateReader, TableReader as _},
    },
};
use microtome_proto::{Timestamp, evidence::Evidence};

const COUNTED_MAX: usize = 10_000;

pub(crate) fn evidence(view: &dyn StateReader, at: Timestamp) -> Result<Evidence, StateError> {
    let check = Check::new("one_copy", "", at);
    let files: Vec<_> = view.scan_keys::<SingleCopies>(&[], None).take(COUNTED_MAX).collect::<Result<_, _>>()?;
    let Some(example) = files.first() else {
        return Ok(check.good("No upload waits for the copy that it went without"));
    };
    let at_least = if files.len() == COUNTED_MAX { "at least " } else { "" };
    let summary = format!("Uploads that were accepted with one copy: {at_least}{}, such as {example}", files.len());
    let remedy = "No second node could take them, so they are lost if their node fails. Keep the originals. They are copied \
                  as soon as another node is up, has room, and is not in maintenance, cordoned or draining.";
    Ok(check.failed(summary, remedy))
}
