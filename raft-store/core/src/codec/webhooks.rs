//! Encoding of webhooks: endpoints, reports on deliveries, and records.

use std::collections::BTreeMap;

use bincode::{Decode, Encode};
use rowlock_types::webhooks::{Delivery, Endpoint, Late, Progress, Report, Webhook};

use crate::directory::organisations::webhooks::Webhooks;

#[derive(Encode, Decode)]
pub(super) struct EndpointV1 {
    edition: u32,
    url: String,
    kinds: Vec<String>,
    enabled: bool,
    secrets: Vec<([u8; 16], u64)>,
}

impl From<&Endpoint> for EndpointV1 {
    fn from(endpoint: &Endpoint) -> Self {
        let Endpoint { edition, url, kinds, enabled, secrets } = endpoint.clone();
        let secret = |(number, until_ms): (u128, u64)| (number.to_be_bytes(), until_ms);
        let secrets = secrets.into_iter().map(secret).collect();
        Self { edition, url, kinds, enabled, secrets }
    }
}

impl From<EndpointV1> for Endpoint {
    fn from(stored: EndpointV1) -> Self {
        let EndpointV1 { edition, url, kinds, enabled, secrets } = stored;
        let secret = |(number, until_ms)| (u128::from_be_bytes(number), until_ms);
        let secrets = secrets.into_iter().map(secret).collect();
        Self { edition, url, kinds, enabled, secrets }
    }
}

#[derive(Encode, Decode)]
pub(super) struct DeliveryV1 {
    shard: u32,
    revision: u64,
    kind: String,
    at_ms: u64,
    status: u32,
}

impl From<&Delivery> for DeliveryV1 {
    fn from(delivery: &Delivery) -> Self {
        let Delivery { shard, revision, kind, at_ms, status } = delivery.clone();
        Self { shard, revision, kind, at_ms, status }
    }
}

impl From<DeliveryV1> for Delivery {
    fn from(stored: DeliveryV1) -> Self {
        let DeliveryV1 { shard, revision, kind, at_ms, status } = stored;
        Self { shard, revision, kind, at_ms, status }
    }
}

/// The order of the variants is the format.
#[derive(Encode, Decode)]
enum ProgressV1 {
    Taken,
    Missed(u64, u64),
    CaughtUp(u64),
}

#[derive(Encode, Decode)]
pub(super) struct ReportV1 {
    shard: u32,
    progress: ProgressV1,
    deliveries: Vec<DeliveryV1>,
}

impl From<&Report> for ReportV1 {
    fn from(report: &Report) -> Self {
        let progress = match report.progress {
            Progress::Taken => ProgressV1::Taken,
            Progress::Missed { after, until } => ProgressV1::Missed(after, until),
            Progress::CaughtUp { to } => ProgressV1::CaughtUp(to),
        };
        let deliveries = report.deliveries.iter().map(Into::into).collect();
        Self { shard: report.shard, progress, deliveries }
    }
}

impl From<ReportV1> for Report {
    fn from(stored: ReportV1) -> Self {
        let progress = match stored.progress {
            ProgressV1::Taken => Progress::Taken,
            ProgressV1::Missed(after, until) => Progress::Missed { after, until },
            ProgressV1::CaughtUp(to) => Progress::CaughtUp { to },
        };
        let deliveries = stored.deliveries.into_iter().map(Into::into).collect();
        Self { shard: stored.shard, progress, deliveries }
    }
}

#[derive(Encode, Decode)]
struct LateV1 {
    after: u64,
    until: u64,
    since_ms: u64,
    tried_ms: u64,
    tries: u32,
}

/// A webhook, appended to the organisation in records of version 2.
#[derive(Encode, Decode)]
pub(super) struct WebhookV2 {
    number: [u8; 16],
    endpoint: EndpointV1,
    late: Vec<(u32, LateV1)>,
    taken_ms: u64,
    deliveries: Vec<DeliveryV1>,
}

pub(super) fn store_webhooks(webhooks: &Webhooks) -> Vec<WebhookV2> {
    let late = |(&shard, it): (&u32, &Late)| {
        let Late { after, until, since_ms, tried_ms, tries } = *it;
        (shard, LateV1 { after, until, since_ms, tried_ms, tries })
    };
    let stored = |(number, it): (&u128, &Webhook)| WebhookV2 {
        number: number.to_be_bytes(),
        endpoint: (&it.endpoint).into(),
        late: it.late.iter().map(late).collect(),
        taken_ms: it.taken_ms,
        deliveries: it.deliveries.iter().map(Into::into).collect(),
    };
    webhooks.iter().map(stored).collect()
}

pub(super) fn read_webhooks(stored: Vec<WebhookV2>) -> Webhooks {
    let late = |(shard, it): (u32, LateV1)| {
        let LateV1 { after, until, since_ms, tried_ms, tries } = it;
        (shard, Late { after, until, since_ms, tried_ms, tries })
    };
    let read = |it: WebhookV2| {
        let webhook = Webhook {
            endpoint: it.endpoint.into(),
            late: it.late.into_iter().map(late).collect::<BTreeMap<_, _>>(),
            taken_ms: it.taken_ms,
            deliveries: it.deliveries.into_iter().map(Into::into).collect(),
        };
        (u128::from_be_bytes(it.number), webhook)
    };
    stored.into_iter().map(read).collect()
}
