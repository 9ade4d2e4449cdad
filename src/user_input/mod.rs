//! What both the command line and the configuration need to read what users write.

pub(crate) mod typo_suggestions;
pub(crate) mod values;
pub(crate) mod variable_names;
