//! Normalises words (no accents, case or punctuation), and adds the other spellings that people use.

use api_base::words::{expand_umlauts, fold};

/// Largest number of words that are indexed for one text.
const WORDS_MAX: usize = 2_000;

/// Optional words of a search, without accents: articles and prepositions in European languages, and words such as
/// `tickets` that people add. They only raise the score of events that have them.
const STOP_WORDS: &str = "
    a al alla am an and ao as at au auf aus aux av bei by com con da dal das de dei del della
    delle dem den der des det di die do dos du e ein eine el em en et for fra fran from fur gli
    het i il im in l la las le les lo los med met mit n na nel o och oder of og on op or os ou par
    per por pour sur the to um uma un una und une van vom von voor w with y z zu zum zur
    biglietti biglietto bilet bilety bilhete bilhetes biljett biljetter billet billets billett
    billetter boleto boletos concert concerti concerto concerts concierto conciertos
    eintrittskarten entrada entradas event events gig gigs ingresso ingressos kaarten kaartje
    kaartjes karte karten koncert konsert konzert konzerte live show shows ticket tickets
    veranstaltung veranstaltungen";

pub(crate) fn words(text: &str) -> Vec<String> {
    let plain = fold(text);
    let words = plain.split(|character: char| !character.is_ascii_alphanumeric());
    words.filter(|word| !word.is_empty()).take(WORDS_MAX).map(str::to_owned).collect()
}

/// Normalises a place or category to one word, so that `New York`, `new-york` and `NEW YORK` are the same.
pub(crate) fn name_key(text: &str) -> String {
    words(text).concat()
}

/// Returns all spellings of a place or category as one word: `Münster` is `munster` and `muenster`.
pub(crate) fn name_keys(text: &str) -> Vec<String> {
    let mut all = vec![name_key(text)];
    all.extend(expand_umlauts(text).map(|text| name_key(&text)));
    all.retain(|key| !key.is_empty());
    all
}

/// A word of a text, with its other spellings. For `AC/DC`, both `ac` and `dc` have the other spelling `acdc`.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Token {
    word: String,
    others: Vec<String>,
}

/// Splits a text into words. Names may contain signs that people leave out (`AC/DC`, `R.E.M.`) or replace by letters
/// (`P!nk`).
fn tokenise(text: &str) -> impl Iterator<Item = Token> {
    text.split_whitespace().flat_map(|name| {
        let mut parts = words(name);
        if parts.is_empty() {
            // Some names consist only of punctuation, such as `!!!`. They are kept as one word.
            let signs: String = fold(name).split_whitespace().collect();
            parts.extend(Some(signs).filter(|signs| !signs.is_empty()));
        }
        let pairs = expand_umlauts(name).map(|name| words(&name)).unwrap_or_default();
        let whole = words(&replace_signs_with_letters(name)).concat();
        let spell = move |(index, word): (usize, String)| {
            let others = [pairs.get(index), Some(&whole)].into_iter().flatten();
            let others = others.filter(|other| !other.is_empty() && **other != word);
            Token { others: others.cloned().collect(), word }
        };
        parts.into_iter().enumerate().map(spell).collect::<Vec<_>>()
    })
}

fn replace_signs_with_letters(name: &str) -> String {
    let characters: Vec<char> = name.chars().collect();
    let is_letter = |index: Option<usize>| {
        index
            .and_then(|index| characters.get(index))
            .is_some_and(|character| character.is_alphabetic())
    };
    let read = |(index, &character): (usize, &char)| {
        let (before, behind) = (is_letter(index.checked_sub(1)), is_letter(Some(index + 1)));
        match character {
            '!' if before && behind => 'i',
            '@' if before && behind => 'a',
            '$' if before || behind => 's',
            _ => character,
        }
    };
    characters.iter().enumerate().map(read).collect()
}

/// Returns all words under which a name or place is indexed.
pub(crate) fn name_terms(text: &str) -> Vec<String> {
    let words = tokenise(text).flat_map(|it| std::iter::once(it.word).chain(it.others));
    words.take(WORDS_MAX).chain(cjk_ngrams(text)).collect()
}

/// Returns all words under which a description is indexed.
pub(crate) fn description_terms(text: &str) -> Vec<String> {
    words(text).into_iter().chain(cjk_ngrams(text)).collect()
}

/// Returns true for Chinese and Japanese characters, which are written without spaces.
const fn is_cjk(character: char) -> bool {
    matches!(character,
        '々' | '\u{3041}'..='\u{3096}' | '\u{30a1}'..='\u{30fa}' | 'ー' | '\u{3400}'..='\u{9fff}'
        | '\u{f900}'..='\u{faff}' | '\u{20000}'..='\u{3ffff}')
}

