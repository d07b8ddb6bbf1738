//! Parses a CSV import of events. Query parameters supply the values that the file lacks. `rowctl
//! event import` reads the same format.

use api_app::app::App;
use api_app::find;
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::{money, time};
use axum::http::{HeaderMap, header};
use jiff::tz::TimeZone;
use rowlock_client::plan::season::{self, BadLine, Listed};
use rowlock_client::plan::text;
use rowlock_client::types::Venue;
use serde_json::{Map, Number, Value, json};
use sha2::{Digest as _, Sha256};

use crate::events::NewEvent;

/// Returns true if the body is CSV.
pub(crate) fn is_csv(headers: &HeaderMap) -> bool {
    let kind = headers.get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or("");
    let kind = kind.split(';').next().unwrap_or("").trim();
    kind.eq_ignore_ascii_case("text/csv")
}

/// Returns the fingerprint of the file and its query parameters. It omits `publish`, so a retry can
/// publish events that were imported as drafts.
pub(crate) fn fingerprint(query: &Query, bytes: &[u8]) -> [u8; 32] {
    let mut hash = Sha256::new();
    for name in ["venueId", "currency", "category", "saleStartDate", "organisationId"] {
        hash.update(query.get(name).unwrap_or(""));
        hash.update([0_u8]);
    }
    hash.update(bytes);
    hash.finalize().into()
}

/// Parses the file. Each invalid line yields an error at its position in the result.
pub(crate) async fn parse(app: &App, query: &Query, bytes: &[u8]) -> Result<Vec<Row>, Problem> {
    let required = |name: &str| {
        let given = query.get(name).filter(|given| !given.is_empty());
        given.ok_or_else(|| Problem::field(name, "is needed beside a table"))
    };
    let (currency, category) = (required("currency")?, required("category")?);
    let venue = find::venue(app, required("venueId")?).await?.value;
    let (id, venue) = (venue.id, venue.venue);
    let zone = TimeZone::get(&venue.time_zone).unwrap_or(TimeZone::UTC);
    let layout = app.layouts.get(&app.inventory, id.slot(), venue.map).await?;
    let categories: Vec<&str> =
        layout.map.categories.iter().map(|category| category.name.as_str()).collect();
    let opens =
        query.get("saleStartDate").map_or_else(|| time::rfc3339(time::now_ms()), str::to_owned);
    let text =
        text::decode(bytes, None).map_err(|errors| Problem::malformed(errors.to_string()))?;
    let season = season::read(&text).map_err(|errors| Problem::invalid(errors.to_string()))?;
    let event = |listed: Result<Listed, BadLine>| {
        let listed = listed.map_err(|bad| line_error(bad.line, &bad.reason))?;
        let line = listed.line;
        let event = || {
            require_venue(&listed, &venue)?;
            let begins = zone.to_timestamp(listed.day.to_datetime(listed.time));
            let begins = begins.map_err(|error| error.to_string())?;
            let mut event = json!({
                "name": listed.name,
                "description": "",
                "category": category,
                "venueId": id.to_string(),
                "date": begins.to_string(),
                "saleStartDate": opens,
                "currency": currency,
                "prices": parse_prices(&listed.prices, &categories, currency)?,
            });
            if let Some(organisation) = query.get("organisationId") {
                event["organisationId"] = json!(organisation);
            }
            serde_json::from_value::<NewEvent>(event).map_err(|error| error.to_string())
        };
        event().map_err(|reason: String| line_error(line, &reason))
    };
    Ok(season.events.into_iter().map(event).collect())
}

fn line_error(line: u64, reason: &str) -> Problem {
    Problem::invalid(format!("line {line}: {reason}")).with("line", json!(line))
}

/// Refuses a row that names a venue other than `venue`.
fn require_venue(listed: &Listed, venue: &Venue) -> Result<(), String> {
    let normalise = |name: &str| name.trim().to_lowercase();
    if listed.hall.is_empty() || normalise(&listed.hall) == normalise(&venue.name) {
        return Ok(());
    }
    Err(format!("it is at '{}', and venueId is of '{}'", listed.hall, venue.name))
}

/// Returns a price for each category, from its own column or else from the default price column.
fn parse_prices(
    cells: &[(String, String)],
    categories: &[&str],
    currency: &str,
) -> Result<Value, String> {
    let find = |name: &str| cells.iter().find(|(of, _)| of == name).map(|(_, cell)| cell);
    let mut prices = Map::new();
    for category in categories {
        let Some(cell) = find(category).or_else(|| find("")) else {
            return Err(format!(
                "it has no price for {category}; call the column 'price {category}'"
            ));
        };
        // Strip currency signs and accept a decimal comma, as in `24,50 €`.
        let number =
            cell.trim_matches(|character: char| !character.is_ascii_digit()).replace(',', ".");
        // `12,000` is ambiguous: twelve thousand or twelve, depending on the locale.
        let is_ambiguous = number.rsplit_once('.').is_some_and(|(_, rest)| rest.len() == 3);
        if is_ambiguous && money::decimal_places(currency) != Some(3) {
            return Err(format!("'{cell}' may have thousands or decimals: write 12000 or 12.00"));
        }
        let amount: Number =
            number.parse().map_err(|_| format!("'{cell}' is not an amount such as 79.50"))?;
        prices.insert((*category).to_owned(), Value::Number(amount));
    }
    Ok(Value::Object(prices))
}

/// An event to create, or the problem with its row.
pub(crate) type Row = Result<NewEvent, Problem>;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn price_falls_back_to_default_column() {
        let cells = [("A".to_owned(), "24,50 €".to_owned()), (String::new(), "12".to_owned())];
        let read = parse_prices(&cells, &["A", "B"], "EUR").unwrap();
        assert_eq!(read, json!({"A": 24.5, "B": 12}));
        assert!(parse_prices(&cells[..1], &["A", "B"], "EUR").unwrap_err().contains("price B"));
        let odd = [(String::new(), "much".to_owned())];
        assert!(parse_prices(&odd, &["A"], "EUR").unwrap_err().contains("'much' is not an amount"));
    }

    #[test]
    fn ambiguous_thousands_separator_is_refused() {
        let read = |cell: &str, currency| {
            parse_prices(&[(String::new(), cell.to_owned())], &["A"], currency).map_err(drop)
        };
        for (cell, currency) in [("12,000", "JPY"), ("¥12,000", "JPY"), ("1.200 €", "EUR")] {
            assert_eq!(read(cell, currency), Err(()), "{cell}");
        }
        assert_eq!(read("12000", "JPY"), Ok(json!({"A": 12000})));
        assert_eq!(read("1,125", "KWD"), Ok(json!({"A": 1.125})));
    }
}
