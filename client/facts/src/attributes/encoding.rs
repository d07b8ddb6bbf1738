//! Conversions between values and their stored texts. These texts are a stored format, so they never change.

use std::fmt::Display;
use std::str::FromStr;

use hex::FromHex;
use rowlock_client::shared_attributes;
use rowlock_proto::{RequestKey, SeatMapHash};
use serde_json::{Map, Value, json};

use super::values::{
    Concession, DatesChange, Followed, HallChange, Identity, NameClaim, RefundRefusal, RefusalKind,
    RunChange, ShardBacklog, UnresolvedPayment,
};

#[derive(Clone, Debug)]
pub(super) struct Encoding<V> {
    pub(super) encode: fn(&V) -> String,
    /// Returns `None` for an unreadable text.
    pub(super) decode: fn(&str) -> Option<V>,
}

/// Texts as they are, numbers in decimal, and ids as the API shows them.
pub(super) const fn plain<V: Display + FromStr>() -> Encoding<V> {
    Encoding { encode: V::to_string, decode: |text| text.parse().ok() }
}

/// Plain items with spaces between them. One unreadable item spoils the list, since the others would change position.
pub(super) const fn list<V: Display + FromStr>() -> Encoding<Vec<V>> {
    Encoding {
        encode: |items| join(items.iter().map(V::to_string)),
        decode: |text| text.split_whitespace().map(|item| item.parse().ok()).collect(),
    }
}

fn join(items: impl Iterator<Item = String>) -> String {
    Vec::from_iter(items).join(" ")
}

// Any stored text sets these two flags.
pub(super) const TRUE: Encoding<()> =
    Encoding { encode: |()| shared_attributes::TRUE.to_owned(), decode: |_| Some(()) };
pub(super) const ONE: Encoding<()> = Encoding { encode: |()| "1".to_owned(), decode: |_| Some(()) };

pub(super) const OFF: Encoding<()> =
    Encoding { encode: |()| "off".to_owned(), decode: |text| (text == "off").then_some(()) };

fn parse_hex(text: &str) -> Option<u128> {
    u128::from_str_radix(text, 16).ok()
}

pub(super) const HEX: Encoding<u128> =
    Encoding { encode: |number| format!("{number:x}"), decode: parse_hex };

pub(super) const PADDED_HEX: Encoding<u128> =
    Encoding { encode: |number| format!("{number:032x}"), decode: parse_hex };

pub(super) const HEX_LIST: Encoding<Vec<u128>> = Encoding {
    encode: |numbers| join(numbers.iter().map(HEX.encode)),
    decode: |text| text.split_whitespace().map(parse_hex).collect(),
};

pub(super) const WEBHOOK_PREFIX: &str = "webhook-concurrency.";
pub(super) const WEBHOOK_ID: Encoding<u128> = Encoding {
    encode: |id| format!("{WEBHOOK_PREFIX}{id:032x}"),
    decode: |name| parse_hex(name.strip_prefix(WEBHOOK_PREFIX)?),
};

pub(super) const PAUSE_PREFIX: &str = "webhook-paused-until.";
pub(super) const PAUSED_WEBHOOK_ID: Encoding<u128> = Encoding {
    encode: |id| format!("{PAUSE_PREFIX}{id:032x}"),
    decode: |name| parse_hex(name.strip_prefix(PAUSE_PREFIX)?),
};

pub(super) const RGB: Encoding<[u8; 3]> = Encoding {
    encode: |rgb| format!("#{}", hex::encode(rgb)),
    decode: |text| FromHex::from_hex(text.strip_prefix('#')?).ok(),
};

pub(super) const MAP_HASH: Encoding<SeatMapHash> = Encoding {
    encode: SeatMapHash::to_string,
    decode: |text| FromHex::from_hex(text).ok().map(SeatMapHash),
};

pub(super) const HALL_CHANGE: Encoding<HallChange> = Encoding {
    encode: |change| {
        let maps = [&change.before, &change.after].into_iter();
        format!("{} {} {}", change.at_ms, change.request.0, join(maps.map(MAP_HASH.encode)))
    },
    decode: |text| {
        let mut words = text.split(' ');
        Some(HallChange {
            at_ms: words.next()?.parse().ok()?,
            request: RequestKey(words.next()?.parse().ok()?),
            before: (MAP_HASH.decode)(words.next()?)?,
            after: (MAP_HASH.decode)(words.next()?)?,
        })
    },
};

