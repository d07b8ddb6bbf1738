//! Waitlists of the size that a large concert has.

use std::collections::BTreeMap;

use rowlock_core::State;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, EventId, RequestKey, UserId};
use rowlock_proto::shard::mix64;
use rowlock_types::terms::Limits;
use rowlock_types::waitlist::{OFFERS_MAX, WaitStanding, Wish};
use rowlock_types::{
    Answer, ChangeKind, Command, CommandKind, EXPIRE_MAX, RefundOrder, Reply, SYSTEM,
    SeatsReturned, TermsCommand,
};
use rowlock_types::{WaitlistChange, WaitlistCommand};

use super::fixture::{World, booking};

const EVENT: EventId = EventId(0x3a17);

/// Like `World`, but checks the invariants only occasionally, because each check scans the whole waitlist.
struct Scenario {
    world: World,
    /// Waiting entries, as the feed reports them.
    waiting: BTreeMap<u32, Wish>,
    /// Free seats of each category, as the feed reports them.
    free: [u32; 2],
    served: Vec<u32>,
}

impl Scenario {
    /// Seats alternate between two categories, so no two of one category are side by side.
    fn new(seats: u32) -> Self {
        let world = World::on_sale(EVENT, seats, |spec| spec.hold_ttl_ms = 7_200_000);
        Self { world, waiting: BTreeMap::new(), free: [0, 0], served: Vec::new() }
    }

    fn state(&self) -> &State {
        &self.world.state
    }

    fn send(&mut self, user: u128, kind: CommandKind) -> Answer {
        self.world.index += 1;
        let index = self.world.index;
        let command =
            Command { principal: UserId(user), by: None, key: RequestKey(index.into()), kind };
        let answer = self.world.state.apply(self.world.now_ms, index, &command).answer;
        self.check_feed();
        if index.is_multiple_of(997) {
            assert_eq!(self.state().audit(), Vec::<String>::new());
        }
        answer
    }

    /// Checks, using only the feed, that each offer goes to the first entry that the free seats satisfy.
    fn check_feed(&mut self) {
        for change in self.world.state.take_changes() {
            let mut count_returned = |returned: &SeatsReturned| {
                returned.seats.iter().for_each(|seat| self.free[(seat % 2) as usize] += 1);
            };
            match &change.kind {
                ChangeKind::SeatsReturned(returned) => count_returned(returned),
                ChangeKind::HoldsExpired { holds } => holds.iter().for_each(count_returned),
                ChangeKind::SeatsUnblocked { seats, .. } => {
                    seats.iter().for_each(|seat| self.free[(seat % 2) as usize] += 1);
                }
                ChangeKind::Waitlist(WaitlistChange::Joined { entry, wish, .. }) => {
                    self.waiting.insert(*entry, wish.clone());
                }
                ChangeKind::Waitlist(WaitlistChange::Offered { entry, booking, .. }) => {
                    self.check_offer(*entry, *booking);
                }
                _ => {}
            }
        }
    }

    fn fits(&self, wish: &Wish) -> bool {
        let free: u32 = match wish.categories.as_slice() {
            [] => self.free.iter().sum(),
            some => some.iter().map(|&category| self.free[usize::from(category)]).sum(),
        };
        free >= wish.quantity && (!wish.adjacent || wish.quantity == 1)
    }

    fn check_offer(&mut self, entry: u32, booking: BookingId) {
        let first = self.waiting.iter().find(|(_, wish)| self.fits(wish)).map(|(&first, _)| first);
        assert_eq!(first, Some(entry), "the first whom it fits");
        self.waiting.remove(&entry);
        for seat in self.state().booking(booking).unwrap().seats {
            self.free[(seat % 2) as usize] -= 1;
        }
        self.served.push(entry);
    }

    fn sell(&mut self, user: u128, seats: &[u32]) -> BookingId {
        let seats = seats.to_vec();
        let view = booking(self.send(user, CommandKind::HoldSeats { event: EVENT, seats }));
        let (booking, intent) = (view.booking, "pi".to_owned());
        self.send(user, CommandKind::BeginPayment { booking, amount: view.total }).unwrap();
        let attach = CommandKind::AttachIntent { booking, attempt: 1, intent: intent.clone() };
        self.send(user, attach).unwrap();
        self.send(user, CommandKind::ConfirmPayment { booking, attempt: 1, intent }).unwrap();
        booking
    }

    fn join(&mut self, user: u128, wish: Wish) {
        let join = WaitlistCommand::Join { event: EVENT, wish };
        let answer = self.send(user, CommandKind::Waitlist(join));
        let Ok(Reply::Waiter(view)) = answer else { panic!("{answer:?}") };
        assert_eq!(view.position as usize, self.waiting.len());
    }

