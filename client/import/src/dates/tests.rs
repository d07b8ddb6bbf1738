use jiff::civil::{date, time};
use proptest::prelude::*;

use super::*;

#[test]
fn dates_are_read_as_people_write_them() {
    for same in [
        "2027-11-12",
        "2027/11/12",
        "2027. 11. 12.",
        "20271112",
        "12.11.27",
        "Fr., 12. 11. 2027",
        "12 Nov 2027",
        "12-NOV-27",
        "Friday, November 12th, 2027",
        "12. November 2027",
        "viernes, 12 de noviembre de 2027",
        "2027年11月12日(金)",
        "2027년 11월 12일",
    ] {
        assert_eq!(parse_date(same, Order::Unknown), Ok(date(2027, 11, 12)), "{same}");
    }
    assert_eq!(parse_date("mar. 2 mars 2027", Order::Unknown), Ok(date(2027, 3, 2)));
    assert_eq!(parse_date("03/03/2027", Order::Unknown), Ok(date(2027, 3, 3)));
}

#[test]
fn date_that_is_not_understood_completely_is_refused() {
    for wrong in [
        "",
        "46508",
        "2027-02-30",
        "12.11.",
        "12 Nov",
        "Nov 2027",
        "12.11.027",
        "12.11.0027",
        "04.26.2027",
        "12-14.11.2027",
        "12./13.11.2027",
        "12-14 Nov 2027",
        "2027-11-12?",
        "2027-11-12 cancelled",
        "from 12.11.2027",
        "12 jui 2027",
    ] {
        let error = parse_date(wrong, Order::Unknown).expect_err(wrong);
        assert!(error.ends_with("is not a date; write it as 2027-03-27"), "{error}");
    }
    let error = parse_date("Sat 12.11.2027", Order::Unknown).expect_err("a Friday");
    assert!(error.contains("is 2027-11-12, a Friday"), "{error}");
    parse_date("04/26/2027", Order::DayFirst).expect_err("against the stated order");
}

#[test]
fn other_dates_of_a_list_decide_the_order_only_if_they_agree() {
    let read = |text: &str, others: &[&str]| {
        let mut habits = Habits::new(Order::Unknown);
        others.iter().for_each(|other| habits.observe_date(other));
        habits.parse_date(text).ok()
    };
    assert_eq!(read("03/04/2027", &["25/04/2027"]), Some(date(2027, 4, 3)));
    assert_eq!(read("03/04/2027", &["04/26/2027"]), Some(date(2027, 3, 4)));
    for others in [&["25/04/2027", "04/26/2027"][..], &["25.04.2027"], &["31/02/2027"], &[]] {
        assert_eq!(read("03/04/2027", others), None, "{others:?}");
    }
    assert_eq!(read("03.04.2027", &["04/26/2027"]), Some(date(2027, 4, 3)));
    assert_eq!(read("03.04.2027", &["04.26.2027"]), None);
}

#[test]
fn times_are_read_as_people_write_them() {
    for same in [
        "19:30",
        "19:30:00",
        "T19:30:00.000",
        "19.30 Uhr",
        "19h30",
        "19 h 30",
        "19:30 u.",
        "19:30 hod.",
        "kl. 19.30",
        "19時30分",
        "7:30 pm",
        "7.30 p.m.",
        "07:30 p. m.",
    ] {
        assert_eq!(parse_time(same), Ok(time(19, 30, 0, 0)), "{same}");
    }
    for (text, hour) in [("12 am", 0), ("12pm", 12), ("20 Uhr", 20)] {
        assert_eq!(parse_time(text), Ok(time(hour, 0, 0, 0)), "{text}");
    }
    let wrong = [
        "",
        "soon",
        "19",
        "19.3",
        "1930",
        ".19 h",
        "0.8125",
        "24:00",
        "19:61",
        "19:30:15",
        "19:30 am",
        "0:30 pm",
        "19:30-22:00",
        "15:00 19:30",
        "19:30?",
        "7:30 μ.μ.",
        "18:30:00Z",
        "18:30:00+00:00",
        "7:30 pm EST",
    ];
    for text in wrong {
        parse_time(text).expect_err(text);
    }
}

