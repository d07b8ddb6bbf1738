//! The discount of a promotion in a move. Moved places take along the discount that leaves the old order with them.
//!
//! The code handles these cases:
//! - The hold has the order's code, and its discount is per ticket: the new date's promotion applies.
//! - The hold has the order's code, and its discount is one amount for the whole order: the code stays only if the old
//!   order can use none of it any more. Otherwise it is removed, and the moved part is carried as an amount.
//! - The hold lacks the code, which has expired, for example: the discount is carried as an amount.
//! - An amount comes off the last places that are refunded. So a discount per ticket is not carried onto several places
//!   that cost something: a return of one would pay its full price. It is reported as lost instead.
//! - The hold has another code: that replaces the discount, as on any hold.

use api_base::problem::Problem;
use api_domain::places::{BookedPlace, places};
use rowlock_client::moves::MoveState;
use rowlock_client::terms::{Promotion, Sum};

use super::Move;
use crate::access::find;
use crate::events::prices::PriceList;
use crate::layout::Layout;

/// What a move does with the old places' discount. Amounts are minor units, with the fees and taxes that depend on them.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct MovedDiscount {
    /// Present if the hold's code must be removed.
    pub(super) price_without_code: Option<u64>,
    /// The amount by which the move lowers the hold's price.
    pub(super) carried: u64,
    /// The amount that the new places cost more, because the discount can't be carried.
    pub(super) lost: u64,
}

/// Returns the category and the face value of a place.
fn priced(layout: &Layout, place: BookedPlace<'_>) -> (u32, u64) {
    (layout.category_of(place.kind).unwrap_or(0), place.price)
}

/// A promotion of the old date.
struct OldPromotion<'a> {
    promotion: &'a Promotion,
    layout: &'a Layout,
    prices: PriceList,
}

impl OldPromotion<'_> {
    /// Returns the discount on some places of `layout`. Categories are compared by name, since each date numbers its own.
    fn discount_on(&self, layout: &Layout, some: &[(u32, u64)]) -> u64 {
        let Promotion { discount, categories, .. } = self.promotion;
        let is_eligible = |&(category, _): &(u32, u64)| {
            let name = layout.category_name(category);
            categories.is_empty()
                || categories.iter().any(|&it| self.layout.category_name(it) == name)
        };

        let eligible: Vec<_> = some.iter().copied().filter(is_eligible).collect();
        self.prices.with_discount(*discount, &eligible).discount
    }
}

impl Move<'_> {
    pub(super) async fn moved_discount(&self) -> Result<MovedDiscount, Problem> {
        let Self { app, old, new, .. } = self;
        let code = &old.extras.promotion;
        let has_code = new.extras.discount > 0;
        let has_other_code = has_code && new.extras.promotion.to_lowercase() != code.to_lowercase();
        if code.is_empty() || has_other_code || self.is_gift() {
            return Ok(MovedDiscount::default());
        }

        let old_terms = app.inventory.terms_summary(old.event).await?.value;
        let Some((promotion, _)) = old_terms.promotions.iter().find(|it| it.0.code == *code) else {
            return Ok(MovedDiscount::default());
        };
        let old_layout = find::layout_for(app, old).await?;
        let prices = PriceList::plain(&self.old_event);
        let old_promotion = OldPromotion { promotion, layout: &old_layout, prices };

        // As in a refund, the places that stay keep as much of the discount as they can.
        let all: Vec<_> = places(old).map(|it| priced(&old_layout, it)).collect();
        let staying: Vec<_> = places(old)
            .filter(|it| !self.is_going(it.number))
            .map(|it| priced(&old_layout, it))
            .collect();
        let kept = old_promotion.discount_on(&old_layout, &staying);
        let granted = old_promotion.discount_on(&old_layout, &all).saturating_sub(kept);
        if has_code && self.may_keep_code(promotion, granted, staying.is_empty()) {
            return Ok(MovedDiscount::default());
        }

        let new_layout = find::layout_for(app, new).await?;
        let coming: Vec<_> = places(new).map(|it| priced(&new_layout, it)).collect();
        let due = granted.min(old_promotion.discount_on(&new_layout, &coming));
        let prices = self.prices_of_hold(&coming).await?;
        let full = prices.with_discount(Sum::PerBooking(0), &coming);
        let discounted = prices.with_discount(Sum::PerBooking(due), &coming);
        let amount = full.total().saturating_sub(discounted.total());

        let is_fixed = matches!(promotion.discount, Sum::PerBooking(_));
        let is_carried = is_fixed || coming.len() == 1 || due == full.places;
        Ok(MovedDiscount {
            price_without_code: has_code.then(|| full.total()),
            carried: if is_carried { amount } else { 0 },
            lost: if is_carried { 0 } else { amount },
        })
    }

    /// True if the order's code gives the hold no discount that another order has too. `granted` is the discount that
    /// leaves the old order.
    fn may_keep_code(&self, promotion: &Promotion, granted: u64, is_all: bool) -> bool {
        let Sum::PerBooking(whole) = promotion.discount else { return true };
        let mut moves = self.old.ledger.moves.iter();
        let was_divided = moves.any(|it| it.plan.old == self.old.id && it.state == MoveState::Done);
        granted == whole || (is_all && !was_divided)
    }

    /// Returns the prices under the hold's terms. Should those differ after all, the cluster refuses the move's amounts.
    async fn prices_of_hold(&self, coming: &[(u32, u64)]) -> Result<PriceList, Problem> {
        let found = self.app.inventory.terms_summary(self.new.event).await?;
        let mut terms = found.value;
        let prices = PriceList::of(&self.new_event, &terms);

        // A hold does not say if the desk has waived its fees. If its discount leaves none, the old order is the guide.
        let hold = &self.new.extras;
        let fees_if_charged = prices.with_discount(Sum::PerBooking(hold.discount), coming).fees;
        if hold.fees > 0 || (fees_if_charged == 0 && self.old.extras.fees > 0) {
            return Ok(prices);
        }

        terms.fees.clear();
        Ok(PriceList::of(&self.new_event, &terms))
    }
}
