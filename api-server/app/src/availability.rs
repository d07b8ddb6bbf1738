//! Sums over the available seats of a hall, which every visitor's page shows.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rowlock_client::types::SeatState;

use crate::layout::Layout;

#[derive(Clone, Debug)]
pub struct Availability {
    /// Available seats of each section, in the order of the map.
    pub by_section: Vec<u32>,
    /// For each section, the categories in which it has a seat that is not blocked.
    pub section_categories: Vec<BTreeSet<u8>>,
    /// Available seats of each category that has seats.
    pub by_category: BTreeMap<u8, u32>,
    /// In Base64, a bit for each seat that is set if it is available. The first seat of a byte is its lowest bit.
    pub bitmap: String,
}

impl Availability {
    pub fn of(layout: &Layout, states: &[SeatState]) -> Self {
        let is_available = |state: &SeatState| *state == SeatState::Available;
        let (mut by_section, mut by_category) = (Vec::new(), BTreeMap::new());
        let mut section_categories = Vec::new();
        for (_, seats) in layout.sections() {
            let mut first = seats.indexes.start;
            let (mut sum, mut categories) = (0, BTreeSet::new());
            for run in layout.seat_categories()[seats.indexes.clone()].chunk_by(u8::eq) {
                let of_run = || states.iter().skip(first).take(run.len());
                let available: u32 = of_run().map(|state| u32::from(is_available(state))).sum();
                *by_category.entry(run[0]).or_default() += available;
                sum += available;
                if of_run().any(|state| *state != SeatState::Blocked) {
                    categories.insert(run[0]);
                }
                first += run.len();
            }
            by_section.push(sum);
            section_categories.push(categories);
        }
        let byte = |seats: &[SeatState]| {
            seats.iter().rev().fold(0, |bits, state| bits << 1 | u8::from(is_available(state)))
        };
        let bitmap = STANDARD.encode(states.chunks(8).map(byte).collect::<Vec<u8>>());
        Self { by_section, section_categories, by_category, bitmap }
    }
}