#[test]
fn time_is_split_from_its_date() {
    for (text, expected) in [
        ("2027-03-27T19:30", ("2027-03-27", "T19:30")),
        ("Sat, 27.03.2027, 19.30 Uhr", ("Sat, 27.03.2027,", "19.30 Uhr")),
        ("March 27, 2027 at 7:30 PM", ("March 27, 2027", "at 7:30 PM")),
        ("27 March 2027", ("27 March 2027", "")),
    ] {
        assert_eq!(split_time(text), expected);
    }
}

#[test]
fn times_that_the_clocks_skip_or_repeat_are_refused() {
    let berlin = rowlock_zones::find("Europe/Berlin").expect("a zone");
    let at = |day, hour| to_instant(day, time(hour, 30, 0, 0), &berlin).map(|it| it.to_string());
    assert!(at(date(2027, 3, 28), 2).expect_err("skipped").contains("skip it"));
    assert!(at(date(2027, 10, 31), 2).expect_err("repeated").contains("show it twice"));
    assert_eq!(at(date(2027, 3, 28), 3).as_deref(), Ok("2027-03-28T01:30:00Z"));
}

fn any_date() -> impl Strategy<Value = Date> {
    (2000..2100_i16, 1..=12_i8, 1..=31_i8)
        .prop_filter_map("no such day", |(year, month, day)| Date::new(year, month, day).ok())
}

proptest! {
    #[test]
    fn date_and_time_in_any_notation_have_their_value(
        day in any_date(),
        (hour, minute) in (0..24_i8, 0..60_i8),
        days in prop::sample::select(vec![
            "%Y-%m-%d", "%Y/%-m/%-d", "%d.%m.%Y", "%-d.%-m.%y", "%a, %d.%m.%Y", "%-d %b %Y",
            "%d-%b-%y", "%A, %B %-d, %Y",
        ]),
        times in prop::sample::select(vec!["%H:%M", "%H:%M:%S", "%-H.%M Uhr", "%Hh%M", "%-I:%M %p"]),
    ) {
        let at = time(hour, minute, 0, 0);
        let text = format!("{} {}", day.strftime(days), at.strftime(times));
        let (date_text, time_text) = split_time(&text);
        prop_assert_eq!(parse_date(date_text, Order::Unknown), Ok(day));
        prop_assert_eq!(parse_time(time_text), Ok(at));
    }

    #[test]
    fn day_and_month_are_never_swapped(
        days in prop::collection::vec(any_date(), 1..4),
        (notation, order) in prop::sample::select(vec![
            ("%d/%m/%Y", Order::DayFirst), ("%-m/%-d/%y", Order::MonthFirst),
        ]),
    ) {
        let texts: Vec<_> = days.iter().map(|day| day.strftime(notation).to_string()).collect();
        let mut habits = Habits::new(Order::Unknown);
        texts.iter().for_each(|text| habits.observe_date(text));
        let is_shown = days.iter().any(|day| day.day() > 12);
        for (text, &day) in texts.iter().zip(&days) {
            let is_certain = is_shown || day.day() == day.month();
            prop_assert_eq!(habits.parse_date(text).ok(), is_certain.then_some(day));
            prop_assert_eq!(parse_date(text, order), Ok(day));
        }
    }

    #[test]
    fn text_beside_a_date_or_time_is_never_dropped(
        day in any_date(),
        stray in "[?*+#~]| [1-9][0-9]{0,3}| x[a-z]{0,5}",
    ) {
        let (date_text, time_text) = (format!("{day}{stray}"), format!("19:30{stray}"));
        prop_assert!(parse_date(&date_text, Order::Unknown).is_err());
        prop_assert!(parse_time(&time_text).is_err());
    }

    #[test]
    fn any_text_is_read_or_refused_briefly(text in "[0-9 .:/Th-]{0,20}|\\PC{0,200}") {
        let (day, time) = split_time(&text);
        let errors = [parse_date(day, Order::Unknown).err(), parse_time(time).err()];
        prop_assert!(errors.iter().flatten().all(|error| error.len() < 300));
    }
}
