//! Collects all that users can see: the answers to the requests of a case, their emails, and the provider's payments.

use std::collections::{BTreeMap, BTreeSet};

use axum::http::StatusCode;
use rowlock_client::types::{BookingId, BookingState};
use serde_json::Value;

use super::read_cases;
use crate::harness::Server;
use crate::mime::Part;
use crate::protocol::script::{Lines, Script, lines_of};

/// Ids, codes and tokens have at least this length.
const OPAQUE_LENGTH_MIN: usize = 16;
const PAGE_BOOKINGS: u32 = 100;
const SHOWN_LINES_MAX: usize = 12;

/// Facts, each with the number of times that it was seen.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct View(BTreeMap<String, usize>);

impl View {
    /// Lists the facts that only this view has with `+`, and those that it lacks with `-`.
    pub(super) fn difference(&self, other: &Self) -> String {
        let mut lines = Vec::new();
        for (sign, view, rest) in [('+', self, other), ('-', other, self)] {
            let surplus = view.0.iter().filter(|(fact, count)| rest.0.get(*fact) < Some(*count));
            let surplus = Vec::from_iter(surplus.map(|(fact, _)| format!("    {sign} {fact}")));

            let omitted = surplus.len().saturating_sub(SHOWN_LINES_MAX);
            lines.extend(surplus.into_iter().take(SHOWN_LINES_MAX));
            lines.extend((omitted > 0).then(|| format!("    {sign} and {omitted} more")));
        }
        lines.join("\n")
    }
}

/// Looks at the copies of one scene.
pub(super) struct Viewer {
    script: Script,
    /// The requests, each with true if only its status counts.
    requests: Vec<(&'static str, bool)>,
    /// A fact that has one of these texts is left out.
    hidden: Vec<&'static str>,
    /// The scene's ids, codes and tokens. New ones may be random, so they are all shown alike.
    known_words: BTreeSet<String>,
    /// The scene's bookings. `None` until it has been looked at.
    known_bookings: Option<BTreeSet<BookingId>>,
}

impl Viewer {
    /// Also returns the view of `untouched`, which has the scene as it is.
    pub(super) async fn new(script: &Script, lines: &Lines, untouched: &Server) -> (Self, View) {
        let views: BTreeMap<_, _> = read_cases("views").into_iter().collect();
        let mut lines = lines.clone();
        let names: BTreeSet<_> = lines_of(&lines, "view").chain(["always"]).collect();
        for name in names {
            lines.extend(views.get(name).expect(name));
        }

        let shown = lines_of(&lines, "show").map(|line| (line, false));
        let tried = lines_of(&lines, "try").map(|line| (line, true));
        let hidden =
            lines_of(&lines, "hide").map(|line| line.split_once(" because ").expect(line).0);
        let mut viewer = Self {
            script: script.clone(),
            requests: shown.chain(tried).collect(),
            hidden: hidden.collect(),
            known_words: BTreeSet::new(),
            known_bookings: None,
        };

        let facts = Box::pin(viewer.collect(untouched)).await;
        let words = facts.iter().flat_map(|fact| fact.split(is_separator));
        viewer.known_words = words.filter(|word| is_opaque(word)).map(str::to_owned).collect();
        viewer.known_bookings = Some(viewer.bookings(untouched).await.into_iter().collect());

        let view = viewer.view_of(&facts);
        (viewer, view)
    }

    /// Lets the background work finish, and looks at the result.
    pub(super) async fn look(&self, server: &Server) -> View {
        self.view_of(&Box::pin(self.collect(server)).await)
    }

    fn view_of(&self, facts: &[String]) -> View {
        let mut view = View::default();
        for fact in facts.iter().filter(|fact| !self.hidden.iter().any(|it| fact.contains(it))) {
            *view.0.entry(self.masked(fact)).or_default() += 1;
        }
        view
    }

    fn masked(&self, fact: &str) -> String {
        let mut masked = String::with_capacity(fact.len());
        for piece in fact.split_inclusive(is_separator) {
            let word = piece.trim_end_matches(is_separator);
            let is_new = is_opaque(word) && !self.known_words.contains(word);
            masked.push_str(if is_new { "NEW" } else { word });
            masked.push_str(&piece[word.len()..]);
        }
        masked
    }

