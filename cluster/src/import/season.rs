//! A season of events that was read from a table (`rowlock_client::plan::season`), as events to import.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use jiff::tz::TimeZone;
use rowlock_client::plan::season::{BadLine, Listed};
pub use rowlock_client::plan::season::{Season, read};

use super::Refused;
use super::nyphil::Concert;
use super::prices::PriceRule;

/// Returns the events, with the time zone of each hall from `zone_of`.
pub fn concerts(
    season: Season,
    zone_of: impl Fn(&str) -> Result<TimeZone, String>,
) -> Vec<Result<Concert, Refused>> {
    let mut seen = BTreeSet::new();
    let mut zones = BTreeMap::new();
    let concert = |game: Result<Listed, BadLine>| {
        let game = game.map_err(|BadLine { line, reason }| {
            let what = if line == 0 { "the season".to_owned() } else { format!("line {line}") };
            Refused { what, reason }
        })?;
        let refused = |reason: String| Refused { what: format!("line {}", game.line), reason };
        // The event's id is made from this text: the same game in a longer list is the same event.
        let source = format!("season {} {} {}", game.day, game.time, game.name);
        if !seen.insert((source.clone(), game.hall.clone())) {
            return Err(refused("the same event stands in an earlier line".to_owned()));
        }
        let cells = game.prices.iter().map(|(name, cell)| (name.as_str(), cell.as_str().into()));
        let cells: Vec<_> = cells.collect();
        let prices = (!cells.is_empty()).then(|| PriceRule::of_cells(&cells)).transpose();
        let prices = prices.map_err(refused)?;
        let zone = zones.entry(game.hall.clone()).or_insert_with(|| zone_of(&game.hall));
        let zone = zone.clone().map_err(refused)?;
        let begins = zone.to_timestamp(game.day.to_datetime(game.time));
        let begins: Timestamp = begins.map_err(|error| refused(error.to_string()))?;
        Ok(Concert {
            programme: source,
            number: 0,
            place: format!("line {}", game.line),
            name: game.name,
            description: String::new(),
            venue: game.hall,
            city: String::new(),
            country: String::new(),
            begins,
            day: game.day,
            time_zone: zone.iana_name().unwrap_or_default().to_owned(),
            time_unknown: false,
            prices,
        })
    };
    season.events.into_iter().map(concert).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn concerts(text: &str) -> Vec<Result<Concert, Refused>> {
        let season = read(text).expect("a season");
        let zone = |_: &str| TimeZone::get("Europe/Berlin").map_err(|error| error.to_string());
        super::concerts(season, zone)
    }

    #[track_caller]
    fn check_refused(text: &str, expected: &str) {
        let refused = concerts(text).into_iter().find_map(Result::err).expect("a bad line");
        assert!(refused.to_string().contains(expected), "{refused} does not say {expected}");
    }

    #[test]
    fn season_times_are_in_the_venue_time_zone() {
        let text = "\u{feff}Datum;Uhrzeit;Heim;Gast;Halle;Preis A;Preis\n\
                    27.03.2027;19:30;Whales;Hawks;Arena;24,50;12 €\n\
                    Sa, 03.04.2027;19.30 Uhr;Whales;Bears;Arena;;\n";
        let season = read(text.trim_start_matches('\u{feff}')).expect("a season");
        assert_eq!(season.columns[..3], ["date=Datum", "time=Uhrzeit", "home=Heim"]);
        let concerts = concerts(text.trim_start_matches('\u{feff}'));
        let all: Vec<_> = concerts.into_iter().map(|it| it.expect("an event")).collect();
        let begins: Vec<_> = all.iter().map(|it| it.begins.to_string()).collect();
        // The clocks change on 28 March.
        assert_eq!(begins, ["2027-03-27T18:30:00Z", "2027-04-03T17:30:00Z"]);
        assert_eq!((all[0].name.as_str(), all[0].venue.as_str()), ("Whales – Hawks", "Arena"));
        assert_eq!(all[0].prices, Some("A=24.50,*=12".parse().expect("a rule")));
        assert_eq!(all[1].prices, None);
    }

    #[test]
    fn unambiguous_date_formats_are_accepted() {
        let days = |dates: &[&str]| -> Vec<String> {
            let lines = dates.iter().zip(0..).map(|(date, n)| format!("{date},19:30,Show {n}\n"));
            let text = format!("date,time,name\n{}", lines.collect::<String>());
            concerts(&text).into_iter().map(|it| it.expect("an event").day.to_string()).collect()
        };
        assert_eq!(days(&["2027-03-04", "2027.03.04", "2027/3/4", "4.3.27"]), ["2027-03-04"; 4]);
        assert_eq!(days(&["03/04/2027", "25/04/2027"]), ["2027-04-03", "2027-04-25"]);
        assert_eq!(days(&["03/04/2027", "04/25/2027"]), ["2027-03-04", "2027-04-25"]);
        check_refused(
            "date,time,name\n03/04/2027,19:30,Show\n",
            "may begin with the day or the month",
        );
        check_refused("date,time,name\n2027-02-30,19:30,Show\n", "'2027-02-30' is not a date");
        let one_cell = concerts("date,name\n2027-03-04 20:15,Show\n").remove(0).expect("an event");
        assert_eq!(one_cell.begins.to_string(), "2027-03-04T19:15:00Z");
    }

    #[test]
    fn wrong_lines_are_named() {
        let list = "date,time,name\n2027-03-04,19:30,Show\n2027-03-04,19:30,Show\n";
        check_refused(list, "line 3: the same event stands in an earlier line");
        check_refused("date,time,name\n2027-03-04,,Show\n", "line 2: '' is not a time");
        check_refused(
            "date,time,name,price\n2027-03-04,19:30,Show,much\n",
            "'much' is not an amount",
        );
        let error = read("when,what\n1,2\n").expect_err("no columns").to_string();
        assert!(error.contains("call it 'date' (the columns are 'when', 'what')"), "{error}");
    }
}
