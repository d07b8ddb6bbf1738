//! The steps of one guest, who buys two seats in the shop and is admitted at the door.

use std::fmt;
use std::time::{Duration, Instant, SystemTime};

use anyhow::Context as _;
use clap::ValueEnum as _;
use reqwest::Method;
use rowlock_client::key;
use rowlock_client::types::{BookingId, EventId};
use rowlock_proto::SeatId;
use serde::Serialize;
use serde_json::{Value, json};

use super::browser::{Browser, Fields, answer_to, attribute, preset_fields};

/// In the order in which a buyer takes them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Step {
    /// The event's page.
    EventPage,
    /// The seat map, and the first message of its live stream.
    Map,
    /// The hold, and the checkout page.
    Hold,
    /// The payment, the buyer's list of orders, and the ticket email.
    Payment,
    /// The page with the tickets.
    OrderPage,
    /// The tickets as PDF.
    TicketPdf,
    /// The receipt as PDF.
    Receipt,
    /// Both tickets at the door.
    Scans,
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_possible_value().map_or(Ok(()), |value| f.write_str(value.get_name()))
    }
}

#[derive(Debug)]
pub(super) struct Buyer {
    pub(super) browser: Browser,
    event: EventId,
    pub(super) seats: [u32; 2],
    pub(super) email: String,
    /// Preset fields of the form that the buyer submits next.
    form: Fields,
    /// Paths of the seat map and its stream.
    map: (String, String),
    pub(super) booking: Option<BookingId>,
    codes: Vec<String>,
    pub(super) hold_took: Option<Duration>,
    /// Duration and end of the payment's request.
    pub(super) paid: Option<(Duration, SystemTime)>,
    /// Why the buyer has stopped.
    pub(super) failure: Option<anyhow::Error>,
}

impl Buyer {
    pub(super) fn new(browser: Browser, event: EventId, seats: [u32; 2], email: String) -> Self {
        Self {
            browser,
            event,
            seats,
            email,
            form: Vec::new(),
            map: Default::default(),
            booking: None,
            codes: Vec::new(),
            hold_took: None,
            paid: None,
            failure: None,
        }
    }

    /// Takes the steps, until one fails. `door` is the token of the door's staff.
    pub(super) async fn take(&mut self, steps: &[Step], door: &str) {
        for &step in steps {
            if self.failure.is_none() {
                let taken = Box::pin(self.step(step, door)).await;
                self.failure = taken.with_context(|| format!("the step {step}")).err();
            }
        }
    }

    async fn step(&mut self, step: Step, door: &str) -> anyhow::Result<()> {
        match step {
            Step::EventPage => self.open_event().await,
            Step::Map => {
                self.browser.file(&self.map.0).await?;
                self.browser.first_event(&self.map.1).await
            }
            Step::Hold => self.hold().await,
            Step::Payment => self.pay().await,
            Step::OrderPage => {
                let page = self.browser.page(&self.order()?).await?;
                anyhow::ensure!(page.contains("/tickets.pdf"), "the page has no tickets");
                Ok(())
            }
            Step::TicketPdf => self.download("tickets.pdf").await,
            Step::Receipt => self.download("receipt.pdf").await,
            Step::Scans => self.scan(door).await,
        }
    }

    fn order(&self) -> anyhow::Result<String> {
        Ok(format!("/bookings/{}", self.booking.context("nothing is held")?))
    }

    async fn open_event(&mut self) -> anyhow::Result<()> {
        let path = format!("/events/{}", self.event);
        let page = self.browser.page(&path).await?;
        self.form =
            preset_fields(&page, &format!("{path}/hold")).context("the page has no form")?;
        let map = attribute(&page, "data-map").zip(attribute(&page, "data-live"));
        self.map = map.context("the page has no map")?;
        Ok(())
    }

    async fn hold(&mut self) -> anyhow::Result<()> {
        let seat = |seat| ("seat".to_owned(), SeatId::new(self.event, seat).to_string());
        self.form.extend(self.seats.map(seat));
        let began = Instant::now();
        let order =
            self.browser.submit(&format!("/events/{}/hold", self.event), &self.form).await?;
        self.hold_took = Some(began.elapsed());
        let id = order.strip_prefix("/bookings/").and_then(|id| id.parse().ok());
        self.booking = Some(id.context("the hold was refused")?);
        let page = self.browser.page(&order).await?;
        self.form =
            preset_fields(&page, &format!("{order}/pay")).context("the checkout has no form")?;
        Ok(())
    }

    async fn pay(&mut self) -> anyhow::Result<()> {
        let details = [("email", self.email.as_str()), ("name", "Load Test")];
        self.form.extend(details.map(|(name, value)| (name.to_owned(), value.to_owned())));
        let (order, began) = (self.order()?, Instant::now());
        let next = self.browser.submit(&format!("{order}/pay"), &self.form).await?;
        // A refusal leads to the order too, with a cookie that carries its words.
        let is_refused = self.browser.cookie("rowlock_flash").is_some();
        anyhow::ensure!(next == order && !is_refused, "the payment was refused");
        self.paid = Some((began.elapsed(), SystemTime::now()));
        Ok(())
    }

    async fn download(&mut self, name: &str) -> anyhow::Result<()> {
        let file = self.browser.file(&format!("{}/{name}", self.order()?)).await?;
        anyhow::ensure!(file.starts_with(b"%PDF"), "{name} is no PDF");
        Ok(())
    }

    /// Reads the tickets' codes from the API, in place of the door's camera. This is no part of a purchase.
    pub(super) async fn read_codes(&mut self) {
        let read = async {
            let token = self.browser.cookie("rowlock_order").context("the order has no token")?;
            let request = self.browser.request(Method::GET, &format!("/api/v1{}", self.order()?));
            let order: Value =
                answer_to(request.bearer_auth(token)).await?.error_for_status()?.json().await?;
            let code = |index: usize| order["tickets"][index]["code"].as_str().map(str::to_owned);
            (0..self.seats.len())
                .map(code)
                .collect::<Option<Vec<_>>>()
                .context("a ticket has no code")
        };
        if self.failure.is_none() {
            match read.await {
                Ok(codes) => self.codes = codes,
                Err(error) => self.failure = Some(error.context("read the codes")),
            }
        }
    }

    async fn scan(&mut self, door: &str) -> anyhow::Result<()> {
        for code in &self.codes {
            let request =
                self.browser.request(Method::POST, "/api/v1/tickets/redeem").bearer_auth(door);
            let request = request.header("Idempotency-Key", key::request_key().to_string());
            let scan = json!({"code": code, "door": "Main", "eventId": self.event.to_string()});
            self.browser.send(request.json(&scan)).await?;
        }
        Ok(())
    }
}
