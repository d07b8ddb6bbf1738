//! Script commands for buyer details: `anna names b1 Bea bea@example.org` sets them, and `anna forgets b1` clears them.
//! A last word `keeping` or `recalling` makes it a correction.

use rowlock_proto::ids::BookingId;
use rowlock_types::access::Correction;
use rowlock_types::{BookingView, Buyer, CommandKind};

pub(super) fn command(booking: BookingId, rest: &[&str]) -> CommandKind {
    let buyer = match rest {
        [] => None,
        [name, email] => {
            let (name, email) = ((*name).to_owned(), (*email).to_owned());
            Some(Box::new(Buyer { name, email, ..Buyer::default() }))
        }
        [name, email, how @ ("keeping" | "recalling")] => {
            let (name, email) = ((*name).to_owned(), (*email).to_owned());
            let buyer = Box::new(Buyer { name, email, ..Buyer::default() });
            let correction =
                if *how == "keeping" { Correction::KeepCodes } else { Correction::RecallTickets };
            return CommandKind::CorrectBuyer { booking, buyer, correction };
        }
        _ => panic!("{rest:?} is no buyer"),
    };
    CommandKind::SetBuyer { booking, buyer }
}

pub(super) fn format_buyer(view: &BookingView) -> String {
    let format = |buyer: &Buyer| format!(", bought by {} <{}>", buyer.name, buyer.email);
    view.buyer.as_deref().map(format).unwrap_or_default()
}

pub(super) fn format_access(view: BookingView) -> String {
    let access = view.access.unwrap_or_default();
    let codes = access
        .replacements
        .iter()
        .map(|it| format!(", {}/{} {:?}", it.place, it.version, it.cause));
    let inside =
        access.entry_codes.iter().map(|it| format!(", {}/{} is inside", it.place, it.version));
    format!("link {}{}", access.link_version, codes.chain(inside).collect::<String>())
}
