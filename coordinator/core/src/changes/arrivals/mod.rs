//! Applies what senders and the leader say about files that were sent before.

pub(crate) mod apply;
mod settle;
