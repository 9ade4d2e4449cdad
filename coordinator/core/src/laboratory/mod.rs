//! The daily work on slides.
//!
//! A module uses only those in earlier rows:
//!
//! | modules | job |
//! |---|---|
//! | `annotations`, `attributes`, `notes` | what people add to a slide |
//! | `periods` | how long a case or space keeps its files |
//! | `cases` | a team's cases and their numbers |
//! | `notifications` | the queue of messages to other programs |
//! | `arrivals` | recognising a file that was sent before |
//! | `listing` | the index by which a list visits only what its caller may see |
//! | `intake` | putting a new slide into its case |
//! | `sources` | folders and buckets whose files are served where they are |
//! | `search` | the index of names and attributes |
//! | `shares` | links, and what they show and hide |

pub mod annotations;
pub mod arrivals;
pub mod attributes;
pub mod cases;
pub mod intake;
pub mod listing;
pub(crate) mod notes;
pub(crate) mod notifications;
pub(crate) mod periods;
pub mod search;
pub mod shares;
pub mod sources;
