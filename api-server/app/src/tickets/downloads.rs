//! Tickets as files: PDFs, calendar entries, images of their codes and wallet passes.

use std::time::Duration;

use api_base::i18n::{Language, t};
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::time;
use api_documents::tickets::pass_period::PassPeriod;
use api_documents::tickets::pdf::PageSize;
use api_documents::tickets::printed::PrintedTicket;
use api_documents::tickets::wallet::PassDetails;
use api_documents::tickets::{self, RenderError, apple};
use api_domain::movements::is_voided_by_chargeback;
use api_domain::status::TicketStatus;
use api_domain::ticket::{Action, Refusal, Ticket, last_holder};
use rowlock_client::types::{Booking, Event, EventState, TicketId};
use rowlock_proto::ErrorCode;
use serde_json::json;

use crate::access::find;
use crate::access::holding::{Holding, NamedTicket};
use crate::app::App;
use crate::app::attributes::Attributes;
use crate::brand::language::print_language;
use crate::download::Download;
use crate::tickets::links::LinkedTickets;
use crate::tickets::printed::Printer;

/// A file that can have several tickets.
#[derive(Clone, Copy, Debug)]
pub enum Document {
    Pdf(PageSize),
    Calendar,
}

#[derive(Clone, Copy, Debug)]
pub enum Format {
    Document(Document),
    Svg,
    Png,
    AppleWallet,
}

impl Document {
    /// Reads the parameters `format` and `paper`.
    pub fn from_query(query: &Query) -> Result<Self, Problem> {
        let pdf = Self::pdf(query)?;
        match query.get("format") {
            None | Some("pdf") => Ok(pdf),
            Some("ics") => Ok(Self::Calendar),
            Some(_) => Err(Problem::field("format", "must be pdf or ics")),
        }
    }

    /// Reads the parameter `paper`.
    pub fn pdf(query: &Query) -> Result<Self, Problem> {
        let paper = PageSize::parse(query.get("paper").unwrap_or("a4"));
        paper.map(Self::Pdf).ok_or_else(|| Problem::field("paper", "must be a4 or phone"))
    }
}

/// A printer with the language of its order.
struct Job<'a> {
    app: &'a App,
    printer: Printer,
    language: Language,
}

impl<'a> Job<'a> {
    async fn read(app: &'a App, booking: &Booking) -> Result<Self, Problem> {
        Self::new(app, booking, None, None).await
    }

    async fn of_holding(app: &'a App, holding: &Holding) -> Result<Self, Problem> {
        let Holding { order, event, attributes, .. } = holding;
        Self::new(app, order, event.as_deref(), attributes.as_ref()).await
    }

    /// Reads the booking's event and attributes, unless they are given.
    async fn new(
        app: &'a App,
        booking: &Booking,
        event: Option<&Event>,
        attributes: Option<&Attributes>,
    ) -> Result<Self, Problem> {
        let event = find::event_unless_known(app, booking, event).await?;
        let language = Box::pin(print_language(app, &event, booking, attributes)).await;
        let printer = Box::pin(Printer::read(app, event, booking.clone())).await?;
        Ok(Self { app, printer, language })
    }

    /// A calendar file admits nobody. It must show a cancellation, and stays while a chargeback may be reversed.
    fn allows_void(&self, document: Document) -> bool {
        let Printer { event, booking, .. } = &self.printer;
        let is_disputed = Ticket::as_stored(booking).any(|it| it.has_code() && it.is_void());
        matches!(document, Document::Calendar)
            && (event.state == EventState::Cancelled || is_disputed)
            && booking.confirmed_ms != 0
    }

    /// Adds the reason to the refusal of a download. Each route keeps the code that programs know it by.
    fn explain(&self, mut refusal: Problem) -> Problem {
        let Printer { event, booking, .. } = &self.printer;
        if booking.confirmed_ms == 0 || refusal.code == ErrorCode::PaymentNotCaptured {
            return refusal;
        }
        let (status, reason) = Language::English.sync_scope(|| why_no_code(event, booking));
        reason.clone_into(&mut refusal.detail);
        refusal.with("ticketStatus", json!(status))
    }

    async fn apple_pass(&self, ticket: Ticket<'_>) -> Result<Download, Problem> {
        let printed = self.print(ticket);
        apple_pass(self.app, wallet_details(&self.printer, ticket, &printed)).await
    }

