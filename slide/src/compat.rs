//! The names that released versions had.

pub(crate) mod iiif {
    use crate::iiif::Rotation;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `Rotation`")]
    pub type Turn = Rotation;
}
