//! Copies of an event on other dates.
//!
//! A copy takes several commands in a shard of its own: the draft, its settings, the attribute that names its run, and
//! publishing. The code handles these failures:
//! - A step of the operation is repeated, or another request adds the same date: a date's id is derived from the run and
//!   the time, so it finds the draft and completes it.
//! - The date would refuse a setting: that is foreseen, and no draft is created.
//! - The hall changes its plan meanwhile, and is too early to find the copy: the copy takes the new plan of its original.
//! - A date has only some of its settings: it stays a draft outside the run, so nothing is sold on wrong terms.
//! - The date was completed, and edited since: it names its run, so nothing is copied over the edits.
//! - The date with that id was moved or cancelled: the next id of the sequence is taken.
//! - Another date is moved to that time meanwhile: only one of them gets it (`events::run_times`).

use std::collections::BTreeSet;

use api_base::problem::Problem;
use api_base::time;
use rowlock_client::Error;
use rowlock_client::types::{EventId, EventSpec, EventState, RequestKey};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::event::{ANNOUNCED_MAP, RUN};
use rowlock_facts::hall_changes;
use rowlock_proto::ErrorCode;
use sha2::{Digest as _, Sha256};

use super::settings::{Part, Settings};
use crate::app::App;
use crate::events::run_times::RunTime;
use crate::layout::encode_map;
use crate::operations::Run;

/// Number of ids that a run has for one time. A date that is moved away or cancelled uses one up.
const IDS_PER_TIME_MAX: u8 = 32;

/// An event that is being copied.
pub(super) struct Original {
    pub(super) settings: Box<Settings>,
    seat_map: Vec<u8>,
}

impl Original {
    pub(super) async fn read(
        app: &App,
        id: EventId,
        keeps_code_dates: bool,
    ) -> Result<Self, Problem> {
        let mut settings = Box::pin(Settings::read(app, id)).await?;
        settings.keeps_code_dates = keeps_code_dates;
        let spec = &mut settings.event.spec;
        // Changes of a venue don't reach events that are over.
        let venue = app.inventory.venue(spec.venue).await?.value.venue;
        (spec.venue_name, spec.city, spec.country) = (venue.name, venue.city, venue.country);
        (spec.position_e6, spec.time_zone) = (venue.position_e6, venue.time_zone);
        let layout = app.layout(id.slot(), spec.map).await?;
        Ok(Self { settings, seat_map: encode_map(&layout.map)? })
    }

    pub(super) const fn spec(&self) -> &EventSpec {
        self.settings.spec()
    }

    pub(super) fn rename(&mut self, name: String) {
        self.settings.event.spec.name = name;
    }

    /// Returns the event's run. An event outside any run gives its id to the one that it begins.
    pub(super) fn run(&self) -> Result<EventId, Problem> {
        Ok(self.settings.attributes.get(RUN)?.unwrap_or(self.settings.event.id))
    }

    /// Makes the event the first date of a run, unless it is in one.
    pub(super) async fn join_run(&self, step: &Run) -> Result<(), Problem> {
        if self.settings.attributes.has(RUN) {
            return Ok(());
        }
        name_run(step, self.settings.event.id, self.settings.event.id).await
    }

    /// Returns the event as it is on another date. The sale opens when the original's does, unless it is to move, or
    /// that would be too late.
    pub(super) fn spec_on(&self, date_ms: u64, moves_sale: bool) -> Result<EventSpec, Problem> {
        let spec = self.spec();
        let sale_start_ms = if moves_sale || spec.sale_start_ms >= date_ms {
            time::shift_like(spec.sale_start_ms, (spec.date_ms, date_ms), &spec.time_zone)
        } else {
            Some(spec.sale_start_ms)
        };
        match sale_start_ms.filter(|&ms| ms < date_ms) {
            Some(sale_start_ms) => Ok(EventSpec { date_ms, sale_start_ms, ..spec.clone() }),
            None => Err(Problem::invalid(
                "the sale would not open before this date begins; choose a later date",
            )),
        }
    }

