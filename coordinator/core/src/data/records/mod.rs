//! The tables of the cluster state, and their records. Each subject has a file.
//!
//! A module uses only those in earlier rows:
//!
//! | modules | job |
//! |---|---|
//! | `accounts`, `actor`, `admission` | people and servers that may call |
//! | `nodes`, `spaces`, `s3`, `webhooks` | where files lie |
//! | `annotations`, `worklist`, `pipelines`, `schedules` | work that names a file only by its id |
//! | `alerts`, `archives`, `background`, `mirror_pages`, `notifications`, `recovery`, `requests` | upkeep |
//! | `audit`, `listing`, `node_selector`, `second_sites`, `shares` | records that name people, nodes or spaces |
//! | `materials` | the record of a file, with all its parts |
//! | `cases`, `holds`, `place`, `retention`, `space_files` | the places of files, and what holds there |
//! | `arrivals`, `intake`, `second_copies`, `sources`, `tombstones` | how files come and go |
//! | `attributes`, `deletions`, `runs` | what was done with files |
//! | `batches` | many runs at once |
//! | `cluster` | the cluster's identity and counters |
//! | `standby` | its role towards another cluster |

pub mod accounts;
pub mod actor;
pub mod admission;
pub mod alerts;
pub mod annotations;
pub mod archives;
pub mod arrivals;
pub mod attributes;
pub mod audit;
pub mod background;
pub mod batches;
pub mod cases;
pub mod cluster;
pub mod deletions;
pub mod holds;
pub mod intake;
pub mod listing;
pub mod materials;
pub mod mirror_pages;
pub mod node_selector;
pub mod nodes;
pub mod notifications;
pub mod pipelines;
pub mod place;
pub mod recovery;
pub mod requests;
pub mod retention;
pub mod runs;
pub mod s3;
pub mod schedules;
pub mod second_copies;
pub mod second_sites;
pub mod shares;
pub mod sources;
pub mod space_files;
pub mod spaces;
pub mod standby;
pub mod tombstones;
pub mod webhooks;
pub mod worklist;
