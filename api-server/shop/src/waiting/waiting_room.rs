//! The waiting room page: the opening time, the visitor's position, and their admission.
//!
//! An admitted visitor holds seats as usual, because the cluster knows who is admitted. The page
//! contains the texts for all states. A script follows the position stream and shows those that
//! apply; without scripts, the page reloads itself.

use api_app::access::max_age::{MaxAge, Reads};
use api_app::app::{App, Call};
use api_app::limits::proof_of_work;
use api_app::waiting::{positions, room};
use api_base::i18n::t;
use api_base::problem::Problem;
use api_base::time;
use api_http::path::BASE;
use axum::response::Response;
use maud::{Markup, html};
use rowlock_client::Answered;
use rowlock_client::queue::{Queue, QueuePhase, QueuePlace, QueueStanding};
use rowlock_client::types::{Event, EventId};
use rowlock_proto::ErrorCode;

use crate::layout::shown::Shown;
use crate::layout::{email_field, template};
use crate::session::flash::Flash;
use crate::session::redirects::redirect;
use crate::session::visitor::Visitor;
use crate::waiting::guest_account;
use crate::waiting::waiting_page::{self, PageContent, WaitingForm, WaitingVisit, leave_form};

/// Bounds of the reload interval without scripts. The interval shrinks as the visitor's turn
/// approaches.
const WAITING_S_MIN: u64 = 10;
const WAITING_S_MAX: u64 = 60;
/// Longest reload interval, since an opening can be postponed or the waiting room closed.
const RELOAD_S_MAX: u64 = 600;
/// An admission expires slightly later than its displayed time, so the page reloads this many seconds after it.
const GRACE_S: u64 = 5;
/// An opening gets a countdown when it is less than this many seconds away.
const COUNTDOWN_S_MAX: u64 = 24 * 60 * 60;

/// The state of a waiting room for one visitor.
#[derive(Debug)]
pub(crate) struct WaitingRoom {
    queue: Queue,
    /// The visitor's position, if they are signed in and have joined.
    place: Option<QueuePlace>,
    now_ms: u64,
    /// The event's time zone.
    zone: String,
}

fn path_of(event: EventId) -> String {
    format!("/events/{event}/queue")
}

impl WaitingRoom {
    /// Returns the event's waiting room, or `None` if it never had one.
    async fn find(
        reads: &Reads<'_>,
        visitor: &Visitor,
        event: &Event,
    ) -> Result<Option<Self>, Problem> {
        let found = room::with_position(reads, event.id, visitor.caller.as_ref()).await?;
        Ok(found.map(|found| Self::of(found, event)))
    }

    pub(crate) fn of((room, place): (Answered<Queue>, Option<QueuePlace>), event: &Event) -> Self {
        Self {
            now_ms: time::now(room.at).ms(),
            queue: room.value,
            place,
            zone: event.spec.time_zone.clone(),
        }
    }

    /// Returns the event's waiting room, unless it is closed.
    async fn find_open(
        reads: &Reads<'_>,
        visitor: &Visitor,
        event: &Event,
    ) -> Result<Option<Self>, Problem> {
        let found = Self::find(reads, visitor, event).await?;
        Ok(found.filter(|room| !room.is_closed()))
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.queue.phase == QueuePhase::Closed
    }

    /// Returns when the visitor's admission ends, if they are admitted.
    fn admission_end_ms(&self) -> Option<u64> {
        let place = self.place.as_ref().filter(|it| it.standing == QueueStanding::Admitted);
        place.map(|place| place.admitted_until_ms)
    }

    pub(crate) fn is_admitted(&self) -> bool {
        self.admission_end_ms().is_some()
    }

    const fn seconds_until(&self, until_ms: u64) -> u64 {
        until_ms.saturating_sub(self.now_ms).div_ceil(1_000)
    }

    const fn is_open(&self) -> bool {
        self.now_ms >= self.queue.rules.draw_opens_ms
    }

