//! The consumer that keeps the lists of users, against a node that keeps bookings and lists.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use rowlock_client::Client;
use rowlock_client::consume::Handle;
use rowlock_client::organisations::{MemberRole, OrganisationChange};
use rowlock_client::types::{
    BookingId, BookingLocator, Change, ChangeKind, EventId, OrganisationId, ShardId, UserId,
};
use rowlock_client::user_lists::UserLists;
use rowlock_proto::{Slot, v1};

use crate::fake::{self, Do, Scripts};

const ANNA: UserId = UserId(1);
const BERT: UserId = UserId(2);
const CARL: UserId = UserId(3);

const HALL: OrganisationId = OrganisationId(70);

/// Bookings by id, and the rows of lists by user and booking.
#[derive(Default)]
struct Board {
    revision: u64,
    bookings: BTreeMap<Bytes, v1::Booking>,
    rows: BTreeMap<(Bytes, Bytes), v1::Listing>,
    organisations: Vec<v1::Organisation>,
    /// Memberships by user and organisation, and as of which revision.
    notes: BTreeMap<(Bytes, Bytes), (u64, bool)>,
    /// Consumers that are registered.
    kept_feed: Vec<String>,
    /// Number of commands that stay unanswered before one is answered.
    lose: u32,
    commands: u32,
}

fn raw(id: u128) -> Bytes {
    Bytes::copy_from_slice(&id.to_be_bytes())
}

fn booking_id(event_no: u32, seq: u32) -> BookingId {
    BookingId::new(BookingLocator::new(Slot::new(5).unwrap(), event_no, seq).unwrap(), 1)
}

fn booking(id: BookingId, user: UserId) -> v1::Booking {
    v1::Booking {
        booking: raw(id.0),
        event: raw(7),
        user: raw(user.0),
        state: v1::BookingState::Confirmed.into(),
        seats: vec![1, 2],
        prices: vec![100, 100],
        total: 200,
        currency: "EUR".to_owned(),
        created_ms: 5,
        ..v1::Booking::default()
    }
}

impl Board {
    fn find(&self, query: v1::query::Kind) -> v1::query_reply::Kind {
        use v1::query::Kind;
        use v1::query_reply::Kind as Found;
        match query {
            Kind::GetBookings(get) => {
                let event_no = |id| BookingId::from_slice(id).unwrap().locator().event_no();
                let events: Vec<u32> = get.bookings.iter().map(|id| event_no(id)).collect();
                assert!(events.windows(2).all(|pair| pair[0] == pair[1]), "of two events");
                let found = get.bookings.iter().filter_map(|id| self.bookings.get(id)).cloned();
                Found::Bookings(v1::BookingList { bookings: found.collect(), more: false })
            }
            // Ids are listed instead of events, since the event may be in the archive.
            Kind::ListEventIds(_) => {
                assert_eq!(self.kept_feed, ["user-lists.reading"], "what changes meanwhile");
                Found::EventIds(v1::EventIds { events: vec![raw(7)], more: false })
            }
            Kind::ListBookings(list) => {
                let seq =
                    |it: &v1::Booking| BookingId::from_slice(&it.booking).unwrap().locator().seq();
                let all = self.bookings.values().filter(|it| seq(it) > list.after_seq);
                let bookings = all.cloned().collect();
                Found::Bookings(v1::BookingList { bookings, more: false })
            }
            Kind::ListOldListings(old) => {
                let rows = self.rows.values().filter(|row| row.revision < old.revision);
                let key = |row: &v1::Listing| v1::ListingKey {
                    user: row.user.clone(),
                    booking: row.booking.clone(),
                };
                Found::OldListings(v1::OldListings {
                    listings: rows.map(key).collect(),
                    next: None,
                })
            }
            Kind::GetUserList(get) => {
                let listings = self.rows.values().filter(|row| row.user == get.user).cloned();
                let listings = listings.collect();
                Found::UserList(v1::UserList { listings, ..v1::UserList::default() })
            }
            Kind::ListOrganisations(list) => {
                let after = |it: &&v1::Organisation| it.organisation > list.after;
                let organisations = self.organisations.iter().filter(after).cloned().collect();
                Found::Organisations(v1::OrganisationList { organisations, more: false })
            }
            other => panic!("{other:?}"),
        }
    }

    fn note(&mut self, command: v1::OrganisationCommand) {
        let Some(v1::organisation_command::Kind::Note(note)) = command.kind else {
            panic!("another kind")
        };
        self.notes.insert((note.user, command.organisation), (note.revision, note.member));
    }

    fn consumer(&mut self, command: v1::ConsumerCommand) -> v1::reply::Kind {
        use v1::consumer_command::Kind;
        match command.kind {
            Some(Kind::Register(_)) => {
                self.kept_feed.push(command.name.clone());
                let consumer = v1::Consumer { name: command.name, ..v1::Consumer::default() };
                v1::reply::Kind::Consumer(consumer)
            }
            Some(Kind::Unregister(_)) => {
                self.kept_feed.retain(|name| *name != command.name);
                v1::reply::Kind::Done(v1::Done {})
            }
            _ => panic!("another kind"),
        }
    }

