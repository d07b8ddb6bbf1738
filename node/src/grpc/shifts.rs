//! Converts tills and shifts from and to wire messages.

use bytes::Bytes;
use rowlock_core::directory::organisations::shifts::{Shift, ShiftEnd};
use rowlock_proto::{OrganisationId, RequestKey, UserId, v1};
use rowlock_types::shifts::{Opening, Till};
use rowlock_types::{OrganisationCommand, Refusal};

use super::command::{malformed, user};

fn currency(text: &str) -> Result<[u8; 3], Refusal> {
    text.as_bytes().try_into().map_err(|_| malformed("a currency has three letters"))
}

fn currency_out(currency: [u8; 3]) -> String {
    String::from_utf8_lossy(&currency).into_owned()
}

fn raw(bytes: [u8; 16]) -> Bytes {
    Bytes::copy_from_slice(&bytes)
}

fn till(wire: Option<v1::Till>) -> Till {
    let v1::Till { sales, cash, card, invoice, cash_refunds, other_refunds } =
        wire.unwrap_or_default();
    Till { sales, cash, card, invoice, cash_refunds, other_refunds }
}

const fn till_out(till: Till) -> v1::Till {
    let Till { sales, cash, card, invoice, cash_refunds, other_refunds } = till;
    v1::Till { sales, cash, card, invoice, cash_refunds, other_refunds }
}

pub(super) fn open_till(
    organisation: OrganisationId,
    wire: &v1::OpenTill,
) -> Result<OrganisationCommand, Refusal> {
    let (clerk, currency) = (user(&wire.clerk)?, currency(&wire.currency)?);
    Ok(OrganisationCommand::OpenTill { organisation, clerk, currency })
}

pub(super) fn open(
    organisation: OrganisationId,
    wire: v1::OpenShift,
) -> Result<OrganisationCommand, Refusal> {
    let opening = Opening {
        clerk: user(&wire.clerk)?,
        currency: currency(&wire.currency)?,
        float: wire.float_amount,
        before: till(wire.before),
    };
    Ok(OrganisationCommand::OpenShift { organisation, opening: Box::new(opening) })
}

pub(super) fn close(
    organisation: OrganisationId,
    wire: v1::CloseShift,
) -> Result<OrganisationCommand, Refusal> {
    let shift = RequestKey::from_slice(&wire.shift).ok_or_else(|| malformed("a shift's name"))?;
    let (after, counted) = (Box::new(till(wire.after)), wire.counted);
    Ok(OrganisationCommand::CloseShift { organisation, shift, after, counted })
}

pub(super) fn tills(all: Vec<(UserId, [u8; 3], Till)>) -> v1::Tills {
    let one = |(clerk, currency, sums): (UserId, _, _)| v1::ClerkTill {
        clerk: raw(clerk.to_bytes()),
        currency: currency_out(currency),
        sums: Some(till_out(sums)),
    };
    v1::Tills { tills: all.into_iter().map(one).collect() }
}

pub(super) fn shifts(all: Vec<(RequestKey, Shift)>) -> v1::ShiftList {
    let end = |it: ShiftEnd| v1::ShiftEnd {
        key: raw(it.key.to_bytes()),
        at_ms: it.at_ms,
        after: Some(till_out(it.after)),
        counted: it.counted,
    };
    let one = |(key, it): (RequestKey, Shift)| v1::Shift {
        shift: raw(key.to_bytes()),
        clerk: raw(it.clerk.to_bytes()),
        currency: currency_out(it.currency),
        opened_ms: it.opened_ms,
        float_amount: it.float,
        before: Some(till_out(it.before)),
        end: it.end.map(end),
    };
    v1::ShiftList { shifts: all.into_iter().map(one).collect() }
}
