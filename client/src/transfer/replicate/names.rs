//! The forms in which keys, spaces and teams are compared.

use microtome_proto::site::SiteScope;
use unicode_normalization::UnicodeNormalization as _;

/// Returns the form in which a cluster stores new keys and space names.
pub(super) fn normalised(name: &str) -> String {
    name.nfc().collect()
}

/// The name of a scope in markers and in the output.
pub(super) fn scope_name(scope: &SiteScope) -> String {
    match scope {
        SiteScope::Space(name) => normalised(name),
        SiteScope::Team(id) => format!("team:{id}"),
    }
}
