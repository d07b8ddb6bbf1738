//! Keeps subscribers' places until a deadline. The feed then sends each a link to pay.
//!
//! A renewal is a guest's season ticket that is held on all remaining dates until its deadline (decision 0097).
//!
//! This file takes a batch of subscribers through these steps, and `lists.rs` does so for each batch of a whole list:
//! 1. `request.rs` checks the terms that all rows share.
//! 2. `batch.rs` turns each row into a renewal, and claims its seats.
//! 3. `verdict.rs` decides from a row's earlier offers whether it gets a new one.
//! 4. `offers.rs` holds the places.
//!
//! The code handles these failures:
//! - A batch is repeated, or lost in a restore: the key of a hold follows from its subscriber and places.
//! - A row was corrected since its offer: `other_tickets.rs` finds that renewal, and the row is refused.
//! - A label is unknown, or a seat is taken on one date: that subscriber is listed, and gets none of their places.
//! - The next date is cancelled, and its holds end: the season sells nothing until `next_date.rs` has offered the open
//!   renewals again. An offer meanwhile moves those that it names, and leaves the others waiting.

pub(crate) mod adoption;
mod batch;
pub mod changes;
pub mod details;
pub mod extensions;
pub mod lists;
pub(crate) mod next_date;
pub(crate) mod offers;
mod other_tickets;
pub mod reminders;
pub(super) mod replaced_offers;
mod request;
pub mod season_changes;
pub(crate) mod season_end;
mod standing;
pub mod upkeep;
mod verdict;

use api_base::problem::Problem;
use api_domain::owner::StoredOrder;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rowlock_client::Principal;
use rowlock_client::seasons::SeasonFacts;
use rowlock_client::types::{BookingState, EventId, UserId};

use self::batch::Batch;
use self::offers::OfferRenewals;
use self::other_tickets::{Match, OtherTickets, already_offered};
use self::request::Terms;
pub use self::request::{NewRenewals, RenewalResults, SubstituteSeat};
use self::verdict::{OfferOptions, Renewal, Verdict};
use crate::app::{App, Call};
use crate::operations::{Next, Run};
use crate::request::Request;
use crate::seasons::records::facts;
use crate::seasons::subscribers::{Subscriber, rename_warnings};
use crate::seasons::{CONCURRENT_RENEWALS_MAX, Season, setup};

const BATCH_MAX: usize = 500;
/// An offer is about ten calls in turn, and only one of those steps holds many dates. So more offers than
/// [`CONCURRENT_RENEWALS_MAX`] are needed to fill the log's entries. Other buyers wait behind their holds.
const CONCURRENT_OFFERS_MAX: usize = 48;

/// The request that offers a batch, or the step of a list that does.
#[derive(Clone, Copy)]
struct Sender<'a> {
    app: &'a App,
    request: &'a Request,
    by: UserId,
}

/// True once the season's channels have closed, which is final.
fn are_seats_on_sale(season: &Season) -> bool {
    (1..=season.now_ms).contains(&season.kept_until_ms)
}

/// Raises the season's deadline, which must precede the holds that have it. Unless `keep_until_ms` is 0, the season keeps
/// its seats at least that long, which concerns the whole house.
async fn record_deadline(
    run: &Run,
    season: &Season,
    until_ms: u64,
    keep_until_ms: u64,
) -> Result<(), Problem> {
    let mut kept_until_ms = 0;
    if keep_until_ms > 0 && !are_seats_on_sale(season) {
        kept_until_ms = keep_until_ms.max(season.kept_until_ms);
        Box::pin(setup::keep_until(run, season, kept_until_ms)).await?;
    }

    let date = next_date::date_to_record(season);
    let raise = |facts: &mut SeasonFacts| {
        facts.renewal_date = Some(date);
        facts.renew_until_ms = facts.renew_until_ms.max(until_ms);
        facts.kept_until_ms = facts.kept_until_ms.max(kept_until_ms);
    };
    Ok(Box::pin(facts::update(&run.app, &season.id, Principal::seller(run.by), raise)).await?)
}

/// Returns the dates that may have the lead of an earlier offer or sale: those that are gone, and last the next one.
fn dates_of_leads(season: &Season) -> Vec<EventId> {
    let gone = season.dates.iter().take_while(|it| !season.includes(it)).map(|it| it.id);
    gone.chain([season.next().id]).collect()
}

fn progress_at<T>(done: usize, total: usize) -> Next<T> {
    let number = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
    Next::Continue { done: number(done), total: number(total) }
}

fn has_ended(lead: &StoredOrder) -> bool {
    matches!(lead.state, BookingState::Released | BookingState::Expired)
}

