//! The owner of each seat of one event, and the state of each booking. This module enforces promises P1 and P2.
//!
//! It stores a booking's terms and money, but must not know events or decide whether a sale is allowed. Higher layers
//! can't write an owner or a state. They must change a booking's places only through `Seats`, and cancel or finish
//! every exchange that they begin. `State::audit` compares owners and bookings.
//!
//! ```text
//!                   .----------declined-----------.
//!                   v                             |
//!       hold ---> Held ---begin payment---> Paying ---> Capturing
//!                 |  '---sold directly---.    | confirm     | confirm, or declined: Held
//!   release, due  v                      v    v             |
//!       Released, Expired --late success--> Confirmed <-----'
//!                 |                           |
//!                 v late success, no seats    v all of it refunded
//!             RefundDue                    Refunded
//! ```
//!
//! A payment that is only authorised makes a booking `Capturing`. `TRANSITIONS` is the full list of steps.
//!
//! To check the proof, read `ownership.rs`:
//!
//! **P1, no seat has two owners.** `Seats::owners` has one number for each seat, and is private. Only `Seats::take`
//! writes a booking's number into it, after it has asserted that the seat is free. Only `Seats::give_back` clears it,
//! after it has asserted that this booking is the owner. Places in areas are counted, and `take` asserts that there is
//! room. All replicas apply the same commands in the order of one log, so they have the same owners.
//!
//! **P2, a group is granted whole.** `Seats::hold` adds a booking and takes all its places in one call, which has no
//! way to return in between. A booking's state is private to this folder, and only `Seats::transition` changes it: it
//! checks the step against `TRANSITIONS`, and takes, sells or gives back *all* places of the booking. Single places
//! move only in `give_up` and in an exchange, which record them in the booking as gone or added. `Seats::load` refuses
//! records in which owners and bookings disagree.
//!
//! A failed assertion halts the group before anything is written. Callers check first, and refuse the command instead.

pub(crate) mod bitmap;
pub(crate) mod blocked;
pub mod booking;
pub(crate) mod bookings;
pub(crate) mod free_index;
pub(crate) mod layout;
pub(crate) mod ledger;
pub(crate) mod numbering;
pub(crate) mod owners;
pub(crate) mod ownership;
pub(crate) mod priced_seats;
pub(crate) mod reserved;
