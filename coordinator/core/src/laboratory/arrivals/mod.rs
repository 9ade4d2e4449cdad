//! Remembers where each file came from, and answers every "have you got this?" from that.
//!
//! A file that lies where it has arrived is its own record. One that is moved takes its [address](records::Address) along.
//! An upload is [recognised](repeats) when its hash is known, so all protocols behave alike.

pub(crate) mod apply;
pub mod commands;
pub(crate) mod handover;
pub mod records;
pub mod repeats;
pub mod settle;
pub mod views;
