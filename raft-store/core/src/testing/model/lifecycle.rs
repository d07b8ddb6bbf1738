//! The life of an event, and the refunds after a cancellation.

use rowlock_proto::error_code::ErrorCode;

use super::{Model, Phase, Said, Show, Standing, no};

/// An organiser's action on an event.
#[derive(Clone, Debug)]
pub enum Deed {
    Pause { why: String },
    Resume,
    End,
    SetEnd { ends_ms: u64 },
}

/// Changes of an event from now on; `None`: as before.
#[derive(Clone, Debug, Default)]
pub struct Amendment {
    pub opens_ms: Option<u64>,
    pub date_ms: Option<u64>,
    pub ttl_ms: Option<u64>,
    pub limit: Option<u32>,
}

impl Show {
    /// Ends the sale when its time is over.
    pub(super) fn end_by_time(&mut self, now_ms: u64) {
        let on = matches!(self.phase, Phase::OnSale | Phase::Paused);
        if on && self.ends_ms != 0 && self.ends_ms <= now_ms {
            self.phase = Phase::Ended;
            self.untold = true;
        }
    }

    /// Returns the sale of a cancelled event to process next: first those that were paid after they were processed.
    fn unsettled(&self) -> Option<usize> {
        if self.phase != Phase::Cancelled {
            return None;
        }
        let late = self.sales.iter().take(self.seen);
        let late = late.into_iter().position(|sale| sale.standing == Standing::Confirmed);
        late.or((self.seen < self.sales.len()).then_some(self.seen))
    }

    pub fn refunding(&self) -> bool {
        self.unsettled().is_some()
    }
}

impl Model {
    pub(super) fn publish(&mut self, event: usize) -> Said {
        let now_ms = self.clock_ms;
        match self.shows.get_mut(event) {
            None => no(ErrorCode::EventNotFound),
            Some(show) if matches!(show.phase, Phase::Cancelled | Phase::Ended) => {
                no(ErrorCode::EventStateConflict)
            }
            Some(show) if show.phase == Phase::Paused => Said::Done,
            Some(show) => {
                show.phase = Phase::OnSale;
                show.end_by_time(now_ms);
                Said::Done
            }
        }
    }

    pub(super) fn reprice(&mut self, event: usize, prices: &[u64]) -> Said {
        let Some(show) = self.shows.get_mut(event) else {
            return no(ErrorCode::EventNotFound);
        };
        if show.phase == Phase::Cancelled {
            return no(ErrorCode::EventStateConflict);
        }
        let in_use = show.sales.iter().any(|sale| sale.owns() && !sale.here().is_empty());
        if prices != show.prices && in_use {
            return no(ErrorCode::PricesInUse);
        }
        show.prices = prices.to_vec();
        Said::Done
    }

    pub(super) fn amend(&mut self, event: usize, to: &Amendment) -> Said {
        let Some(show) = self.shows.get_mut(event) else {
            return no(ErrorCode::EventNotFound);
        };
        if show.phase == Phase::Cancelled {
            return no(ErrorCode::EventStateConflict);
        }
        show.opens_ms = to.opens_ms.unwrap_or(show.opens_ms);
        show.date_ms = to.date_ms.unwrap_or(show.date_ms);
        show.ttl_ms = to.ttl_ms.unwrap_or(show.ttl_ms);
        show.limit = to.limit.unwrap_or(show.limit);
        Said::Done
    }

    pub(super) fn deed(&mut self, event: usize, deed: &Deed) -> Said {
        let now_ms = self.clock_ms;
        let Some(show) = self.shows.get_mut(event) else { return no(ErrorCode::EventNotFound) };
        let on = matches!(show.phase, Phase::OnSale | Phase::Paused);
        match deed {
            Deed::Pause { why } if on => {
                show.phase = Phase::Paused;
                show.why.clone_from(why);
            }
            Deed::Resume if on => {
                show.phase = Phase::OnSale;
                show.why.clear();
            }
            Deed::End if on || show.phase == Phase::Ended => {
                show.phase = Phase::Ended;
                show.untold = false;
                show.why.clear();
            }
            Deed::SetEnd { ends_ms } if show.ends_ms == *ends_ms => {}
            Deed::SetEnd { ends_ms } if on || show.phase == Phase::Draft => {
                show.ends_ms = *ends_ms;
                show.end_by_time(now_ms);
            }
            Deed::Pause { .. } | Deed::Resume | Deed::End | Deed::SetEnd { .. } => {
                return no(ErrorCode::EventStateConflict);
            }
        }
        Said::Done
    }

    /// Returns the event to process next: cancelled ones first, then by the end of their sale.
    fn next_event(&self) -> Option<usize> {
        let cancelled = self.shows.iter().position(Show::refunding);
        let ended = |at: &usize| self.shows.get(*at).is_some_and(|show| show.untold);
        cancelled.or_else(|| {
            let ended = (0..self.shows.len()).filter(ended);
            ended.min_by_key(|&at| self.shows.get(at).map(|show| show.ends_ms))
        })
    }

    pub(super) fn tend(&mut self, max: u32) -> Said {
        let mut steps = 0;
        while steps < max {
            let Some(event) = self.next_event() else { break };
            steps += 1;
            let Some(show) = self.shows.get_mut(event) else { break };
            let Some(at) = show.unsettled() else {
                show.untold = false;
                show.why.clear();
                continue;
            };
            show.seen = show.seen.max(at + 1);
            if let Some(sale) = show.sales.get_mut(at)
                && sale.standing == Standing::Confirmed
            {
                sale.levy_back(&sale.levied(&[]), &[]);
                sale.give_back(0, sale.total());
                // No provider is asked for a refund of nothing.
                if let Some((_, 0, name)) = sale.back.last_mut() {
                    "nothing to pay".clone_into(name);
                }
                sale.standing = Standing::Refunded;
            }
        }
        Said::Tended(steps, self.next_event().is_some())
    }
}
