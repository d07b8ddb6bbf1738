//! Script commands for user lists.
//!
//! ```text
//! see b1 as x             records the listings of b1 for its buyer and ticket holders, under the label x
//! see b1 as x with bert   also includes a former ticket holder
//! list x y                applies recorded listings
//! list? anna [2]          prints the list, or its first page of two
//! forget anna             deletes the list
//! ```

use rowlock_proto::BookingState;
use rowlock_proto::ids::UserId;
use rowlock_types::{CommandKind, Listing, SYSTEM, UserListCommand};

use super::{Script, list, name, number, state};

/// Shard of the event.
const SOURCE: u32 = 3;

impl Script {
    pub(super) fn record_listings(&mut self, id: &str, label: &str, with: &[&str]) {
        let view = self.world.state.booking(self.booking(id)).expect("a booking");
        let places = u32::try_from(view.seats.len()).unwrap()
            + view.areas.iter().map(|line| line.count).sum::<u32>();
        let all = places + u32::try_from(view.gone.len()).unwrap();
        let here = (0..all).filter(|place| !view.gone.contains(place));
        let tickets: Vec<(u32, UserId)> = here
            .filter(|_| view.state == BookingState::Confirmed)
            .map(|place| {
                let known = view.tickets.iter().find(|(of, _)| *of == place);
                (place, known.and_then(|(_, ticket)| ticket.holder).unwrap_or(view.user))
            })
            .collect();
        let mut users = vec![view.user];
        users.extend(view.tickets.iter().filter_map(|(_, ticket)| ticket.holder));
        users.extend(with.iter().map(|name| self.user(name)));
        users.sort_unstable();
        users.dedup();
        let revision = self.world.state.revision();
        let listing = |user: UserId| Listing {
            user,
            booking: view.booking,
            event: view.event,
            revision,
            created_ms: view.created_ms,
            state: view.state,
            buyer: user == view.user,
            places,
            total: if user == view.user { view.total } else { 0 },
            currency: view.currency,
            tickets: tickets.iter().filter(|(_, of)| *of == user).map(|(it, _)| *it).collect(),
        };
        self.listings.insert(label.to_owned(), users.into_iter().map(listing).collect());
    }

    pub(super) fn apply_listings(&mut self, labels: &[&str]) {
        let listings = labels.iter().flat_map(|label| self.listings[*label].clone()).collect();
        let command = UserListCommand::Apply { source: SOURCE, listings };
        self.apply(SYSTEM, None, CommandKind::UserList(command));
    }

    pub(super) fn forget(&mut self, user: &str) {
        let user = self.user(user);
        self.apply(SYSTEM, None, CommandKind::UserList(UserListCommand::Forget { user }));
    }

    pub(super) fn show_list(&mut self, user: &str, limit: Option<&&str>) {
        let user = self.user(user);
        let limit = limit.map_or(100, |limit| usize::try_from(number(limit)).unwrap());
        let page = self.world.state.user_list(user, None, 0, limit);
        self.print(format!(
            "{} listed{}",
            page.total,
            if page.more { ", more follow" } else { "" }
        ));
        for listing in &page.listings {
            self.print(format_listing(listing));
        }
    }
}

fn format_listing(listing: &Listing) -> String {
    let Listing { booking, state: is, places, total, tickets, revision, .. } = listing;
    let role = if listing.buyer { format!("bought, {places} for {total}") } else { "given".into() };
    let tickets = if tickets.is_empty() { "none".to_owned() } else { list(tickets) };
    format!("{} {} ({role}), tickets {tickets}, as of {revision}", name(*booking), state(*is))
}
