//! Offers a whole list of subscribers in the background, as one operation that any server finishes.
//!
//! Each step checks and offers one batch, just as a request for that batch would. The season is therefore free for other
//! changes between two batches. The code handles these failures:
//! - The server crashes while the list is being stored: nobody gets an offer (see `operations/parts.rs`).
//! - It crashes during a batch: the next runner finishes that batch's offers first, and checks only its other rows again.
//! - The season ends or is deleted, or the deadline passes: the remaining rows are refused with that reason.
//! - A subscriber of last season is erased while the list waits: their row is refused, so that nothing is stored again.
//! - All rows are refused: the outcome still fits, since only the first ones have details.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use api_base::problem::Problem;
use api_domain::places::PlaceKind;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::operations::{Operation, OperationFilter, OperationId};
use rowlock_client::types::OrganisationId;
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};
use tokio::sync::OnceCell;
use utoipa::ToSchema;

use super::offers::OfferRenewals;
use super::request::{NewRenewals, Terms, cart_of, check_season};
use super::{BATCH_MAX, Sender, offer_batch};
use crate::app::{App, Call};
use crate::layout::Layout;
use crate::operations::{self, Goal, Next, Origin, Run, Subject, parts};
use crate::seasons::subscribers::{SubscribedPlace, Subscriber, erased_rows};
use crate::seasons::{Season, subject_of};

/// The positions of this many refused rows take 140 of the 256 KiB of an outcome.
const SUBSCRIBERS_MAX: usize = 25_000;
/// The share of an outcome for refused rows with details.
const DETAILS_BYTES_MAX: usize = 96 << 10;
/// The offers of a batch must fit into one goal.
const BATCH_BYTES_MAX: usize = 512 << 10;

/// The `outcome` of the operation that offers a list. It names no subscriber.
#[derive(Debug, Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct RenewalListResults {
    /// Subscribers whose places are kept from now on.
    kept: usize,
    /// Subscribers who were offered these places before, and have an open renewal or a season ticket.
    repeated: usize,
    /// The first few hundred subscribers who got no offer.
    refused: Vec<RefusedRow>,
    /// The positions of all others who got none, by error code.
    further_refused: BTreeMap<String, Vec<usize>>,
}

#[derive(Debug, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct RefusedRow {
    /// Position in `subscribers`, from 0.
    index: usize,
    code: String,
    detail: String,
    /// The first place of the row, if the seating plan has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    place: Option<SubscribedPlace>,
    /// The renewal that the subscriber already has.
    #[serde(skip_serializing_if = "Option::is_none")]
    booking_id: Option<String>,
}

/// Checks the terms of a list, stores it, and begins to offer it.
pub async fn start(
    call: &Call,
    season: &Season,
    mut new: NewRenewals,
) -> Result<OperationId, Problem> {
    let terms = Box::pin(Terms::parse(&call.app, season, &mut new, SUBSCRIBERS_MAX)).await?;
    let parts = parts::split(&new.subscribers)?;

    let goal = OfferList {
        season: season.id.clone(),
        organisation: season.stored_organisation(),
        fingerprint: operations::fingerprint(&(&terms, &new.subscribers)),
        terms,
        length: new.subscribers.len(),
        part_count: parts.len(),
        subscribers: OnceCell::new(),
    };
    let accepted = Progress { phase: Phase::Offering { next: 0 }, ..Progress::default() };
    Box::pin(parts::start(&call.app, Origin::of(call), (goal, accepted), &parts)).await
}

/// Returns the operations of a season's lists, open or finished, the latest first.
pub async fn of_season(app: &App, season: &Season) -> Result<Vec<Operation>, Problem> {
    let Subject { slot, id } = subject_of(&season.id);
    if !operations::is_available(app, slot).await? {
        return Ok(Vec::new());
    }

    let filter =
        OperationFilter { subject: Some(id), with_finished: true, ..OperationFilter::default() };
    let mut found = app.inventory.operations(app.inventory.shard_of(slot), &filter).await?;
    found.retain(|operation| operation.kind == OfferList::KIND && parts::is_accepted(operation));
    found.sort_unstable_by_key(|operation| std::cmp::Reverse((operation.begun_ms, operation.id)));
    Ok(found)
}

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct OfferList {
    season: String,
    organisation: Option<u128>,
    fingerprint: u64,
    terms: Terms,
    /// The number of subscribers.
    length: usize,
    part_count: usize,
    /// Each runner reads the parts once.
    #[serde(skip)]
    subscribers: OnceCell<Vec<Subscriber>>,
}

#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize)]
enum Phase {
    /// The request is storing the list. A runner finds this phase only if the request has stopped.
    #[default]
    Storing,
    GivingUp,
    /// `next` is the position of the next batch.
    Offering {
        next: usize,
    },
}

#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) struct Progress {
    phase: Phase,
    results: RenewalListResults,
}

/// Returns a row's first place in the words of the plan. The row's own text may be anything, also a name.
fn first_place(layout: &Layout, subscriber: &Subscriber) -> Option<SubscribedPlace> {
    let cart = cart_of(layout, subscriber.places.get(..1)?).ok()?;
    let seat = cart.seats.first().map(|&seat| PlaceKind::Seat(seat));
    let place = seat.or_else(|| cart.areas.first().map(|&(area, _)| PlaceKind::Area(area)))?;
    Some(SubscribedPlace::of(layout, place, String::new()))
}

fn was_erased() -> Problem {
    let detail = "this subscriber's details were deleted on request; if they want a renewal, offer the row without its reference";
    Problem::new(ErrorCode::BookingStateConflict, detail)
}

