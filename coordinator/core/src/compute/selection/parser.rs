//! Reads the filter language of `docs/reference/selections.md`. As in SQL, `not` binds more than `and`, and that more
//! than `or`.

use super::{
    comparison::{Literal, Test},
    filter::{Filter, Logic},
    tokens::{Token, split_first},
    words::Words,
};
use crate::laboratory::attributes::values;
use microtome_proto::limits::{FILTER_LEN_MAX, FILTER_TERMS_MAX};
use std::ops::Bound::{Excluded, Included, Unbounded};

/// The words that end a column's name or a value, unless that is quoted.
const AFTER_COLUMN: [&str; 9] = ["in", "not", "is", "between", "contains", "starts", "ends", "and", "or"];
const AFTER_VALUE: [&str; 2] = ["and", "or"];

/// A variable without a value looks like `pid = ""`, so a filter that is `to_change` files takes no empty value.
pub(super) fn parse(text: &str, to_change: bool) -> Result<Filter, String> {
    if text.len() > FILTER_LEN_MAX {
        return Err(format!(
            "there are more than {FILTER_LEN_MAX} bytes: attach a long list as a column, and filter by that"
        ));
    }
    let mut parser = Parser { rest: text, to_change, terms: 0, conditions: Vec::new(), bare_words: Vec::new() };
    let logic = parser.any()?;
    if split_first(parser.rest)?.0 != Token::End {
        return Err(parser.expected("'and' or 'or'"));
    }
    Ok(Filter { logic, conditions: parser.conditions, bare_words: parser.bare_words, negation_takes_missing: false })
}

struct Parser<'a> {
    to_change: bool,
    rest: &'a str,
    terms: usize,
    conditions: Vec<(String, Test)>,
    bare_words: Vec<(usize, String)>,
}

