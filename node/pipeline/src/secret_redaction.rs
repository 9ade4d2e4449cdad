//! Redacts secrets from a stream of log output.

const MASKED: &[u8] = b"***";
/// Shorter secrets would match ordinary words.
const SECRET_LEN_MIN: usize = 4;

/// The secrets, and buffered bytes that may be the start of one.
#[derive(Debug, Default)]
pub(crate) struct Mask {
    secrets: Vec<Vec<u8>>,
    pending: Vec<u8>,
}

impl Mask {
    /// Each line of a multi-line secret is masked separately.
    pub(crate) fn new(secrets: &[String]) -> Self {
        let lines = secrets.iter().flat_map(|secret| secret.lines()).map(str::trim);
        let mut secrets: Vec<_> =
            lines.filter(|line| line.len() >= SECRET_LEN_MIN).map(|line| line.as_bytes().to_vec()).collect();
        // Prefer the longest match.
        secrets.sort_unstable_by_key(|secret| std::cmp::Reverse(secret.len()));
        Self { secrets, pending: Vec::new() }
    }

    /// Returns the bytes that are safe to write now, or `None` if there are no secrets to mask.
    pub(crate) fn filter(&mut self, bytes: &[u8]) -> Option<Vec<u8>> {
        if self.secrets.is_empty() {
            return None;
        }
        self.pending.extend(bytes);
        Some(self.drain(false))
    }

    fn drain(&mut self, is_end: bool) -> Vec<u8> {
        let (mut passed, mut at) = (Vec::with_capacity(self.pending.len()), 0);
        while let Some(rest @ [first, ..]) = self.pending.get(at..) {
            // Wait even if a secret matches: it may be the start of a longer one.
            if !is_end && self.secrets.iter().any(|secret| secret.len() > rest.len() && secret.starts_with(rest)) {
                break;
            } else if let Some(secret) = self.secrets.iter().find(|secret| rest.starts_with(secret)) {
                passed.extend(MASKED);
                at += secret.len();
            } else {
                passed.push(*first);
                at += 1;
            }
        }
        self.pending.drain(..at);
        passed
    }

    /// Returns the buffered bytes at the end of the stream.
    pub(crate) fn finish(&mut self) -> Vec<u8> {
        self.drain(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_that_starts_with_another_is_masked_whole() {
        let mut mask = Mask::new(&["alice".to_owned(), "alice:s3cret".to_owned()]);
        let mut passed: Vec<u8> = b"alice:s3cret alice".chunks(1).flat_map(|byte| mask.filter(byte).unwrap()).collect();
        passed.extend(mask.finish());
        assert_eq!(passed, b"*** ***");
    }

    #[test]
    fn a_secret_is_masked_across_chunk_boundaries() {
        let text = b"a password, passwort, and pass: password!";
        for len in 1..=text.len() {
            let mut mask = Mask::new(&["password\nBEGIN KEY\n".to_owned(), "no".to_owned()]);
            let mut passed: Vec<u8> = text.chunks(len).flat_map(|piece| mask.filter(piece).unwrap()).collect();
            passed.extend(mask.finish());
            assert_eq!(String::from_utf8(passed).unwrap(), "a ***, passwort, and pass: ***!", "{len}");
        }
        assert_eq!(Mask::new(&[]).filter(b"x"), None);
    }
}
