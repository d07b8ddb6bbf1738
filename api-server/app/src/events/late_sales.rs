//! Online sales after an event has started, as at a festival.
//!
//! The cluster ends the public sale when an event starts, but a channel can stay open longer. An
//! end of sale that is later than the start therefore opens a channel, whose access code is applied
//! automatically for every buyer.
//!
//! The event's attributes say which channel and code those are. Their names contain a hash of the event's id, so that
//! they are not the organiser's. Late sales that were stored before cluster version 4 have no such attributes, and are
//! recognised by their fixed names. The code handles these failures:
//! - The organiser has a channel or a code of those fixed names: it stays theirs, and the late sale gets its own.
//! - A step fails after it has stored the end: the attributes were stored before, so its repeat can't take the
//!   organiser's channel for a late sale under the fixed names.
//! - Two requests set the first late end at once: both derive the same names.
//! - The organiser has closed the late sale's channel, or the event has no room for it or its code: a late end is refused
//!   before it is stored, and an end before the start needs no channel.

use api_base::problem::Problem;
use rowlock_client::Error;
use rowlock_client::terms::Channel;
use rowlock_client::types::{Event, EventId};
use rowlock_facts::attributes::keys::event::{LATE_SALE_CHANNEL, LATE_SALE_CODE};
use rowlock_facts::attributes::{AttributesOf, Patch};
use rowlock_proto::ErrorCode;
use rowlock_proto::shard::hash64;

use crate::access::find;
use crate::app::App;
use crate::operations::Run;

const LEGACY_CHANNEL: &str = "Late sale";
const LEGACY_CODE: &str = "late-sale";
/// Limit of an event's channels; the core has the same.
pub(crate) const CHANNELS_MAX: usize = 100;
/// Limit of an event's access codes; the core has the same.
pub(crate) const CODES_MAX: u32 = 10_000;

/// The channel of a late sale, and its access code.
#[derive(Debug)]
pub(crate) struct Names {
    pub(crate) channel: String,
    code: String,
}

impl Names {
    fn legacy() -> Self {
        Self { channel: LEGACY_CHANNEL.to_owned(), code: LEGACY_CODE.to_owned() }
    }

    fn derived(event: EventId) -> Self {
        let hash = hash64(&event.to_bytes()) >> 32;
        Self {
            channel: format!("{LEGACY_CHANNEL} {hash:08X}"),
            code: format!("{LEGACY_CODE}-{hash:08x}"),
        }
    }

    fn stored(attributes: &AttributesOf<EventId>) -> Result<Option<Self>, Error> {
        let names = attributes.get(LATE_SALE_CHANNEL)?.zip(attributes.get(LATE_SALE_CODE)?);
        Ok(names.map(|(channel, code)| Self { channel, code }))
    }

    /// Returns the names of the event's late sale, if it has ever had one.
    pub(crate) async fn find(
        app: &App,
        event: &Event,
        attributes: &AttributesOf<EventId>,
    ) -> Result<Option<Self>, Error> {
        if let Some(stored) = Self::stored(attributes)? {
            return Ok(Some(stored));
        }

        Ok(Box::pin(has_legacy_sale(app, event)).await?.then(Self::legacy))
    }
}

/// True if an event without the attributes has a late sale under the fixed names.
async fn has_legacy_sale(app: &App, event: &Event) -> Result<bool, Error> {
    if !ends_late(event) {
        return Ok(false);
    }

    let channels = app.inventory.terms(event.id, 0, 0).await?.value.channels;
    let named = channels.into_iter().find(|(channel, ..)| channel.name == LEGACY_CHANNEL);
    let Some((channel, _, seats)) = named else { return Ok(false) };

    let codes = find::access_codes(app, event.id).await?;
    Ok(match codes.iter().find(|known| known.code == LEGACY_CODE) {
        Some(code) => code.channel == LEGACY_CHANNEL,
        // A request may have failed between creating the channel and adding its code.
        None => {
            channel == channel_until(LEGACY_CHANNEL, channel.closes_ms)
                && seats.is_empty()
                && codes.iter().all(|code| code.channel != LEGACY_CHANNEL)
                && channel.closes_ms > event.spec.date_ms
        }
    })
}

/// A late end is stored only after the attributes, so an event that has one without them uses the fixed names.
fn ends_late(event: &Event) -> bool {
    event.life.sale_ends_ms > event.spec.date_ms
}

fn channel_until(name: &str, closes_ms: u64) -> Channel {
    Channel { name: name.to_owned(), closes_ms, ..Channel::default() }
}

