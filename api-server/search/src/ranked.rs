//! Fast path for a search with one word: counts all matching documents of a segment, but visits only the best.
//!
//! A word can have only a few different scores, and documents are sorted by date. So the best are the first documents
//! with the highest score, and all others only need one bit each, to be counted.

use std::cmp::Reverse;
use std::ops::Range;

use tantivy::{DocId, SegmentReader};

use crate::matcher::{Postings, Word, open_texts};
use crate::schema::Fields;

const WORD_BITS: DocId = u64::BITS;

/// A bit for each document of a range.
struct Bitmap {
    start: DocId,
    words: Vec<u64>,
}

impl Bitmap {
    fn new(range: &Range<DocId>) -> Self {
        Self { start: range.start, words: vec![0; range.len().div_ceil(64)] }
    }

    fn set(&mut self, doc: DocId) {
        let bit = doc.saturating_sub(self.start);
        let word = usize::try_from(bit / WORD_BITS).ok().and_then(|word| self.words.get_mut(word));
        if let Some(word) = word {
            *word |= 1 << (bit % WORD_BITS);
        }
    }

    fn count(&self) -> usize {
        let ones: u32 = self.words.iter().map(|word| word.count_ones()).sum();
        usize::try_from(ones).unwrap_or(usize::MAX)
    }

    /// Adds the documents of `more`, and calls `visit` with each new one. Stops visiting, and returns false, once
    /// `visit` returns false.
    fn add(&mut self, more: &Self, mut visit: impl FnMut(DocId) -> bool) -> bool {
        let mut goes_on = true;
        for (first, (all, more)) in
            (self.start..).step_by(64).zip(self.words.iter_mut().zip(&more.words))
        {
            let mut new = more & !*all;
            *all |= new;
            while goes_on && new != 0 {
                goes_on = visit(first + new.trailing_zeros());
                new &= new - 1;
            }
        }
        goes_on
    }
}

/// Returns the number of documents of `range` that have the word, without `hidden` ones. Calls `visit` with the
/// documents by score, then by date, until it returns false.
pub(crate) fn count_and_visit_best(
    segment: &SegmentReader,
    fields: &Fields,
    word: &Word,
    range: Range<DocId>,
    hidden: &[DocId],
    mut visit: impl FnMut(DocId, u16) -> bool,
) -> tantivy::Result<usize> {
    let texts = open_texts(segment, fields)?;
    let mut terms = word.terms(&texts)?.all;
    terms.sort_by_key(|&(_, score, _)| Reverse(score));
    // Hidden documents are marked as seen up front, so that they are never visited.
    let mut seen = Bitmap::new(&range);
    hidden.iter().for_each(|doc| seen.set(*doc));
    let mut postings = Postings::new(texts, range.clone());
    let mut goes_on = true;
    for equal in terms.chunk_by(|a, b| a.1 == b.1) {
        let Some(&(_, score, _)) = equal.first() else { continue };
        if goes_on {
            let mut these = Bitmap::new(&range);
            for term in equal {
                postings.for_each_document(term, |doc| these.set(doc))?;
            }
            goes_on = seen.add(&these, |doc| visit(doc, score.into()));
        } else {
            for term in equal {
                postings.for_each_document(term, |doc| seen.set(doc))?;
            }
        }
    }
    Ok(seen.count() - hidden.len())
}
