//! The API servers' keys as the cluster has recorded them, and retiring those that no server has.

use std::collections::BTreeSet;

use rowlock_cluster_base::context::Context;
use rowlock_registry::{Kind, Record, Stored};
use serde::Serialize;

const ATTEMPTS_MAX: u32 = 10;

#[derive(Debug, Serialize)]
pub struct Keys {
    pub keys: Vec<Key>,
}

#[derive(Debug, Serialize)]
pub struct Key {
    pub kind: Kind,
    pub id: String,
    /// `signing`, `accepted`, `restored` or `missing`.
    pub state: &'static str,
}

impl Keys {
    fn of(record: &Record) -> Self {
        let mut keys = Vec::new();
        for kind in Kind::ALL {
            let lists =
                || record.setups.iter().filter(|it| !it.is_inherited).map(|it| it.keys_of(kind));
            let restored = || record.restored.iter().filter(|_| kind == Kind::Ticket);
            let all: BTreeSet<_> =
                lists().flatten().chain(restored()).chain(record.expected.get(&kind)).collect();
            for key in all {
                let state = if lists().any(|it| it.first() == Some(key)) {
                    "signing"
                } else if lists().any(|it| it.contains(key)) {
                    "accepted"
                } else if restored().any(|it| it == key) {
                    "restored"
                } else {
                    "missing"
                };
                keys.push(Key { kind, id: key.id(), state });
            }
        }
        Self { keys }
    }
}

pub async fn list(context: &Context) -> anyhow::Result<Keys> {
    Ok(Keys::of(&Stored::read(&context.connect().await?).await?.record))
}

/// Retires all of these keys or none, and returns those that are left.
pub async fn retire(context: &Context, ids: &[String], yes: bool) -> anyhow::Result<Keys> {
    let client = context.connect().await?;
    for attempt in 0..ATTEMPTS_MAX {
        let stored = Stored::read(&client).await?;
        let mut record = stored.record.clone();
        BTreeSet::from_iter(ids).into_iter().try_for_each(|id| record.retire(id))?;
        if attempt == 0 && record.restored != stored.record.restored {
            let warning = "ticket codes of a retired key are refused at the door: their holders must download them again";
            context.reporter.confirm(warning, "Retire the key?", yes)?;
        }
        if stored.replace(&client, &record).await? {
            return Ok(Keys::of(&record));
        }
    }
    anyhow::bail!("API servers kept changing the record of keys: run the same command again")
}
