//! Applies what `replicate` brings.

pub(crate) mod apply;
mod copied_work;