    fn list(&mut self, command: v1::UserListCommand) {
        let Some(v1::user_list_command::Kind::Apply(apply)) = command.kind else {
            panic!("another kind")
        };
        self.commands += 1;
        assert!((1..=256).contains(&apply.listings.len()));
        for row in apply.listings {
            let key = (row.user.clone(), row.booking.clone());
            let known = self.rows.get(&key).map_or(0, |known| known.revision);
            if row.revision > known {
                self.rows.insert(key, row);
            }
        }
    }

    fn answer(&mut self, call: v1::Call) -> Option<v1::Answer> {
        use v1::answer::Body;
        let body = match call.body.unwrap() {
            v1::call::Body::Query(query) => {
                let kind = Some(self.find(query.kind.unwrap()));
                Body::Result(v1::QueryReply { kind })
            }
            v1::call::Body::Command(command) => {
                let mut reply = v1::reply::Kind::Done(v1::Done {});
                match command.kind {
                    Some(v1::command::Kind::UserList(command)) => self.list(command),
                    Some(v1::command::Kind::Organisation(command)) => self.note(command),
                    Some(v1::command::Kind::Consumer(command)) => reply = self.consumer(command),
                    _ => panic!("another kind"),
                }
                if self.lose > 0 {
                    self.lose -= 1;
                    return None;
                }
                Body::Reply(v1::Reply { kind: Some(reply) })
            }
        };
        let at = Some(v1::Position { revision: self.revision, ..v1::Position::default() });
        Some(v1::Answer { id: call.id, at, body: Some(body) })
    }

    fn noted(&self, user: UserId) -> Option<(u64, bool)> {
        self.notes.get(&(raw(user.0), raw(HALL.0))).copied()
    }

    /// Returns the tickets of a user according to the list.
    fn tickets(&self, user: UserId, booking: BookingId) -> Option<Vec<u32>> {
        Some(self.rows.get(&(raw(user.0), raw(booking.0)))?.tickets.clone())
    }
}

async fn client(board: &Arc<Mutex<Board>>) -> Client {
    let board = Arc::clone(board);
    let script = Scripts::calls(move |calls| {
        let mut board = board.lock().unwrap();
        let answers: Vec<_> = calls.into_iter().map(|call| board.answer(call)).collect();
        match answers.into_iter().collect() {
            Some(answers) => Do::Answer(answers),
            None => Do::Drop,
        }
    });
    fake::cluster(vec![script]).await
}

fn change(principal: UserId, kind: ChangeKind) -> Change {
    Change {
        revision: 1,
        index: 1,
        time_ms: 0,
        principal: Some(principal),
        command: String::new(),
        key: None,
        encoded: None,
        kind,
    }
}

fn sold(booking: BookingId) -> Change {
    let (seats, intent) = (vec![1, 2], "pi".to_owned());
    let kind = ChangeKind::SeatsSold {
        event: EventId(7),
        booking,
        user: ANNA,
        seats,
        amount: 200,
        intent,
    };
    change(ANNA, kind)
}

#[tokio::test]
async fn what_changed_is_brought_to_all_of_its_users_however_often_it_fails() {
    let (one, other) = (booking_id(1, 1), booking_id(2, 1));
    let board = Arc::new(Mutex::new(Board { revision: 10, lose: 1, ..Board::default() }));
    for id in [one, other] {
        board.lock().unwrap().bookings.insert(raw(id.0), booking(id, ANNA));
    }
    let client = client(&board).await;
    let mut lists = UserLists::new(client);
    let gone = sold(booking_id(1, 9));
    let changes = [sold(one), sold(other), gone, change(ANNA, ChangeKind::Other)];
    // The answer to the first command is lost. The command is sent again with its key, or in the next round.
    if lists.changes(ShardId(0), &changes).await.is_err() {
        lists.changes(ShardId(0), &changes).await.unwrap();
    }
    let told = |user, id| board.lock().unwrap().tickets(user, id);
    assert_eq!((told(ANNA, one), told(ANNA, other)), (Some(vec![0, 1]), Some(vec![0, 1])));

    // Anna's ticket goes to Bert, and from him to Carl.
    let pass = |to: UserId, version| {
        let ticket = v1::Ticket { place: 0, holder: raw(to.0), version, ..v1::Ticket::default() };
        let mut board = board.lock().unwrap();
        board.revision += 1;
        board.bookings.get_mut(&raw(one.0)).unwrap().tickets = vec![ticket];
        ChangeKind::TicketTransferred { booking: one, place: 0, to, version }
    };
    let first = change(ANNA, pass(BERT, 1));
    lists.changes(ShardId(0), &[first]).await.unwrap();
    assert_eq!((told(ANNA, one), told(BERT, one)), (Some(vec![1]), Some(vec![0])));
    let second = change(BERT, pass(CARL, 2));
    lists.changes(ShardId(0), &[second]).await.unwrap();
    assert_eq!((told(BERT, one), told(CARL, one)), (Some(Vec::new()), Some(vec![0])));
    let carls = board.lock().unwrap().rows[&(raw(CARL.0), raw(one.0))].clone();
    assert_eq!((carls.buyer, carls.total, carls.revision), (false, 0, 12));
}

