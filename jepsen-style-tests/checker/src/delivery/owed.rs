//! The emails and webhook messages that acknowledged operations owe, as the manual lists them.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The name of every event, which subjects mention.
pub const EVENT_NAME: &str = "Tosca";
pub const NEW_DATE: &str = "2099-12-16T20:00:00Z";
pub const DOOR: &str = "North";
pub const MESSAGE: &str = "Use the north entrance";
const TICKETS: &str = "Your tickets: Tosca";
const RECEIVED: &str = "A ticket for you: Tosca";
const EXCHANGED: &str = "Your seats have changed: Tosca";
const MOVED: &str = "New date: Tosca";
const REFUND: &str = "Your refund for Tosca";
const PAID_BACK: &str = "Your refund for Tosca is on its way";
/// Subjects of the emails that carry tickets.
pub(super) const WITH_TICKETS: [&str; 4] = [TICKETS, RECEIVED, EXCHANGED, MOVED];

/// An order of two seats.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TwoSeatOrder {
    pub booking: String,
    /// An address that no other order has.
    pub buyer: String,
    /// True if the organisation's own shop takes the money, and pays it back.
    pub by_shop: bool,
}

/// An operation. Those of an event are made one after the other.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Op {
    /// Owes nothing.
    Prepare(String),
    /// Its answer is the secret, as is that of [`Self::Rotate`].
    Subscribe {
        endpoint: usize,
        types: Vec<String>,
        /// True if the endpoint asks for several messages at once.
        #[serde(default)]
        is_concurrent: bool,
    },
    Rotate {
        endpoint: usize,
    },
    Publish,
    Pause,
    Resume,
    Pay(TwoSeatOrder),
    Resend(TwoSeatOrder),
    Transfer {
        order: TwoSeatOrder,
        ticket: String,
        friend: String,
    },
    Scan {
        ticket: String,
    },
    UndoScan {
        ticket: String,
    },
    Void {
        order: TwoSeatOrder,
        ticket: String,
    },
    Exchange(TwoSeatOrder),
    Refund(TwoSeatOrder),
    Settle(TwoSeatOrder),
    Announce,
    Move,
    Cancel,
    /// A hold is left to expire.
    Abandon {
        reference: String,
    },
    /// An attempt is left open.
    Stall(TwoSeatOrder),
    /// Seats become free while only the user with this address is on the waitlist.
    Offer(String),
    Register(String),
    Verify(String),
    Reset(String),
    Invite(String),
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Duty {
    Owed,
    /// A later operation has outdated it, or its own operation may have had no effect.
    Allowed,
}

#[derive(Debug)]
pub(super) enum Message<'a> {
    Email {
        to: &'a str,
        subject: &'static str,
    },
    /// `data` has the members that must match.
    Webhook {
        kind: &'static str,
        data: Value,
    },
}

#[derive(Debug)]
pub(super) struct Expected<'a> {
    pub message: Message<'a>,
    pub duty: Duty,
    /// The start of its operation.
    pub since_ns: u64,
}

/// The state of one event.
#[derive(Debug, Default)]
pub(super) struct Model<'a> {
    pub expected: Vec<Expected<'a>>,
    /// Each with the addresses of its holders. [`Duty::Allowed`] marks a payment that was not acknowledged.
    sold: Vec<(&'a TwoSeatOrder, Vec<&'a str>, Duty)>,
    now_ns: u64,
}

