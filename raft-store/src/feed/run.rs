//! The changes of one log entry, and their wire encoding.
//!
//! The audit chain and all watchers need the same bytes. The first of them encodes the whole run into one buffer,
//! outside the state's lock, and the others share it. A replica without watchers keeps no buffer.

use std::fmt;
use std::ops::{Deref, Range};
use std::sync::OnceLock;

use bytes::Bytes;
use rowlock_core::codec;
use rowlock_types::Change;

/// Maximum number of changes in a [`Slice`].
pub const SLICE_CHANGES_MAX: usize = 1_024;
/// Room for the wire encoding of a typical hold.
const CHANGE_BYTES: usize = 144;

/// Function that appends a change to a buffer as watchers get it: a header, then the bytes that audit chains hash. It
/// returns the length of those bytes.
#[derive(Clone, Copy)]
pub struct ChangeBytes(pub fn(&Change, &mut Vec<u8>) -> usize);

impl ChangeBytes {
    /// Returns the bytes of one change that audit chains hash.
    pub fn of(self, change: &Change) -> Vec<u8> {
        let mut out = Vec::new();
        let length = (self.0)(change, &mut out);
        out.split_off(out.len() - length)
    }
}

impl Default for ChangeBytes {
    /// Encodes changes as the feed does: for tests without a wire format.
    fn default() -> Self {
        Self(|change, out| {
            let start = out.len();
            codec::encode_row(std::iter::once(change), out);
            out.len() - start
        })
    }
}

impl fmt::Debug for ChangeBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ChangeBytes")
    }
}

impl PartialEq for ChangeBytes {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::fn_addr_eq(self.0, other.0)
    }
}

impl Eq for ChangeBytes {}

/// Consecutive changes, as [`ChangeBytes`] writes them. The bytes are shared with other watchers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Slice {
    pub bytes: Bytes,
    /// Number of changes, from 1 to [`SLICE_CHANGES_MAX`].
    pub changes: usize,
}

/// Encoded changes in one buffer.
#[derive(Debug, Default)]
pub(crate) struct Encoded<B = Vec<u8>> {
    bytes: B,
    /// Position of each change in `bytes`, without the header before it.
    spans: Vec<Range<usize>>,
}

impl Encoded {
    fn fill(&mut self, changes: &[Change], bytes_of: ChangeBytes) {
        self.bytes.clear();
        self.bytes.reserve(changes.len() * CHANGE_BYTES);
        self.spans.clear();
        self.spans.extend(changes.iter().map(|change| {
            let length = (bytes_of.0)(change, &mut self.bytes);
            self.bytes.len() - length..self.bytes.len()
        }));
    }
}

/// Changes with consecutive revisions.
#[derive(Debug)]
pub(crate) struct Run {
    changes: Vec<Change>,
    /// True if a watcher is likely to ask for the encoded changes.
    is_watched: bool,
    shared: OnceLock<Encoded<Bytes>>,
}

impl Deref for Run {
    type Target = [Change];

    fn deref(&self) -> &[Change] {
        &self.changes
    }
}

impl Run {
    pub(crate) const fn new(changes: Vec<Change>, is_watched: bool) -> Self {
        Self { changes, is_watched, shared: OnceLock::new() }
    }

    /// Returns the changes after `revision`.
    pub(crate) fn after(&self, revision: u64) -> &[Change] {
        let first = self.first().map_or(0, |first| first.revision);
        let known = revision.saturating_add(1).saturating_sub(first);
        usize::try_from(known).ok().and_then(|known| self.get(known..)).unwrap_or_default()
    }

    fn shared(&self, bytes_of: ChangeBytes) -> &Encoded<Bytes> {
        if let Some(shared) = self.shared.get() {
            return shared;
        }
        // Encodes outside `get_or_init`, which would make Raft's thread wait for a flush that was preempted here.
        let mut encoded = Encoded::<Vec<u8>>::default();
        encoded.fill(self, bytes_of);
        self.shared.get_or_init(|| Encoded { bytes: encoded.bytes.into(), spans: encoded.spans })
    }

    /// Returns each change with the bytes to hash. They are written to `scratch` if no watcher needs them.
    pub(crate) fn with_bytes<'a>(
        &'a self,
        bytes_of: ChangeBytes,
        scratch: &'a mut Encoded,
    ) -> impl Iterator<Item = (&'a Change, &'a [u8])> {
        let (bytes, spans) = if self.is_watched || self.shared.get().is_some() {
            let shared = self.shared(bytes_of);
            (&shared.bytes[..], &shared.spans)
        } else {
            scratch.fill(self, bytes_of);
            (&scratch.bytes[..], &scratch.spans)
        };
        self.iter().zip(spans.iter().map(move |span| &bytes[span.clone()]))
    }
}

/// Returns up to `max` changes of `runs` after `revision`, encoded.
pub(crate) fn slices<'a>(
    runs: impl IntoIterator<Item = &'a Run>,
    revision: u64,
    mut max: usize,
    bytes_of: ChangeBytes,
) -> Vec<Slice> {
    let mut slices = Vec::new();
    for run in runs {
        let wanted = run.after(revision).len();
        let (known, count) = (run.len() - wanted, wanted.min(max));
        max -= count;
        let Encoded { bytes, spans } = run.shared(bytes_of);
        // The header of a change begins where the previous change ends.
        let mut start = known.checked_sub(1).map_or(0, |previous| spans[previous].end);
        for chunk in spans[known..known + count].chunks(SLICE_CHANGES_MAX) {
            let end = chunk.last().map_or(start, |last| last.end);
            slices.push(Slice { bytes: bytes.slice(start..end), changes: chunk.len() });
            start = end;
        }
    }
    slices
}
