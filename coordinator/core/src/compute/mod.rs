//! Pipelines, their runs, and the tables of their results.
//!
//! A module uses only those in earlier rows:
//!
//! | modules | job |
//! |---|---|
//! | `finished_files` | the files that nothing is working on |
//! | `pipelines` | what can be run |
//! | `runs` | which run goes to which node, and when |
//! | `results` | which result is a slide's, and whether it still holds |
//! | `selection` | the one way to say which files are meant |
//! | `batches` | one pipeline on many files |
//! | `schedules` | batches that start by themselves |
//! | `tables` | files, attributes and results as rows |

pub mod batches;
pub(crate) mod finished_files;
pub mod pipelines;
pub mod results;
pub mod runs;
pub mod schedules;
pub mod selection;
pub mod tables;
