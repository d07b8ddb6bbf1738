//! The waiting room of a guarded event: when it opens, the visitor's position, and whose turn it is.
//!
//! An admitted visitor holds seats as usual, since the cluster knows who was admitted: pages carry no pass. The page
//! contains all texts. A script shows those that apply now, by the stream of the visitor's place; without a script the
//! page reloads itself.

use api_app::app::App;
use api_app::http::Path;
use api_app::http::path::BASE;
use api_app::max_age::{MaxAge, Reads};
use api_app::{access, proof_of_work};
use api_base::i18n::t;
use api_base::problem::Problem;
use api_base::query::encode;
use api_base::time;
use api_routes::waiting_room_positions;
use axum::extract::State;
use axum::response::Response;
use maud::{Markup, html};
use rowlock_client::key;
use rowlock_client::queue::{Queue, QueuePhase, QueuePlace, QueueStanding};
use rowlock_client::types::{Event, EventId};
use rowlock_proto::ErrorCode;

use crate::frame;
use crate::redirects::go_to;
use crate::visitor::Visitor;
use crate::waiting::{self, Asked, Told, there, way_out};

/// Limits of the time after which the page reloads without a script: the nearer the visitor's turn, the sooner.
const WAITING_S_MIN: u64 = 10;
const WAITING_S_MAX: u64 = 60;
/// Longest time between two reloads: openings can be put off, and waiting rooms closed.
const LOOK_S_MAX: u64 = 600;
/// Passes end a moment later than users are told.
const GRACE_S: u64 = 5;

/// The waiting room as its visitor finds it.
#[derive(Debug)]
pub(crate) struct Room {
    queue: Queue,
    /// Place of the visitor, if they are signed in and have entered.
    place: Option<QueuePlace>,
    now_ms: u64,
    /// Of the event.
    zone: String,
}

fn path_of(event: EventId) -> String {
    format!("/events/{event}/queue")
}

impl Room {
    /// Returns the event's waiting room. `None`: there never was one.
    async fn find(
        reads: &Reads<'_>,
        visitor: &Visitor,
        event: &Event,
    ) -> Result<Option<Self>, Problem> {
        let (id, inventory) = (event.id, &reads.app.inventory);
        let found = reads.read(|client| async move { client.queue(id).await }).await;
        let Some(found) = there(found)? else { return Ok(None) };
        let place = match &visitor.caller {
            Some(caller) => there(inventory.queue_place(id, caller.user, false).await)?,
            None => None,
        };
        let now_ms = found.at.log_time_ms.max(time::now_ms());
        let (place, zone) = (place.map(|place| place.value), event.spec.time_zone.clone());
        Ok(Some(Self { queue: found.value, place, now_ms, zone }))
    }

    /// Returns the waiting room that guards the event now.
    pub(crate) async fn before(
        reads: &Reads<'_>,
        visitor: &Visitor,
        event: &Event,
    ) -> Result<Option<Self>, Problem> {
        let found = Self::find(reads, visitor, event).await?;
        Ok(found.filter(|room| room.queue.phase != QueuePhase::Closed))
    }

    /// Until when the visitor may choose seats, if it is their turn.
    fn turn_ms(&self) -> Option<u64> {
        let place = self.place.as_ref().filter(|it| it.standing == QueueStanding::Admitted);
        place.map(|place| place.admitted_until_ms)
    }

    pub(crate) fn lets_in(&self) -> bool {
        self.turn_ms().is_some()
    }

    const fn left_s(&self, until_ms: u64) -> u64 {
        until_ms.saturating_sub(self.now_ms).div_ceil(1_000)
    }

    const fn is_open(&self) -> bool {
        self.now_ms >= self.queue.rules.draw_opens_ms
    }

    /// Returns the notice above the seats of the event.
    pub(crate) fn sign(&self, event: EventId) -> Markup {
        html! {
            section.card.stack.sign {
                @if let Some(until_ms) = self.turn_ms() {
                    (self.clock(until_ms, &format!("/events/{event}")))
                } @else {
                    p { (t!("Tickets are in high demand. Join the queue to choose seats.")) }
                    @if !self.is_open() { (self.opening()) }
                    p { a.button.main href=(path_of(event)) { (t!("To the waiting room")) } }
                }
            }
        }
    }

