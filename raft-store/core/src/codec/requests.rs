//! Record of the latest requests of organisers about an event.

use bincode::{Decode, Encode};
use rowlock_proto::ids::{RequestKey, UserId};

use super::text::RefusalV1;
use super::{Error, decode, encode};
use crate::events::requests::{Answered, Requests};

#[derive(Encode, Decode)]
struct AnsweredV1 {
    user: [u8; 16],
    key: [u8; 16],
    fingerprint: u64,
    index: u64,
    at_ms: u64,
    refusal: Option<RefusalV1>,
}

/// The oldest first.
#[derive(Debug)]
pub struct RequestsRecord;

impl RequestsRecord {
    /// `None`: there is nothing to keep.
    pub fn encode(requests: &Requests) -> Option<Vec<u8>> {
        let answered = |it: &Answered| AnsweredV1 {
            user: it.user.to_bytes(),
            key: it.key.to_bytes(),
            fingerprint: it.fingerprint,
            index: it.index,
            at_ms: it.at_ms,
            refusal: it.refusal.as_deref().map(RefusalV1::from),
        };
        let stored: Vec<AnsweredV1> = requests.iter().map(answered).collect();
        (!stored.is_empty()).then(|| encode(&stored, stored.len() * 64 + 8))
    }

    pub fn decode(bytes: &[u8]) -> Result<Requests, Error> {
        let answered = |it: AnsweredV1| {
            let refusal = it.refusal.map(|refusal| refusal.try_into().map(Box::new)).transpose()?;
            Ok(Answered {
                user: UserId::from_bytes(it.user),
                key: RequestKey::from_bytes(it.key),
                fingerprint: it.fingerprint,
                index: it.index,
                at_ms: it.at_ms,
                refusal,
            })
        };
        decode::<Vec<AnsweredV1>>(bytes)?.into_iter().map(answered).collect()
    }
}
