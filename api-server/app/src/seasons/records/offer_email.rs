//! Records whether a subscriber has been sent the offer of their renewal, so that nobody hears only of its end.
//!
//! An offer's email can wait for days, in the feed or for its seller's budget. The attribute is that of the later automatic
//! emails, whose times are far above both marks. The code handles these failures:
//! - The renewal is withdrawn while its offer is being written: the first mark stands, so no offer follows a silent end.
//! - An attempt to send the offer fails after its mark: it counts as sent, since a needless email does less harm than a lost one.
//! - The season is older than cluster version 5: an earlier release may have sent offers without a mark, so all count as sent.

use api_domain::owner::StoredOrder;
use rowlock_client::key::request_key;
use rowlock_client::{CLUSTER, Error};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::renewal::NOTIFIED;
use rowlock_facts::attributes::keys::season::DATES;
use rowlock_facts::attributes::names::{RenewalRecord, SeasonRecord};
use rowlock_proto::ErrorCode;

use crate::app::App;

const FORESTALLED: u64 = 0;
const SENT: u64 = 1;

async fn read_mark(app: &App, lead: &StoredOrder) -> Result<Option<u64>, Error> {
    app.fresh_attributes(RenewalRecord::of(lead.user)).await?.get(NOTIFIED)
}

/// Sets the mark of a renewal that had none. Returns the one that stands.
async fn set_first_mark(app: &App, lead: &StoredOrder, mark: u64) -> Result<u64, Error> {
    let patch = Patch::default().set(NOTIFIED, mark).only_if(NOTIFIED, None);
    match app.set_attributes(RenewalRecord::of(lead.user), patch, CLUSTER, request_key()).await {
        Err(error) if error.code() == Some(ErrorCode::AlreadyExists) => {
            Ok(read_mark(app, lead).await?.unwrap_or(mark))
        }
        written => written.map(|()| mark),
    }
}

/// Only a season from before cluster version 5 has its facts in attributes.
async fn may_lack_marks(app: &App, lead: &StoredOrder) -> Result<bool, Error> {
    let Some(record) = lead.ledger.season.as_deref() else { return Ok(false) };
    Ok(app.fresh_attributes(SeasonRecord::of(&record.season)).await?.has(DATES))
}

/// Records that the offer is about to be written. Returns false if it must not be, since it was withdrawn.
pub(crate) async fn begin(app: &App, lead: &StoredOrder) -> Result<bool, Error> {
    let mark = match read_mark(app, lead).await? {
        Some(mark) => mark,
        None => set_first_mark(app, lead, SENT).await?,
    };
    Ok(mark != FORESTALLED)
}

pub(crate) async fn was_sent(app: &App, lead: &StoredOrder) -> Result<bool, Error> {
    match read_mark(app, lead).await? {
        Some(mark) => Ok(mark != FORESTALLED),
        None => may_lack_marks(app, lead).await,
    }
}

/// Keeps an offer that is still unsent from being sent. Returns true if its subscriber has it, and has not yet heard that
/// it has ended.
pub(crate) async fn withdraw(app: &App, lead: &StoredOrder) -> Result<bool, Error> {
    let mark = match read_mark(app, lead).await? {
        Some(mark) => mark,
        None if may_lack_marks(app, lead).await? => SENT,
        None => set_first_mark(app, lead, FORESTALLED).await?,
    };
    Ok((SENT..lead.expires_ms).contains(&mark))
}