    /// Creates a draft with all settings of the original, or completes it.
    pub(super) async fn copy(
        &self,
        step: &Run,
        id: EventId,
        spec: EventSpec,
        key: RequestKey,
    ) -> Result<(), Problem> {
        let Run { app, by, request, .. } = step;
        self.settings.check_new_date(step, &spec)?;

        app.inventory.put_seat_map(id.slot(), &self.seat_map, *by).await?;
        match app.inventory.create_event(id, spec, *by, key).await {
            Err(error) if error.code() != Some(ErrorCode::EventExists) => return Err(error.into()),
            Ok(_) | Err(_) => {}
        }

        Box::pin(self.follow_plan(step, id)).await?;

        let dates = (&self.settings.event, id);
        Box::pin(hall_changes::record_copy(&app.inventory, dates, *by, request.step_key())).await?;

        let parts = BTreeSet::from(Part::OF_NEW_DATE);
        let to = Box::pin(Settings::read(app, id)).await?;
        Box::pin(self.settings.copy_to(step, to, &parts)).await
    }

    /// Makes sure that a new copy has the plan that its original has now. A change of the hall comes to the original before
    /// it lists the hall's events for the last time, so it either finds the copy, or is seen here.
    async fn follow_plan(&self, step: &Run, id: EventId) -> Result<(), Error> {
        let Run { app, by, request, .. } = step;
        let original = self.settings.event.id;
        let map = app.inventory.event(original).await?.value.spec.map;
        let removed = app.inventory.removed_seats(original).await?;
        if map != self.spec().map || !self.settings.has_removed(&removed) {
            // The step is tried again, with the settings as they are now.
            return Err(Error::Unavailable { reason: "the event's plan has changed".to_owned() });
        }

        // A copy that has the attribute has had a change of its own, or that of the hall.
        let own = app.inventory.event(id).await?.value.spec.map;
        if own != map && !app.fresh_attributes(id).await?.has(ANNOUNCED_MAP) {
            app.inventory.replace_map(id, own, map, &[], *by, request.step_key()).await?;
            app.events.evict(id);
        }
        Ok(())
    }

    /// Gives the run a date at this time. Returns its id, and true unless another operation had added it.
    pub(super) async fn add_date(
        &self,
        step: &Run,
        run: EventId,
        date_ms: u64,
        moves_sale: bool,
    ) -> Result<(EventId, bool), Problem> {
        let Run { app, request, .. } = step;
        let own = self.settings.event.id;
        let key = request.with_body(&date_digest(run, date_ms, 0)).key();
        let time = RunTime { step, run, date_ms };
        let mut known = time.candidates().await?;
        known.extend((self.spec().date_ms == date_ms).then_some(own));
        known.extend((0..IDS_PER_TIME_MAX).map(|number| date_id(run, date_ms, number)));
        for id in known {
            let is_complete = match time.find(id).await? {
                Some(found) if time.is_time_of(&found.value) => {
                    app.fresh_attributes(id).await?.has(RUN)
                }
                None if id != run => false,
                Some(_) | None => continue,
            };
            if is_complete {
                let is_own = app.inventory.request_key_of(id.slot(), id.0).await? == Some(key);
                return Ok((id, is_own));
            }
            let spec = self.spec_on(date_ms, moves_sale)?;
            let completed = Box::pin(async {
                self.copy(step, id, spec, key).await?;
                // Until the draft is in the run, it can be moved to any time.
                if !time.is_time_of(&app.inventory.event(id).await?.value) {
                    let detail =
                        "the new date was moved or cancelled while it was added; try again";
                    return Err(Problem::new(ErrorCode::EventStateConflict, detail));
                }
                name_run(step, id, run).await
            });
            time.give_to(id, completed).await?;
            return Ok((id, true));
        }
        let detail = "too many dates at this time were moved or cancelled; choose another minute";
        Err(Problem::new(ErrorCode::EventLimitReached, detail))
    }

    pub(super) async fn publish(step: &Run, id: EventId) -> Result<(), Problem> {
        let Run { app, by, request, .. } = step;
        if app.inventory.event(id).await?.value.state == EventState::Draft {
            app.inventory.publish_event(id, *by, request.step_key()).await?;
        }
        Ok(())
    }
}

async fn name_run(step: &Run, id: EventId, run: EventId) -> Result<(), Problem> {
    let patch = Patch::default().set(RUN, run);
    Ok(step.app.set_attributes(id, patch, step.by, step.request.step_key()).await?)
}

fn date_digest(run: EventId, date_ms: u64, number: u8) -> [u8; 32] {
    let hash = Sha256::new().chain_update(b"rowlock date:").chain_update(run.to_bytes());
    hash.chain_update(date_ms.to_be_bytes()).chain_update([number]).finalize().into()
}

fn date_id(run: EventId, date_ms: u64, number: u8) -> EventId {
    let digest = date_digest(run, date_ms, number);
    EventId(digest.first_chunk().map_or(0, |first| u128::from_be_bytes(*first)))
}
