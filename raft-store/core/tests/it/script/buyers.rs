//! Script commands for buyer details: `anna names b1 Bea bea@example.org` sets them, and `anna forgets b1` clears them.

use rowlock_proto::ids::BookingId;
use rowlock_types::{BookingView, Buyer, CommandKind};

pub(super) fn command(booking: BookingId, rest: &[&str]) -> CommandKind {
    let buyer = match rest {
        [] => None,
        [name, email] => {
            let (name, email) = ((*name).to_owned(), (*email).to_owned());
            Some(Box::new(Buyer { name, email, ..Buyer::default() }))
        }
        _ => panic!("{rest:?} is no buyer"),
    };
    CommandKind::SetBuyer { booking, buyer }
}

pub(super) fn format_buyer(view: &BookingView) -> String {
    let format = |buyer: &Buyer| format!(", bought by {} <{}>", buyer.name, buyer.email);
    view.buyer.as_deref().map(format).unwrap_or_default()
}
