//! Best-available search for events in which quotas reserve places for other channels.
//!
//! The first search is for the whole party at once, and skips categories with too few places left for it. If it finds
//! nothing, or seats that are promised to others, the search goes on:
//! 1. among the seats that are allocated to this buyer by name;
//! 2. category by category, the nearest first, taking as many as are left in each. This does not find seats that are
//!    allocated to this buyer by name in a category that is promised to others as a whole.

use rowlock_proto::error_code::ErrorCode;
use rowlock_types::{Refusal, Together, Wanted};

use crate::events::event::Event;
use crate::events::terms::Terms;
use crate::sales::best_available::{search, search_allocated};
use crate::seats::booking::Places;

/// Other places in the same cart: seats by name, and places in areas.
type Besides<'a> = (&'a [u32], &'a [(u16, u32)]);

/// Returns the best seats for `wanted` that quotas allow, sorted, or the reason why there are none.
pub(crate) fn search_within_quotas(
    event: &mut Event,
    wanted: &Wanted,
    besides: Besides<'_>,
    channel: u8,
) -> Result<Vec<u32>, Refusal> {
    let (named, areas) = besides;
    let found = search(event, wanted, named, channel);
    if !event.terms.as_deref().is_some_and(Terms::has_quotas) {
        return found;
    }

    // Quotas apply to the whole cart, so the check includes its named seats and its places in areas.
    let check =
        |event: &Event, found: &[u32]| event.check_quotas(&[named, found].concat(), areas, channel);
    let refusal = match found.and_then(|found| check(event, &found).map(|()| found)) {
        Ok(found) => return Ok(found),
        Err(refusal) => refusal,
    };

    // Seats that are allocated to this channel by name take nothing from other channels' quotas.
    if refusal.code == ErrorCode::QuotaKept
        && event.has_free_allocated_seat(channel)
        && let Ok(found) = search_allocated(event, wanted, named, channel)
        && check(event, &found).is_ok()
    {
        return Ok(found);
    }

    search_by_category(event, wanted, besides, channel).ok_or(refusal)
}

/// Searches category by category, for parties that may sit apart.
fn search_by_category(
    event: &mut Event,
    wanted: &Wanted,
    (named, areas): Besides<'_>,
    channel: u8,
) -> Option<Vec<u32>> {
    if wanted.accessible || wanted.together != Together::Preferred {
        return None;
    }

    let besides = Places { seats: named.to_vec(), areas: areas.to_vec(), ..Places::default() };
    let is_wanted =
        |category: &u8| wanted.categories.is_empty() || wanted.categories.contains(category);
    let room = |category: u8| {
        let free = event.count_free_seats_for_channel(category, channel);
        let left = event.headroom_after(&besides, category, channel);
        (category, left.unwrap_or(free).min(free))
    };

    let nearest_first = event.layout.categories_by_distance().into_iter().filter(is_wanted);
    let rooms: Vec<(u8, u32)> = nearest_first.map(room).collect();
    if rooms.iter().fold(0, |sum: u32, (_, room)| sum.saturating_add(*room)) < wanted.quantity {
        return None;
    }

    // `taken` begins with the cart's named seats, so that no search picks them. They are left out of the result.
    let mut taken = besides.seats;
    let mut missing = wanted.quantity;
    for (category, room) in rooms {
        let mut quantity = room.min(missing);
        while quantity > 0 {
            let part = Wanted { quantity, categories: vec![category], ..wanted.clone() };
            match search(event, &part, &taken, channel) {
                Ok(found) => {
                    missing -= quantity;
                    taken.extend(found);
                    break;
                }
                // The refusal's `limit` says how many seats are free: retry with that many. The quantity always
                // falls, so the loop ends.
                Err(refusal) => {
                    quantity = u32::try_from(refusal.limit).unwrap_or(0).min(quantity - 1);
                }
            }
        }

        if missing == 0 {
            let mut found = taken.split_off(named.len());
            found.sort_unstable();
            return Some(found);
        }
    }

    None
}