    fn free_seats_shown(&self) -> u32 {
        let shown = self.state().seats(EVENT).unwrap().iter().filter(|&&seat| seat == 0).count();
        let counts = self.state().event(EVENT).unwrap().counts;
        assert_eq!(counts.available as usize, shown);
        counts.available
    }
}

/// Returns a pseudo-random wish for a number: most want two places.
fn wish(number: u64) -> Wish {
    let random = mix64(number);
    Wish {
        quantity: [1, 2, 2, 2, 3, 4][(random % 6) as usize],
        categories: [vec![], vec![], vec![0], vec![1]][(random >> 8 & 3) as usize].clone(),
        adjacent: random >> 16 & 3 == 0,
        accessible: false,
    }
}

fn single_seat(categories: Vec<u8>) -> Wish {
    Wish { quantity: 1, categories, adjacent: false, accessible: false }
}

#[test]
fn p1_refunded_seats_are_offered_to_ten_thousand_waiting_users_in_order() {
    let mut scenario = Scenario::new(1_200);
    let parties = (0..1_200).step_by(3).map(|seat| [seat, seat + 1, seat + 2]);
    let bookings: Vec<BookingId> =
        parties.zip(1_u128..).map(|(seats, user)| scenario.sell(user, &seats)).collect();
    for number in 0..10_000_u64 {
        scenario.join(u128::from(number) + 1_000, wish(number));
    }
    assert_eq!(scenario.state().waitlist(EVENT).unwrap().waiting, 10_000);
    for &booking in &bookings {
        // Some refunds free only one seat, so that free seats accumulate from several bookings.
        let places = if booking.locator().seq().is_multiple_of(3) { vec![1] } else { Vec::new() };
        let refund = Box::new(RefundOrder { places, ..RefundOrder::default() });
        scenario.send(0, CommandKind::RefundPlaces { booking, refund }).unwrap();
        assert_eq!(scenario.free_seats_shown(), 0, "some one waits for a single seat, at any time");
    }
    assert!(scenario.served.len() > 400, "{} were served", scenario.served.len());
    // Nobody accepts, so each expired offer passes to the next entry that it satisfies.
    for _ in 0..40 {
        scenario.world.now_ms += 1_900_000;
        scenario.send(0, CommandKind::ExpireDue { max: 1_000 }).unwrap();
        while scenario.state().next_lifecycle_due_ms().is_some_and(|at| at <= scenario.world.now_ms)
        {
            scenario.send(0, CommandKind::Checksum { nonce: 0 }).unwrap();
        }
        assert_eq!(scenario.free_seats_shown(), scenario.free.iter().sum::<u32>());
    }
    assert!(
        scenario.waiting.values().all(|wish| !scenario.fits(wish)),
        "nobody waits for what is free"
    );
    assert_eq!(scenario.state().audit(), Vec::<String>::new());
    assert_eq!(scenario.world.reloaded().digest(), scenario.state().digest());
}

#[test]
fn offer_triggered_by_a_buyers_command_is_attributed_to_the_system() {
    let mut scenario = Scenario::new(2);
    let seats = vec![0, 1];
    scenario.send(1, CommandKind::HoldSeats { event: EVENT, seats }).unwrap();
    scenario.join(2, single_seat(Vec::new()));
    scenario.world.now_ms += 7_300_000;
    scenario.world.index += 1;
    let index = scenario.world.index;
    let kind = CommandKind::HoldSeats { event: EVENT, seats: vec![0, 1] };
    let command = Command { principal: UserId(3), by: None, key: RequestKey(33), kind };
    let answer = scenario.world.state.apply(scenario.world.now_ms, index, &command).answer;
    assert_eq!(answer.unwrap_err().code, ErrorCode::SeatTaken);
    let changes = scenario.world.state.take_changes();
    assert!(matches!(changes[0].kind, ChangeKind::HoldsExpired { .. }), "{changes:?}");
    let is_offered = |kind: &ChangeKind| {
        matches!(kind, ChangeKind::Waitlist(WaitlistChange::Offered { user: UserId(2), .. }))
    };
    assert!(changes.iter().any(|change| is_offered(&change.kind)), "{changes:?}");
    for change in &changes {
        assert_eq!((change.principal, change.key), (SYSTEM, RequestKey(0)), "{change:?}");
    }
}

