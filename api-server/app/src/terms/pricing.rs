//! The terms that decide what buyers pay and get back: prices, ticket types, fees, taxes, promotions and refunds.

use std::collections::BTreeMap;

use api_base::money::Decimal;
use api_base::problem::Problem;
use rowlock_client::returns::RefundPolicy;
use rowlock_client::terms::{EventTerms, Fee, Promotion, Sum, Tax, TicketType};
use rowlock_client::types::EventId;
use rowlock_client::{Answered, Position};
use rowlock_proto::ErrorCode;
use rowlock_proto::currency::steps;
use serde::Deserialize;
use utoipa::ToSchema;

use super::reading;
use crate::app::Call;
use crate::events::details;
use crate::events::managed::{ManagedEvent, position_of};
use crate::events::season_rules::require_records;
use crate::events::taxes::Taxes;
use crate::fields::{check_unique, parse_label, parse_list, without_controls};
use crate::terms::codes::{self, ExistingCodes};

/// Maximum fees per event; the core has the same limit.
const FEES_MAX: usize = 32;
/// Maximum tax rates per event; the core has the same limit.
const TAXES_MAX: usize = 16;

/// Parses an amount given as exactly one of `per_place`, `per_booking` and `percent`.
pub fn parse_sum(
    field: &str,
    per_place: Option<&Decimal>,
    per_booking: Option<&Decimal>,
    percent: Option<&Decimal>,
    currency: &str,
) -> Result<Sum, Problem> {
    let named = |name: &str| format!("{field}.{name}");
    let minor = |name: &str, amount: &Decimal| {
        amount.minor(currency).map_err(|error| Problem::field(&named(name), error))
    };
    match (per_place, per_booking, percent) {
        (Some(amount), None, None) => Ok(Sum::PerPlace(minor("perPlace", amount)?)),
        (None, Some(amount), None) => Ok(Sum::PerBooking(minor("perBooking", amount)?)),
        (None, None, Some(part)) => {
            let part = part.percent().map_err(|error| Problem::field(&named("percent"), error))?;
            // Some currencies can only be charged in multiples of several minor units. In those, an
            // amount given as a percentage is rounded to such a multiple.
            let exact = steps(currency.as_bytes()).charged == 1;
            Ok(if exact { Sum::Share(part) } else { Sum::RoundedShare(part) })
        }
        _ => Err(Problem::field(field, "needs exactly one of perPlace, perBooking and percent")),
    }
}

pub async fn set_prices(
    call: &Call,
    managed: &ManagedEvent,
    given: &BTreeMap<String, Decimal>,
) -> Result<Position, Problem> {
    let Call { app, caller, request } = call;
    let prices = details::parse_prices(given, &managed.layout, &managed.event.spec.currency)?;
    let event = managed.event.id;
    position_of(event, app.inventory.reprice(event, prices, caller.user, request.key()).await)
}

pub async fn set_ticket_types(
    call: &Call,
    event: EventId,
    types: Vec<TicketType>,
) -> Result<Answered<EventTerms>, Problem> {
    let Call { app, caller, request } = call;
    check_unique(types.iter().map(|it| &it.name), |at| format!("ticketTypes[{at}].name"))?;
    require_records(app, event).await?;
    let changed = app.inventory.set_ticket_types(event, types, caller.user, request.key()).await;
    position_of(event, changed)?;
    reading::after_change(app, event).await
}

pub async fn set_refund_policy(
    call: &Call,
    event: EventId,
    policy: Option<RefundPolicy>,
) -> Result<Position, Problem> {
    let Call { app, caller, request } = call;
    let changed = app.inventory.set_refund_policy(event, policy, caller.user, request.key());
    position_of(event, changed.await)
}