    /// Returns the notice above the seats of the event.
    pub(crate) fn banner(&self, event: EventId) -> Markup {
        html! {
            section.card.stack.sign {
                @if let Some(until_ms) = self.admission_end_ms() {
                    (self.countdown(until_ms, &format!("/events/{event}")))
                } @else {
                    p { (t!("Tickets are in high demand, so there is a waiting room. You only need an email address to enter.")) }
                    @if !self.is_open() { (self.opening_time(event)) }
                    p { a.button.main href=(path_of(event)) { (t!("To the waiting room")) } }
                }
            }
        }
    }

    fn countdown(&self, until_ms: u64, then: &str) -> Markup {
        html! {
            p.clock {
                (t!("It is your turn. You can choose seats for "))
                (template::countdown(until_ms, &self.zone, self.seconds_until(until_ms), then))
            }
        }
    }

    fn opening_time(&self, event: EventId) -> Markup {
        let opens_ms = self.queue.rules.draw_opens_ms;
        let left_s = self.seconds_until(opens_ms);
        html! {
            p { (t!("It opens on ")) strong { (time::display(opens_ms, &self.zone)) } "." }
            @if left_s < COUNTDOWN_S_MAX {
                p.opening {
                    (t!("Opens in")) " "
                    strong.number #countdown data-then=(path_of(event)) { (template::clock_digits(left_s)) }
                }
            }
        }
    }

    fn content(&self, app: &App, visitor: &Visitor, event: EventId, email: &str) -> PageContent {
        if self.queue.phase == QueuePhase::Closed {
            let body = html! {
                p { (t!("Nobody has to wait here any more.")) }
                p { a.button.main href={ "/events/" (event) } { (t!("To the event")) } }
            };
            return PageContent { title: t!("The waiting room is closed"), body, after_s: None };
        }
        let Some(place) = &self.place else {
            let opens_s = self.seconds_until(self.queue.rules.draw_opens_ms);
            // A reload would empty a guest's field.
            let reloads = !self.is_open() && visitor.caller.is_some();
            let after_s = reloads.then_some((opens_s + 1).min(RELOAD_S_MAX));
            return PageContent {
                title: t!("Waiting room"),
                body: self.join_form(visitor, event, email),
                after_s,
            };
        };
        match place.standing {
            QueueStanding::InDraw | QueueStanding::Waiting => {
                // Reload after a quarter of the estimated wait, when a better estimate may be available.
                let quarter_s = place.wait_ms.map_or(WAITING_S_MAX, |wait_ms| wait_ms / 4 / 1_000);
                let after_s = quarter_s.clamp(WAITING_S_MIN, WAITING_S_MAX);
                let body = self.render_position(app, visitor, place);
                PageContent {
                    title: t!("You are in the waiting room"),
                    body,
                    after_s: Some(after_s),
                }
            }
            QueueStanding::Admitted => {
                let left_s = self.seconds_until(place.admitted_until_ms);
                let after_s = Some((left_s + GRACE_S).min(RELOAD_S_MAX));
                PageContent {
                    title: t!("It is your turn"),
                    body: self.render_admission(visitor, place),
                    after_s,
                }
            }
            QueueStanding::Over => {
                let body = html! {
                    p { (t!("A turn ends when its visitor has bought tickets, or when its time is over.")) }
                    p { (t!("Seats that you have reserved stay yours until the reservation expires.")) }
                    (self.join_form(visitor, event, email))
                };
                PageContent { title: t!("Your turn is over"), body, after_s: None }
            }
            QueueStanding::Left => {
                let body = self.join_form(visitor, event, email);
                PageContent { title: t!("You left the waiting room"), body, after_s: None }
            }
        }
    }

