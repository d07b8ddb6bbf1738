//! Compares words as people type them: without case, accents or punctuation, and in any order.
//!
//! Every search on the server folds with these functions. An offline door can't ask the server, so
//! `shop/web/shared/words.js` has the same rules; a browser test runs both over one table.

use std::collections::BTreeSet;

use deunicode::deunicode;

/// Fewest letters of a word that is looked for in codes, unless it is the whole search. Shorter ones, such as initials,
/// would match by chance.
const CODE_LETTERS_MIN: usize = 3;

/// Transliterates a text to lower-case ASCII: `Łukasz Groß` is `lukasz gross`.
pub fn fold(text: &str) -> String {
    deunicode(text).to_lowercase()
}

/// Spells umlauts, `ø` and `å` as two letters, as people do who lack those keys. `None` if the text has none.
pub fn expand_umlauts(text: &str) -> Option<String> {
    let mut out = String::with_capacity(text.len());
    let mut before = ' ';
    for character in text.chars() {
        match (before.to_ascii_lowercase(), character) {
            (_, 'ä' | 'Ä') => out.push_str("ae"),
            (_, 'ö' | 'Ö' | 'ø' | 'Ø') => out.push_str("oe"),
            (_, 'ü' | 'Ü') => out.push_str("ue"),
            (_, 'å' | 'Å') => out.push_str("aa"),
            // Some systems write the dots and the ring as characters of their own.
            ('a' | 'o' | 'u', '\u{308}') => out.push('e'),
            ('a', '\u{30a}') => out.push('a'),
            _ => out.push(character),
        }
        before = character;
    }
    (out != text).then_some(out)
}

/// Folds a text and keeps only its letters and digits: `O’Brien` is `obrien`.
fn letters(text: &str) -> String {
    fold(text).chars().filter(char::is_ascii_alphanumeric).collect()
}

fn split(text: &str) -> impl Iterator<Item = &str> {
    text.split(|it: char| it.is_whitespace() || it == ',' || it == ';')
}

/// Returns the folded words of a text, once for each way to spell it.
fn spellings(text: &str) -> impl Iterator<Item = Vec<String>> {
    let words = |text: &str| -> Vec<String> {
        split(text).map(letters).filter(|word| !word.is_empty()).collect()
    };
    std::iter::once(words(text)).chain(expand_umlauts(text).map(|text| words(&text)))
}

/// True if `typed` is a part of one word, or several whole words in a row, as `delacruz` is of `de la Cruz`.
fn is_among(typed: &str, words: &[String]) -> bool {
    let is_run = |start: usize| {
        let mut rest = typed;
        words
            .iter()
            .skip(start)
            .map_while(|word| {
                rest = rest.strip_prefix(word.as_str())?;
                Some(rest.is_empty())
            })
            .any(|is_whole| is_whole)
    };
    words.iter().any(|word| word.contains(typed)) || (0..words.len()).any(is_run)
}

/// The words that somebody typed to find a record.
#[derive(Clone, Debug)]
pub struct SearchWords {
    /// Each word with its spellings.
    words: BTreeSet<Vec<String>>,
    /// The text as typed. It counts only if it has no letters or digits.
    typed: String,
}

impl SearchWords {
    pub fn new(typed: &str) -> Self {
        let spell = |word: &str| -> Vec<String> { spellings(word).flatten().collect() };
        let words = split(typed).map(spell).filter(|word| !word.is_empty()).collect();
        Self { words, typed: typed.trim().to_owned() }
    }

    /// True if each word is in one of `texts`, such as names, or of `codes`, such as a booking's reference.
    pub fn matches(&self, texts: &[&str], codes: &[&str]) -> bool {
        if self.words.is_empty() {
            return self.typed.is_empty() || texts.iter().any(|text| text.contains(&self.typed));
        }
        let texts: Vec<Vec<String>> = texts.iter().flat_map(|text| spellings(text)).collect();
        let codes: Vec<String> = codes.iter().map(|code| letters(code)).collect();
        let is_found = |word: &String| {
            let may_be_code = word.len() >= CODE_LETTERS_MIN || self.words.len() == 1;
            texts.iter().any(|words| is_among(word, words))
                || (may_be_code && codes.iter().any(|code| code.contains(word.as_str())))
        };
        self.words.iter().all(|spellings| spellings.iter().any(is_found))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_match_long_words_or_the_whole_search() {
        let finds = |typed| SearchWords::new(typed).matches(&["Bo Ek"], &["BKG-F1E8Q3K121GR"]);
        for typed in ["bkg-f1e8q3k121gr", "BKG F1E8", "q3", "ek 121gr", ""] {
            assert!(finds(typed), "{typed}");
        }
        for typed in ["gr ek", "BKG-F1E9", "@"] {
            assert!(!finds(typed), "{typed}");
        }
    }

    #[test]
    fn email_address_is_one_word() {
        let finds = |typed, address| SearchWords::new(typed).matches(&[address], &[]);
        assert!(finds("Anna@Example.org", "anna@example.org"));
        assert!(finds("@example", "anna@example.org") && finds("@", "anna@example.org"));
        assert!(!finds("anna@example.org", "anna.b@example.org"));
    }
}
