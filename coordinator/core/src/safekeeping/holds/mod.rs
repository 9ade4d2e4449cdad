//! Holds, which prevent deletion. [`store_material`](crate::changes::writing::material::store_material)
//! enforces them.
//!
//! A hold on a case or a space is a record of that place, and each file there carries a
//! [claim](crate::data::records::materials::holds::Claim) of it. So the hold goes wherever the file and its description go:
//! to another case, to the nodes, an archive or a standby.

pub(crate) mod claims;
pub(crate) mod files;
pub(crate) mod places;