    fn clock(&self, until_ms: u64, then: &str) -> Markup {
        html! {
            p.clock {
                (t!("It is your turn. You can choose seats for "))
                (frame::countdown(until_ms, &self.zone, self.left_s(until_ms), then)) "."
            }
        }
    }

    fn opening(&self) -> Markup {
        let opens_ms = self.queue.rules.draw_opens_ms;
        html! {
            p { (t!("It opens on ")) strong { (time::display(opens_ms, &self.zone)) } "." }
        }
    }

    fn told(&self, app: &App, visitor: &Visitor, event: EventId) -> Told {
        if self.queue.phase == QueuePhase::Closed {
            let words = html! {
                p { (t!("Nobody has to wait here any more.")) }
                p { a.button.main href={ "/events/" (event) } { (t!("To the event")) } }
            };
            return Told { title: t!("The waiting room is closed"), words, after_s: None };
        }
        let Some(place) = &self.place else {
            let opens_s = self.left_s(self.queue.rules.draw_opens_ms);
            let after_s = (!self.is_open()).then_some((opens_s + 1).min(LOOK_S_MAX));
            return Told { title: t!("Waiting room"), words: self.door(visitor, event), after_s };
        };
        match place.standing {
            QueueStanding::InDraw | QueueStanding::Waiting => {
                // Reloads after a quarter of the wait, when a better estimate may be known.
                let quarter_s = place.wait_ms.map_or(WAITING_S_MAX, |wait_ms| wait_ms / 4 / 1_000);
                let after_s = quarter_s.clamp(WAITING_S_MIN, WAITING_S_MAX);
                let words = self.line(app, visitor, place);
                Told { title: t!("You are in the waiting room"), words, after_s: Some(after_s) }
            }
            QueueStanding::Admitted => {
                let left_s = self.left_s(place.admitted_until_ms);
                let after_s = Some((left_s + GRACE_S).min(LOOK_S_MAX));
                Told { title: t!("It is your turn"), words: self.turn(visitor, place), after_s }
            }
            QueueStanding::Over => {
                let words = html! {
                    p { (t!("A turn ends when its visitor has bought tickets, or when its time is over.")) }
                    p { (t!("Seats that you hold stay yours until their own time is over.")) }
                    (self.door(visitor, event))
                };
                Told { title: t!("Your turn is over"), words, after_s: None }
            }
            QueueStanding::Left => {
                let words = self.door(visitor, event);
                Told { title: t!("You left the waiting room"), words, after_s: None }
            }
        }
    }

    /// Shows how to enter the waiting room, or when it opens.
    fn door(&self, visitor: &Visitor, event: EventId) -> Markup {
        let path = path_of(event);
        html! {
            @if !self.is_open() { (self.opening()) }
            p { (self.order()) }
            @if visitor.caller.is_none() {
                p { a.button.main href={ "/sign-in?next=" (encode(&path)) } { (t!("Sign in to enter")) } }
                p { (t!("If you have entered before, you still have your place: sign in to see it.")) }
            } @else if self.is_open() {
                form method="post" action={ (path) "/enter" } {
                    (frame::form_token(visitor))
                    button.main type="submit" { (t!("Enter the waiting room")) }
                }
            }
        }
    }

    /// Returns the words about the order in which visitors are admitted.
    fn order(&self) -> String {
        let rules = &self.queue.rules;
        if self.now_ms < rules.opens_ms && rules.draw_opens_ms < rules.opens_ms {
            let until = time::display(rules.opens_ms, &self.zone);
            return t!(
                "Everybody who enters before {0} takes part in a draw. Entering early is no advantage. \
                 After that it is first come, first served.",
                until
            );
        }
        let order = if self.is_open() {
            t!("If you enter now, you join the end of the line.")
        } else {
            t!("First come, first served.")
        };
        order.to_owned()
    }

