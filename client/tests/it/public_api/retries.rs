//! Retries across calls, permanent errors, and the calls of shops with their own customers and provider.

use rowlock_client::{ConnectError, UnavailableCode, retry};

use super::*;

implements! {
    retry::Retry: [Plain, Clone, Default];
    ConnectError: [std::error::Error, Send, Sync, From<tls::Error>];
}

const _: UnavailableCode = UnavailableCode::Denied;
const _: [fn(String) -> ConnectError; 3] =
    [ConnectError::Endpoint, ConnectError::Tls, ConnectError::Unreachable];
const _: fn(tls::Error) -> ConnectError = ConnectError::Files;
const _: fn(tls::Role) -> ConnectError = ConnectError::Role;

constants! {
    types::EXTERNAL_INTENT_PREFIX: &str;
}

functions! { retry::Retry:
    const new() -> retry::Retry;
    const in_doubt() -> retry::Retry;
    const is_in_doubt(it: &retry::Retry) -> bool;
    async run[T: Send, F: Future<Output = Result<T, Error>> + Send](
        it: &mut retry::Retry, limit: Duration, command: impl FnMut() -> F + Send,
    ) -> Result<T, Error>;
}

functions! { Error:
    fn is_permanent(it: &Error) -> bool;
}

functions! { subject:
    fn customer_id(shop: &str, customer: &str) -> UserId;
}

functions! { Client:
    async connect_checked(config: Config, tls: Option<tls::Tls>) -> Result<Client, ConnectError>;
    async try_consume[H: consume::Handle](
        it: &Client, shard: ShardId, consumer: &consume::Consumer, handler: &mut H,
        stop: impl Future<Output = ()> + Send,
    ) -> Result<(), Error>;
    async report_unresolved_payment(
        it: &Client, id: BookingId, attempt: u32, by: UserId, key: RequestKey,
    ) -> Answer<()>;
}

implements! {
    UnavailableCode: [Data, Copy];
}

const _: [UnavailableCode; 3] =
    [UnavailableCode::Overloaded, UnavailableCode::DiskLow, UnavailableCode::Sealed];

functions! { Error:
    fn unavailable_code(it: &Error) -> Option<UnavailableCode>;
}
