//! Ticket sales after an event has started, as at festivals.
//!
//! The cluster ends the public sale when an event starts, but a channel can stay open longer. An
//! end of sale that is later than the start therefore opens a channel, whose access code is applied
//! automatically for every buyer.
//!
//! The channel's name and code are reserved. An organiser may still have one of them, from an earlier release or through
//! the client crate. That channel stays theirs, and the event can have no late sale.

use std::collections::BTreeSet;

use api_base::problem::Problem;
use rowlock_client::Error;
use rowlock_client::terms::Channel;
use rowlock_client::types::{Event, EventId};
use rowlock_proto::ErrorCode;

use crate::access::find;
use crate::app::{App, Call};

pub const CHANNEL: &str = "Late sale";
pub const CODE: &str = "late-sale";

/// An event's use of the reserved name and code.
enum Usage {
    Unused,
    /// The late sale's channel, and the seats that an earlier release let the organiser keep in it.
    LateSale(Channel, Vec<u32>),
    OrganisersChannel,
    /// The code opens a channel of another name.
    OrganisersCode,
}

impl Usage {
    async fn read(app: &App, id: EventId) -> Result<Self, Error> {
        let channels = app.inventory.terms(id, 0, 0).await?.value.channels;
        let named = channels.into_iter().find(|(channel, ..)| channel.name == CHANNEL);
        let codes = find::access_codes(app, id).await?;
        let reserved_code = codes.iter().find(|known| known.code == CODE);

        let Some((channel, _, seats)) = named else {
            return Ok(if reserved_code.is_some() { Self::OrganisersCode } else { Self::Unused });
        };
        let is_late_sale = match reserved_code {
            Some(code) => code.channel == CHANNEL,
            // A request may have failed between creating the channel and adding its code.
            None => {
                channel == channel_until(channel.closes_ms)
                    && seats.is_empty()
                    && codes.iter().all(|code| code.channel != CHANNEL)
                    && channel.closes_ms > app.inventory.event(id).await?.value.spec.date_ms
            }
        };
        Ok(if is_late_sale { Self::LateSale(channel, seats) } else { Self::OrganisersChannel })
    }
}

fn channel_until(closes_ms: u64) -> Channel {
    Channel { name: CHANNEL.to_owned(), closes_ms, ..Channel::default() }
}

/// Returns true if the event may have a late sale. The cluster checks its code, and whether it is still open.
pub async fn has_channel(app: &App, event: EventId) -> Result<bool, Error> {
    // Every late hold asks this, so it does not page through the codes.
    let terms = app.inventory.terms(event, 0, 1).await?.value;
    let may_have_code = terms.more_codes
        || terms.codes.iter().any(|known| known.code == CODE && known.channel == CHANNEL);

    Ok(may_have_code && terms.channels.iter().any(|(channel, ..)| channel.name == CHANNEL))
}

/// Refuses an end of sale that would need the organiser's own channel or code. Call it before the end is stored.
pub(crate) async fn check_end(app: &App, event: &Event, ends_ms: u64) -> Result<(), Problem> {
    if ends_ms <= event.spec.date_ms {
        return Ok(());
    }

    match Box::pin(Usage::read(app, event.id)).await? {
        Usage::Unused | Usage::LateSale(..) => Ok(()),
        Usage::OrganisersChannel | Usage::OrganisersCode => {
            let detail = format!(
                "the online sale can't end after the start, because this event has its own channel \"{CHANNEL}\" or \
                 access code \"{CODE}\""
            );
            Err(Problem::new(ErrorCode::EventStateConflict, detail))
        }
    }
}

/// Opens the late-sale channel until `ends_ms`, or closes it if `ends_ms` is not after the event's start.
pub async fn set_end(call: &Call, event: &Event, ends_ms: u64) -> Result<(), Error> {
    let Call { app, caller, request } = call;
    let begins_ms = event.spec.date_ms;
    let is_late = ends_ms > begins_ms;
    if !is_late && !has_channel(app, event.id).await? {
        return Ok(());
    }
    match Box::pin(Usage::read(app, event.id)).await? {
        Usage::Unused | Usage::LateSale(..) => {}
        Usage::OrganisersChannel | Usage::OrganisersCode => return Ok(()),
    }

    let channel = channel_until(ends_ms.max(begins_ms));
    app.inventory.put_channel(event.id, channel, caller.user, request.step_key()).await?;
    if is_late {
        let codes = vec![CODE.to_owned()];
        app.inventory
            .add_codes(event.id, CHANNEL, 0, codes, caller.user, request.step_key())
            .await?;
    }
    Ok(())
}

pub(crate) fn reserved(field: &str, text: &str) -> Problem {
    Problem::field(
        field,
        format!("can't be \"{text}\", which is reserved for the sale after the event's start"),
    )
}

/// Refuses to create or change the late sale's channel. A caller may send back what it has read.
pub(crate) async fn check_channel(app: &App, event: EventId, new: &Channel) -> Result<(), Problem> {
    if new.name != CHANNEL {
        return Ok(());
    }

    let is_allowed = match Box::pin(Usage::read(app, event)).await? {
        Usage::OrganisersChannel => true,
        Usage::LateSale(stored, _) => Channel { released: false, ..stored } == *new,
        Usage::Unused | Usage::OrganisersCode => false,
    };
    if is_allowed { Ok(()) } else { Err(reserved("channel", CHANNEL)) }
}

/// Refuses to keep further seats in the late sale's channel, where anybody could buy them.
pub(crate) async fn check_seats(
    app: &App,
    event: EventId,
    channel: &str,
    seats: &[u32],
) -> Result<(), Problem> {
    if channel == CHANNEL
        && let Usage::LateSale(_, kept) = Box::pin(Usage::read(app, event)).await?
        && !BTreeSet::from_iter(seats).is_subset(&BTreeSet::from_iter(&kept))
    {
        return Err(reserved("channel", CHANNEL));
    }
    Ok(())
}

/// Refuses the late sale's code, unless the event has it already.
pub(crate) async fn check_codes(
    app: &App,
    event: EventId,
    codes: &[String],
) -> Result<(), Problem> {
    if codes.iter().any(|code| code == CODE)
        && find::access_codes(app, event).await?.iter().all(|known| known.code != CODE)
    {
        return Err(reserved("codes", CODE));
    }
    Ok(())
}