/// Returns the code to try for a buyer who comes after the start. The cluster checks whether its channel is still open.
pub(crate) async fn code(app: &App, id: EventId) -> Result<Option<String>, Error> {
    // Every late hold asks this, so it reads neither the kept seats nor all codes.
    let terms = app.inventory.terms_summary(id).await?.value;
    if terms.channels.is_empty() {
        return Ok(None);
    }
    let has_channel = |name: &str| terms.channels.iter().any(|(channel, ..)| channel.name == name);

    if let Some(names) = Names::stored(&app.fresh_attributes(id).await?)? {
        return Ok(has_channel(&names.channel).then_some(names.code));
    }

    if !has_channel(LEGACY_CHANNEL) {
        return Ok(None);
    }

    let first_page = app.inventory.terms(id, 0, 1).await?.value;
    let may_have_code = first_page.more_codes
        || first_page
            .codes
            .iter()
            .any(|known| known.code == LEGACY_CODE && known.channel == LEGACY_CHANNEL);
    let is_legacy = may_have_code && ends_late(&app.inventory.event(id).await?.value);
    Ok(is_legacy.then(|| LEGACY_CODE.to_owned()))
}

/// True if the cluster lets a late sale change the times of this channel. One that was closed for good is not.
fn is_adjustable(channel: &Channel) -> bool {
    let plain = channel_until(&channel.name, channel.closes_ms);
    *channel == Channel { opens_ms: channel.opens_ms, ..plain }
}

async fn require_room(app: &App, id: EventId, channel_count: usize) -> Result<(), Problem> {
    if channel_count >= CHANNELS_MAX {
        let detail = "a sale after the event's start needs a channel, and the event has too many";
        return Err(Problem::new(ErrorCode::TermsFull, detail));
    }

    let last_page = app.inventory.terms(id, CODES_MAX - 1, 1).await?.value;
    if !last_page.codes.is_empty() {
        let detail =
            "a sale after the event's start needs an access code, and the event has too many";
        return Err(Problem::new(ErrorCode::TermsFull, detail));
    }
    Ok(())
}

/// Returns the names to pass to [`set_end`], and records new ones. Call it before the end of sale is stored, since it
/// refuses all that the cluster would refuse only afterwards.
pub(crate) async fn prepare_end(
    run: &Run,
    event: &Event,
    ends_ms: u64,
) -> Result<Option<Names>, Problem> {
    let Run { app, by, request, .. } = run;
    let known = Names::find(app, event, &app.fresh_attributes(event.id).await?).await?;
    let (is_recorded, is_late) = (known.is_some(), ends_ms > event.spec.date_ms);
    if !is_recorded && !is_late {
        return Ok(None);
    }

    let names = known.unwrap_or_else(|| Names::derived(event.id));
    let channels = app.inventory.terms_summary(event.id).await?.value.channels;
    let own = channels.iter().find(|(channel, ..)| channel.name == names.channel);
    match own.map(|(channel, ..)| is_adjustable(channel)) {
        Some(true) => {}
        Some(false) | None if !is_late => return Ok(None),
        Some(false) => {
            let detail =
                "a sale after the event's start needs its channel, which was closed for good";
            return Err(Problem::new(ErrorCode::ChannelClosed, detail));
        }
        None => Box::pin(require_room(app, event.id, channels.len())).await?,
    }

    if !is_recorded {
        let patch = Patch::default()
            .set(LATE_SALE_CHANNEL, names.channel.clone())
            .set(LATE_SALE_CODE, names.code.clone());
        app.set_attributes(event.id, patch, *by, request.step_key()).await?;
    }
    Ok(Some(names))
}

/// Opens the late sale's channel until `ends_ms`, or closes it if `ends_ms` is not after the event's start.
pub(crate) async fn set_end(
    run: &Run,
    event: &Event,
    names: Option<Names>,
    ends_ms: u64,
) -> Result<(), Error> {
    let Run { app, by, request, .. } = run;
    let Some(Names { channel: name, code }) = names else { return Ok(()) };
    let begins_ms = event.spec.date_ms;

    let channel = channel_until(&name, ends_ms.max(begins_ms));
    app.inventory.put_channel(event.id, channel, *by, request.step_key()).await?;
    if ends_ms > begins_ms {
        let key = request.step_key();
        app.inventory.add_codes(event.id, &name, 0, vec![code], *by, key).await?;
    }
    Ok(())
}