impl Parser<'_> {
    fn any(&mut self) -> Result<Logic, String> {
        let mut parts = vec![self.all()?];
        while self.takes("or") {
            parts.push(self.all()?);
        }
        Ok(Logic::Any(parts))
    }

    fn all(&mut self) -> Result<Logic, String> {
        let mut parts = vec![self.term()?];
        while self.takes("and") {
            parts.push(self.term()?);
        }
        Ok(Logic::All(parts))
    }

    fn term(&mut self) -> Result<Logic, String> {
        self.terms += 1;
        if self.terms > FILTER_TERMS_MAX {
            return Err(format!(
                "there are more than {FILTER_TERMS_MAX} conditions and brackets: use a list, such as 'name in (a, b)'"
            ));
        }
        if self.takes("not") {
            return Ok(Logic::Not(Box::new(self.term()?)));
        }
        if self.takes("(") {
            let inner = self.any()?;
            self.require(")")?;
            return Ok(inner);
        }
        let start = self.rest;
        if self.takes("words") && self.takes("(") {
            return self.words();
        }
        // A column may be called `words`.
        self.rest = start;
        self.condition()
    }

    fn words(&mut self) -> Result<Logic, String> {
        let words = Words::new(&self.text(&[], "a word")?.text);
        self.require(")")?;
        if words.count() == 0 {
            return Err("words() has no word".to_owned());
        }
        self.terms += words.count();
        if self.terms > FILTER_TERMS_MAX {
            return Err(format!("there are more than {FILTER_TERMS_MAX} words and conditions"));
        }
        Ok(Logic::Words(words))
    }

    fn condition(&mut self) -> Result<Logic, String> {
        let column = self.text(&AFTER_COLUMN, "a column")?.text;
        let asks_for_empty = self.takes("is");
        let mut is_negated = self.takes("not");
        let test = if asks_for_empty {
            if !self.takes("null") {
                self.require("empty")?;
            }
            Test::OneOf(vec![Literal::default()])
        } else if self.takes("!=") {
            is_negated = !is_negated;
            Test::OneOf(vec![self.single_value()?])
        } else {
            self.test()?
        };
        let logic = Logic::Condition(self.conditions.len());
        self.conditions.push((column, test));
        Ok(if is_negated { Logic::Not(Box::new(logic)) } else { logic })
    }

    fn test(&mut self) -> Result<Test, String> {
        let operators = ["=", "<", "<=", ">", ">=", "in", "between", "contains", "starts", "ends"];
        let Some(operator) = operators.into_iter().find(|operator| self.takes(operator)) else {
            return Err(
                self.expected("one of =, !=, <, <=, >, >=, in, between, contains, starts with, ends with or is empty")
            );
        };
        if operator == "in" {
            return self.list();
        }
        if matches!(operator, "starts" | "ends") {
            self.require("with")?;
        }
        let value = self.single_value()?;
        Ok(match operator {
            "=" => Test::OneOf(vec![value]),
            "<" => Test::Range(Unbounded, Excluded(value.text)),
            "<=" => Test::Range(Unbounded, Included(value.text)),
            ">" => Test::Range(Excluded(value.text), Unbounded),
            ">=" => Test::Range(Included(value.text), Unbounded),
            "contains" => Test::Contains(value.text),
            "starts" => Test::Starts(value.text),
            "ends" => Test::Ends(value.text),
            _ => {
                self.require("and")?;
                Test::Range(Included(value.text), Included(self.single_value()?.text))
            }
        })
    }

    /// With semicolons between the values, they may have decimal commas.
    fn list(&mut self) -> Result<Test, String> {
        self.require("(")?;
        let start = self.rest;
        if let Ok(first) = self.single_value()
            && self.rest.trim_start().starts_with(';')
        {
            return self.rest_of_list(first, ";", Self::single_value);
        }
        self.rest = start;
        let first = self.value()?;
        self.rest_of_list(first, ",", Self::value)
    }

    fn rest_of_list(
        &mut self,
        first: Literal,
        separator: &str,
        read: fn(&mut Self) -> Result<Literal, String>,
    ) -> Result<Test, String> {
        let mut all = vec![first];
        while self.takes(separator) {
            all.push(read(self)?);
        }
        self.require(")")?;
        Ok(Test::OneOf(all))
    }

    /// Reads a value that may have a decimal comma.
    fn single_value(&mut self) -> Result<Literal, String> {
        let mut value = self.value()?;
        if let Some(rest) = self.rest.strip_prefix(',')
            && rest.starts_with(|letter: char| letter.is_ascii_digit())
            && let Ok(whole) = value.text.parse::<i64>()
        {
            self.rest = rest;
            let fraction = self.value()?.text;
            if whole != 0 && fraction.len() == 3 {
                return Err(format!("{whole},{fraction} is ambiguous: write {whole}.{fraction} or {whole}{fraction}"));
            }
            value.text = format!("{}.{fraction}", value.text);
        }
        Ok(value)
    }

    fn value(&mut self) -> Result<Literal, String> {
        let value = self.text(&AFTER_VALUE, "a value")?;
        if self.to_change && value.text.trim().is_empty() {
            return Err(
                "a value is empty, so nothing was changed. If files without a value are meant, write 'is empty'"
                    .to_owned(),
            );
        }
        if !value.is_quoted {
            if value.text.contains('*') {
                return Err(
                    "* is no wildcard: use 'contains', 'starts with' or 'ends with', or put the value in quotes"
                        .to_owned(),
                );
            }
            if values::is_local_date(&value.text) {
                return Err(format!(
                    "{} looks like a date: write it like 2026-01-31, or in quotes if it is text",
                    value.text
                ));
            }
            if value.text.contains(char::is_alphabetic) {
                self.bare_words.push((self.conditions.len(), value.text.clone()));
            }
        }
        Ok(value)
    }

    /// Reads a quoted text, or words up to one of `stops`.
    fn text(&mut self, stops: &[&str], what: &str) -> Result<Literal, String> {
        if let (Token::Quoted(text), rest) = split_first(self.rest)? {
            self.rest = rest;
            return Ok(Literal { text, is_quoted: true });
        }
        let mut words = Vec::new();
        while let (Token::Word(word), rest) = split_first(self.rest)?
            && !stops.iter().any(|stop| word.eq_ignore_ascii_case(stop))
        {
            words.push(word);
            self.rest = rest;
        }
        if words.is_empty() {
            return Err(self.expected(what));
        }
        Ok(Literal { text: words.join(" "), is_quoted: false })
    }

    fn takes(&mut self, wanted: &str) -> bool {
        if let Ok((Token::Word(text) | Token::Sign(text), rest)) = split_first(self.rest)
            && text.eq_ignore_ascii_case(wanted)
        {
            self.rest = rest;
            return true;
        }
        false
    }

    fn require(&mut self, wanted: &str) -> Result<(), String> {
        if self.takes(wanted) { Ok(()) } else { Err(self.expected(&format!("'{wanted}'"))) }
    }

    fn expected(&self, what: &str) -> String {
        match self.rest.trim() {
            "" => format!("{what} is missing at the end. An example: stain = HE and age >= 50"),
            rest => format!(
                "{what} is expected before '{rest:.40}'. Names and values with signs or keywords need quotes: \"Size (mm)\" > 2"
            ),
        }
    }
}
