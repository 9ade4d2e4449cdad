//! E-mail addresses of users.

/// Longest e-mail address, in bytes (RFC 5321, 4.5.3.1).
pub const EMAIL_LEN_MAX: usize = 254;
/// Pattern for ordinary e-mail addresses, without quoted strings or comments.
pub const EMAIL_PATTERN: &str =
    r"^[A-Za-z0-9_%'+-]+(\.[A-Za-z0-9_%'+-]+)*@[A-Za-z0-9]+(-+[A-Za-z0-9]+)*(\.[A-Za-z0-9]+(-+[A-Za-z0-9]+)*)*$";

/// Whether `text` satisfies [`EMAIL_PATTERN`] and [`EMAIL_LEN_MAX`].
pub fn is_email(text: &str) -> bool {
    let Some((person, host)) = text.split_once('@') else { return false };
    let is_person = person.split('.').all(|part| {
        !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_%'+-".contains(&byte))
    });
    let is_host = host.split('.').all(|label| {
        let is_plain = label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        is_plain && !label.is_empty() && !label.starts_with('-') && !label.ends_with('-')
    });
    text.len() <= EMAIL_LEN_MAX && is_person && is_host
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ordinary_addresses_are_accepted_and_header_injection_is_rejected() {
        for good in ["ada@lab.example", "a.b+c_d%e@x-y.lab.example", "root@localhost", "A1@B2"] {
            assert!(is_email(good), "{good}");
        }
        let long = format!("{}@lab.example", "a".repeat(EMAIL_LEN_MAX));
        for bad in [
            "",
            "ada",
            "@lab",
            "ada@",
            "a..b@lab",
            ".a@lab",
            "a@lab.",
            "a@-lab",
            "a@b@c",
            "a b@c",
            "a@b\r\nBcc: c@d",
            &long,
        ] {
            assert!(!is_email(bad), "{bad}");
        }
    }
}
