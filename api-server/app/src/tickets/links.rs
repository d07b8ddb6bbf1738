//! Links that show the tickets of an email without a password.
//!
//! A link can do no more than the email that it came in: it shows the same codes, for as long as they are valid. Its
//! token lists each ticket with its version, and is signed. Ways to abuse a link, and the defence against each:
//! - Use it after the ticket was sent on, or got a new code: the version no longer matches, so nothing is shown.
//! - Use it after an exchange: the new seats have other numbers.
//! - Use it for other tickets of the order, or of another order: the signature covers the order and the list.
//! - Use it while the order is under review, or after a return: the order is read at each use.
//! - Use it after its recipient's account or address was deleted: the link is unknown.
//! - Return, send on or renew tickets with it, or read the buyer's data: it is no credential, and yields no `Caller`.

use api_base::problem::Problem;
use api_domain::order::Order;
use api_domain::owner::Contact;
use api_domain::places::ticket_item;
use api_domain::ticket::{Action, Refusal, Ticket};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rowlock_client::Answered;
use rowlock_client::types::{BookingId, Event};

use crate::access::{find, load};
use crate::app::App;

/// The token of the largest order has 736 characters.
const TOKEN_CHARS_MAX: usize = 768;

/// A format of tokens. A ticket is listed by the number of its place (one byte) and its version.
#[derive(Clone, Copy, Debug)]
struct Format {
    prefix: &'static str,
    /// Differs between formats, so that a signed list can't be read in another one.
    purpose: &'static str,
    version_bytes: usize,
}

const SHORT: Format = Format { prefix: "rwt1.", purpose: "ticket-link", version_bytes: 2 };
/// For the high versions that tickets get after a restore.
const LONG: Format = Format { prefix: "rwt2.", purpose: "ticket-link-2", version_bytes: 4 };

impl Format {
    const fn entry_bytes(self) -> usize {
        1 + self.version_bytes
    }

    /// Returns `None` if the ticket's version does not fit.
    fn entry(self, Ticket { place, .. }: &Ticket<'_>) -> Option<Vec<u8>> {
        let version = place.version().to_be_bytes();
        let (high, low) = version.split_at(version.len() - self.version_bytes);
        high.iter().all(|&byte| byte == 0).then(|| [&[ticket_item(place.number)], low].concat())
    }
}

/// Returns the token for these tickets: a prefix, then the base64url of the order, the signature and the list.
pub fn token(app: &App, booking: BookingId, tickets: &[Ticket<'_>]) -> String {
    let is_short = tickets.iter().all(|ticket| SHORT.entry(ticket).is_some());
    let format = if is_short { SHORT } else { LONG };

    let list: Vec<u8> =
        tickets.iter().filter_map(|ticket| format.entry(ticket)).flatten().collect();
    let id = booking.to_bytes();
    let signature = app.tokens.derive_secret(format.purpose, &[&id, &list]);
    let text = URL_SAFE_NO_PAD.encode([id.as_slice(), &signature, &list].concat());
    format!("{}{text}", format.prefix)
}

/// The order of a link, as it is now.
#[derive(Debug)]
pub struct LinkedTickets {
    pub order: Order,
    /// The order's event, if it was read with it.
    pub event: Option<Box<Event>>,
    format: Format,
    list: Vec<u8>,
}

impl LinkedTickets {
    /// Returns the link's tickets whose codes have not been replaced, whether they may be shown or not.
    fn unchanged(&self) -> impl Iterator<Item = Ticket<'_>> {
        let is_listed = |own: Vec<u8>| self.list.chunks(own.len()).any(|entry| entry == own);
        self.order.tickets().filter(move |ticket| self.format.entry(ticket).is_some_and(is_listed))
    }

    /// Returns the tickets whose codes the link shows.
    pub fn valid(&self) -> Vec<Ticket<'_>> {
        self.unchanged().filter(|ticket| ticket.allows(Action::Show)).collect()
    }

    /// True while the organiser checks the order.
    pub fn is_under_review(&self) -> bool {
        self.order.tickets().any(|it| it.can(Action::Show) == Err(Refusal::UnderReview))
    }

    /// Returns the number of the link's tickets that are void, have left the order, or have new codes.
    pub fn no_longer_valid(&self) -> usize {
        (self.list.len() / self.format.entry_bytes())
            .saturating_sub(self.unchanged().filter(|it| !it.is_void()).count())
    }
}

/// Reads the order of a token. A token that is not ours costs no read.
pub async fn open(app: &App, token: &str) -> Result<Answered<LinkedTickets>, Problem> {
    let (id, format, list) = verify(app, token).ok_or_else(Problem::ticket_not_found)?;
    let found =
        find::optional(app.inventory.order(id).await)?.ok_or_else(Problem::ticket_not_found)?;
    let (order, event) = load::order_with_event(app, found).await?;
    let linked = order.map(|order| LinkedTickets { order, event, format, list });
    if has_recipient(app, &linked.value).await? {
        Ok(linked)
    } else {
        Err(Problem::ticket_not_found())
    }
}

async fn has_recipient(app: &App, linked: &LinkedTickets) -> Result<bool, Problem> {
    let order = &linked.order;
    let holder = linked.unchanged().next().map(|ticket| ticket.holder());
    Ok(match holder.map(|holder| order.owner.contact(order, holder)) {
        None | Some(Contact::Address(_)) => true,
        Some(Contact::User(user)) => find::optional(app.inventory.user(user).await)?.is_some(),
        Some(Contact::Nobody) => false,
    })
}

fn verify(app: &App, token: &str) -> Option<(BookingId, Format, Vec<u8>)> {
    let format = [SHORT, LONG].into_iter().find(|format| token.starts_with(format.prefix))?;
    let text = token.strip_prefix(format.prefix).filter(|_| token.len() <= TOKEN_CHARS_MAX)?;
    let bytes = URL_SAFE_NO_PAD.decode(text).ok()?;
    let (id, rest) = bytes.split_first_chunk::<16>()?;
    let (signature, list) = rest.split_first_chunk::<32>()?;
    let is_ours = app.tokens.is_derived_secret(signature, format.purpose, &[id, list]);
    is_ours.then(|| (BookingId::from_bytes(*id), format, list.to_vec()))
}
