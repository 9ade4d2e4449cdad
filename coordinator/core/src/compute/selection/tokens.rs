//! Splits a filter into words, quoted texts and signs.

/// Each spelling with its meaning, the longer ones first.
const SIGNS: [(&str, &str); 15] = [
    ("<=", "<="),
    (">=", ">="),
    ("<>", "!="),
    ("!=", "!="),
    ("==", "="),
    ("≤", "<="),
    ("≥", ">="),
    ("≠", "!="),
    ("=", "="),
    ("<", "<"),
    (">", ">"),
    ("(", "("),
    (")", ")"),
    (",", ","),
    (";", ";"),
];
/// Phones and word processors replace straight quotes by those of their language.
const QUOTES: [&str; 5] = ["\"", "'", "`", "“”„«»", "‘’‚"];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Token<'a> {
    Word(&'a str),
    Quoted(String),
    Sign(&'static str),
    End,
}

/// Returns the first token and the text after it.
pub(super) fn split_first(text: &str) -> Result<(Token<'_>, &str), String> {
    let text = text.trim_start_matches(|letter: char| letter.is_whitespace() || letter == '\u{feff}');
    let Some(first) = text.chars().next() else { return Ok((Token::End, text)) };
    if let Some((spelling, sign)) = sign_at(text) {
        return Ok((Token::Sign(sign), &text[spelling.len()..]));
    }
    if let Some(quotes) = QUOTES.iter().find(|quotes| quotes.contains(first)) {
        return quoted(&text[first.len_utf8()..], quotes)
            .ok_or_else(|| format!("the quote in {text:.40} is not closed"));
    }
    let end = text.char_indices().find(|(at, letter)| letter.is_whitespace() || sign_at(&text[*at..]).is_some());
    let (word, rest) = text.split_at(end.map_or(text.len(), |(at, _)| at));
    Ok((Token::Word(word), rest))
}

fn sign_at(text: &str) -> Option<(&'static str, &'static str)> {
    SIGNS.into_iter().find(|(spelling, _)| text.starts_with(spelling))
}

/// As in SQL, a doubled quote stands for itself.
fn quoted<'a>(text: &'a str, quotes: &str) -> Option<(Token<'a>, &'a str)> {
    let mut content = String::new();
    let mut letters = text.chars();
    loop {
        let letter = letters.next()?;
        if quotes.contains(letter) {
            if !letters.as_str().starts_with(letter) {
                return Some((Token::Quoted(content), letters.as_str()));
            }
            letters.next();
        }
        content.push(letter);
    }
}
