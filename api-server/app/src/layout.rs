//! Cache of decoded seat maps. A map is identified by its hash, so an entry is never stale.

use std::collections::{BTreeSet, HashMap};
use std::ops::Range;
use std::sync::{Arc, PoisonError, RwLock};

use api_base::i18n::t;
use api_base::problem::Problem;
use api_domain::places::PlaceKind;
use rowlock_client::types::{Booking, SeatMapHash, Slot};
use rowlock_client::{Client, Error};
use rowlock_proto::seat_map::{Row, Seat, SeatMap, Section, flag};
use serde::Serialize;
use serde_json::json;
use tokio::sync::OnceCell;
use utoipa::ToSchema;

/// Size of the cache. When the cache is full, all layouts are evicted, and read again when they are needed.
const LAYOUTS_MAX: usize = 256;

/// A seat map in which a seat is found by its index.
#[derive(Debug)]
pub struct Layout {
    pub map: SeatMap,
    /// Indexes of each seat's section, its row, and its place in the row.
    places: Vec<(u32, u32, u32)>,
    /// The category of each seat.
    categories: Vec<u8>,
    sections: Vec<SectionSeats>,
}

/// The seats of one section.
#[derive(Debug)]
pub struct SectionSeats {
    pub indexes: Range<usize>,
    pub categories: BTreeSet<u8>,
}

/// One seat, with its section and row.
#[derive(Clone, Copy, Debug)]
pub struct Place<'a> {
    pub section: &'a Section,
    pub row: &'a Row,
    pub seat: &'a Seat,
}

impl Place<'_> {
    pub const fn has_flag(self, mark: u8) -> bool {
        self.seat.flags & mark != 0
    }

    /// The seat's number and its notes, for display: `12 (restricted view)`.
    pub fn number_with_notes(self) -> String {
        if self.seat.flags == 0 {
            return self.seat.label.clone();
        }
        let words = [
            (flag::WHEELCHAIR, t!("wheelchair space")),
            (flag::COMPANION, t!("wheelchair companion")),
            (flag::RESTRICTED_VIEW, t!("restricted view")),
        ];
        let marks: Vec<_> =
            words.iter().filter(|(mark, _)| self.has_flag(*mark)).map(|(_, word)| *word).collect();
        match marks.as_slice() {
            [] => self.seat.label.clone(),
            marks => format!("{} ({})", self.seat.label, marks.join(", ")),
        }
    }
}

impl Layout {
    pub fn new(map: SeatMap) -> Self {
        let mut places = Vec::with_capacity(map.seat_count());
        let (mut categories, mut sections) = (Vec::with_capacity(places.capacity()), Vec::new());
        for (s, section) in (0..).zip(&map.sections) {
            let first = places.len();
            for (r, row) in (0..).zip(&section.rows) {
                places.extend((0..).zip(&row.seats).map(|(seat, _)| (s, r, seat)));
                categories.extend(row.seats.iter().map(|seat| seat.category));
            }
            let categories = categories[first..].iter().copied().collect();
            sections.push(SectionSeats { indexes: first..places.len(), categories });
        }
        Self { map, places, categories, sections }
    }

    pub fn seat_count(&self) -> usize {
        self.places.len()
    }

    /// True if it has all places of the booking.
    pub fn covers(&self, booking: &Booking) -> bool {
        booking.seats.iter().all(|&it| (it as usize) < self.places.len())
            && booking.extras.areas.iter().all(|it| (it.area as usize) < self.map.areas.len())
    }

    /// Returns the category of each seat.
    pub fn seat_categories(&self) -> &[u8] {
        &self.categories
    }

    pub fn sections(&self) -> impl Iterator<Item = (&Section, &SectionSeats)> {
        self.map.sections.iter().zip(&self.sections)
    }

    /// Returns the seats of the section with this name, or of all sections, with their indexes.
    pub fn seats_in(&self, section: Option<&str>) -> impl Iterator<Item = (u32, Place<'_>)> {
        let sections =
            self.sections().filter(move |(it, _)| section.is_none_or(|name| it.name == name));
        sections.flat_map(|(_, seats)| seats.indexes.clone()).filter_map(|index| {
            let index = u32::try_from(index).ok()?;
            Some((index, self.place(index)?))
        })
    }