#[test]
fn waiting_user_is_not_skipped_because_of_their_expired_hold() {
    let users = EXPIRE_MAX + 201;
    let mut scenario = Scenario::new(users * 2);
    let limits = Limits { held_places_max: 2, ..Limits::default() };
    let set = TermsCommand::SetLimits { event: EVENT, limits };
    scenario.send(0, CommandKind::Terms(set)).unwrap();
    for user in 0..users {
        let seats = vec![user * 2, user * 2 + 1];
        scenario.send((user + 1).into(), CommandKind::HoldSeats { event: EVENT, seats }).unwrap();
    }
    // This user's own hold is too far back in the backlog for one command to retire it.
    let two = Wish { quantity: 2, ..single_seat(Vec::new()) };
    scenario.join(users.into(), two);
    scenario.free = [users, users];
    scenario.world.now_ms += 7_300_000;
    for _ in 0..5 {
        scenario.send(0, CommandKind::Checksum { nonce: 0 }).unwrap();
    }
    assert_eq!(scenario.served.len(), 1, "{:?}", scenario.waiting);
}

#[test]
fn p1_buyers_cannot_overtake_a_waitlist_that_is_served_in_batches() {
    let mut scenario = Scenario::new(1_000);
    let all: Vec<u32> = (0..1_000).collect();
    let block = |seats: &[u32]| CommandKind::BlockSeats {
        event: EVENT,
        seats: seats.to_vec(),
        reason: "rig".to_owned(),
    };
    scenario.send(0, block(&all)).unwrap();
    for user in 1..=600 {
        scenario.join(user, single_seat(Vec::new()));
    }
    scenario.send(0, CommandKind::UnblockSeats { event: EVENT, seats: all }).unwrap();
    assert_eq!(scenario.served.len(), OFFERS_MAX as usize);
    // Places that are not offered yet are not shown as free either.
    assert_eq!(scenario.free_seats_shown(), 0);
    let hold = |scenario: &mut Scenario, user, seat| {
        let kind = CommandKind::HoldSeats { event: EVENT, seats: vec![seat] };
        scenario.send(user, kind)
    };
    let mut refused = 0;
    while let Err(refusal) = hold(&mut scenario, 9_999, 999) {
        assert!(matches!(refusal.code, ErrorCode::WaitlistFirst | ErrorCode::SeatTaken));
        if refusal.code == ErrorCode::SeatTaken {
            break;
        }
        assert!(scenario.waiting.is_empty() || scenario.free_seats_shown() == 0);
        refused += 1;
    }
    assert!((1..10).contains(&refused), "each try brings the list on: {refused}");
    while scenario.state().next_lifecycle_due_ms().is_some() {
        scenario.send(0, CommandKind::Checksum { nonce: 0 }).unwrap();
    }
    assert_eq!(scenario.served, (0..600).collect::<Vec<u32>>());
    assert_eq!(scenario.state().audit(), Vec::<String>::new());
    let free = scenario.free_seats_shown();
    assert!(free == 400 || free == 399, "the others may be bought: {free}");
}

/// The cost of serving a returned seat depends on the number of distinct wishes, not on the number of users.
#[test]
fn refunded_seat_is_offered_to_the_first_match_among_a_hundred_thousand() {
    let mut scenario = Scenario::new(600);
    let bookings: Vec<BookingId> =
        (0..600).zip(1_u128..).map(|(seat, user)| scenario.sell(user, &[seat])).collect();
    // Wishes that never fit come before those that do.
    for number in 0..100_000_u32 {
        let categories = if number.is_multiple_of(2) { Vec::new() } else { vec![0] };
        let (never, quantity) = (number < 99_000, 2 + number / 2 % 31);
        let want = if never {
            Wish { quantity, categories, adjacent: true, accessible: false }
        } else {
            single_seat(Vec::new())
        };
        scenario.join(u128::from(number) + 10_000, want);
    }
    for &booking in &bookings {
        let refund = Box::new(RefundOrder::default());
        let kind = CommandKind::RefundPlaces { booking, refund };
        let key = RequestKey(booking.0);
        let index = scenario.world.index + 1;
        let command = Command { principal: SYSTEM, by: None, key, kind };
        scenario.world.state.apply(scenario.world.now_ms, index, &command).answer.unwrap();
        scenario.world.index = index;
    }
    let list = scenario.state().waitlist(EVENT).unwrap();
    assert_eq!((list.offered, list.waiting), (600, 99_400));
    let next = scenario.state().waiter_of(EVENT, UserId(109_600)).unwrap();
    assert_eq!((next.standing, next.position), (WaitStanding::Waiting, 99_001));
    let last = scenario.state().waiter_of(EVENT, UserId(109_000)).unwrap();
    assert_eq!((last.standing, last.position), (WaitStanding::Offered, 0));
}
