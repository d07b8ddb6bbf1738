use proptest::prelude::*;
use rowlock_proto::seat_map::Category;

use super::*;

/// Builds a map from rows such as `S A 1 2 _ 3*`: section, row and seats. `_` is a gap, and `*` the second category.
fn hall(rows: &[&str]) -> SeatMap {
    let categories = ["Front", "Rear"].map(|name| Category { name: name.to_owned(), colour: 0 });
    let mut map = SeatMap { categories: categories.into(), ..SeatMap::default() };
    for (y_mm, line) in (0..).step_by(900).zip(rows) {
        let words: Vec<&str> = line.split(' ').collect();
        let seats = (0..).step_by(500).zip(&words[2..]).filter(|(_, word)| **word != "_");
        let seats = seats.map(|(x_mm, word)| {
            let (label, category) = (word.replace('*', ""), word.ends_with('*').into());
            Seat { label, x_mm, y_mm, category, flags: 0 }
        });
        if map.sections.last().is_none_or(|it| it.name != words[0]) {
            map.sections.push(Section { name: words[0].to_owned(), rows: Vec::new() });
        }
        let row = Row { label: words[1].to_owned(), shape: Shape::Line, seats: seats.collect() };
        map.sections.last_mut().unwrap().rows.push(row);
    }
    map
}

fn rows(map: &SeatMap) -> Vec<String> {
    let line = |section: &Section, row: &Row| {
        let seats = Vec::from_iter(row.seats.iter().map(|it| it.label.as_str()));
        format!("{} {} {}", section.name, row.label, seats.join(" "))
    };
    map.sections.iter().flat_map(|it| it.rows.iter().map(move |row| line(it, row))).collect()
}

fn change(current: &[&str], edited: &[&str], renames: &Renames) -> PlanChange {
    PlanChange::between(&hall(current), &hall(edited), renames).unwrap()
}

#[test]
fn unchanged_plan_gives_the_same_map() {
    let plan = ["S A 1 2 _ _ 3 4", "S B 1 2*", "T A 1"];
    let same = PlanChange { map: hall(&plan), added: 7..7, ..PlanChange::default() };
    assert_eq!(change(&plan, &plan, &Renames::default()), same);
}

#[test]
fn seat_added_to_the_first_row_renumbers_no_other() {
    let it = change(&["S A 1 2 3", "T A 1"], &["S A 1 2 2a 3", "T A 1"], &Renames::default());
    assert_eq!(rows(&it.map), ["S A 1 2", "S A 3", "T A 1", "S A 2a"]);
    assert_eq!((it.added, it.moved), (4..5, vec![2]));
}

#[test]
fn added_seats_share_a_row_only_if_they_are_side_by_side() {
    let edited = ["S A a b 1 2 c _ _ d 3 4 e", "S B 1"];
    let it = change(&["S A _ _ 1 2 _ _ _ _ 3 4", "S B 1"], &edited, &Renames::default());
    assert_eq!(rows(&it.map)[3..], ["S A a b", "S A c", "S A d", "S A e"]);
}

#[test]
fn removed_seat_stays_in_its_row_and_moves_with_it() {
    let it = change(&["S A 1 2 3"], &["T A _ 1 _ 3*"], &Renames::default().section("S", "T"));
    assert_eq!(it.map, hall(&["T A _ 1 2 3*"]));
    assert_eq!((it.removed, it.renamed, it.recategorised), (vec![1], vec![0, 2], vec![2]));
}

#[test]
fn label_that_differs_only_in_case_is_renamed_unless_the_plan_has_both() {
    let it = change(&["Süd A 1 2"], &["SÜD a 1 2"], &Renames::default());
    assert_eq!((it.renamed, it.removed, it.added), (vec![0, 1], vec![], 2..2));

    let it = change(&["S a 1", "S A 1"], &["S A 1"], &Renames::default());
    assert_eq!((it.renamed, it.removed), (vec![], vec![0]));
}

#[test]
fn lost_mark_is_listed() {
    let (mut marked, plain) = (hall(&["S A 1 2"]), hall(&["S A 1 2"]));
    marked.sections[0].rows[0].seats[1].flags = rowlock_proto::seat_map::flag::WHEELCHAIR;
    assert_eq!(PlanChange::between(&marked, &plain, &Renames::default()).unwrap().remarked, [1]);
}

#[test]
fn new_label_without_a_rename_removes_and_adds() {
    let it = change(&["S A 1 2"], &["S A 1 9"], &Renames::default());
    assert_eq!((it.removed, it.added, it.renamed), (vec![1], 2..3, vec![]));
}

