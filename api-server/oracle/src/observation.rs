//! A test's observations of the product after a step.

use std::collections::{BTreeMap, BTreeSet};

use crate::money::Cents;
use crate::people::Credential;
use crate::purchase::Subscription;
use crate::seat::{Night, Seat};

#[derive(Debug, Default)]
pub struct Observation {
    /// Every code and card that anybody has, shown on each night to come.
    pub scans: Vec<Scan>,
    /// The links to an order that still open.
    pub open_links: Vec<(Night, Credential)>,
    /// The seats that the stranger could take back from the friend.
    pub seized_seats: Vec<Seat>,
    pub charged: Cents,
    pub paid_back: Cents,
    /// For each night, whether staff see the buyer's name or address.
    pub shows_buyer: BTreeMap<Night, bool>,
    /// The entries of next year's list.
    pub subscriptions: Vec<Subscription>,
}

#[derive(Debug)]
pub struct Scan {
    pub shown: Credential,
    pub admitted_to: Option<Seat>,
}

/// An email.
#[derive(Debug)]
pub struct Delivery {
    pub address: String,
    pub subject: String,
    pub linked_nights: BTreeSet<Night>,
}
