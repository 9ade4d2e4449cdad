//! How messages spell times and long lists.

pub(crate) mod some_of;
pub(crate) mod time_in_words;
