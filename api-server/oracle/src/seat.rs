//! Seats by night.

/// The position of a performance in the calendar.
pub type Night = usize;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Seat {
    pub night: Night,
    pub number: usize,
}
