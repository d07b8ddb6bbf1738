//! Listings for user lists, sent to both the inventory and the model: late, repeated and in any order.

use rowlock_core::rows::old_listings;
use rowlock_core::testing::MemoryRows;
use rowlock_proto::version::ClusterVersion;
use rowlock_types::{BookingView, Listing as RealListing, UserListCommand, UserListView};

use super::ops::{op, with_time_steps};
use super::*;

/// There are few users and bookings, so that listings often collide. Many bookings end unpaid.
const USERS: u64 = 4;
const BOOKINGS: u64 = 60;

fn listing() -> impl Strategy<Value = Listing> {
    let state = prop_oneof![
        8 => Just(BookingState::Released),
        4 => Just(BookingState::Expired),
        3 => Just(BookingState::Held),
        1 => Just(BookingState::Paying),
        1 => Just(BookingState::Capturing),
        4 => Just(BookingState::Confirmed),
        1 => Just(BookingState::Refunded),
        1 => Just(BookingState::RefundDue),
    ];
    let user = prop_oneof![3 => Just(1), 1 => 2..USERS];
    let tickets = prop::collection::btree_set(0_u32..3, 0..3);
    // Some bookings share a creation time, and some listings change it.
    let created_ms = prop_oneof![6 => Just(None), 1 => (0_u64..50).prop_map(Some)];
    let buyer = prop_oneof![3 => Just(true), 1 => Just(false)];
    (user, 0..BOOKINGS, 1_u64..9, created_ms, state, buyer, tickets).prop_map(
        |(user, booking, revision, created_ms, state, buyer, tickets)| Listing {
            user,
            booking,
            revision,
            created_ms: created_ms.unwrap_or(booking * 7 % 50),
            state,
            buyer,
            total: revision * 100,
            tickets: tickets.into_iter().collect(),
        },
    )
}

fn request() -> impl Strategy<Value = UserListRequest> {
    let listings = || prop::collection::vec(listing(), 1..12);
    prop_oneof![
        30 => (listings(), prop_oneof![8 => Just(0_u32), 1 => Just(1)])
            .prop_map(|(listings, shard)| {
                UserListRequest::Put { stranger: false, shard, listings }
            }),
        1 => listings()
            .prop_map(|listings| UserListRequest::Put { stranger: true, shard: 0, listings }),
        1 => (2..USERS).prop_map(|user| UserListRequest::Forget { user }),
    ]
}

/// Histories of user lists, mixed with other operations.
pub(super) fn user_list_history() -> BoxedStrategy<Vec<(i64, Op)>> {
    with_time_steps(prop_oneof![
        6 => request().prop_map(|request| Op::Request(Request::UserList(request))),
        1 => op(),
    ])
}

fn real_state(state: BookingState) -> RealBookingState {
    match state {
        BookingState::Held => RealBookingState::Held,
        BookingState::Paying => RealBookingState::Paying,
        BookingState::Confirmed => RealBookingState::Confirmed,
        BookingState::Released => RealBookingState::Released,
        BookingState::Expired => RealBookingState::Expired,
        BookingState::RefundDue => RealBookingState::RefundDue,
        BookingState::Refunded => RealBookingState::Refunded,
        BookingState::Capturing => RealBookingState::Capturing,
    }
}

fn real_listing(listing: &Listing) -> RealListing {
    RealListing {
        user: UserId(listing.user.into()),
        booking: BookingId(listing.booking.into()),
        event: event_id(0),
        revision: listing.revision,
        created_ms: listing.created_ms,
        state: real_state(listing.state),
        buyer: listing.buyer,
        places: 3,
        total: listing.total,
        currency: *b"EUR",
        tickets: listing.tickets.clone(),
    }
}

pub(super) fn command(request: UserListRequest) -> (UserId, u64, CommandKind) {
    let (by, command) = match request {
        UserListRequest::Put { stranger, shard: source, listings } => {
            let listings = listings.iter().map(real_listing).collect();
            (UserId(u128::from(stranger) * 77), UserListCommand::Apply { source, listings })
        }
        UserListRequest::Forget { user } => {
            (SYSTEM, UserListCommand::Forget { user: UserId(user.into()) })
        }
    };
    let kind = CommandKind::UserList(command);
    assert_eq!(kind.check(), Ok(()));
    (by, 0, kind)
}

pub(super) fn compare(model: &Model, state: &State) {
    compare_bookings(state);
    for number in 1..USERS {
        let user = UserId(number.into());
        let all: Vec<RealListing> =
            model.user_lists.list_of(number).iter().map(real_listing).collect();
        let (total, forgotten) = (all.len() as u64, model.user_lists.is_forgotten(number));
        let actual = state.user_list(user, None, 0, 1_000);
        assert_eq!(actual, UserListView { listings: all.clone(), total, more: false, forgotten });
        compare_paid(state, user, &all);
        // Paging by cursor and by offset must give the same pages.
        let (mut after, mut paged) = (None, Vec::new());
        loop {
            let page = state.user_list(user, after, 0, 7);
            let skipped = state.user_list(user, None, paged.len(), 7);
            assert_eq!((&skipped.listings, skipped.more), (&page.listings, page.more));
            after = page.listings.last().map(|last| (last.created_ms, last.booking));
            paged.extend(page.listings);
            if !page.more {
                break;
            }
        }
        assert_eq!(paged, all);
    }
    let expected = model.user_lists.older_than(0, 4);
    let keys = state.record_keys().into_iter().filter(|key| matches!(key, RecordKey::UserList(..)));
    let mut disk = MemoryRows::default();
    for key in keys {
        disk.records.extend(state.encode_record(key).map(|bytes| (key.to_bytes(), bytes)));
    }
    let (mut after, mut old) = (None, Vec::new());
    loop {
        let (found, next) = old_listings(&mut disk, 0, 4, after, 5).unwrap();
        old.extend(found.into_iter().map(|(user, booking)| (user.0, booking.0)));
        match next {
            None => break,
            Some(_) => after = next,
        }
    }
    let expected: Vec<(u128, u128)> =
        expected.into_iter().map(|(user, booking)| (user.into(), booking.into())).collect();
    assert_eq!(old, expected);
}