    fn line(&self, app: &App, visitor: &Visitor, place: &QueuePlace) -> Markup {
        let (event, rules) = (place.event, &self.queue.rules);
        // If the number of visitors who shop at once is limited, the next one is admitted when another is done: at the
        // latest after a whole pass.
        let slack_s = match rules.admission.shopping_max {
            0 => 0,
            _ => rules.admission.pass_ms / 1_000,
        };
        let minutes = place
            .wait_ms
            .map(|wait_ms| wait_ms.div_ceil(1_000).saturating_add(slack_s).div_ceil(60).max(1));
        let until_ms = self.now_ms.saturating_add(rules.token_ms);
        let token = app.tokens.queue_token(event, place.user, until_ms);
        let waits = place.standing == QueueStanding::Waiting;
        let leave = format!("{}/leave", path_of(event));
        let warning = if self.queue.phase == QueuePhase::Entering {
            t!("You can come back, and be in the draw, until entries close.")
        } else {
            t!("You lose your place. If you come back, you join the end of the line.")
        };
        html! {
            div role="status" data-line={ (BASE) "/events/" (event) "/queue/stream?token=" (token) } data-slack=(slack_s) {
                p data-part="draw" hidden[waits] { (self.draw(place)) }
                p data-part="position" hidden[!waits] {
                    // Screen readers read the position out with the minutes, and not whenever somebody is admitted.
                    (t!("You are number ")) strong aria-live="off" { (place.position) } (t!(" in line."))
                }
                p data-part="minutes" hidden[minutes.is_none()] {
                    @if slack_s == 0 {
                        (t!("Your turn comes in about ")) strong { (minutes.unwrap_or(0)) }
                        (t!(" min at the current speed."))
                    } @else {
                        (t!("Your turn comes within about ")) strong { (minutes.unwrap_or(0)) }
                        (t!(" min, or sooner if others are quick."))
                    }
                }
                p data-part="unknown" hidden[!waits || minutes.is_some()] {
                    (t!("Your waiting time can't be estimated now."))
                }
            }
            p { (t!("This page updates itself.")) }
            (way_out(visitor, &leave, t!("Leave the waiting room"), warning, t!("Leave")))
        }
    }

    /// Returns the words for a visitor who waits for the draw.
    fn draw(&self, place: &QueuePlace) -> String {
        let rules = &self.queue.rules;
        let is_in = self.queue.phase == QueuePhase::Entering || place.entry < self.queue.drawn;
        let who = if is_in {
            t!("You are in the draw.")
        } else {
            t!(
                "You are not in the draw. You come after everybody who is: first come, first served."
            )
        };
        let opens = time::display(rules.opens_ms, &self.zone);
        let latest = time::display(rules.reveal_by_ms, &self.zone);
        let made = t!("The draw is made after {0}, by {1} at the latest.", opens, latest);
        format!("{who} {made}")
    }

    fn turn(&self, visitor: &Visitor, place: &QueuePlace) -> Markup {
        let path = path_of(place.event);
        let leave = format!("{path}/leave");
        let warning = t!("To choose seats after that, you have to wait again.");
        html! {
            (self.clock(place.admitted_until_ms, &path))
            p { a.button.main href={ "/events/" (place.event) } { (t!("Choose your seats")) } }
            p {
                (t!("Seats that you hold by then stay yours until their own time is over. If you hold none, your turn \
                     goes to the next, and you can enter again at the end of the line."))
            }
            (way_out(visitor, &leave, t!("Leave the queue"), warning, t!("Give my turn to the next")))
        }
    }

    /// Links to the proof by which anybody can check the order, if it was or will be drawn.
    fn proof(&self, event: EventId) -> Markup {
        let Queue { rules, phase, seed, drawn, .. } = &self.queue;
        let is_ahead = matches!(phase, QueuePhase::Entering | QueuePhase::Drawing);
        let is_drawn = seed.is_some();
        let entry = self.place.as_ref().map(|place| place.entry);
        let entry = entry.filter(|entry| *phase == QueuePhase::Entering || entry < drawn);
        html! {
            @if is_drawn || (is_ahead && rules.draw_opens_ms < rules.opens_ms) {
                p {
                    a href={ (BASE) "/events/" (event) "/queue" } {
                        @if is_drawn { (t!("Proof of the draw")) } @else { (t!("Commitment of the draw")) }
                    }
                    (t!(", for anybody to check."))
                    @if let Some(entry) = entry { " " (t!("Your entry has the number {0}.", entry)) }
                }
            }
        }
    }
}

