//! Finds the documents of a segment that have all required words, and scores them.
//!
//! A word matches a document if one of the document's words begins with it; if typos are allowed, also if one nearly
//! does. The score of a document is the sum of each word's best match. It depends on nothing but the document and the
//! words: if rare words counted more, as is usual, every new or deleted event would reorder all others, and cursors
//! would skip or repeat some of them.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use tantivy::postings::{BlockSegmentPostings, TermInfo};
use tantivy::query::{DfaWrapper, FuzzyTermQuery};
use tantivy::schema::IndexRecordOption;
use tantivy::{DocId, InvertedIndexReader, SegmentReader, TERMINATED, Term};

use crate::schema::{Fields, TEXTS};
use crate::words::QueryWord;

/// Score of a whole-word match in each text field: the name, the place or category, and the description. A prefix match
/// scores one less, and a match with a typo scores [`TYPO_SCORE`] in any field.
const EXACT_SCORES: [u8; TEXTS] = [8, 5, 2];
const TYPO_SCORE: u8 = 1;

/// Shortest word that also matches as a prefix. A single `s` would match half of all events.
const PREFIX_CHARS_MIN: usize = 2;
/// Length of the shortest word that may have one typo. Words of at least `TYPOS_CHARS_MIN` characters may have two
/// typos, and also match as a prefix. The first letter must always match.
const TYPO_CHARS_MIN: usize = 4;
const TYPOS_CHARS_MIN: usize = 8;
/// Length of the longest word that may have typos. The Levenshtein automaton takes 27 KiB per letter, and
/// transliteration can turn a query of 200 characters into 3,000 letters.
const TYPO_CHARS_MAX: usize = 64;
/// Limit of terms that one word can match in a field of a segment.
const TERMS_MAX: usize = 5_000;
/// Number of documents whose scores are tested for zero at once.
const BLOCK: usize = 64;
/// Cost of seeking to one document, relative to reading one document sequentially.
const SEEK_COST: u64 = 8;

/// Inverted indexes of a segment, one for each text field.
pub(crate) type Texts = [Arc<InvertedIndexReader>; TEXTS];

pub(crate) fn open_texts(segment: &SegmentReader, fields: &Fields) -> tantivy::Result<Texts> {
    let [name, place, about] = fields.texts;
    Ok([
        segment.inverted_index(name)?,
        segment.inverted_index(place)?,
        segment.inverted_index(about)?,
    ])
}

/// One word of a search.
pub(crate) struct Word {
    text: String,
    /// Other spellings.
    others: Vec<String>,
    /// Documents without an optional word match too, with a lower score.
    is_required: bool,
    typos: Option<DfaWrapper>,
}

impl std::fmt::Debug for Word {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Word").field("text", &self.text).finish_non_exhaustive()
    }
}

impl Word {
    pub(crate) fn new(
        query_word: &QueryWord,
        typos: bool,
        fields: &Fields,
    ) -> tantivy::Result<Self> {
        let QueryWord { word: text, others, is_required } = query_word.clone();
        let chars = text.chars().count();
        let typos = if typos && is_required && (TYPO_CHARS_MIN..=TYPO_CHARS_MAX).contains(&chars) {
            let [name, ..] = fields.texts;
            let term = Term::from_field_text(name, &text);
            let query = if chars < TYPOS_CHARS_MIN {
                FuzzyTermQuery::new(term, 1, true)
            } else {
                FuzzyTermQuery::new_prefix(term, 2, true)
            };
            Some(query.automaton()?)
        } else {
            None
        };
        Ok(Self { text, others, is_required, typos })
    }