/// Checks that the index of bookings by user agrees with the events' bookings.
fn compare_bookings(state: &State) {
    let events = state.event_ids_after(None);
    let bookings = |event| state.bookings_of(event, 0, 1_000).unwrap().0;
    let mut all: Vec<BookingView> = events.flat_map(bookings).collect();
    all.sort_by_key(|booking| std::cmp::Reverse((booking.created_ms, booking.booking)));
    let users: BTreeSet<UserId> = all.iter().map(|booking| booking.user).collect();
    for user in users {
        let own = all.iter().filter(|booking| booking.user == user).take(50).cloned();
        assert_eq!(state.user_bookings(user, 50), own.collect::<Vec<_>>());
    }
}

/// Checks the list of paid bookings, which leaves out those that the caller already knows.
fn compare_paid(state: &State, user: UserId, all: &[RealListing]) {
    use RealBookingState::{Confirmed, RefundDue, Refunded};
    let paid = |it: &&RealListing| matches!(it.state, Confirmed | RefundDue | Refunded);
    let paid = all.iter().filter(|it| paid(it) || !it.tickets.is_empty());
    let known: BTreeSet<BookingId> = paid.clone().step_by(3).map(|it| it.booking).collect();
    let paid: Vec<RealListing> = paid.filter(|it| !known.contains(&it.booking)).cloned().collect();
    let after = paid.get(1).map(|it| (it.created_ms, it.booking));
    for (after, from) in [(None, 0), (after, 2.min(paid.len()))] {
        let page = state.paid_list(user, after, 1, 3, &known);
        let rest = paid.get(from + 1..).unwrap_or_default();
        assert_eq!(page.listings, rest.iter().take(3).cloned().collect::<Vec<_>>());
        assert_eq!((page.total, page.more), (paid.len() as u64, rest.len() > 3));
    }
}

/// The list must not depend on the order in which its listings arrive, nor on how often.
#[test]
fn user_list_is_the_same_when_listings_are_reordered_or_repeated() {
    let paid = prop_oneof![Just(BookingState::Confirmed), Just(BookingState::Refunded)];
    let open = prop_oneof![
        Just(BookingState::Held),
        Just(BookingState::Paying),
        Just(BookingState::Expired)
    ];
    let state = (prop::collection::vec(open, 1..3), prop::collection::vec(paid, 0..3));
    // There are fewer bookings than `FAILED_LISTINGS_MAX`, so none is evicted.
    let histories = prop::collection::vec((state, any::<[bool; 4]>()), 1..20);
    let versions = histories.prop_map(|histories| {
        let mut listings = Vec::new();
        for (booking, ((open, paid), has)) in (0_u64..).zip(histories) {
            for (at, state) in (0_u64..).zip(open.into_iter().chain(paid)) {
                let has = has.get(usize::try_from(at).unwrap()).copied().unwrap_or(true);
                let (created_ms, total) = (booking % 5, 100 + at);
                let listing = |user, buyer, tickets| Listing {
                    user,
                    booking,
                    revision: 10 + at,
                    created_ms,
                    state,
                    buyer,
                    total,
                    tickets,
                };
                listings.push(listing(1, true, if has { vec![0, 1] } else { vec![0] }));
                listings.push(listing(2, false, if has { Vec::new() } else { vec![1] }));
            }
        }
        listings
    });
    let strategy = versions.prop_flat_map(|listings| {
        let again = prop::sample::subsequence(listings.clone(), 0..=listings.len());
        let mixed = again.prop_flat_map({
            let listings = listings.clone();
            move |again| Just([listings.clone(), again].concat()).prop_shuffle()
        });
        (Just(listings), mixed, 1_usize..9)
    });
    let outcome = runner(300, 0x11_57).run(&strategy, |(listings, mixed, batch)| {
        let lists = |listings: &[Listing], batch: usize| {
            let mut state = State::new(Config::default());
            let kind = CommandKind::RaiseVersion { version: ClusterVersion::NEWEST.number() };
            state.apply(0, 1, &Command { principal: SYSTEM, by: None, key: RequestKey(0), kind });

            for listings in listings.chunks(batch) {
                let put =
                    UserListRequest::Put { stranger: false, shard: 0, listings: listings.to_vec() };
                let (principal, key, kind) = command(put);
                let command = Command { principal, by: None, key: RequestKey(key.into()), kind };
                assert_eq!(state.apply(0, 1, &command).answer, Ok(Reply::Done));
            }
            assert_eq!(state.audit(), Vec::<String>::new());
            (state.digest(), state.user_list(UserId(1), None, 0, 100))
        };
        assert_eq!(lists(&mixed, batch), lists(&listings, 1));
        Ok(())
    });
    outcome.unwrap();
}