/// Returns each Chinese or Japanese character of a text, and each pair of adjacent ones. They are not transliterated,
/// since each language pronounces the same characters differently.
fn cjk_ngrams(text: &str) -> Vec<String> {
    let runs = text.split(|character: char| !is_cjk(character));
    let words = runs.flat_map(|run| {
        let pairs = run.chars().zip(run.chars().skip(1)).map(|(a, b)| [a, b].iter().collect());
        run.chars().map(String::from).chain(pairs).collect::<Vec<_>>()
    });
    words.take(WORDS_MAX).collect()
}

/// A word of a search.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QueryWord {
    pub word: String,
    /// Other spellings, which score the same as `word`.
    pub(crate) others: Vec<String>,
    /// False for optional words.
    pub(crate) is_required: bool,
}

pub(crate) fn query_words(text: &str) -> Vec<QueryWord> {
    let is_stop_word = |word: &str| {
        !word.contains(|character: char| character.is_ascii_alphanumeric())
            || STOP_WORDS.split_ascii_whitespace().any(|small| small == word)
    };
    let spaced: String = text.chars().map(|it| if is_cjk(it) { ' ' } else { it }).collect();
    let all: Vec<Token> = tokenise(&spaced).collect();
    let ngrams = text.split(|character: char| !is_cjk(character)).flat_map(|run| {
        let is_single = run.chars().count() == 1;
        cjk_ngrams(run).into_iter().filter(move |word| is_single || word.chars().count() == 2)
    });
    let ngrams: Vec<String> = ngrams.collect();
    let all_are_stop_words = ngrams.is_empty() && all.iter().all(|it| is_stop_word(&it.word));
    let words_to_find = all.into_iter().map(|Token { word, others }| QueryWord {
        is_required: all_are_stop_words || !is_stop_word(&word),
        word,
        others,
    });
    let as_written = |word| QueryWord { word, others: Vec::new(), is_required: true };
    words_to_find.chain(ngrams.into_iter().map(as_written)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accents_case_and_hyphens_do_not_matter() {
        assert_eq!(words("Dvořák: Così-fan  tutte!"), ["dvorak", "cosi", "fan", "tutte"]);
        assert_eq!(name_key("São Paulo"), name_key("sao-paulo"));
        assert_eq!(name_key("New York"), "newyork");
        assert_eq!(name_keys("Zürich"), ["zurich", "zuerich"]);
        assert_eq!(name_keys("???"), [""; 0]);
    }

    #[test]
    fn names_are_found_as_people_write_them() {
        for (name, typed) in [
            ("AC/DC", "acdc"),
            ("R.E.M.", "rem"),
            ("Sinéad O'Connor", "oconnor"),
            ("P!nk", "pink"),
            ("Ke$ha", "kesha"),
            ("$uicideboy$", "suicideboys"),
            ("Wu-Tang Clan", "wutang"),
            ("Die Ärzte", "aerzte"),
            ("Mø", "moe"),
            ("!!!", "!!!"),
            ("Panic! at the Disco", "panic"),
        ] {
            assert!(
                name_terms(name).iter().any(|word| word == typed),
                "{name}: {:?}",
                name_terms(name)
            );
        }
        assert_eq!(name_terms("Beethoven evening"), ["beethoven", "evening"]);
    }

    #[test]
    fn chinese_and_japanese_are_found_as_they_are_written() {
        let typed =
            |text| -> Vec<String> { query_words(text).into_iter().map(|it| it.word).collect() };
        assert_eq!(typed("米津玄師"), ["米津", "津玄", "玄師"]);
        assert_eq!(typed("鯨 live"), ["live", "鯨"]);
        let named = name_terms("米津玄師 LIVE");
        for word in ["米津", "玄師", "米", "live"] {
            assert!(named.iter().any(|it| it == word), "{word}: {named:?}");
        }
        // A Chinese name is also indexed under its Latin transliteration.
        assert!(name_terms("北京").contains(&"beijing".to_owned()), "{:?}", name_terms("北京"));
        assert!(!name_terms("Beyoncé 北京 mit").contains(&"米津".to_owned()));
    }

    #[test]
    fn stop_words_are_required_only_if_there_are_no_other_words() {
        let needed = |text| -> Vec<String> {
            query_words(text).into_iter().filter(|it| it.is_required).map(|it| it.word).collect()
        };
        assert_eq!(needed("Simon & Garfunkel"), ["simon", "garfunkel"]);
        assert_eq!(needed("hänsel und gretel"), ["hansel", "gretel"]);
        assert_eq!(needed("the beatles tickets"), ["beatles"]);
        assert_eq!(needed("the the"), ["the", "the"]);
        assert_eq!(needed("!!!"), ["!!!"]);
        assert_eq!(needed(""), [""; 0]);
    }
}