    pub fn place(&self, index: u32) -> Option<Place<'_>> {
        let &(s, r, seat) = self.places.get(usize::try_from(index).ok()?)?;
        let section = self.map.sections.get(usize::try_from(s).ok()?)?;
        let row = section.rows.get(usize::try_from(r).ok()?)?;
        Some(Place { section, row, seat: row.seats.get(usize::try_from(seat).ok()?)? })
    }

    /// Returns the index of the seat that has the labels of `seat` in another plan.
    pub fn same_seat(&self, other: &Self, seat: u32) -> Option<u32> {
        let place = other.place(seat)?;
        self.find(&place.section.name, &place.row.label, &place.seat.label)
    }

    /// Returns the index of the seat with these labels.
    pub fn find(&self, section: &str, row: &str, number: &str) -> Option<u32> {
        let mut sections = (0..).zip(&self.map.sections).filter(|(_, it)| it.name == section);
        let place = sections.find_map(|(s, section)| {
            (0..).zip(&section.rows).filter(|(_, it)| it.label == row).find_map(|(r, row)| {
                (0..)
                    .zip(&row.seats)
                    .find(|(_, it)| it.label == number)
                    .map(|(seat, _)| (s, r, seat))
            })
        })?;
        u32::try_from(self.places.binary_search(&place).ok()?).ok()
    }

    /// Returns the indexes of the categories that have places.
    pub fn categories_with_places(&self) -> BTreeSet<u8> {
        let seats = self.sections.iter().flat_map(|section| &section.categories).copied();
        seats.chain(self.map.areas.iter().map(|area| area.category)).collect()
    }

    /// Returns the index of a place's category.
    pub fn category_of(&self, kind: PlaceKind) -> Option<u32> {
        let category = match kind {
            PlaceKind::Seat(seat) => self.place(seat)?.seat.category,
            PlaceKind::Area(area) => self.map.areas.get(usize::try_from(area).ok()?)?.category,
        };
        Some(u32::from(category))
    }

    /// Returns the name of an area; empty if there is no such area.
    pub fn area_name(&self, index: u32) -> &str {
        let area = usize::try_from(index).ok().and_then(|index| self.map.areas.get(index));
        area.map_or("", |area| area.name.as_str())
    }

    /// Returns the name of a category; empty if there is no such category.
    pub fn category_name(&self, index: u32) -> &str {
        let category = usize::try_from(index).ok().and_then(|it| self.map.categories.get(it));
        category.map_or("", |category| category.name.as_str())
    }

    /// Returns every seat with its index.
    pub fn seats(&self) -> impl Iterator<Item = (u32, Place<'_>)> {
        let seats = self.map.seats();
        seats.map(|(index, section, row, seat)| (index, Place { section, row, seat }))
    }
}

/// Section, row and number of a seat.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct SeatLabel {
    pub section: String,
    pub row: String,
    pub seat_number: String,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    wheelchair: bool,
    /// For somebody who accompanies a wheelchair user.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    companion: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    restricted_view: bool,
    /// The number with these notes, for display.
    #[serde(skip)]
    pub number_with_notes: String,
}

impl SeatLabel {
    /// Returns the label of a place. The label of a place in an area has only the area's name.
    pub fn of_place(layout: &Layout, kind: PlaceKind) -> Self {
        match kind {
            PlaceKind::Seat(seat) => Self::of(layout, seat),
            PlaceKind::Area(area) => {
                let section = layout.area_name(area).to_owned();
                Self { section, ..Self::default() }
            }
        }
    }

    /// Returns the label for display: `row A, seat 1`, or an area's name.
    pub fn display_text(&self) -> String {
        if self.row.is_empty() {
            self.section.clone()
        } else {
            t!("row {0}, seat {1}", self.row, self.seat_number)
        }
    }

    pub fn of(layout: &Layout, seat: u32) -> Self {
        match layout.place(seat) {
            Some(place) => Self {
                section: place.section.name.clone(),
                row: place.row.label.clone(),
                seat_number: place.seat.label.clone(),
                wheelchair: place.has_flag(flag::WHEELCHAIR),
                companion: place.has_flag(flag::COMPANION),
                restricted_view: place.has_flag(flag::RESTRICTED_VIEW),
                number_with_notes: place.number_with_notes(),
            },
            None => {
                let number = seat.to_string();
                Self { seat_number: number.clone(), number_with_notes: number, ..Self::default() }
            }
        }
    }
}

