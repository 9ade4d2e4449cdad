//! Values that several commands take.

pub(super) mod dates;
pub(crate) mod lifetime;
pub(super) mod names;
pub(crate) mod new_space;
pub(super) mod optional_limit;
pub(super) mod password_input;
pub(super) mod selection;
#[cfg(unix)]
mod unix_password_prompt;
pub(crate) mod upload_options;
