//! Tests of the rules in [`crate::laboratory`].

mod annotations;
mod arrival_checker;
mod arrival_histories;
mod intake_accuracy;
mod intake_laboratory;
mod intake_rules;
mod listing;
mod numbering_schemes;
mod sources;
mod twin_cases;
