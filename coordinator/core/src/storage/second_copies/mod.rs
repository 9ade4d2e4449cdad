//! The second copy of an upload, without which the upload is not acknowledged.
//!
//! A second node is assigned with the first, and takes the bytes while they arrive. The first verified copy makes the file
//! [`Arrived`](crate::data::records::materials::state::FileState::Arrived), and the second makes it live. Only a live file has a hash,
//! a key and a place in the indexes, so nothing else can take it for stored.

pub(crate) mod changes;
pub mod choice;
mod counting;
pub(crate) mod index;
pub(crate) mod plan;