    /// Returns every term of the segment that the word matches.
    pub(crate) fn terms(&self, fields: &Texts) -> io::Result<Terms> {
        let mut found = Terms::default();
        for ((field, index), whole) in (0..).zip(fields).zip(EXACT_SCORES) {
            let dictionary = index.terms();
            for text in std::iter::once(&self.text).chain(&self.others) {
                // Optional words must match exactly. They are short, so as prefixes they would match half of the
                // dictionary.
                if text.chars().count() < PREFIX_CHARS_MIN || !self.is_required {
                    if let Some(term) = dictionary.get(text)? {
                        found.add(field, whole, term);
                    }
                    continue;
                }
                let mut begun = dictionary.range().ge(text).into_stream()?;
                let mut terms = 0;
                while begun.advance() && begun.key().starts_with(text.as_bytes()) {
                    let term_score = whole - u8::from(begun.key().len() != text.len());
                    found.add(field, term_score, begun.value().clone());
                    terms += 1;
                    if terms == TERMS_MAX {
                        break;
                    }
                }
            }
            if let Some(typos) = &self.typos {
                // The first letter must match, which leaves about a twentieth of the dictionary to walk through.
                let first = self.text.bytes().next().unwrap_or(0);
                let near = dictionary.search(typos).ge([first]).lt([first.saturating_add(1)]);
                let mut near = near.into_stream()?;
                let mut terms = 0;
                while near.advance() && terms < TERMS_MAX {
                    found.add(field, TYPO_SCORE, near.value().clone());
                    terms += 1;
                }
            }
        }
        Ok(found)
    }
}

/// A term that a word matches: its field, the word's score there, and the location of its documents.
type Found = (usize, u8, TermInfo);

/// Terms that one word matches.
#[derive(Default)]
pub(crate) struct Terms {
    pub(crate) all: Vec<Found>,
    /// Sum of the terms' document counts.
    documents: u64,
}

impl Terms {
    fn add(&mut self, field: usize, term_score: u8, term: TermInfo) {
        self.documents += u64::from(term.doc_freq);
        self.all.push((field, term_score, term));
    }
}

/// Returns the documents in `range` that have all required `words`, in order, with their scores.
pub(crate) fn matches(
    segment: &SegmentReader,
    fields: &Fields,
    words: &[Word],
    range: Range<DocId>,
) -> tantivy::Result<Vec<(DocId, u16)>> {
    let texts = open_texts(segment, fields)?;
    let mut all = Vec::with_capacity(words.len());
    for word in words {
        let terms = word.terms(&texts)?;
        if !terms.all.is_empty() {
            all.push((word.is_required, terms));
        } else if word.is_required {
            return Ok(Vec::new());
        }
    }
    // Start with the rarest word, so that only its documents have to be checked for the other words.
    all.sort_by_key(|(is_required, terms)| (!is_required, terms.documents));
    let mut postings = Postings::new(texts, range);
    let mut rest = all.iter();
    let Some((_, rarest)) = rest.next() else { return Ok(Vec::new()) };
    let mut found = postings.scored_documents(rarest)?;
    for (is_required, terms) in rest {
        if found.is_empty() {
            break;
        }
        postings.intersect(terms, *is_required, &mut found)?;
    }
    Ok(found)
}

/// Reads the documents of a range that have certain terms.
pub(crate) struct Postings {
    texts: Texts,
    range: Range<DocId>,
    /// The last postings reader, kept so that its buffers are reused.
    block: Option<BlockSegmentPostings>,
}

impl Postings {
    pub(crate) const fn new(texts: Texts, range: Range<DocId>) -> Self {
        Self { texts, range, block: None }
    }

    fn open(&mut self, (field, _, term): &Found) -> io::Result<BlockSegmentPostings> {
        let Some(index) = self.texts.get(*field) else {
            return Ok(BlockSegmentPostings::empty());
        };
        match self.block.take() {
            Some(mut block) => {
                index.reset_block_postings_from_terminfo(term, &mut block)?;
                Ok(block)
            }
            None => index.read_block_postings_from_terminfo(term, IndexRecordOption::Basic),
        }
    }

