//! Reads spreadsheets as people save them, and matches their rows to slides.
//!
//! Errors are messages for the person who has the sheet. They name the cell, and the option that settles a doubt.

#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod claims;
mod columns;
mod dates;
mod doubts;
mod grid;
mod hidden_columns;
mod key_column;
mod lists;
mod notation;
mod numbers;
mod overwritten;
mod plan;
mod returned_table;
mod search;
mod slides;
mod subject_column;
mod table;
#[cfg(test)]
mod tests;
mod text_file;
mod titles;
mod workbook;

pub use plan::{Assignment, Plan, plan};
pub use slides::{Attributes, Target};