    async fn google_link(&self, ticket: Ticket<'_>) -> Result<String, Problem> {
        let printed = self.print(ticket);
        google_link(self.app, &wallet_details(&self.printer, ticket, &printed)).await
    }

    fn print(&self, ticket: Ticket<'_>) -> PrintedTicket {
        self.language.sync_scope(|| self.printer.ticket(&self.app.tickets, ticket))
    }

    async fn write(
        &self,
        document: Document,
        name: &str,
        tickets: &[Ticket<'_>],
    ) -> Result<Download, Problem> {
        let (Self { app, printer, .. }, language) = (self, self.language);
        match document {
            Document::Pdf(paper) => {
                let pdf = language.sync_scope(|| printer.pdf(&app.tickets, tickets, paper));
                let bytes = app.render(move || language.sync_scope(pdf)).await?;
                Ok(file("application/pdf", name, "pdf", bytes.map_err(render_failed)?))
            }
            Document::Calendar => {
                let bytes = language.sync_scope(|| printer.calendar(name, tickets, false, None));
                Ok(file("text/calendar; charset=utf-8", name, "ics", bytes))
            }
        }
    }
}

/// Says why a ticket of a paid order has no code for somebody who had it.
pub fn why_no_code(event: &Event, booking: &Booking) -> (TicketStatus, &'static str) {
    let reason = if event.state == EventState::Cancelled {
        t!("the ticket is no longer valid, because the event has been cancelled")
    } else if is_voided_by_chargeback(booking) {
        t!(
            "the ticket is no longer valid, because its payment was disputed; please contact the organiser"
        )
    } else if Ticket::as_stored(booking).any(|it| it.can(Action::Show) == Err(Refusal::UnderReview))
    {
        return (
            TicketStatus::UnderReview,
            t!(
                "the organiser is still checking this order, and the code appears once that is done"
            ),
        );
    } else {
        t!(
            "the ticket is no longer valid: it was returned, replaced, sent on or made void. Look for a newer email, or ask the organiser"
        )
    };
    (TicketStatus::Void, reason)
}

fn file(media_type: &'static str, name: &str, ending: &str, bytes: Vec<u8>) -> Download {
    Download { media_type, name: format!("{name}.{ending}"), bytes }
}

/// Returns all of a holder's tickets of an order as one file.
pub async fn of_order(
    app: &App,
    holding: &Holding,
    document: Document,
) -> Result<Download, Problem> {
    let Holding { order, holder, .. } = holding;
    let job = Job::of_holding(app, holding).await?;
    let name = order.id.reference().to_string();
    if job.allows_void(document) {
        return job.write(document, &name, &order.tickets_of(*holder).collect::<Vec<_>>()).await;
    }
    let valid = holding.valid_tickets().map_err(|it| job.explain(it))?;
    if valid.is_empty() {
        let detail = "you hold no valid tickets of this booking";
        return Err(job.explain(Problem::new(ErrorCode::BookingStateConflict, detail)));
    }
    job.write(document, &name, &valid).await
}

/// Returns the valid tickets of a link as one file.
pub async fn of_link(
    app: &App,
    linked: &LinkedTickets,
    document: Document,
) -> Result<Download, Problem> {
    let (job, valid) =
        (Job::new(app, &linked.order, linked.event.as_deref(), None).await?, linked.valid());
    if valid.is_empty() {
        return Err(job.explain(Problem::ticket_not_found()));
    }
    let name = linked.order.id.reference().to_string();
    job.write(document, &name, &valid).await
}

/// Returns a ticket for a page, or the refusal that its files get.
pub async fn to_show<'a>(app: &App, named: &'a NamedTicket) -> Result<Ticket<'a>, Problem> {
    let Holding { order, holder, .. } = &named.holding;
    match named.ticket_for(Action::Show) {
        // Others learn nothing about the order.
        Err(refusal) if last_holder(order, named.id.item().into()) == *holder => {
            Err(Job::of_holding(app, &named.holding).await?.explain(refusal))
        }
        found => found,
    }
}