    /// Calls `visit` with every document of the term that lies in the range.
    pub(crate) fn for_each_document(
        &mut self,
        term: &Found,
        mut visit: impl FnMut(DocId),
    ) -> io::Result<()> {
        let (start, end) = (self.range.start, self.range.end);
        let mut block = self.open(term)?;
        let first = block.seek(start);
        let mut docs = block.docs().get(first..).unwrap_or_default();
        loop {
            for &doc in docs {
                if doc >= end {
                    self.block = Some(block);
                    return Ok(());
                }
                visit(doc);
            }
            block.advance();
            docs = block.docs();
            if docs.is_empty() {
                self.block = Some(block);
                return Ok(());
            }
        }
    }

    /// Returns the score of each document in the range. The score is 0 if the document has none of the terms.
    fn scores(&mut self, terms: &Terms) -> io::Result<Vec<u8>> {
        let start = self.range.start;
        let mut term_scores = vec![0_u8; self.range.len()];
        for term in &terms.all {
            let term_score = term.1;
            self.for_each_document(term, |doc| {
                if let Some(best) = term_scores.get_mut(offset_in_range(doc, start)) {
                    *best = term_score.max(*best);
                }
            })?;
        }
        Ok(term_scores)
    }

    fn scored_documents(&mut self, terms: &Terms) -> io::Result<Vec<(DocId, u16)>> {
        let mut found = Vec::new();
        if let [only] = terms.all.as_slice() {
            let term_score = u16::from(only.1);
            self.for_each_document(only, |doc| found.push((doc, term_score)))?;
        } else if terms.documents * SEEK_COST < self.range.len() as u64 {
            for term in &terms.all {
                self.for_each_document(term, |doc| found.push((doc, u16::from(term.1))))?;
            }
            // Keeps only the best match of each document.
            found.sort_unstable_by_key(|&(doc, term_score)| (doc, u16::MAX - term_score));
            found.dedup_by_key(|(doc, _)| *doc);
        } else {
            let term_scores = self.scores(terms)?;
            let blocks = (self.range.start..).step_by(BLOCK).zip(term_scores.chunks(BLOCK));
            for (start, block) in blocks {
                // Most blocks have no match, and are skipped as a whole.
                if block.iter().fold(0, |all, term_score| all | term_score) == 0 {
                    continue;
                }
                let some = (start..).zip(block).filter(|(_, term_score)| **term_score > 0);
                found.extend(some.map(|(doc, term_score)| (doc, u16::from(*term_score))));
            }
        }
        Ok(found)
    }

    /// Raises the scores of documents that have one of the terms. If the terms are required, drops the documents that
    /// have none.
    fn intersect(
        &mut self,
        terms: &Terms,
        are_required: bool,
        found: &mut Vec<(DocId, u16)>,
    ) -> io::Result<()> {
        let looks = found.len() as u64 * terms.all.len() as u64;
        let term_scores = if looks * SEEK_COST < terms.documents {
            let mut term_scores = vec![0_u8; found.len()];
            for term in &terms.all {
                let mut block = self.open(term)?;
                for (&(doc, _), best) in found.iter().zip(&mut term_scores) {
                    let at = block.seek(doc);
                    match block.doc(at) {
                        TERMINATED => break,
                        there if there == doc => *best = term.1.max(*best),
                        _ => {}
                    }
                }
                self.block = Some(block);
            }
            term_scores
        } else {
            let (start, all) = (self.range.start, self.scores(terms)?);
            let term_score = |doc| all.get(offset_in_range(doc, start)).copied().unwrap_or(0);
            found.iter().map(|&(doc, _)| term_score(doc)).collect()
        };
        let mut term_scores = term_scores.into_iter();
        found.retain_mut(|(_, score)| {
            let term_score = term_scores.next().unwrap_or(0);
            *score = score.saturating_add(u16::from(term_score));
            term_score > 0 || !are_required
        });
        Ok(())
    }
}

fn offset_in_range(doc: DocId, start: DocId) -> usize {
    usize::try_from(doc.saturating_sub(start)).unwrap_or(usize::MAX)
}
