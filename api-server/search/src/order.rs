//! Sort orders of search results, and cursors, which are positions in them.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rowlock_client::types::EventId;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sort {
    /// Best match for the words; without words the same as by date.
    Relevance,
    Date,
    /// Lowest price first, whatever its currency.
    Price,
    /// Largest share of places taken.
    Popularity,
    Distance,
}

impl Sort {
    pub const ALL: [(Self, &'static str); 5] = [
        (Self::Relevance, "relevance"),
        (Self::Date, "date"),
        (Self::Price, "price"),
        (Self::Popularity, "popularity"),
        (Self::Distance, "distance"),
    ];

    pub fn parse(word: &str) -> Option<Self> {
        Self::ALL.iter().find(|(_, name)| *name == word).map(|(sort, _)| *sort)
    }

    const fn number(self) -> u8 {
        match self {
            Self::Relevance => 0,
            Self::Date => 1,
            Self::Price => 2,
            Self::Popularity => 3,
            Self::Distance => 4,
        }
    }
}

/// Sort key of an event: the lowest comes first. It ends in the id, so no two are equal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key {
    /// The primary sort value, such as the score, price or distance.
    pub first: u64,
    pub date_ms: u64,
    pub event: EventId,
}

/// Start of a page: right after the sort key of the previous page's last event, which need not exist any more.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cursor {
    pub sort: Sort,
    /// True if the previous page was searched with typo tolerance.
    pub typos: bool,
    pub after: Key,
}

const BYTES: usize = 34;

impl Cursor {
    pub fn encode(&self) -> String {
        let mut bytes = Vec::with_capacity(BYTES);
        bytes.extend([self.sort.number(), u8::from(self.typos)]);
        bytes.extend(self.after.first.to_be_bytes());
        bytes.extend(self.after.date_ms.to_be_bytes());
        bytes.extend(self.after.event.0.to_be_bytes());
        URL_SAFE_NO_PAD.encode(bytes)
    }

    /// Reads a cursor; `None` if it is not one of ours.
    pub fn decode(text: &str) -> Option<Self> {
        let bytes = URL_SAFE_NO_PAD.decode(text).ok()?;
        let (head, rest) = bytes.split_first_chunk::<2>()?;
        let (first, rest) = rest.split_first_chunk::<8>()?;
        let (date_ms, event) = rest.split_first_chunk::<8>()?;
        let [sort, typos] = *head;
        let (sort, _) = Sort::ALL.into_iter().find(|(known, _)| known.number() == sort)?;
        Some(Self {
            sort,
            typos: match typos {
                0 => false,
                1 => true,
                _ => return None,
            },
            after: Key {
                first: u64::from_be_bytes(*first),
                date_ms: u64::from_be_bytes(*date_ms),
                event: EventId(u128::from_be_bytes(event.try_into().ok()?)),
            },
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cursor_round_trips() {
        for (sort, word) in Sort::ALL {
            assert_eq!(Sort::parse(word), Some(sort));
            let after = Key { first: u64::MAX, date_ms: 7, event: EventId(1 << 100) };
            let cursor = Cursor { sort, typos: sort == Sort::Price, after };
            let text = cursor.encode();
            assert_eq!(Cursor::decode(&text), Some(cursor));
            for bad in ["", "AA", &text[1..], &format!("{text}AA")] {
                assert_eq!(Cursor::decode(bad), None);
            }
        }
    }
}