/// A fee on top of the prices: exactly one of `perPlace`, `perBooking` and `percent`.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NewFee {
    #[schema(min_length = 1, max_length = 255)]
    name: String,
    #[schema(value_type = Option<f64>, minimum = 0)]
    per_place: Option<Decimal>,
    #[schema(value_type = Option<f64>, minimum = 0)]
    per_booking: Option<Decimal>,
    /// The fee as a percentage of the price after the discount.
    #[schema(value_type = Option<f64>, minimum = 0, maximum = 100)]
    percent: Option<Decimal>,
    /// Names of the price categories that the fee applies to. If omitted, it applies to all.
    #[serde(default)]
    categories: Vec<String>,
    /// If true, places that cost nothing don't pay the fee: those of a free category or ticket type, and those that a
    /// promotion makes free. A fee per booking is charged if any place costs something.
    #[serde(default)]
    waived_if_free: bool,
}

/// Returns a taxed fee that `fees` lacks. Taxes refer to fees by name, so renaming one would silently make it untaxed.
pub fn removed_taxed_fee<'a>(terms: &'a EventTerms, fees: &[Fee]) -> Option<&'a String> {
    let has = |fees: &[Fee], name: &str| fees.iter().any(|fee| fee.name == name);
    // Refuse only fees that this request removes: a tax may still name a fee that was removed earlier.
    let is_removed = |name: &&String| has(&terms.fees, name) && !has(fees, name);
    terms.taxes.iter().flat_map(|tax| &tax.fees).find(is_removed)
}

/// Replaces the fees. Returns them, and the indexes of those that free places don't pay.
pub async fn set_fees(
    call: &Call,
    managed: &ManagedEvent,
    given: &[NewFee],
) -> Result<Answered<(Vec<Fee>, Vec<u32>)>, Problem> {
    let Call { app, caller, request } = call;
    let terms = app.inventory.terms_summary(managed.event.id).await?.value;
    let fee = |field: &str, new: &NewFee| {
        let label = parse_label(&format!("{field}.name"), &new.name)?;
        // A stored tax may refer to the name with its line break.
        let is_taxed = terms.taxes.iter().any(|tax| tax.fees.contains(&new.name));
        let name = if is_taxed { new.name.clone() } else { label };
        let currency = &managed.event.spec.currency;
        let (per_place, per_booking) = (new.per_place.as_ref(), new.per_booking.as_ref());
        let sum = parse_sum(field, per_place, per_booking, new.percent.as_ref(), currency)?;
        let categories =
            managed.category_indexes(&format!("{field}.categories"), &new.categories)?;
        Ok(Fee { name, sum, categories })
    };
    let fees = parse_list("fees", given, FEES_MAX, fee)?;
    if let Some(name) = removed_taxed_fee(&terms, &fees) {
        let detail =
            format!("must include {name}, because a tax refers to it; change the taxes first");
        return Err(Problem::field("fees", detail));
    }
    let waived = (0..).zip(given).filter(|(_, fee)| fee.waived_if_free);
    let waived: Vec<u32> = waived.map(|(at, _)| at).collect();
    let (event, key) = (managed.event.id, request.key());
    let changed =
        app.inventory.set_waivable_fees(event, fees.clone(), waived.clone(), caller.user, key);
    Ok(Answered { at: position_of(event, changed.await)?, value: (fees, waived) })
}

const fn included_by_default() -> bool {
    true
}

/// A tax rate. It applies to all prices and fees, unless `categories` or `fees` restrict it.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NewTax {
    /// Name of the tax, such as VAT.
    #[schema(min_length = 1, max_length = 255)]
    name: String,
    /// The rate in percent, with up to three decimal places.
    #[schema(value_type = f64, minimum = 0, maximum = 100)]
    percent: Decimal,
    /// True if prices and fees include the tax, and false if it is added to them.
    #[serde(default = "included_by_default")]
    #[schema(default = true)]
    included: bool,
    /// Names of the price categories that the tax applies to.
    #[serde(default)]
    categories: Vec<String>,
    /// Names of the fees that the tax applies to.
    #[serde(default)]
    fees: Vec<String>,
    /// If true, the tax is charged besides the first other one that matches, such as a provincial tax besides a federal
    /// one. Each is computed on the net price.
    additional: Option<bool>,
    /// Ignored, so that the taxes of an answer can be sent again as they are.
    #[serde(rename = "unreachable")]
    _unreachable: Option<bool>,
}