pub(super) const FOLLOWED: Encoding<Followed> = Encoding {
    encode: |followed| {
        let maps = std::iter::once(&followed.map).chain(&followed.last);
        format!("{} {}", followed.count, join(maps.map(MAP_HASH.encode)))
    },
    decode: |text| {
        let (count, maps) = text.split_once(' ')?;
        let maps: Vec<_> = maps.split(' ').map(MAP_HASH.decode).collect::<Option<_>>()?;
        Some(Followed {
            count: count.parse().ok()?,
            map: *maps.first()?,
            last: maps.get(1).copied(),
        })
    },
};

pub(super) const JSON_OBJECT: Encoding<Map<String, Value>> =
    Encoding { encode: |object| json!(object).to_string(), decode: |text| text.parse().ok() };

pub(super) const CONCESSIONS_JSON: Encoding<Vec<Concession>> = Encoding {
    encode: |concessions| json!(concessions).to_string(),
    decode: |text| serde_json::from_str(text).ok(),
};

pub(super) const DATES_CHANGE_JSON: Encoding<DatesChange> = Encoding {
    // A JSON value can't hold the ids, but its text can.
    encode: |change| serde_json::to_string(change).unwrap_or_default(),
    decode: |text| serde_json::from_str(text).ok(),
};

pub(super) const RUN_CHANGE: Encoding<RunChange> = Encoding {
    encode: |change| format!("{} {} {}", change.begun_ms, change.source, change.next),
    decode: |text| {
        let mut words = text.split(' ');
        Some(RunChange {
            begun_ms: words.next()?.parse().ok()?,
            source: words.next()?.parse().ok()?,
            next: words.next()?.parse().ok()?,
        })
    },
};

pub(super) const TEXTS_JSON: Encoding<Vec<String>> = Encoding {
    encode: |texts| json!(texts).to_string(),
    decode: |text| serde_json::from_str(text).ok(),
};

pub(super) const NAME_CLAIM: Encoding<NameClaim> = Encoding {
    encode: |claim| format!("{} {}", claim.organisation, claim.since_ms),
    decode: |text| {
        let (organisation, since_ms) = text.split_once(' ')?;
        Some(NameClaim {
            organisation: organisation.parse().ok()?,
            since_ms: since_ms.parse().ok()?,
        })
    },
};

pub(super) const REFUSAL_PREFIX: &str = "refusal.";
pub(super) const REFUND_NUMBER: Encoding<u32> = Encoding {
    encode: |number| format!("{REFUSAL_PREFIX}{number}"),
    decode: |name| name.strip_prefix(REFUSAL_PREFIX)?.parse().ok(),
};

pub(super) const REFUND_REFUSAL: Encoding<RefundRefusal> = Encoding {
    encode: |refusal| {
        let kind = match refusal.kind {
            RefusalKind::Temporary => "temporary",
            RefusalKind::Final => "final",
            RefusalKind::Returned => "returned",
        };
        format!("{} {kind} {}", refusal.at_ms, refusal.reason)
    },
    decode: |text| {
        let (at_ms, rest) = text.split_once(' ')?;
        let (kind, reason) = rest.split_once(' ')?;
        let kind = match kind {
            "temporary" => RefusalKind::Temporary,
            "final" => RefusalKind::Final,
            "returned" => RefusalKind::Returned,
            _ => return None,
        };
        Some(RefundRefusal { at_ms: at_ms.parse().ok()?, kind, reason: reason.to_owned() })
    },
};

pub(super) const SHARD_BACKLOG: Encoding<ShardBacklog> = Encoding {
    encode: |backlog| {
        let counts = format!("{} {}", backlog.refunds_owed, backlog.payments_unresolved);
        match backlog.oldest_unresolved {
            Some(UnresolvedPayment { booking, attempt, noticed_ms }) => {
                format!("{counts} {booking} {attempt} {noticed_ms}")
            }
            None => counts,
        }
    },
    decode: |text| {
        let mut words = text.split(' ');
        let refunds_owed = words.next()?.parse().ok()?;
        let payments_unresolved = words.next()?.parse().ok()?;
        let oldest_unresolved = match words.next() {
            Some(booking) => Some(UnresolvedPayment {
                booking: booking.parse().ok()?,
                attempt: words.next()?.parse().ok()?,
                noticed_ms: words.next()?.parse().ok()?,
            }),
            None => None,
        };
        Some(ShardBacklog { refunds_owed, payments_unresolved, oldest_unresolved })
    },
};

pub(super) const IDENTITY_JSON: Encoding<Identity> = Encoding {
    encode: |identity| json!(identity).to_string(),
    decode: |text| match text {
        // A stored value may be only this mark.
        "1" => Some(Identity::default()),
        _ => serde_json::from_str(text).ok(),
    },
};
