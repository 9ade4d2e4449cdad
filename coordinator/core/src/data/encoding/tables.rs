//! The macro that declares a table of the cluster state.
//!
//! Indexes and totals are derived from the primary records when those are written, so planning never scans everything.
//! Lists for users are keyed newest first, and queues oldest first.

/// A table has a name, a tag, its types, the encoding and decoding of its key, and then its
/// [`Participation`](crate::data::encoding::participation::Participation). An index names the table whose answers it shares instead.
///
/// A tag is any byte. The printable ones are used up, so new tables count on from `0x80`.
macro_rules! table {
    (
        $(#[$doc:meta])* $name:ident, $tag:literal, $key:ty => $record:ty,
        |$k:ident| $encode:expr, |$b:ident| $decode:expr, $($answers:tt)+
    ) => {
        $(#[$doc])*
        #[derive(Debug)]
        pub enum $name {}

        impl $crate::data::encoding::stored_records::Table for $name {
            const TAG: u8 = $tag;
            type Key = $key;
            type Record = $record;

            $crate::data::encoding::tables::table!(@answers $($answers)+);

            fn encode($k: &Self::Key) -> Vec<u8> {
                $encode
            }

            fn decode($b: &[u8]) -> Option<Self::Key> {
                $decode
            }
        }
    };
    (@answers index_of: $source:ident,) => {
        const IS_INDEX: bool = true;
        const PARTICIPATION: $crate::data::encoding::participation::Participation =
            <$source as $crate::data::encoding::stored_records::Table>::PARTICIPATION;
    };
    (@answers $($question:ident: $answer:expr,)+) => {
        const IS_INDEX: bool = false;
        const PARTICIPATION: $crate::data::encoding::participation::Participation = {
            use $crate::data::encoding::participation::answers::*;
            $crate::data::encoding::participation::Participation { $($question: $answer),+ }
        };
    };
}

pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

pub(crate) use table;
