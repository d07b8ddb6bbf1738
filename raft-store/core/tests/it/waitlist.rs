//! Waitlists as large as those of a great concert.

use std::collections::BTreeMap;

use rowlock_core::State;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, EventId, RequestKey, UserId};
use rowlock_proto::shard::mix64;
use rowlock_types::terms::Limits;
use rowlock_types::waitlist::{OFFERS_MAX, WaitStanding, Wish};
use rowlock_types::{
    Answer, ChangeKind, Command, CommandKind, EXPIRE_MAX, RefundOrder, Reply, Returned, SYSTEM,
    TermsCommand,
};
use rowlock_types::{WaitlistChange, WaitlistCommand};

use super::fixture::{World, booking};

const EVENT: EventId = EventId(0x3a17);

/// Like `World`, but invariants are checked only now and then: a check takes longer with every entry.
struct House {
    world: World,
    /// Waiting entries, as the feed reports them.
    waiting: BTreeMap<u32, Wish>,
    /// Free seats of each category, as the feed reports them.
    free: [u32; 2],
    served: Vec<u32>,
}

impl House {
    /// Seats alternate between two categories, so no two of one category are side by side.
    fn new(seats: u32) -> Self {
        let world = World::on_sale(EVENT, seats, |spec| spec.hold_ttl_ms = 7_200_000);
        Self { world, waiting: BTreeMap::new(), free: [0, 0], served: Vec::new() }
    }

    fn state(&self) -> &State {
        &self.world.state
    }

    fn ask(&mut self, user: u128, kind: CommandKind) -> Answer {
        self.world.index += 1;
        let index = self.world.index;
        let command =
            Command { principal: UserId(user), by: None, key: RequestKey(index.into()), kind };
        let answer = self.world.state.apply(self.world.now_ms, index, &command).answer;
        self.follow();
        if index.is_multiple_of(997) {
            assert_eq!(self.state().audit(), Vec::<String>::new());
        }
        answer
    }