impl RenewalListResults {
    fn add_refused(&mut self, index: usize, problem: Problem, place: Option<SubscribedPlace>) {
        let code = problem.code();
        let booking_id = serde_json::from_str(&problem.extra("bookingId")).ok();

        // This detail quotes the row.
        let detail = match code {
            ErrorCode::SeatUnknown => "the seating plan lacks a place of this row".to_owned(),
            _ => problem.detail,
        };
        let code = code.as_str().to_owned();
        self.refused.push(RefusedRow { index, code, detail, place, booking_id });
    }

    /// Drops the details of the rows for which the outcome has no room.
    fn limit_details(&mut self) {
        let count = parts::count_within(&self.refused, DETAILS_BYTES_MAX);
        for row in self.refused.split_off(count) {
            self.further_refused.entry(row.code).or_default().push(row.index);
        }
    }
}

impl OfferList {
    /// Returns the answer for each of `rows`, in the same order.
    async fn offer_rows(
        &self,
        sender: Sender<'_>,
        season: Option<&Season>,
        (list, rows): (&[Subscriber], &[usize]),
    ) -> Result<Vec<Result<bool, Problem>>, Problem> {
        let offering = async {
            let season = season.ok_or_else(crate::seasons::not_found)?;
            // The list was accepted, so it goes on even if the season's seats go on sale meanwhile.
            check_season(season, self.terms.until_ms, true)?;
            Box::pin(offer_batch(sender, season, &self.terms, (list, rows), None)).await
        };

        match offering.await {
            Ok(answers) => Ok(answers.outcomes),
            Err(problem) if problem.status().is_server_error() => Err(problem),
            Err(problem) => Ok(vec![Err(problem); rows.len()]),
        }
    }

    async fn offer_batch(
        &self,
        run: &Run,
        (list, batch): (&[Subscriber], Range<usize>),
        results: &mut RenewalListResults,
    ) -> Result<(), Problem> {
        let app = &run.app.without_record();
        let request = &run.request.for_part(format!("batch {}", batch.start));
        let sender = Sender { app, request, by: run.by };

        // A new check would count an earlier runner's offers as repeats, and could renew one that was declined since.
        let mut rows = Vec::from_iter(batch);
        if run.is_resumed {
            let offered = Box::pin(OfferRenewals::offered_rows(sender, &self.season)).await?;
            rows.retain(|row| !offered.contains(row));
            results.kept += offered.len();
        }

        let season = Season::read_if_exists(app, &self.season).await?;
        let (mut layout, mut erased) = (None, BTreeSet::new());
        if let Some(season) = &season {
            layout = Some(app.layout_of(season.next()).await?);
            erased = Box::pin(erased_rows(app, season, (list, &rows))).await?;
        }

        rows.retain(|row| !erased.contains(row));
        let outcomes = Box::pin(self.offer_rows(sender, season.as_ref(), (list, &rows))).await?;
        let mut answers = BTreeMap::from_iter(rows.into_iter().zip(outcomes));
        answers.extend(erased.into_iter().map(|row| (row, Err(was_erased()))));

        for (index, outcome) in answers {
            match outcome {
                Ok(true) => results.kept += 1,
                Ok(false) => results.repeated += 1,
                Err(problem) => {
                    let place = layout.as_ref().and_then(|it| first_place(it, &list[index]));
                    results.add_refused(index, problem, place);
                }
            }
        }
        results.limit_details();
        Ok(())
    }

    async fn step(
        &self,
        progress: &mut Progress,
        run: &Run,
    ) -> Result<Next<RenewalListResults>, Problem> {
        let subject = self.subject();
        match progress.phase {
            Phase::Storing => {
                progress.phase = Phase::GivingUp;
                Ok(Next::Continue { done: 0, total: 0 })
            }
            Phase::GivingUp => {
                Box::pin(parts::delete(run, subject, self.part_count)).await?;
                let detail = "the list was not stored, and nobody got an offer; send it again";
                Ok(Next::Refused(Problem::new(ErrorCode::Unavailable, detail)))
            }
            Phase::Offering { next } if next < self.length => {
                let read = || Box::pin(parts::read(run, subject, self.part_count));
                let list = self.subscribers.get_or_try_init(read).await?;

                let most = &list[next..list.len().min(next + BATCH_MAX)];
                let end = next + parts::count_within(most, BATCH_BYTES_MAX).max(1);
                Box::pin(self.offer_batch(run, (list, next..end), &mut progress.results)).await?;

                progress.phase = Phase::Offering { next: end };
                Ok(super::progress_at(end, self.length))
            }
            Phase::Offering { .. } => {
                Box::pin(parts::delete(run, subject, self.part_count)).await?;
                Ok(Next::Finished(std::mem::take(&mut progress.results)))
            }
        }
    }
}

impl Goal for OfferList {
    const KIND: &'static str = "offer-renewal-list";
    type State = Progress;
    type Outcome = RenewalListResults;

    fn subject(&self) -> Subject {
        subject_of(&self.season)
    }

    fn organisation(&self) -> Option<OrganisationId> {
        self.organisation.map(OrganisationId)
    }

    /// Each batch has the season to itself.
    fn is_exclusive(&self) -> bool {
        false
    }

    fn fingerprint(&self) -> u64 {
        self.fingerprint
    }

    fn skipped(results: &RenewalListResults) -> Option<String> {
        results.refused.first().map(|row| row.code.clone())
    }

    fn advance<'a>(
        &'a self,
        progress: &'a mut Progress,
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<RenewalListResults>, Problem>> {
        self.step(progress, run).boxed()
    }
}