/// The answers for the rows of a batch, in their order.
struct Answers {
    /// True for a new offer, and false for a repeated one.
    outcomes: Vec<Result<bool, Problem>>,
    matches: Vec<Match>,
    standing_counts: Vec<u32>,
}

/// Checks and offers some `rows` of a list. A dry run has the standing places that its earlier batches have given out.
async fn offer_batch(
    sender: Sender<'_>,
    season: &Season,
    terms: &Terms,
    (list, rows): (&[Subscriber], &[usize]),
    dry_run: Option<Vec<u32>>,
) -> Result<Answers, Problem> {
    let app = sender.app;
    let options = OfferOptions { is_dry_run: dry_run.is_some(), again: terms.again };
    if !options.is_dry_run
        && next_date::is_due(season)
        && !Box::pin(next_date::is_any_waiting(app, season)).await?
    {
        Box::pin(next_date::release_orphans(app, sender.request, season)).await?;
    }

    let (mut batch, shared) = Box::pin(Batch::read(app, season, terms)).await?;
    let mut renewals = Vec::from_iter(rows.iter().map(|&row| batch.prepare(&list[row])));
    Box::pin(batch.adopt_bare_identities(app, list, &mut renewals)).await?;

    let claimants = Vec::from_iter(renewals.iter().flatten().map(Renewal::claimant));
    let others = &Box::pin(OtherTickets::read(app, season, &claimants)).await?;
    let matches = batch.compare(others, (list, rows), &renewals);
    for (renewal, found) in renewals.iter_mut().zip(&matches) {
        let Ok(renewal) = renewal else { continue };
        renewal.obstacle = match found.renewal {
            Some(lead) => Some(already_offered(lead)),
            None => batch.claim(&renewal.seats, &renewal.exceptions).err(),
        };
    }

    let counted = dry_run.unwrap_or_default();
    let claims = standing::claim_all(app, (&batch, others), &mut renewals, counted, options);
    let standing_counts = Box::pin(claims).await?;
    let offers_any = !options.is_dry_run && renewals.iter().any(Result::is_ok);

    let mut decisions = Vec::new();
    for (renewal, &row) in renewals.into_iter().zip(rows) {
        decisions.push(async move {
            let deciding =
                async { Box::pin(renewal?.decide(app, (season, others), row, options)).await };
            match deciding.await {
                Err(problem) if problem.status().is_server_error() => Err(problem),
                verdict => Ok(verdict),
            }
        });
    }
    let verdicts: Vec<_> =
        stream::iter(decisions).buffered(CONCURRENT_OFFERS_MAX).try_collect().await?;

    let (mut outcomes, mut positions, mut offers) = (Vec::new(), Vec::new(), Vec::new());
    for (position, verdict) in verdicts.into_iter().enumerate() {
        outcomes.push(verdict.map(|verdict| match verdict {
            Verdict::Known(is_new) => is_new,
            Verdict::New(offer) => {
                positions.push(position);
                offers.push(*offer);
                true
            }
        }));
    }

    if offers_any {
        let goal = OfferRenewals {
            season: season.id.clone(),
            organisation: season.stored_organisation(),
            date: season.next().id.0,
            checked_seq: (!next_date::is_due(season)).then_some(others.last_seq),
            until_ms: terms.until_ms,
            own_deadline: terms.own_deadline,
            emails: terms.emails.clone(),
            kept: batch.kept_seats(&shared),
            offers,
        };
        for (position, outcome) in positions.into_iter().zip(Box::pin(goal.perform(sender)).await?)
        {
            outcomes[position] = outcome;
        }
    }
    Ok(Answers { outcomes, matches, standing_counts })
}

/// Offers one batch, and waits for its outcome.
pub async fn offer(
    call: &Call,
    season: &Season,
    mut new: NewRenewals,
    is_dry_run: bool,
) -> Result<RenewalResults, Problem> {
    let terms = Box::pin(Terms::parse(&call.app, season, &mut new, BATCH_MAX)).await?;
    let warnings = Box::pin(rename_warnings(&call.app, season, &new.subscribers)).await?;

    let sender = Sender { app: &call.app, request: &call.request, by: call.caller.user };
    let rows = Vec::from_iter(0..new.subscribers.len());
    let dry_run = is_dry_run.then_some(new.standing_counts);
    let Answers { outcomes, matches, standing_counts } =
        Box::pin(offer_batch(sender, season, &terms, (&new.subscribers, &rows), dry_run)).await?;

    let has_counts = is_dry_run && standing_counts.iter().any(|&count| count > 0);
    let mut results =
        RenewalResults::new(warnings, if has_counts { standing_counts } else { Vec::new() });
    for (index, (outcome, found)) in outcomes.into_iter().zip(matches).enumerate() {
        results.add(index, outcome, found.other);
    }
    Ok(results)
}