#[tokio::test]
async fn what_changed_while_nobody_followed_is_read_from_the_state() {
    let one = booking_id(1, 1);
    let board = Arc::new(Mutex::new(Board { revision: 50, ..Board::default() }));
    {
        let mut board = board.lock().unwrap();
        let ticket = v1::Ticket { holder: raw(CARL.0), version: 2, ..v1::Ticket::default() };
        let sold = v1::Booking { tickets: vec![ticket], ..booking(one, ANNA) };
        board.bookings.insert(raw(one.0), sold);
        // Bert had the ticket when the feed was last followed.
        let row = v1::Listing {
            user: raw(BERT.0),
            booking: raw(one.0),
            revision: 3,
            tickets: vec![0],
            ..v1::Listing::default()
        };
        board.rows.insert((raw(BERT.0), raw(one.0)), row);
    }
    let mut lists = UserLists::new(client(&board).await);
    assert_eq!(lists.read_anew(ShardId(0), Some(40)).await.unwrap(), 50);
    {
        let board = board.lock().unwrap();
        let told = |user| board.tickets(user, one);
        assert_eq!((told(ANNA), told(CARL)), (Some(vec![1]), Some(vec![0])));
        assert_eq!(told(BERT), Some(Vec::new()));
    }
    // The next changes follow the state that was read, so the feed need not be kept any longer.
    lists.changes(ShardId(0), &[change(ANNA, ChangeKind::Other)]).await.unwrap();
    assert_eq!(board.lock().unwrap().kept_feed, Vec::<String>::new());
}

#[tokio::test]
async fn removing_a_clerk_hides_the_stored_rows_of_their_desk_sales() {
    let id = BookingId::new(BookingLocator::new(Slot::new(5).unwrap(), 1, 1).unwrap(), 1);
    let bookings = BTreeMap::from([(raw(id.0), booking(id, ANNA))]);
    let board = Arc::new(Mutex::new(Board { revision: 50, bookings, ..Board::default() }));
    let mut lists = UserLists::new(client(&board).await);
    lists.changes(ShardId(0), &[sold(id)]).await.unwrap();
    {
        let mut board = board.lock().unwrap();
        assert_eq!(board.tickets(ANNA, id), Some(vec![0, 1]));
        board.bookings.get_mut(&raw(id.0)).unwrap().desk = true;
        board.revision += 1;
    }
    let removed = OrganisationChange::MemberSet { organisation: HALL, user: ANNA, role: None };
    lists.changes(ShardId(0), &[change(BERT, ChangeKind::Organisation(removed))]).await.unwrap();
    let row = board.lock().unwrap().rows[&(raw(ANNA.0), raw(id.0))].clone();
    assert_eq!((row.buyer, row.tickets), (false, Vec::new()));
}

#[tokio::test]
async fn members_are_told_where_they_are_and_where_they_are_no_more() {
    let board = Arc::new(Mutex::new(Board { revision: 50, ..Board::default() }));
    let mut lists = UserLists::new(client(&board).await);
    let set = |user, role, revision| {
        let change_of = OrganisationChange::MemberSet { organisation: HALL, user, role };
        Change { revision, ..change(ANNA, ChangeKind::Organisation(change_of)) }
    };
    let renamed = OrganisationChange::Changed { organisation: HALL };
    let changes = [
        set(ANNA, Some(MemberRole::Owner), 3),
        change(ANNA, ChangeKind::Organisation(renamed)),
        set(BERT, Some(MemberRole::Door), 5),
        set(BERT, None, 6),
    ];
    lists.changes(ShardId(0), &changes).await.unwrap();
    {
        let board = board.lock().unwrap();
        let noted = (board.noted(ANNA), board.noted(BERT), board.noted(CARL));
        assert_eq!(noted, (Some((3, true)), Some((6, false)), None));
    }

    let carl = v1::Member { user: raw(CARL.0), role: v1::MemberRole::Seller.into() };
    let hall = v1::Organisation {
        organisation: raw(HALL.0),
        members: vec![carl],
        ..v1::Organisation::default()
    };
    board.lock().unwrap().organisations.push(hall);
    lists.read_anew(ShardId(0), Some(40)).await.unwrap();
    assert_eq!(board.lock().unwrap().noted(CARL), Some((50, true)));
}
