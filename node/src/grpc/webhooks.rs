//! Converts webhooks of organisations from and to wire messages.

use bytes::Bytes;
use rowlock_proto::v1;
use rowlock_types::Refusal;
use rowlock_types::webhooks::{Delivery, Endpoint, Late, Progress, Report, Webhook};

use super::accounts::number;

fn raw(number: u128) -> Bytes {
    Bytes::copy_from_slice(&number.to_be_bytes())
}

pub(super) fn endpoint(wire: v1::WebhookEndpoint) -> Result<Endpoint, Refusal> {
    let v1::WebhookEndpoint { edition, url, kinds, enabled, secrets } = wire;
    let secret = |it: v1::WebhookSecret| Ok((number(&it.number)?, it.until_ms));
    let secrets = secrets.into_iter().map(secret).collect::<Result<_, Refusal>>()?;
    Ok(Endpoint { edition, url, kinds, enabled, secrets })
}

pub(super) fn report(wire: v1::ReportWebhook) -> Report {
    use v1::report_webhook::Progress as Told;
    let progress = match wire.progress {
        None => Progress::Taken,
        Some(Told::Missed(v1::WebhookMissed { after, until })) => Progress::Missed { after, until },
        Some(Told::CaughtUp(to)) => Progress::CaughtUp { to },
    };
    let delivery = |it: v1::WebhookDelivery| {
        let v1::WebhookDelivery { shard, revision, kind, at_ms, status } = it;
        Delivery { shard, revision, kind, at_ms, status }
    };
    let deliveries = wire.deliveries.into_iter().map(delivery).collect();
    Report { shard: wire.shard, progress, deliveries }
}

pub(super) fn view((id, webhook): (u128, Webhook)) -> v1::Webhook {
    let Webhook { endpoint, late: owed, taken_ms, deliveries } = webhook;
    let Endpoint { edition, url, kinds, enabled, secrets } = endpoint;
    let secret = |(number, until_ms)| v1::WebhookSecret { number: raw(number), until_ms };
    let secrets = secrets.into_iter().map(secret).collect();
    let late = |(shard, it): (u32, Late)| {
        let Late { after, until, since_ms, tried_ms, tries } = it;
        v1::WebhookLate { shard, after, until, since_ms, tried_ms, tries }
    };
    let delivery = |it: Delivery| {
        let Delivery { shard, revision, kind, at_ms, status } = it;
        v1::WebhookDelivery { shard, revision, kind, at_ms, status }
    };
    v1::Webhook {
        webhook: raw(id),
        endpoint: Some(v1::WebhookEndpoint { edition, url, kinds, enabled, secrets }),
        late: owed.into_iter().map(late).collect(),
        taken_ms,
        deliveries: deliveries.into_iter().map(delivery).collect(),
    }
}
