//! Remembers where each file came from, and answers every "have you got this?" from that.
//!
//! A file that lies where it has arrived is its own record. One that is moved takes its
//! [address](crate::data::records::materials::arrival::Address) along. An upload is [recognised](repeats) when its hash
//! is known, so all protocols behave alike.
//!
//! A *predecessor* is the earlier upload of a slide that was completed later. A *stated key* is one that the sender gives.
//! Unlike a derived key, it overwrites the file that has it.

pub(crate) mod handover;
pub(crate) mod index;
pub mod lookup;
pub mod repeats;
