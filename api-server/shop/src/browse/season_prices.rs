//! A season ticket's prices, beside those of single tickets for the same dates.

use api_app::access::max_age::MaxAge;
use api_app::app::App;
use api_app::app::sellable;
use api_app::events::prices::{PriceList, read_terms};
use api_app::seasons::Season;
use api_app::seasons::stock::share_prices;
use api_base::i18n::t;
use api_base::money;
use futures_util::future::try_join_all;
use maud::{Markup, html};
use rowlock_client::Error;
use rowlock_client::types::Event;

/// The full prices of one place on all remaining dates.
#[derive(Debug)]
struct Category {
    name: String,
    subscription: u64,
    singles: u64,
}

impl Category {
    const fn saving(&self) -> u64 {
        self.singles.saturating_sub(self.subscription)
    }
}

#[derive(Debug)]
pub(super) struct SeasonPrices {
    /// The categories that have a place to sell on the next date, the dearest first.
    categories: Vec<Category>,
    currency: String,
}

impl SeasonPrices {
    pub(super) async fn read(app: &App, season: &Season) -> Result<Self, Error> {
        let layout = app.layout_of(season.next()).await?;
        let reads = Vec::from_iter(season.remaining().map(|date| of_date(app, season, date)));
        let dates = try_join_all(reads).await?;

        let mut categories = Vec::new();
        for index in sellable::categories(app, season.next()).await {
            let category = usize::from(index);
            // Several seats share a fee per order, so counting it would overstate the saving.
            let single = |prices: &PriceList| {
                prices.without_order_fees(&[(category, prices.face_value(category, ""))])
            };
            categories.push(Category {
                name: layout.category_name(index.into()).to_owned(),
                subscription: dates.iter().map(|(shares, _)| shares.full(category)).sum(),
                singles: dates.iter().map(|(_, singles)| single(singles)).sum(),
            });
        }
        categories.sort_by_key(|it| std::cmp::Reverse(it.subscription));
        Ok(Self { categories, currency: season.next().spec.currency.clone() })
    }

    /// Returns the lowest price, such as `from £80`.
    pub(super) fn lowest(&self) -> Option<String> {
        let (highest, lowest) = (self.categories.first()?, self.categories.last()?);
        let price = money::display_short(lowest.subscription, &self.currency);
        Some(if highest.subscription > lowest.subscription { t!("from {0}", price) } else { price })
    }

    /// Returns the largest saving in words, if there is any.
    pub(super) fn saving(&self) -> Option<String> {
        let largest = self.categories.iter().map(Category::saving).max().filter(|it| *it > 0)?;
        let amount = money::display_short(largest, &self.currency);
        Some(if self.categories.iter().all(|it| it.saving() == largest) {
            t!("Save {0} a seat", amount)
        } else {
            t!("Save up to {0} a seat", amount)
        })
    }

    /// Renders both prices of each category. It is empty unless one of them saves something.
    pub(super) fn table(&self) -> Markup {
        let amount = |minor: u64| money::display_short(minor, &self.currency);
        html! {
            @if self.saving().is_some() {
                section.card.stack.tight.savings {
                    h2 { (t!("What you save")) }
                    table {
                        thead { tr {
                            th scope="col" { (t!("Per seat")) }
                            th.number scope="col" { (t!("Single tickets")) }
                            th.number scope="col" { (t!("Season ticket")) }
                            th.number scope="col" { (t!("You save")) }
                        } }
                        tbody {
                            @for category in &self.categories {
                                tr {
                                    th scope="row" { (category.name) }
                                    td.number.soft { (amount(category.singles)) }
                                    td.number.strong { (amount(category.subscription)) }
                                    td.number.saved-amount { @if category.saving() > 0 { (amount(category.saving())) } @else { "–" } }
                                }
                            }
                        }
                    }
                }
            }
        }
    }
}

/// Returns the prices of a date's share of the season, and those of its single tickets.
async fn of_date(
    app: &App,
    season: &Season,
    date: &Event,
) -> Result<(PriceList, PriceList), Error> {
    let reads = MaxAge::default_for(false).reads(app, date.id);
    let found = read_terms(&reads, date.id).await?;

    let shares = share_prices(season, date, "", found.value.clone());
    Ok((shares, PriceList::on_sale(date, found)))
}