    /// Checks by the feed alone that each offer goes to the first whom it fits.
    fn follow(&mut self) {
        for change in self.world.state.take_changes() {
            let mut back = |returned: &Returned| {
                returned.seats.iter().for_each(|seat| self.free[(seat % 2) as usize] += 1);
            };
            match &change.kind {
                ChangeKind::SeatsReturned(returned) => back(returned),
                ChangeKind::HoldsExpired { holds } => holds.iter().for_each(back),
                ChangeKind::SeatsUnblocked { seats, .. } => {
                    seats.iter().for_each(|seat| self.free[(seat % 2) as usize] += 1);
                }
                ChangeKind::Waitlist(WaitlistChange::Joined { entry, wish, .. }) => {
                    self.waiting.insert(*entry, wish.clone());
                }
                ChangeKind::Waitlist(WaitlistChange::Offered { entry, booking, .. }) => {
                    self.offered(*entry, *booking);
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

    fn offered(&mut self, entry: u32, booking: BookingId) {
        let first = self.waiting.iter().find(|(_, wish)| self.fits(wish)).map(|(&first, _)| first);
        assert_eq!(first, Some(entry), "the first whom it fits");
        self.waiting.remove(&entry);
        for seat in self.state().booking(booking).unwrap().seats {
            self.free[(seat % 2) as usize] -= 1;
        }
        self.served.push(entry);
    }

    fn sold(&mut self, user: u128, seats: &[u32]) -> BookingId {
        let seats = seats.to_vec();
        let view = booking(self.ask(user, CommandKind::HoldSeats { event: EVENT, seats }));
        let (booking, intent) = (view.booking, "pi".to_owned());
        self.ask(user, CommandKind::BeginPayment { booking, amount: view.total }).unwrap();
        let attach = CommandKind::AttachIntent { booking, attempt: 1, intent: intent.clone() };
        self.ask(user, attach).unwrap();
        self.ask(user, CommandKind::ConfirmPayment { booking, attempt: 1, intent }).unwrap();
        booking
    }

    fn join(&mut self, user: u128, wish: Wish) {
        let join = WaitlistCommand::Join { event: EVENT, wish };
        let answer = self.ask(user, CommandKind::Waitlist(join));
        let Ok(Reply::Waiter(view)) = answer else { panic!("{answer:?}") };
        assert_eq!(view.position as usize, self.waiting.len());
    }

    fn shows_free(&self) -> u32 {
        let shown = self.state().seats(EVENT).unwrap().iter().filter(|&&seat| seat == 0).count();
        let counts = self.state().event(EVENT).unwrap().counts;
        assert_eq!(counts.available as usize, shown);
        counts.available
    }
}

/// Returns a pseudo-random wish for a number: most want two places.
fn wish(number: u64) -> Wish {
    let dice = mix64(number);
    Wish {
        quantity: [1, 2, 2, 2, 3, 4][(dice % 6) as usize],
        categories: [vec![], vec![], vec![0], vec![1]][(dice >> 8 & 3) as usize].clone(),
        adjacent: dice >> 16 & 3 == 0,
        accessible: false,
    }
}

fn one(categories: Vec<u8>) -> Wish {
    Wish { quantity: 1, categories, adjacent: false, accessible: false }
}

#[test]
fn p1_refunds_of_a_sold_out_house_go_to_ten_thousand_who_wait_in_their_order() {
    let mut house = House::new(1_200);
    let parties = (0..1_200).step_by(3).map(|seat| [seat, seat + 1, seat + 2]);
    let bookings: Vec<BookingId> =
        parties.zip(1_u128..).map(|(seats, user)| house.sold(user, &seats)).collect();
    for number in 0..10_000_u64 {
        house.join(u128::from(number) + 1_000, wish(number));
    }
    assert_eq!(house.state().waitlist(EVENT).unwrap().waiting, 10_000);
    for &booking in &bookings {
        // Some refunds are of one seat, so that odd ones come together.
        let places = if booking.locator().seq().is_multiple_of(3) { vec![1] } else { Vec::new() };
        let refund = Box::new(RefundOrder { places, ..RefundOrder::default() });
        house.ask(0, CommandKind::RefundPlaces { booking, refund }).unwrap();
        assert_eq!(house.shows_free(), 0, "some one waits for a single seat, at any time");
    }
    assert!(house.served.len() > 400, "{} were served", house.served.len());
    // Nobody accepts an offer, so the places go round until all whom they fit have had their turn.
    for _ in 0..40 {
        house.world.now_ms += 1_900_000;
        house.ask(0, CommandKind::ExpireDue { max: 1_000 }).unwrap();
        while house.state().next_tend_ms().is_some_and(|at| at <= house.world.now_ms) {
            house.ask(0, CommandKind::Checksum { nonce: 0 }).unwrap();
        }
        assert_eq!(house.shows_free(), house.free.iter().sum::<u32>());
    }
    assert!(house.waiting.values().all(|wish| !house.fits(wish)), "nobody waits for what is free");
    assert_eq!(house.state().audit(), Vec::<String>::new());
    assert_eq!(house.world.reloaded().digest(), house.state().digest());
}

#[test]
fn who_is_served_is_not_put_down_to_a_buyer_who_came_by() {
    let mut house = House::new(2);
    let seats = vec![0, 1];
    house.ask(1, CommandKind::HoldSeats { event: EVENT, seats }).unwrap();
    house.join(2, one(Vec::new()));
    house.world.now_ms += 7_300_000;
    house.world.index += 1;
    let index = house.world.index;
    let kind = CommandKind::HoldSeats { event: EVENT, seats: vec![0, 1] };
    let command = Command { principal: UserId(3), by: None, key: RequestKey(33), kind };
    let answer = house.world.state.apply(house.world.now_ms, index, &command).answer;
    assert_eq!(answer.unwrap_err().code, ErrorCode::SeatTaken);
    let changes = house.world.state.take_changes();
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
fn who_waits_is_not_passed_over_for_a_hold_that_is_over() {
    let users = EXPIRE_MAX + 201;
    let mut house = House::new(users * 2);
    let limits = Limits { held_places_max: 2, ..Limits::default() };
    let set = TermsCommand::SetLimits { event: EVENT, limits };
    house.ask(0, CommandKind::Terms(set)).unwrap();
    for user in 0..users {
        let seats = vec![user * 2, user * 2 + 1];
        house.ask((user + 1).into(), CommandKind::HoldSeats { event: EVENT, seats }).unwrap();
    }
    // This user's own hold comes last, after more than one command retires.
    let two = Wish { quantity: 2, ..one(Vec::new()) };
    house.join(users.into(), two);
    house.free = [users, users];
    house.world.now_ms += 7_300_000;
    for _ in 0..5 {
        house.ask(0, CommandKind::Checksum { nonce: 0 }).unwrap();
    }
    assert_eq!(house.served.len(), 1, "{:?}", house.waiting);
}

#[test]
fn p1_buyers_do_not_overtake_a_list_that_is_longer_than_one_command_serves() {
    let mut house = House::new(1_000);
    let all: Vec<u32> = (0..1_000).collect();
    let block = |seats: &[u32]| CommandKind::BlockSeats {
        event: EVENT,
        seats: seats.to_vec(),
        reason: "rig".to_owned(),
    };
    house.ask(0, block(&all)).unwrap();
    for user in 1..=600 {
        house.join(user, one(Vec::new()));
    }
    house.ask(0, CommandKind::UnblockSeats { event: EVENT, seats: all }).unwrap();
    assert_eq!(house.served.len(), OFFERS_MAX as usize);
    // Places that are not offered yet are not shown as free either.
    assert_eq!(house.shows_free(), 0);
    let hold = |house: &mut House, user, seat| {
        let kind = CommandKind::HoldSeats { event: EVENT, seats: vec![seat] };
        house.ask(user, kind)
    };
    let mut refused = 0;
    while let Err(refusal) = hold(&mut house, 9_999, 999) {
        assert!(matches!(refusal.code, ErrorCode::WaitlistFirst | ErrorCode::SeatTaken));
        if refusal.code == ErrorCode::SeatTaken {
            break;
        }
        assert!(house.waiting.is_empty() || house.shows_free() == 0);
        refused += 1;
    }
    assert!((1..10).contains(&refused), "each try brings the list on: {refused}");
    while house.state().next_tend_ms().is_some() {
        house.ask(0, CommandKind::Checksum { nonce: 0 }).unwrap();
    }
    assert_eq!(house.served, (0..600).collect::<Vec<u32>>());
    assert_eq!(house.state().audit(), Vec::<String>::new());
    let free = house.shows_free();
    assert!(free == 400 || free == 399, "the others may be bought: {free}");
}

/// However many users wait, a returned seat costs only the number of different wishes.
#[test]
fn a_seat_that_comes_back_finds_its_user_among_a_hundred_thousand() {
    let mut house = House::new(600);
    let bookings: Vec<BookingId> =
        (0..600).zip(1_u128..).map(|(seat, user)| house.sold(user, &[seat])).collect();
    // Wishes that never fit come before those that do.
    for number in 0..100_000_u32 {
        let categories = if number.is_multiple_of(2) { Vec::new() } else { vec![0] };
        let (never, quantity) = (number < 99_000, 2 + number / 2 % 31);
        let want = if never {
            Wish { quantity, categories, adjacent: true, accessible: false }
        } else {
            one(Vec::new())
        };
        house.join(u128::from(number) + 10_000, want);
    }
    for &booking in &bookings {
        let refund = Box::new(RefundOrder::default());
        let kind = CommandKind::RefundPlaces { booking, refund };
        let key = RequestKey(booking.0);
        let index = house.world.index + 1;
        let command = Command { principal: SYSTEM, by: None, key, kind };
        house.world.state.apply(house.world.now_ms, index, &command).answer.unwrap();
        house.world.index = index;
    }
    let list = house.state().waitlist(EVENT).unwrap();
    assert_eq!((list.offered, list.waiting), (600, 99_400));
    let next = house.state().waiter_of(EVENT, UserId(109_600)).unwrap();
    assert_eq!((next.standing, next.position), (WaitStanding::Waiting, 99_001));
    let last = house.state().waiter_of(EVENT, UserId(109_000)).unwrap();
    assert_eq!((last.standing, last.position), (WaitStanding::Offered, 0));
}
