//! The list cards of a segment's documents, as uncompressed text in memory. A page needs twenty scattered cards, and
//! decompressing them would take longer than the search.

use tantivy::SegmentReader;

use crate::schema::CardText;

#[derive(Debug, Default)]
pub(crate) struct Cards {
    /// Texts of all cards, in the order of their documents.
    text: String,
    ends: Vec<usize>,
}

impl Cards {
    pub(crate) fn read(segment: &SegmentReader) -> tantivy::Result<Self> {
        let mut cards = Self::default();
        // Includes deleted documents, which keep their numbers.
        for card in segment.get_store_reader(0)?.iter::<CardText>(None) {
            cards.text.push_str(&card?.0);
            cards.ends.push(cards.text.len());
        }
        cards.text.shrink_to_fit();
        Ok(cards)
    }

    pub(crate) fn get(&self, index: usize) -> Option<CardText> {
        let end = *self.ends.get(index)?;
        let start = index.checked_sub(1).and_then(|before| self.ends.get(before));
        self.text.get(start.copied().unwrap_or(0)..end).map(|text| CardText(text.to_owned()))
    }
}