#[derive(Debug)]
pub struct StoredTaxes {
    pub taxes: Vec<Tax>,
    /// Indexes of the additional taxes.
    pub additional: Vec<u32>,
    /// A sentence for each tax that is never charged.
    pub warnings: Vec<String>,
}

pub async fn set_taxes(
    call: &Call,
    managed: &ManagedEvent,
    given: &[NewTax],
) -> Result<Answered<StoredTaxes>, Problem> {
    let Call { app, caller, request } = call;
    let known = app.inventory.terms_summary(managed.event.id).await?.value.fees;
    let tax = |field: &str, new: &NewTax| {
        let named = |name: &str| format!("{field}.{name}");
        let name = parse_label(&named("name"), &new.name)?;
        let rate = new.percent.rate();
        let rate = rate.map_err(|error| Problem::field(&named("percent"), error))?;
        let is_known = |name: &String| known.iter().any(|fee| fee.name == *name);
        let stored =
            |name: &String| if is_known(name) { name.clone() } else { without_controls(name) };
        let fees: Vec<String> = new.fees.iter().map(stored).collect();
        if !fees.iter().all(is_known) {
            let detail = "refers to an unknown fee; set the fees first";
            return Err(Problem::field(&named("fees"), detail));
        }
        let categories = managed.category_indexes(&named("categories"), &new.categories)?;
        Ok(Tax { name, rate, included: new.included, categories, fees })
    };
    let taxes = parse_list("taxes", given, TAXES_MAX, tax)?;
    let asked = || (0..).zip(given);
    let additional: Vec<u32> =
        asked().filter(|(_, it)| it.additional == Some(true)).map(|(at, _)| at).collect();
    let rules = Taxes { all: &taxes, additional: &additional };
    let mut warnings = Vec::new();
    for (at, tax) in asked().filter(|(at, _)| rules.is_unreachable(*at)) {
        let (field, name) = (format!("taxes[{at}]"), &tax.name);
        let detail = match tax.additional {
            Some(true) => {
                format!("({name}) repeats an earlier tax, and is charged only once: remove it")
            }
            Some(false) | None => format!(
                "({name}) is never charged, since earlier taxes take all that it applies to: set `additional` to \
                charge both, or put it first"
            ),
        };
        // Programs that don't know `additional` may send such a list, and must keep working.
        if asked().any(|(_, it)| it.additional.is_some()) {
            return Err(Problem::field(&field, detail));
        }
        warnings.push(format!("{field} {detail}"));
    }
    let (event, key) = (managed.event.id, request.key());
    let changed = app.inventory.set_additional_taxes(
        event,
        taxes.clone(),
        additional.clone(),
        caller.user,
        key,
    );
    let at = position_of(event, changed.await)?;
    Ok(Answered { at, value: StoredTaxes { taxes, additional, warnings } })
}

/// Adds a promotion, and returns it with its code as stored.
pub async fn add_promotion(
    call: &Call,
    event: EventId,
    mut promotion: Promotion,
) -> Result<Answered<Promotion>, Problem> {
    let Call { app, caller, request } = call;
    promotion.code = ExistingCodes::promotions(app, event).await?.add(&promotion.code)?;
    let changed = app.inventory.add_promotion(event, promotion.clone(), caller.user, request.key());
    Ok(Answered { at: position_of(event, changed.await)?, value: promotion })
}

pub async fn close_promotion(call: &Call, event: EventId, code: &str) -> Result<Position, Problem> {
    let Call { app, caller, request } = call;
    let user = caller.user;
    let mut changed = app.inventory.close_promotion(event, code, user, request.step_key()).await;
    if matches!(&changed, Err(error) if error.code() == Some(ErrorCode::PromotionUnknown))
        && let Some(canonical) = codes::find_promotion(app, event, code).await?
    {
        changed = app.inventory.close_promotion(event, &canonical, user, request.step_key()).await;
    }
    position_of(event, changed)
}
