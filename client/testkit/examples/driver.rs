//! The Rust shop of the fault cases. `scripts/libraries/shop.py` describes its protocol.

use std::io::{self, Write as _};
use std::time::{Duration, SystemTime};

use rowlock_client::engine::*;

fn ask(line: &str) -> Result<String, BoxError> {
    writeln!(io::stdout(), "{line}")?;
    Ok(io::stdin().lines().next().ok_or("the test has ended")??)
}

fn ask_status(call: &str, id: &str) -> Result<Status, BoxError> {
    Ok(match ask(&format!("{call} {id}"))?.as_str() {
        "created" => Status::Created,
        "authorized" => Status::Authorized,
        "charged" => Status::Charged,
        "canceled" => Status::Canceled,
        reason => Status::Declined(reason.to_owned()),
    })
}

struct Shop {
    name: String,
    engine: Engine,
    show: Option<Event>,
    order: Option<Order>,
    pending: Option<Pending>,
}

impl Provider for Shop {
    fn name(&self) -> &str {
        &self.name
    }
    async fn create(&self, payment: &Payment) -> Result<String, BoxError> {
        ask(&format!("create {} {}", payment.key, payment.amount))
    }
    async fn charge(&self, id: &str) -> Result<Status, BoxError> {
        ask_status("charge", id)
    }
    async fn capture(&self, id: &str) -> Result<Status, BoxError> {
        ask_status("capture", id)
    }
    async fn cancel(&self, id: &str) -> Result<Status, BoxError> {
        ask_status("cancel", id)
    }
    async fn status(&self, id: &str) -> Result<Status, BoxError> {
        ask_status("status", id)
    }
    async fn refund(&self, refund: &Refund) -> Result<String, BoxError> {
        ask(&format!("refund {} {} {}", refund.payment, refund.key, refund.amount))
    }
}

impl Shop {
    async fn obey(&mut self, words: &[&str]) -> Result<String, BoxError> {
        let (engine, key) = (&self.engine, Key::of(&self.name));
        let last = self.order.as_ref().ok_or("there is no order");
        let order = match *words {
            ["setup", seconds] => {
                let hall = NewVenue::new("Hall", "UTC").row("Stalls", "A", 1..=2);
                let tomorrow = SystemTime::now() + Duration::from_hours(24);
                let mut new = NewEvent::new(&self.name, tomorrow, "EUR").price("Stalls", 4500);
                new.hold_time = Duration::from_secs(seconds.parse()?);
                let venue = engine.create_venue(key, hall).await?;
                return Ok(engine.create_event(venue, key, new).await?.id.to_string());
            }
            ["event", id] => {
                self.show = Some(engine.event(id.parse()?).await?);
                return Ok("ok".to_owned());
            }
            ["hold", customer, seat] => {
                let show = self.show.as_ref().ok_or("there is no event")?;
                show.hold(Customer::new("shop", customer), key).seat("Stalls", "A", seat).await?
            }
            ["order", customer, id] => {
                engine.order(Customer::new("shop", customer), id.parse()?).await?
            }
            ["resolve"] => {
                let pending = self.pending.take().ok_or("nothing is in doubt")?;
                pending.resolve(Duration::from_mins(2)).await?.ok_or("there is no order")?
            }
            ["refund"] => last?.refund(self).await?,
            ["pay"] => {
                return Ok(match last?.pay(self).await? {
                    Paid::Sold(_) => "sold".to_owned(),
                    Paid::Declined(_) => "declined".to_owned(),
                    Paid::Open(_) => "open".to_owned(),
                    other => format!("{other:?}"),
                });
            }
            ["recover"] => return Ok(engine.recover(self).await.map(|_| "ok".to_owned())?),
            _ => return Err(format!("unknown command {words:?}").into()),
        };
        Ok(self.order.insert(order).id.to_string())
    }

    fn describe(&mut self, error: BoxError) -> Result<String, BoxError> {
        Ok(match *error.downcast()? {
            Error::Refused(refusal) => refusal.code.as_str().to_owned(),
            Error::NotDone(_) => "not-done".to_owned(),
            Error::InDoubt(pending) => {
                self.pending = Some(pending);
                "in-doubt".to_owned()
            }
            other => other.to_string(),
        })
    }
}

#[tokio::main]
async fn main() -> Result<(), BoxError> {
    let argument = |at: usize| std::env::args().nth(at).ok_or("usage: driver NAME SECONDS");
    let engine = Engine::builder(std::env::var("ROWLOCK_ENDPOINTS")?.split(',')).connect().await?;
    let engine = engine.with_timeout(Duration::from_secs(argument(2)?.parse()?));
    let mut shop = Shop { name: argument(1)?, engine, show: None, order: None, pending: None };
    let mut result = "ready".to_owned();
    while let Ok(line) = ask(&format!("= {result}")) {
        let words: Vec<&str> = line.split(' ').collect();
        result = Box::pin(shop.obey(&words)).await.or_else(|error| shop.describe(error))?;
    }
    Ok(())
}
