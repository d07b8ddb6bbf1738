//! Snapshot for searches: the segments of one commit, and their columns.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::{Arc, RwLock};

use tantivy::index::SegmentId;
use tantivy::{DocId, IndexReader, Searcher, SegmentReader};

use crate::availability::LiveCounts;
use crate::columns::Columns;

pub(crate) struct View {
    searcher: Searcher,
    segments: Vec<Part>,
}

/// One segment.
pub(crate) struct Part {
    id: SegmentId,
    pub(crate) columns: Arc<Columns>,
    /// Documents that are not in public searches, in order; deleted ones are among them.
    hidden: Vec<DocId>,
}

impl std::fmt::Debug for View {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("View").field("segments", &self.segments.len()).finish_non_exhaustive()
    }
}

impl View {
    /// Returns the current snapshot of `reader`; columns of segments that `before` had are reused.
    pub(crate) fn of(
        reader: &IndexReader,
        before: Option<&Self>,
        live: &RwLock<LiveCounts>,
    ) -> tantivy::Result<Self> {
        let searcher = reader.searcher();
        let known: HashMap<SegmentId, &Arc<Columns>> = before
            .map_or(&[][..], |before| &before.segments)
            .iter()
            .map(|part| (part.id, &part.columns))
            .collect();
        let segments = searcher.segment_readers().iter().map(|segment| {
            let id = segment.segment_id();
            let columns = match known.get(&id) {
                Some(&columns) => Arc::clone(columns),
                None => Arc::new(Columns::read(segment, live)?),
            };
            let documents = (0..segment.max_doc()).zip(0..);
            let hidden = documents
                .filter(|&(doc, index)| segment.is_deleted(doc) || !columns.is_public(index))
                .map(|(doc, _)| doc)
                .collect();
            Ok(Part { id, columns, hidden })
        });
        let segments = segments.collect::<tantivy::Result<_>>()?;
        Ok(Self { searcher, segments })
    }

    /// Returns every segment with its number in this view.
    pub(crate) fn parts(&self) -> impl Iterator<Item = (u32, &SegmentReader, &Part)> {
        let readers = self.searcher.segment_readers().iter();
        (0..)
            .zip(readers.zip(&self.segments))
            .map(|(number, (reader, part))| (number, reader, part))
    }

    pub(crate) fn part(&self, number: u32) -> Option<&Part> {
        self.segments.get(usize::try_from(number).ok()?)
    }

    /// Returns the number of documents in public searches.
    pub(crate) fn public_document_count(&self) -> u64 {
        let count = |part: &Part| part.columns.ids.len().saturating_sub(part.hidden.len());
        u64::try_from(self.segments.iter().map(count).sum::<usize>()).unwrap_or(u64::MAX)
    }
}

impl Part {
    pub(crate) fn has_hidden(&self) -> bool {
        !self.hidden.is_empty()
    }

    /// Returns the documents of the range that are not in public searches.
    pub(crate) fn hidden_documents_in(&self, range: &Range<usize>) -> &[DocId] {
        let before = |end: usize| {
            self.hidden.partition_point(|&doc| usize::try_from(doc).is_ok_and(|doc| doc < end))
        };
        self.hidden.get(before(range.start)..before(range.end)).unwrap_or_default()
    }
}