#[test]
fn renames_apply_at_once_and_the_most_exact_wins() {
    let renames = Renames::default()
        .row(["S", "A"], ["S", "B"])
        .row(["S", "B"], ["S", "A"])
        .seat(["S", "B", "2"], ["S", "A", "1"]);
    let it = change(&["S A 1 2", "S B 1 2"], &["S B 1 2", "S A _ 1"], &renames);
    assert_eq!(rows(&it.map), ["S B 1 2", "S A 1 (#2) 1"]);
    assert_eq!((it.removed, it.renamed, it.moved), (vec![2], vec![0, 1, 3], vec![]));
}

#[test]
fn categories_are_matched_by_name_and_none_is_added() {
    let (current, mut edited) = (hall(&["S A 1 2*"]), hall(&["S A 1* 2"]));
    edited.categories.reverse();
    assert_eq!(PlanChange::between(&current, &edited, &Renames::default()).unwrap().map, current);
    edited.categories[0].name = "Box".to_owned();
    let errors = PlanChange::between(&current, &edited, &Renames::default()).unwrap_err();
    assert_eq!(errors.to_string(), "the event has no category \"Box\", and can't get new ones");
}

#[test]
fn areas_keep_their_indexes() {
    let with = |areas: &[(&str, u32)]| {
        let area = |&(name, capacity): &(&str, u32)| {
            let name = name.to_owned();
            Area { name, category: 0, capacity, x_mm: 0, y_mm: 0, width_mm: 1, height_mm: 1 }
        };
        SeatMap { areas: areas.iter().map(area).collect(), ..hall(&[]) }
    };
    let current = with(&[("Pit", 5), ("Bar", 6), ("Lawn", 7)]);
    let edited = with(&[("Roof", 8), ("Bar", 9)]);
    let it = PlanChange::between(&current, &edited, &Renames::default().area("Lawn", "Bar"));
    assert_eq!(it.unwrap().map, with(&[("Pit", 0), ("", 0), ("Bar", 9), ("Roof", 8)]));
}

#[test]
fn another_hall_and_mistaken_renames_are_refused() {
    let none = Renames::default;
    for (renames, expected) in [
        (none(), "the plan has no seat or area of the event; is it that of another hall?"),
        (none().section("X", "U"), "X: it is to be renamed, but the event does not have it"),
        (
            none().row(["S", "A"], ["U", "B"]),
            "S, row A: its new label \"U, row B\" is not in the plan",
        ),
        (none().section("S", "U").section("S", "U"), "S: it is renamed twice"),
        (
            none().section("S", "U").section("T", "U"),
            "U, row A, seat 1: two places are renamed to it",
        ),
    ] {
        let found = PlanChange::between(&hall(&["S A 1", "T A 1"]), &hall(&["U A 1"]), &renames);
        assert_eq!(found.unwrap_err().to_string(), expected);
    }
}

fn any_hall() -> impl Strategy<Value = SeatMap> {
    let seats =
        prop::sample::subsequence(vec!["1", "2*", "3", "4", "_", "_"], 3..=6).prop_shuffle();
    let names = prop::sample::subsequence(vec!["S A", "S B", "T A"], 0..=3).prop_shuffle();
    (names, prop::collection::vec(seats, 3)).prop_map(|(names, seats)| {
        let lines = names.iter().zip(seats).map(|(name, it)| format!("{name} {}", it.join(" ")));
        let lines: Vec<String> = lines.collect();
        hall(&Vec::from_iter(["R A 1"].into_iter().chain(lines.iter().map(String::as_str))))
    })
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn any_edit_keeps_every_index_and_sells_exactly_its_seats(current in any_hall(), edited in any_hall()) {
        let it = PlanChange::between(&current, &edited, &Renames::default()).unwrap();
        let merged = list(&it.map);
        assert!(labels(&merged).starts_with(&labels(&list(&current))));
        let on_sale = (0..).zip(&merged).filter(|(index, _)| !it.removed.contains(index));
        assert_eq!(
            BTreeMap::from_iter(on_sale.map(|(_, listed)| (listed.label, listed.seat))),
            BTreeMap::from_iter(list(&edited).iter().map(|listed| (listed.label, listed.seat)))
        );
        let again = PlanChange::between(&it.map, &edited, &Renames::default()).unwrap();
        assert_eq!((&again.map, &again.removed), (&it.map, &it.removed));
    }
}