/// Returns the words for a visitor whose browser has to do a small calculation before they can enter.
fn gate(app: &App, asked: &Asked, problem: &Problem) -> Told {
    let (visitor, event) = (&asked.sent.visitor, asked.event.id);
    let enter = format!("{}/enter", path_of(event));
    let whose = (asked.caller.user, event);
    let patience = proof_of_work::wait_token(&app.tokens, whose, time::now_ms());
    let words = html! {
        form method="post" action=(enter) data-proof=(problem.extra("challenge")) {
            (frame::form_token(visitor))
            input type="hidden" name="proof";
            p {
                (t!("Many people are entering now. Your browser does a small calculation first, which takes a few seconds. There is nothing for you to do."))
            }
            progress hidden aria-label=(t!("Calculation")) {}
            p.unseen role="status" {}
        }
        noscript {
            form method="post" action=(enter) {
                (frame::form_token(visitor))
                input type="hidden" name="proof" value=(patience);
                p { (t!("Your browser runs no scripts. Wait {0} seconds instead, then enter.", proof_of_work::WAIT_S)) }
                button type="submit" { (t!("Enter the waiting room")) }
            }
        }
    };
    Told { title: t!("One moment"), words, after_s: None }
}

/// Returns the page's content for the visitor. `None`: the event never had a waiting room.
async fn told(app: &App, visitor: &Visitor, event: &Event) -> Result<Option<Told>, Problem> {
    let reads = MaxAge::CURRENT.reads(app, event.id);
    let Some(room) = Room::find(&reads, visitor, event).await? else { return Ok(None) };
    let told = room.told(app, visitor, event.id);
    let words = html! {
        (told.words)
        p.small.soft { (t!("Reloading this page or entering again does not change anybody's place.")) }
        (room.proof(event.id))
    };
    Ok(Some(Told { words, ..told }))
}

/// Returns the page as it is now, with the refusal if it answers a form.
async fn page(
    app: &App,
    visitor: &Visitor,
    id: &str,
    refusal: Option<&Problem>,
) -> Result<Response, Problem> {
    let event = access::visible_event(app, id, visitor.caller.as_ref()).await?.value;
    let Some(told) = told(app, visitor, &event).await? else {
        return Ok(go_to(&format!("/events/{}", event.id)));
    };
    Ok(waiting::page(visitor, &event, &path_of(event.id), &told, refusal))
}

/// Redirects to the page after a form was carried out, or shows the page with the refusal.
async fn answer(app: &App, asked: &Asked, refusal: Option<Problem>) -> Result<Response, Problem> {
    let event = asked.event.id;
    let Some(problem) = refusal else { return Ok(go_to(&path_of(event))) };
    let page = page(app, &asked.sent.visitor, &event.to_string(), Some(&problem)).await;
    // If the page can't be read now, the refusal of the form is still the right answer.
    page.or(Err(problem))
}

pub(crate) async fn show(
    State(app): State<App>,
    visitor: Visitor,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    page(&app, &visitor, &id, None).await
}

pub(crate) async fn enter(State(app): State<App>, asked: Asked) -> Result<Response, Problem> {
    let Asked { event, caller, .. } = &asked;
    let proof = asked.sent.find("proof");
    let entered =
        waiting_room_positions::enter(&app, caller, event.id, key::request_key(), proof).await;
    match entered.err() {
        Some(problem) if problem.code() == ErrorCode::ProofNeeded => {
            let told = gate(&app, &asked, &problem);
            Ok(waiting::page(&asked.sent.visitor, event, &path_of(event.id), &told, None))
        }
        refusal => answer(&app, &asked, refusal).await,
    }
}

pub(crate) async fn leave(State(app): State<App>, asked: Asked) -> Result<Response, Problem> {
    let event = asked.event.id;
    let left = app.inventory.leave_queue(event, asked.caller.user, key::request_key()).await;
    let refusal = left.err().map(|error| Problem::of_event(error, event));
    answer(&app, &asked, refusal).await
}
