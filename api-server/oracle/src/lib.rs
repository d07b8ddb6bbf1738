//! An oracle for one purchase: who may sit where on which night, what money is due, and what each person received.
//!
//! A test tells the [`Oracle`] what people did, and shows it an [`Observation`] of the product. The oracle answers with
//! the rules that are broken.
//!
//! - It depends on no Rowlock crate, and knows nothing of bookings, so that it can't copy the product's mistakes.
//! - Links, codes and cards are opaque strings.
//! - No expected value comes from an answer of the product.

mod money;
mod observation;
mod people;
mod purchase;
mod rules;
mod seat;

pub use money::{Cents, Money};
pub use observation::{Delivery, Observation, Scan};
pub use people::{Credential, People, Person};
pub use purchase::{Oracle, Subscription, Ticket};
pub use rules::{Rule, Violation, check_offline_door};
pub use seat::{Night, Seat};
