//! Chooses a version of Python that meets a script's `requires-python`, a version specifier of PEP 440.

use pep440_rs::{Version, VersionSpecifiers};

/// Versions of Python 3. The first is that of other pipelines, and those near it have the most ready-built libraries.
const PREFERRED: [u64; 7] = [12, 13, 11, 14, 10, 9, 8];
/// Stands for the newest release of a series, which is what conda installs.
const NEWEST: u64 = u64::MAX;

type Release = [u64; 3];

/// Returns the version as `.python-version` has it.
pub(super) fn choose(specifier: &str) -> Result<String, String> {
    // Like pip, allow a comma at the end.
    let Ok(clauses) = specifier.trim_matches([' ', ',']).parse::<VersionSpecifiers>() else {
        return Err(format!("requires-python is '{specifier}', which is not understood: write it like '>=3.11'"));
    };
    let named: Vec<Release> = clauses.iter().map(|clause| release_of(clause.version())).collect();
    let mut candidates: Vec<Release> = PREFERRED.iter().map(|minor| [3, *minor, NEWEST]).collect();
    candidates.extend(named.iter().map(|release| [3, release[1], NEWEST]));
    candidates.extend(named);
    candidates.retain(|release| release[0] == 3 && release[1] >= 8);
    match candidates.into_iter().find(|release| clauses.contains(&Version::new(release))) {
        Some([major, minor, NEWEST]) => Ok(format!("{major}.{minor}")),
        Some([major, minor, patch]) => Ok(format!("{major}.{minor}.{patch}")),
        None => Err(format!("requires-python is '{specifier}', which no Python from 3.8 on meets: allow a newer one")),
    }
}

fn release_of(version: &Version) -> Release {
    std::array::from_fn(|index| version.release().get(index).copied().unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::choose;

    #[test]
    fn the_usual_version_is_taken_if_it_is_allowed() {
        for (specifier, version) in [
            (">=3.9", "3.12"),
            (">= 3.12.3, <4", "3.12"),
            ("~=3.10", "3.12"),
            (">=3.13", "3.13"),
            (">=3.15", "3.15"),
            (">=3.9,<3.12", "3.11"),
            ("~=3.10.2", "3.10"),
            ("==3.10.*", "3.10"),
            ("==3.11.4", "3.11.4"),
            (">3.11,!=3.12.*", "3.13"),
            ("==3.11", "3.11.0"),
            ("===3.11.4", "3.11.4"),
            (">=3.13.0rc1", "3.13"),
            (">=3.13, ", "3.13"),
            ("", "3.12"),
        ] {
            assert_eq!(choose(specifier).unwrap(), version, "{specifier}");
        }
    }

    #[test]
    fn impossible_and_invalid_specifiers_are_refused() {
        for specifier in ["<3", "==2.7.*", ">=3.12,<3.11", ">=4"] {
            assert!(choose(specifier).unwrap_err().contains("no Python"), "{specifier}");
        }
        for specifier in ["3.11", "^3.11", "~=3", ">=3.*", ">=three"] {
            assert!(choose(specifier).unwrap_err().contains("not understood"), "{specifier}");
        }
    }
}
