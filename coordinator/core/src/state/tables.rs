//! The macro that declares a table of the cluster state. Each subject declares its tables in its `records` module.
//!
//! Indexes and totals are derived from the primary records when those are written, so planning never scans everything.
//! Lists for users are keyed newest first, and queues oldest first.

macro_rules! table {
    ($(#[$doc:meta])* $name:ident, $tag:literal, $key:ty => $record:ty, |$k:ident| $encode:expr, |$b:ident| $decode:expr) => {
        $(#[$doc])*
        #[derive(Debug)]
        pub enum $name {}

        impl $crate::state::reader::Table for $name {
            const TAG: u8 = $tag;
            type Key = $key;
            type Record = $record;

            fn encode($k: &Self::Key) -> Vec<u8> {
                $encode
            }

            fn decode($b: &[u8]) -> Option<Self::Key> {
                $decode
            }
        }
    };
}

pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

pub(crate) use table;
