//! Keeps a season's record of its renewals' latest deadline close to the truth.
//!
//! The record is raised before a hold gets a later deadline, and lowered once no open renewal has it. The code handles these
//! failures:
//! - A renewal is extended while the record is lowered: the extension reads the record again after its holds, and the
//!   lowering reads the holds again after its write. So at least one of them raises it.
//! - Two servers write at once: each write requires the value that was read.

use api_base::problem::Problem;
use rowlock_client::key::request_key;
use rowlock_client::{CLUSTER, Error};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::season::RENEW_UNTIL;
use rowlock_facts::attributes::names::SeasonRecord;

use super::Season;
use crate::access::find::optional;
use crate::app::App;
use crate::events::open_renewals::OpenRenewals;

const RAISE_TRIES: usize = 8;

/// Returns false if the record has changed since it was `seen`.
async fn replace(app: &App, season: &str, seen_ms: u64, until_ms: u64) -> Result<bool, Error> {
    let patch = Patch::default().set(RENEW_UNTIL, until_ms).only_if(RENEW_UNTIL, Some(seen_ms));
    let written = app.set_attributes(SeasonRecord::of(season), patch, CLUSTER, request_key()).await;
    Ok(optional(written)?.is_some())
}

/// Raises the record to a deadline that holds have just been given, if it was lowered meanwhile.
pub(crate) async fn cover(app: &App, season: &str, until_ms: u64) -> Result<(), Error> {
    for _ in 0..RAISE_TRIES {
        let stored = app.fresh_attributes(SeasonRecord::of(season)).await?.get(RENEW_UNTIL)?;
        let Some(seen_ms) = stored.filter(|&seen_ms| seen_ms < until_ms) else { return Ok(()) };
        if replace(app, season, seen_ms, until_ms).await? {
            return Ok(());
        }
    }
    Err(Error::Unknown)
}

/// Lowers the record to the latest deadline of an open renewal. It stays while the seats are kept, since more offers may
/// be to come.
pub(crate) async fn settle(app: &App, season: &Season) -> Result<(), Problem> {
    let Some((date, seen_ms)) = season.renewals else { return Ok(()) };
    let floor_ms = season.kept_until_ms.max(season.now_ms);
    if seen_ms <= floor_ms {
        return Ok(());
    }

    let until_ms = Box::pin(OpenRenewals::read(app, &season.id)).await?.until_ms.max(floor_ms);
    if until_ms < seen_ms && replace(app, &season.id, seen_ms, until_ms).await? {
        let open = Box::pin(OpenRenewals::on_date(app, &season.id, date, season.now_ms)).await?;
        cover(app, &season.id, open.until_ms).await?;
    }
    Ok(())
}
