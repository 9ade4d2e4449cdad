//! Validates the paths and symlink targets in an archive.

use std::{collections::VecDeque, str};

/// Maximum length of a file name, in bytes.
const NAME_LEN_MAX: usize = 255;
/// Maximum number of symlinks followed to resolve one link.
const HOPS_MAX: usize = 40;

/// Returns an entry's path relative to the package, without leading or trailing slashes. The root is the empty string.
///
/// # Errors
/// Returns the reason why the name is invalid.
pub(super) fn path(name: &[u8], depth_max: usize) -> Result<String, String> {
    let name = str::from_utf8(name).map_err(|_| "its name is not UTF-8".to_owned())?;
    if name.chars().any(char::is_control) {
        return Err("its name has control characters".to_owned());
    }
    if name.contains('\\') {
        return Err("its name contains a backslash: use '/' to separate folders".to_owned());
    }
    if name.starts_with('/') || matches!(name.as_bytes(), [letter, b':', ..] if letter.is_ascii_alphabetic()) {
        return Err("its path is absolute and points outside the package".to_owned());
    }
    let parts: Vec<&str> = name.split('/').filter(|part| !matches!(*part, "" | ".")).collect();
    if parts.contains(&"..") {
        return Err("its path contains '..', which could leave the package".to_owned());
    }
    if parts.iter().any(|part| part.len() > NAME_LEN_MAX) {
        return Err(format!("its name is longer than {NAME_LEN_MAX} bytes"));
    }
    if parts.len() > depth_max {
        return Err(format!("it is nested more than {depth_max} folders deep"));
    }
    Ok(parts.join("/"))
}

/// Resolves a symlink. `links` returns the targets of the package's other symlinks.
///
/// # Errors
/// Fails on a loop, or if the path leaves the folder `top`.
pub(super) fn follow<'a>(
    link: &str,
    target: &'a str,
    top: &str,
    links: impl Fn(&str) -> Option<&'a str>,
) -> Result<String, String> {
    let outside = || format!("it is a link to '{target}', which is outside the package");
    let folders = |path: &str| path.split('/').filter(|part| !part.is_empty()).map(str::to_owned).collect::<Vec<_>>();
    let (top, mut at) = (folders(top), folders(link));
    at.pop();
    let mut remaining: VecDeque<&str> = VecDeque::new();
    let mut hops = 0;
    let mut next = Some(target);
    loop {
        if let Some(target) = next.take() {
            hops += 1;
            if hops > HOPS_MAX {
                return Err("it is a link that forms a loop".to_owned());
            }
            if target.starts_with('/') {
                return Err(outside());
            }
            target.split('/').rev().for_each(|part| remaining.push_front(part));
        }
        match remaining.pop_front() {
            None => return Ok(at.join("/")),
            Some("" | ".") => {}
            Some("..") if at.len() <= top.len() => return Err(outside()),
            Some("..") => drop(at.pop()),
            Some(part) => {
                at.push(part.to_owned());
                next = links(&at.join("/"));
                if next.is_some() {
                    at.pop();
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_stays_below_the_package() {
        assert_eq!(path(b"./a//b/", 8), Ok("a/b".to_owned()));
        assert_eq!(path("Färbung/ä b".as_bytes(), 8), Ok("Färbung/ä b".to_owned()));
        assert_eq!(path(b"./", 8), Ok(String::new()));
        for (name, word) in [
            (&b"../a"[..], "'..'"),
            (b"a/../../b", "'..'"),
            (b"/etc/passwd", "outside"),
            (b"C:/a", "outside"),
            (b"a\\b", "backslash"),
            (b"a\0b", "control"),
            (b"a\nb", "control"),
            (b"\xff", "UTF-8"),
            (b"a/b/c/d/e/f/g/h/i", "deep"),
            (&[b'a'; 256], "255"),
        ] {
            let rejection = path(name, 8).unwrap_err();
            assert!(rejection.contains(word), "{rejection}");
        }
    }

    #[test]
    fn links_are_followed_to_their_end() {
        let links = |path: &str| match path {
            "up" => Some("sub/.."),
            "out" => Some("up/up/.."),
            "a" => Some("b"),
            "b" => Some("a"),
            "sub/lib" => Some("../real"),
            _ => None,
        };
        let resolve = |link, target, top| follow(link, target, top, links);
        assert_eq!(resolve("sub/x", "lib/so.1", ""), Ok("real/so.1".to_owned()));
        assert_eq!(resolve("x", "up/real", ""), Ok("real".to_owned()));
        // The resolved target counts, not its spelling.
        assert!(resolve("x", "out", "").unwrap_err().contains("outside"));
        assert!(resolve("x", "/pipeline/a", "").unwrap_err().contains("outside"));
        assert!(resolve("x", "a", "").unwrap_err().contains("loop"));
        // The wrapping folder is stripped, so a path through it is invalid.
        assert_eq!(resolve("top/a/x", "../b", "top"), Ok("top/b".to_owned()));
        assert!(resolve("top/x", "../top/b", "top").unwrap_err().contains("outside"));
    }
}
