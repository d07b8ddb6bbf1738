//! The reads that end a run: every event's seats, and every booking it ever had.

use rowlock_client::{Client, Error};
use rowlock_jepsen_base::history::{Function, Kind, Value};
use tokio::time::Instant;

use super::cart::{Carts, booking_value, position, seats_value};
use super::driver::Failed;
use super::retry::insist;
use super::stage::Stage;

const PAGE: u32 = 500;

impl Carts {
    /// Reads all of every event. Returns a finding for each that could not be read by `deadline`.
    pub async fn read_all(&self, client: &Client, deadline: Instant) -> Vec<String> {
        let mut findings = Vec::new();
        for stage in self.stages.all() {
            if let Err(error) = self.read(client, &stage, deadline).await {
                findings.push(format!("final read of event {} failed: {error}", stage.key));
            }
        }
        findings
    }

    /// Reads all of every event, and closes the record.
    pub(super) async fn finish(&self, client: &Client, deadline: Instant) -> Result<(), Failed> {
        let findings = self.read_all(client, deadline).await;
        self.recorder.close()?;
        if findings.is_empty() { Ok(()) } else { Err(Failed::Other(findings.join("; "))) }
    }

    async fn read(&self, client: &Client, stage: &Stage, deadline: Instant) -> Result<(), Error> {
        let process = self.new_process();
        let record = |kind, value, at| {
            self.recorder.record(process, kind, Function::Read, &stage.key, value, at)
        };
        let last = || Value { last: true, ..Value::default() };
        let invoke = || record(Kind::Invoke, Value::default(), None);
        invoke();
        let seats = insist(deadline, || client.seats(stage.event)).await?;
        let mut value = last();
        seats_value(&seats.value.states, None, &mut value);
        let at = position(&seats.at, &mut value);
        record(Kind::Ok, value, Some(at));
        let mut after = 0;
        loop {
            invoke();
            let page = insist(deadline, || client.bookings(stage.event, after, PAGE)).await?;
            // One answer names many bookings; each becomes a read of its own, over the same time.
            for (index, booking) in page.value.items.iter().enumerate() {
                if index > 0 {
                    invoke();
                }
                let mut value = last();
                booking_value(booking, &mut value);
                let at = position(&page.at, &mut value);
                record(Kind::Ok, value, Some(at));
                after = booking.id.locator().seq();
            }
            if page.value.items.is_empty() {
                record(Kind::Fail, Value::default(), None);
            }
            if !page.value.more || page.value.items.is_empty() {
                return Ok(());
            }
        }
    }
}
