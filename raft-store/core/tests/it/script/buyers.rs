//! Buyers, in scripts: `anna names b1 Bea bea@example.org` (who bought it, where it is anna's), `anna forgets b1`.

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

pub(super) fn of(view: &BookingView) -> String {
    let of = |buyer: &Buyer| format!(", bought by {} <{}>", buyer.name, buyer.email);
    view.buyer.as_deref().map(of).unwrap_or_default()
}