impl<'a> Model<'a> {
    /// Applies an operation that was sent `copies` times.
    pub(super) fn apply(&mut self, op: &'a Op, duty: Duty, copies: usize, start_ns: u64) {
        self.now_ns = start_ns;
        match op {
            Op::Prepare(_) | Op::Subscribe { .. } | Op::Rotate { .. } => {}
            Op::Publish => self.webhook("event.published", json!({}), duty),
            Op::Pause => self.webhook("event.paused", json!({}), duty),
            Op::Resume => self.webhook("event.resumed", json!({}), duty),
            Op::Pay(order) => {
                self.sold.push((order, vec![&order.buyer], duty));
                self.email(&order.buyer, TICKETS, duty);
                self.about(order, "booking.confirmed", duty);
            }
            Op::Transfer { order, ticket, friend } => {
                for (_, holders, _) in
                    self.sold.iter_mut().filter(|it| it.0.booking == order.booking)
                {
                    holders.push(friend);
                }
                self.email(friend, RECEIVED, duty);
                self.webhook("ticket.transferred", json!({"ticketId": ticket}), duty);
            }
            Op::Scan { ticket } => {
                self.webhook("ticket.redeemed", json!({"ticketId": ticket, "door": DOOR}), duty)
            }
            Op::UndoScan { ticket } => {
                self.webhook("ticket.unredeemed", json!({"ticketId": ticket}), duty)
            }
            Op::Void { order, ticket } => {
                self.email(&order.buyer, "A ticket is no longer valid: Tosca", duty);
                self.webhook("ticket.voided", json!({"ticketId": ticket}), duty);
            }
            Op::Exchange(order) => {
                self.email(&order.buyer, EXCHANGED, duty);
                self.about(order, "booking.exchanged", duty);
            }
            Op::Refund(order) => {
                self.sold.retain(|it| it.0.booking != order.booking);
                self.outdate(&order.buyer);
                // A refund that is paid by the time of writing gets only the email that says so.
                self.email(&order.buyer, REFUND, if order.by_shop { duty } else { Duty::Allowed });
                self.refund(order, duty, duty);
            }
            Op::Settle(order) => {
                self.outdate(&order.buyer);
                for it in &mut self.expected {
                    if matches!(&it.message, Message::Webhook { kind: "refund.owed", data } if data["bookingId"] == order.booking)
                    {
                        it.duty = Duty::Allowed;
                    }
                }
                self.email(&order.buyer, PAID_BACK, duty);
            }
            Op::Announce => self.tell_holders(MESSAGE, duty),
            Op::Move => {
                self.tell_holders(MOVED, duty);
                self.webhook("event.moved", json!({"date": NEW_DATE}), duty);
            }
            Op::Cancel => self.cancel(duty),
            Op::Abandon { reference } => {
                self.webhook("hold.expired", json!({"reference": reference}), duty)
            }
            Op::Stall(order) => self.about(order, "payment.unresolved", duty),
            Op::Offer(to) => self.email(to, "Tickets are available: Tosca", duty),
            Op::Resend(order) => self.requested(&order.buyer, TICKETS, duty, copies),
            Op::Register(to) | Op::Verify(to) => {
                self.requested(to, "Confirm your email address", duty, copies)
            }
            Op::Reset(to) => self.requested(to, "Reset your password", duty, copies),
            Op::Invite(to) => self.requested(to, "An invitation", duty, copies),
        }
    }

    fn cancel(&mut self, duty: Duty) {
        self.webhook("event.cancelled", json!({}), duty);
        for (order, holders, sale) in std::mem::take(&mut self.sold) {
            for holder in holders {
                self.outdate(holder);
                self.email(holder, "Cancelled: Tosca", duty.max(sale));
            }
            // That email promises the refund, so only a late payment gets another.
            self.refund(order, duty.max(sale), Duty::Allowed);
        }
    }

    fn refund(&mut self, order: &'a TwoSeatOrder, duty: Duty, confirmation: Duty) {
        self.about(order, "booking.refunded", duty);
        if order.by_shop {
            self.about(order, "refund.owed", duty);
        } else {
            self.email(&order.buyer, PAID_BACK, confirmation);
        }
    }

    fn tell_holders(&mut self, subject: &'static str, duty: Duty) {
        for (_, holders, sale) in self.sold.clone() {
            for holder in holders {
                self.email(holder, subject, duty.max(sale));
            }
        }
    }

    /// An email about an order is written when it is sent, and only if it still applies.
    fn outdate(&mut self, address: &str) {
        for it in &mut self.expected {
            if matches!(it.message, Message::Email { to, subject } if to == address && subject != MESSAGE)
            {
                it.duty = Duty::Allowed;
            }
        }
    }

    /// Adds an email that a request sends itself, as each copy without an answer may have done too.
    fn requested(&mut self, to: &'a str, subject: &'static str, duty: Duty, copies: usize) {
        for copy in 0..copies {
            self.email(to, subject, if copy == 0 { duty } else { Duty::Allowed });
        }
    }

    fn email(&mut self, to: &'a str, subject: &'static str, duty: Duty) {
        self.expected.push(Expected {
            message: Message::Email { to, subject },
            duty,
            since_ns: self.now_ns,
        });
    }

    fn about(&mut self, order: &TwoSeatOrder, kind: &'static str, duty: Duty) {
        self.webhook(kind, json!({"bookingId": order.booking}), duty);
    }

    fn webhook(&mut self, kind: &'static str, data: Value, duty: Duty) {
        self.expected.push(Expected {
            message: Message::Webhook { kind, data },
            duty,
            since_ns: self.now_ns,
        });
    }
}
