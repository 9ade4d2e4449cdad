//! Servers, slides and preloaded libraries for the tests.

pub mod aws_signature;
pub mod clocks;
pub mod harness;
pub mod preload;
pub mod slides;
