//! The terms of an event as an organiser sees them.

use rowlock_proto::ids::EventId;
use rowlock_types::TermsView;
use rowlock_types::terms::settings_history::SettingsHistory;
use rowlock_types::terms::{AccessCode, Channel, ChannelView, CodeView, Promotion, PromotionView};

use crate::state::State;

/// Maximum number of access codes in one page.
const PAGE_MAX: usize = 1_000;

impl State {
    /// Returns the latest edits of the event's prices and settings.
    pub fn settings_history(&self, id: EventId) -> Option<SettingsHistory> {
        Some(self.whole_event(id)?.settings_history.clone())
    }

    /// Returns the event's terms, with a page of its access codes that skips the first `after` codes. The use counts
    /// may include due holds that are not retired yet.
    pub fn terms_of(&self, id: EventId, after: u32, limit: usize) -> Option<TermsView> {
        let mut view = self.terms_summary(id)?;
        let Some(terms) = self.whole_event(id)?.terms.as_deref() else { return Some(view) };

        for (no, channel) in (1_u8..).zip(&mut view.channels) {
            let kept = terms.allocated.iter().filter(|&(_, &by)| by == no);
            channel.kept = kept.map(|(&seat, _)| seat).collect();
        }

        let code = |(no, code): (u32, &AccessCode)| CodeView {
            code: code.clone(),
            channel: terms.channel(code.channel).map(|it| it.name.clone()).unwrap_or_default(),
            uses: terms.used.codes.get(&no).copied().unwrap_or(0),
        };
        let skip = usize::try_from(after).ok()?;
        let limit = limit.min(PAGE_MAX);
        view.codes = (1..).zip(&terms.codes).skip(skip).take(limit).map(code).collect();
        view.more_codes = terms.codes.len() > skip.saturating_add(limit);
        Some(view)
    }

    /// Returns the event's terms without access codes and kept seats, so its cost does not grow with the venue.
    pub fn terms_summary(&self, id: EventId) -> Option<TermsView> {
        let event = self.whole_event(id)?;
        let Some(terms) = event.terms.as_deref() else { return Some(TermsView::default()) };
        let promotion = |(no, promotion): (u16, &Promotion)| PromotionView {
            promotion: promotion.clone(),
            uses: terms.used.promotions.get(&no).copied().unwrap_or(0),
        };
        let channel = |(no, channel): (u8, &Channel)| ChannelView {
            channel: channel.clone(),
            places: terms.used.places.get(&no).copied().unwrap_or(0),
            kept: Vec::new(),
        };
        let ticket_type = |no: u8| {
            let prices = (0..).zip(&event.spec.prices).map(|(it, _)| event.price_for_type(it, no));
            Some((terms.ticket_type(no)?.clone(), prices.collect()))
        };

        Some(TermsView {
            limits: terms.limits,
            fees: terms.fees.last().cloned().unwrap_or_default(),
            taxes: terms.taxes_of(terms.current_fee_version()).to_vec(),
            price_rules: terms.rules.get(&terms.current_fee_version()).cloned(),
            types: terms.types_on_sale.iter().filter_map(|&no| ticket_type(no)).collect(),
            capacities: terms.capacities_by_name(),
            refund_policy: terms.refund_policy(),
            promotions: (1..).zip(&terms.promotions).map(promotion).collect(),
            channels: (1..).zip(&terms.channels).map(channel).collect(),
            codes: Vec::new(),
            more_codes: !terms.codes.is_empty(),
        })
    }
}