    /// Renders the form to join the waiting room, or its opening time.
    fn join_form(&self, visitor: &Visitor, event: EventId, email: &str) -> Markup {
        let path = path_of(event);
        html! {
            @if !self.is_open() { (self.opening_time(event)) }
            p { (self.order_text()) }
            @if visitor.caller.is_none() {
                form.stack method="post" action={ (path) "/guest" } {
                    (template::form_token_field(visitor))
                    (email_field::render(email, true))
                    button.main type="submit" {
                        @if self.is_open() { (t!("Enter the waiting room")) } @else { (t!("Get ready")) }
                    }
                }
                (guest_account::small_print(&path))
            } @else {
                form.stack.tight method="post" action={ (path) "/enter" } {
                    (template::form_token_field(visitor))
                    button.main type="submit" disabled[!self.is_open()] { (t!("Enter the waiting room")) }
                    @if !self.is_open() { p.small.soft { (t!("You are ready. The button works as soon as it opens.")) } }
                }
            }
        }
    }

    /// Describes the order in which visitors are admitted.
    fn order_text(&self) -> String {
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
            t!("If you enter now, you come after everybody who is waiting.")
        } else {
            t!("First come, first served.")
        };
        order.to_owned()
    }

    fn render_position(&self, app: &App, visitor: &Visitor, place: &QueuePlace) -> Markup {
        let (event, rules) = (place.event, &self.queue.rules);
        // If concurrent shoppers are limited, the next visitor is admitted when another finishes,
        // which can take as long as an admission lasts.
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
        let leave = (format!("{}/leave", path_of(event)), shown(place));
        let warning = if self.queue.phase == QueuePhase::Entering {
            t!("You can come back, and be in the draw, until entries close.")
        } else {
            t!("You lose your place. If you come back, you start again at the end.")
        };
        html! {
            div role="status" data-line={ (BASE) "/events/" (event) "/queue/stream?token=" (token) } data-slack=(slack_s) {
                p data-part="draw" hidden[waits] { (self.draw_text(place)) }
                p data-part="position" hidden[!waits] {
                    // Screen readers announce the position when the estimate changes, not on every
                    // admission.
                    (t!("You are number ")) strong aria-live="off" { (place.position) } (t!(" in the waiting room."))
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
            (leave_form(visitor, &leave, t!("Leave the waiting room"), warning, t!("Leave")))
        }
    }

    /// Describes the draw to a visitor who is waiting for it.
    fn draw_text(&self, place: &QueuePlace) -> String {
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

    fn render_admission(&self, visitor: &Visitor, place: &QueuePlace) -> Markup {
        let path = path_of(place.event);
        let leave = (format!("{path}/leave"), shown(place));
        let warning = t!("To choose seats after that, you have to wait again.");
        html! {
            (self.countdown(place.admitted_until_ms, &path))
            p { a.button.main href={ "/events/" (place.event) } { (t!("Choose your seats")) } }
            p {
                (t!("Seats that you reserve by then stay yours until the reservation expires. Otherwise your turn goes to the \
                     next person, and you can enter again."))
            }
            (leave_form(visitor, &leave, t!("Leave the waiting room"), warning, t!("Give my turn to the next")))
        }
    }

    /// Links to the public proof of the draw, if there is a draw.
    fn proof_link(&self, event: EventId) -> Markup {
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

/// Renders the proof-of-work challenge that the browser must solve before joining.
fn proof_of_work_page(visitor: &Visitor, event: EventId, challenge: &str) -> PageContent {
    let enter = format!("{}/enter", path_of(event));
    let delay_proof = visitor.entered("delay").unwrap_or("");
    let body = html! {
        form method="post" action=(enter) data-proof=(challenge) {
            (template::form_token_field(visitor))
            input type="hidden" name="proof";
            p {
                (t!("Many people are entering now. Your browser does a small calculation first, which takes a few seconds. There is nothing for you to do."))
            }
            progress hidden aria-label=(t!("Calculation")) {}
            p.unseen role="status" {}
        }
        noscript {
            form method="post" action=(enter) {
                (template::form_token_field(visitor))
                input type="hidden" name="proof" value=(delay_proof);
                p { (t!("Your browser runs no scripts. Wait {0} seconds instead, then enter.", proof_of_work::WAIT_S)) }
                button type="submit" { (t!("Enter the waiting room")) }
            }
        }
    };
    PageContent { title: t!("One moment"), body, after_s: None }
}

pub(crate) async fn show(app: App, visit: WaitingVisit) -> Result<Response, Problem> {
    let (app, WaitingVisit { event, visitor }) = (&app, &visit);
    if let Some(challenge) = visitor.entered("challenge") {
        let content = proof_of_work_page(visitor, event.id, challenge);
        return Ok(waiting_page::page(visitor, event, &path_of(event.id), &content));
    }
    let reads = MaxAge::CURRENT.reads(app, event.id);
    let Some(room) = WaitingRoom::find(&reads, visitor, event).await? else {
        return Ok(redirect(&format!("/events/{}", event.id)));
    };
    let mut content = room.content(app, visitor, event.id, visitor.entered("email").unwrap_or(""));
    content.body = html! {
        (content.body)
        p.small.soft { (t!("Reloading this page or entering again does not change anybody's place.")) }
        (room.proof_link(event.id))
    };
    Ok(waiting_page::page(visitor, event, &path_of(event.id), &content))
}

/// Signs a visitor in by an email address, and enters the waiting room if it is open.
pub(crate) async fn enter_as_guest(
    app: App,
    WaitingForm { event, mut form_data }: WaitingForm,
) -> Result<Response, Problem> {
    let reads = MaxAge::CURRENT.reads(&app, event.id);
    let Some(room) = WaitingRoom::find_open(&reads, &form_data.visitor, &event).await? else {
        return Ok(redirect(&path_of(event.id)));
    };
    let (call, session) = match guest_account::sign_in(&app, &mut form_data).await {
        Ok(signed_in) => signed_in,
        Err(notice) => {
            let path = path_of(event.id);
            return Ok(WaitingForm { event, form_data }.refuse(&path, &notice));
        }
    };
    let visitor = form_data.visitor.clone();
    let mut response = if room.is_open() {
        Box::pin(enter(call, WaitingForm { event, form_data })).await
    } else {
        redirect(&path_of(event.id))
    };
    visitor.start_session(&mut response, &session);
    Ok(response)
}

pub(crate) async fn enter(call: Call, submitted: WaitingForm) -> Response {
    let event = submitted.event.id;
    match positions::enter(&call, event, submitted.form_data.find("proof")).await {
        Err(problem) if problem.code() == ErrorCode::ProofNeeded => {
            let delay = proof_of_work::wait_token(
                &call.app.tokens,
                (call.caller.user, event),
                time::now_ms(),
            );
            Flash::success("")
                .with("challenge", &problem.extra("challenge"))
                .with("delay", &delay)
                .at(&path_of(event))
        }
        done => submitted.respond(&path_of(event), done),
    }
}

fn shown(place: &QueuePlace) -> Shown {
    Shown::of(&(place.entry, place.standing == QueueStanding::Admitted))
}

/// Leaves, unless the visitor has entered again or got their turn since the form was shown.
pub(crate) async fn leave(call: Call, submitted: WaitingForm) -> Result<Response, Problem> {
    let event = submitted.event.id;
    let found =
        room::with_position(&MaxAge::CURRENT.reads(&call.app, event), event, Some(&call.caller))
            .await?;
    let place = found.and_then(|(_, place)| place).filter(|it| it.standing != QueueStanding::Left);
    if place.is_some_and(|it| shown(&it).differs_from(&submitted.form_data)) {
        return Ok(Shown::refusal().at(&path_of(event)));
    }
    Ok(submitted.respond(&path_of(event), positions::leave(&call, event).await))
}