pub async fn of_ticket(
    app: &App,
    named: &NamedTicket,
    format: Format,
) -> Result<Download, Problem> {
    let Holding { order, holder, .. } = &named.holding;
    let job = Job::of_holding(app, &named.holding).await?;
    let name = &named.id.to_string();
    if let Format::Document(document) = format
        && job.allows_void(document)
    {
        let had: Vec<_> = order.tickets_of(*holder).filter(|it| it.id() == named.id).collect();
        return job.write(document, name, &had).await;
    }
    let ticket = named.ticket_for(Action::Show).map_err(|it| job.explain(it))?;
    let printed = job.print(ticket);
    match format {
        Format::Document(document) => job.write(document, name, &[ticket]).await,
        Format::Svg => {
            let drawn = tickets::svg(&printed.code).map_err(render_failed)?;
            Ok(file("image/svg+xml", name, "svg", drawn.into_bytes()))
        }
        Format::Png => {
            Ok(file("image/png", name, "png", tickets::png(&printed.code).map_err(render_failed)?))
        }
        Format::AppleWallet => job.apple_pass(ticket).await,
    }
}

/// Returns the link that saves a ticket in Google Wallet.
pub async fn google_wallet_link(app: &App, named: &NamedTicket) -> Result<String, Problem> {
    let job = Job::of_holding(app, &named.holding).await?;
    job.google_link(named.ticket_for(Action::Show).map_err(|it| job.explain(it))?).await
}

/// A ticket on its way into a wallet.
#[expect(missing_debug_implementations, reason = "a pass has the ticket's code")]
pub enum WalletPass {
    File(Download),
    Link(String),
}

/// Returns the pass for the ticket with this `id`, if it is among those that the caller `holds`.
pub async fn wallet_pass(
    app: &App,
    booking: &Booking,
    holds: &[Ticket<'_>],
    id: &str,
    wallet: &str,
) -> Result<WalletPass, Problem> {
    let id: TicketId = id.parse().map_err(|_| Problem::ticket_not_found())?;
    let job = Job::read(app, booking).await?;
    let ticket = holds.iter().find(|it| it.id() == id && it.allows(Action::Show));
    let ticket = *ticket.ok_or_else(|| job.explain(Problem::ticket_not_found()))?;
    match wallet {
        "apple-wallet" => job.apple_pass(ticket).await.map(WalletPass::File),
        "google-wallet" => job.google_link(ticket).await.map(WalletPass::Link),
        _ => Err(Problem::page_not_found()),
    }
}

pub(super) async fn apple_pass(app: &App, details: PassDetails<'_>) -> Result<Download, Problem> {
    let PassDetails { event, period, has_own_days, version, printed } = details;
    let (signer, name, printed) = (app.clone(), &printed.ticket, printed.clone());
    let sign = move || {
        let wallet = signer.apple_wallet.as_ref().ok_or_else(|| not_set_up("apple-wallet"))?;
        let details = PassDetails { event, period, has_own_days, version, printed: &printed };
        wallet.pass(&details, Duration::from_millis(time::now_ms())).map_err(|error| {
            tracing::error!(%error, "failed to create an Apple Wallet pass");
            Problem::internal()
        })
    };
    let pass = app.render(sign).await??;
    Ok(file(apple::MEDIA_TYPE, name, "pkpass", pass))
}

pub(super) async fn google_link(app: &App, details: &PassDetails<'_>) -> Result<String, Problem> {
    let wallet = app.wallet.as_ref().ok_or_else(|| not_set_up("google-wallet"))?;
    wallet.link(details, time::now_ms() / 1_000).await.map_err(|error| {
        tracing::error!(%error, "failed to create a Google Wallet pass");
        let detail =
            "Google Wallet is unavailable; try again later, or download the ticket as a PDF";
        Problem::new(ErrorCode::Unavailable, detail)
    })
}

fn not_set_up(wallet: &str) -> Problem {
    Problem::field("format", format!("{wallet} is not configured on this server; use pdf"))
}

fn wallet_details<'a>(
    printer: &Printer,
    Ticket { place, .. }: Ticket<'_>,
    printed: &'a PrintedTicket,
) -> PassDetails<'a> {
    let (event, days) = (&printer.event, printer.days.of([place]));
    let local = |ms| time::local_rfc3339(ms, &event.spec.time_zone);
    PassDetails {
        event: event.id.to_string(),
        period: PassPeriod::new(&days.attendances(event), local),
        has_own_days: !days.is_whole_event(),
        version: place.version(),
        printed,
    }
}

fn render_failed(error: RenderError) -> Problem {
    tracing::error!(%error, "failed to render a ticket");
    Problem::internal()
}
