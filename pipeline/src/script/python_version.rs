//! Chooses a version of Python that meets a script's `requires-python`, a version specifier of PEP 440.

/// Versions of Python 3. The first is that of other pipelines, and those near it have the most ready-built libraries.
const PREFERRED: [u32; 7] = [12, 13, 11, 14, 10, 9, 8];
/// Stands for the newest release of a series, which is what conda installs.
const NEWEST: u32 = u32::MAX;
/// Longer ones come first, because they begin with the shorter ones.
const OPERATORS: [&str; 8] = ["===", "==", "!=", "~=", "<=", ">=", "<", ">"];

type Release = [u32; 3];

struct Clause {
    operator: &'static str,
    numbers: Vec<u32>,
    has_wildcard: bool,
}

/// Returns the version as `.python-version` has it.
pub(super) fn choose(specifier: &str) -> Result<String, String> {
    let mut clauses = Vec::new();
    for text in specifier.split(',').map(str::trim).filter(|text| !text.is_empty()) {
        let Some(clause) = Clause::parse(text) else {
            return Err(format!("requires-python has '{text}', which is not understood: write it like '>=3.11'"));
        };
        clauses.push(clause);
    }
    let mut candidates: Vec<Release> = PREFERRED.iter().map(|minor| [3, *minor, NEWEST]).collect();
    candidates.extend(clauses.iter().map(|clause| [3, clause.release()[1], NEWEST]));
    candidates.extend(clauses.iter().map(Clause::release));
    candidates.retain(|release| release[0] == 3 && release[1] >= 8);
    match candidates.into_iter().find(|release| clauses.iter().all(|clause| clause.allows(*release))) {
        Some([major, minor, NEWEST]) => Ok(format!("{major}.{minor}")),
        Some([major, minor, patch]) => Ok(format!("{major}.{minor}.{patch}")),
        None => Err(format!("requires-python is '{specifier}', which no Python from 3.8 on meets: allow a newer one")),
    }
}

impl Clause {
    fn parse(text: &str) -> Option<Self> {
        let operator = OPERATORS.into_iter().find(|operator| text.starts_with(operator))?;
        let version = text.strip_prefix(operator)?.trim();
        let has_wildcard = version.ends_with(".*");
        let parts = version.trim_end_matches(".*").split('.');
        let numbers: Vec<u32> = parts.map(|number| number.parse().ok()).collect::<Option<_>>()?;
        if numbers.len() > 3 || (operator == "~=" && numbers.len() < 2) {
            return None;
        }
        if has_wildcard && !matches!(operator, "==" | "!=") {
            return None;
        }
        Some(Self { operator, numbers, has_wildcard })
    }

    fn release(&self) -> Release {
        std::array::from_fn(|index| self.numbers.get(index).copied().unwrap_or(0))
    }

    fn allows(&self, release: Release) -> bool {
        let own = self.release();
        let is_equal = if self.has_wildcard { release.starts_with(&self.numbers) } else { release == own };
        match self.operator {
            "!=" => !is_equal,
            "~=" => release >= own && release.starts_with(&self.numbers[..self.numbers.len() - 1]),
            "<=" => release <= own,
            ">=" => release >= own,
            "<" => release < own,
            ">" => release > own,
            _ => is_equal,
        }
    }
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