    async fn collect(&self, server: &Server) -> Vec<String> {
        Box::pin(server.recover()).await;
        let mut facts = emails(server);
        facts.extend(payments(server));

        // A new server has nothing in its caches that depends on the moment of the stop.
        let observer = server.sibling();
        observer.until_indexed().await;

        for (line, is_status_only) in self.expanded_requests(server).await {
            let request = self.script.parse(&line);
            let reply = request.send(&observer, "").await;
            let is_mistaken = [StatusCode::BAD_REQUEST, StatusCode::METHOD_NOT_ALLOWED];
            assert!(!is_mistaken.contains(&reply.status), "{line}: {}", reply.text);

            // The line has the body, which tells two attempts on one path apart.
            let source = if is_status_only { &line } else { &request.path };
            facts.push(format!("{source} => {}", reply.status));
            if reply.status.is_success() && !is_status_only {
                flatten(source, "", &reply.json, &mut facts);
            }
        }
        facts
    }

    /// Repeats each request with a variable such as `$eachEvent` for all such things.
    async fn expanded_requests(&self, server: &Server) -> Vec<(String, bool)> {
        let events = server.cluster.events().await.unwrap();
        let venues = server.cluster.venues().await.unwrap();
        let bookings = self.bookings(server).await;
        let lists = [
            ("$eachEvent", Vec::from_iter(events.iter().map(|event| event.id.to_string()))),
            ("$eachVenue", Vec::from_iter(venues.iter().map(|venue| venue.id.to_string()))),
            ("$eachBooking", Vec::from_iter(bookings.iter().map(ToString::to_string))),
        ];

        let mut requests = Vec::new();
        for &(line, is_status_only) in &self.requests {
            match lists.iter().find(|(variable, _)| line.contains(variable)) {
                Some((variable, ids)) => requests
                    .extend(ids.iter().map(|id| (line.replace(variable, id), is_status_only))),
                None => requests.push((line.to_owned(), is_status_only)),
            }
        }
        requests
    }

    /// Returns all bookings, except new holds that have ended: they keep no seat, and nobody has paid for them.
    async fn bookings(&self, server: &Server) -> Vec<BookingId> {
        let mut ids = Vec::new();
        for event in server.cluster.events().await.unwrap() {
            let page = server.cluster.bookings(event.id, 0, PAGE_BOOKINGS).await.unwrap().value;
            assert!(!page.more, "a scene has few bookings");

            for booking in page.items {
                let has_ended =
                    matches!(booking.state, BookingState::Released | BookingState::Expired);
                let is_known =
                    self.known_bookings.as_ref().is_none_or(|known| known.contains(&booking.id));
                ids.extend((is_known || !has_ended).then_some(booking.id));
            }
        }
        ids
    }
}

fn is_separator(character: char) -> bool {
    !character.is_ascii_alphanumeric() && !matches!(character, '-' | '_')
}

fn is_opaque(word: &str) -> bool {
    // The code of a card has only capitals. So has a status, but a long one also has an underscore.
    let has_only_capitals = word.chars().all(|it| it.is_ascii_uppercase() || it == '-');
    word.len() >= OPAQUE_LENGTH_MIN
        && (has_only_capitals || word.contains(|it: char| it.is_ascii_digit()))
}

/// Adds a fact such as `/bookings/bkg-1 .tickets[0].status: "VALID"` for each value.
fn flatten(source: &str, field: &str, value: &Value, facts: &mut Vec<String>) {
    match value {
        Value::Object(members) => {
            for (name, member) in members {
                flatten(source, &format!("{field}.{name}"), member, facts);
            }
        }
        Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                flatten(source, &format!("{field}[{index}]"), item, facts);
            }
        }
        _ => facts.push(format!("{source} {field}: {value}")),
    }
}

/// The mailer keeps one file for each Message-ID, so a duplicate that a mail program would drop counts once.
fn emails(server: &Server) -> Vec<String> {
    let mut facts = Vec::new();
    for email in server.emails().iter().map(|email| Part::parse(email)) {
        let recipient = email.header("To");
        facts.push(format!(" email to {recipient}: {}", email.header("Subject")));

        let text = email.text("text/plain");
        let lines = text.lines().filter(|line| !line.is_empty());
        facts.extend(lines.map(|line| format!("text to {recipient}: {line}")));
    }
    facts
}

fn payments(server: &Server) -> Vec<String> {
    let ledger = std::fs::read_to_string(server.ledger()).unwrap();
    let lines = ledger.lines().filter_map(|line| line.parse::<Value>().ok());
    let moves_money = lines.filter(|line| line["op"] == "succeed" || line["op"] == "refund");
    moves_money.map(|line| format!(" provider {}: {}", line["op"], line["amount"])).collect()
}