#[derive(Debug, Default)]
pub struct Layouts(RwLock<HashMap<SeatMapHash, Cell>>);

/// Filled by the first request that needs the layout; concurrent requests wait for it.
type Cell = Arc<OnceCell<Arc<Layout>>>;

impl Layouts {
    /// Returns the layout named `map`, from the cache or from the shard of `slot`.
    pub async fn get(
        &self,
        inventory: &Client,
        slot: Slot,
        map: SeatMapHash,
    ) -> Result<Arc<Layout>, Error> {
        let cell = match self.0.read().unwrap_or_else(PoisonError::into_inner).get(&map) {
            Some(cell) => match cell.get() {
                Some(layout) => return Ok(Arc::clone(layout)),
                None => Some(Arc::clone(cell)),
            },
            None => None,
        };
        let cell = cell.unwrap_or_else(|| self.insert(map));
        let read = || Self::read(inventory, slot, map);
        // Boxed, so that a hit has a small future.
        Box::pin(cell.get_or_try_init(read)).await.cloned()
    }

    /// Like [`Self::get`], but adds nothing to the cache. A walk through all events would evict the halls that are on sale.
    pub(crate) async fn get_without_caching(
        &self,
        inventory: &Client,
        slot: Slot,
        map: SeatMapHash,
    ) -> Result<Arc<Layout>, Error> {
        let cell = self.0.read().unwrap_or_else(PoisonError::into_inner).get(&map).cloned();
        match cell.as_deref().and_then(OnceCell::get) {
            Some(layout) => Ok(Arc::clone(layout)),
            None => Box::pin(Self::read(inventory, slot, map)).await,
        }
    }

    async fn read(inventory: &Client, slot: Slot, map: SeatMapHash) -> Result<Arc<Layout>, Error> {
        let bytes = inventory.seat_map(slot, map).await?;
        let decoded = SeatMap::decode(&bytes)
            .map_err(|error| Error::Unavailable { reason: format!("seat map {map}: {error}") })?;
        Ok(Arc::new(Layout::new(decoded)))
    }

    fn insert(&self, map: SeatMapHash) -> Cell {
        let mut layouts = self.0.write().unwrap_or_else(PoisonError::into_inner);
        if layouts.len() >= LAYOUTS_MAX {
            layouts.clear();
        }
        // Another request may have added the layout meanwhile.
        Arc::clone(layouts.entry(map).or_default())
    }
}

/// Returns the index in `available` of each `requested` name, without duplicates. Errors name
/// `field`.
///
/// A body can hold 100,000 names. Duplicates would bloat the log and stall the shard, which
/// searches the list for every seat.
pub fn indexes_of_names<'a>(
    field: &str,
    requested: &[String],
    available: impl Iterator<Item = &'a str> + Clone,
) -> Result<Vec<u32>, Problem> {
    find_names(field, requested, available, 1)
}

/// Like [`indexes_of_names`], with all sections of a name: added seats have a section of their own.
pub fn indexes_of_sections(
    field: &str,
    requested: &[String],
    map: &SeatMap,
) -> Result<Vec<u32>, Problem> {
    find_names(field, requested, map.sections.iter().map(|it| it.name.as_str()), usize::MAX)
}

fn find_names<'a>(
    field: &str,
    requested: &[String],
    available: impl Iterator<Item = &'a str> + Clone,
    each_max: usize,
) -> Result<Vec<u32>, Problem> {
    let (mut seen, mut indexes) = (BTreeSet::new(), Vec::new());
    for name in requested.iter().filter(|name| seen.insert(*name)) {
        let (named, before) =
            ((0..).zip(available.clone()).filter(|it| it.1 == name), indexes.len());
        indexes.extend(named.map(|it| it.0).take(each_max));
        if indexes.len() == before {
            return Err(Problem::field(field, "contains a name that is not in the seating plan")
                .with("allowed", json!(Vec::from_iter(available))));
        }
    }
    Ok(indexes)
}

pub(crate) fn encode_map(map: &SeatMap) -> Result<Vec<u8>, Problem> {
    map.encode()
        .map_err(|error| Problem::new(rowlock_proto::ErrorCode::SeatMapInvalid, error.to_string()))
}
