//! Rules for the seats of each venue of a schedule.

use std::collections::BTreeMap;
use std::str::FromStr;

use rowlock_proto::ids::VenueId;

use super::hall::HALL_SEATS_MAX;

/// `David Geffen Hall=2200;Carnegie Hall=ven-…;*=800`.
///
/// A number is the size of a hall that is drawn for the venue; an id is an existing venue. The star stands for all
/// others. Separated by semicolons, since names of venues have commas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VenueRule {
    named: BTreeMap<String, Seating>,
    others: Option<Seating>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Seating {
    /// A hall with this number of seats is drawn, and loaded as the venue.
    Drawn {
        seats: u32,
    },
    Existing(VenueId),
}

impl FromStr for VenueRule {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        let mut named = BTreeMap::new();
        for rule in text.split(';').filter(|rule| !rule.trim().is_empty()) {
            let (name, seating) = rule
                .rsplit_once('=')
                .map(|(name, seating)| (name.trim(), seating.trim()))
                .ok_or_else(|| format!("'{rule}' is not of the form VENUE=SEATS or VENUE=ID"))?;
            let seating = match (seating.parse::<u32>(), seating.parse::<VenueId>()) {
                (Ok(seats @ 1..=HALL_SEATS_MAX), _) => Seating::Drawn { seats },
                (_, Ok(venue)) => Seating::Existing(venue),
                _ => {
                    return Err(format!(
                        "'{seating}' is neither a number of seats from 1 to {HALL_SEATS_MAX} nor a \
                         venue id"
                    ));
                }
            };
            if named.insert(name.to_owned(), seating).is_some() {
                return Err(format!("'{name}' is given twice"));
            }
        }
        let others = named.remove("*");
        if named.is_empty() && others.is_none() {
            return Err("expected at least one VENUE=SEATS or VENUE=ID".to_owned());
        }
        Ok(Self { named, others })
    }
}

impl VenueRule {
    /// The same venue for every event.
    pub fn all(venue: VenueId) -> Self {
        Self { named: BTreeMap::new(), others: Some(Seating::Existing(venue)) }
    }

    pub fn seating(&self, venue: &str) -> Option<Seating> {
        self.named.get(venue).copied().or(self.others)
    }

    /// Returns every existing venue that the rule names.
    pub fn existing(&self) -> impl Iterator<Item = VenueId> {
        self.named.values().copied().chain(self.others).filter_map(|seating| match seating {
            Seating::Existing(venue) => Some(venue),
            Seating::Drawn { .. } => None,
        })
    }
}
