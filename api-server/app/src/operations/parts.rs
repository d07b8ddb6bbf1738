//! Stores a list that is too long for a goal beside its operation, which is called the owner.
//!
//! Each part of the list is the goal of an operation that only waits. The request stores the owner, then the parts, and
//! then *accepts* the list with a write of the owner's state. An owner that a runner finds in its default state must
//! store that it gives up. Both writes name the same token, so only one of them succeeds.
//!
//! The code handles these failures:
//! - The server dies before it has accepted the list: the owner gives up, and deletes the parts that were stored.
//! - That server was only paused, and stores further parts: they end by themselves, since their owner has ended.
//! - The request is repeated meanwhile: it waits for the decision, and stores the list anew if the owner has given up.
//! - Many lists arrive at once: further ones are refused while the table still has room for other operations.

use api_base::problem::Problem;
use api_base::time;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::CLUSTER;
use rowlock_client::operations::{
    Lease, Operation, OperationFilter, OperationId, Standing, draft, is_fenced,
};
use rowlock_proto::{ErrorCode, RequestKey};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::drive::drive;
use super::goal::{Goal, Next, Origin, Run, Subject, decode, encode};
use super::{begin, busy, draft_of, is_available, not_finalised, until_left};
use crate::app::App;
use crate::request::Request;

const PART_BYTES_MAX: usize = 512 << 10;
/// Limit of the parts in one shard. They take up to 20 of the 32 MiB that it has for open operations.
const OPEN_PARTS_MAX: usize = 40;
/// Time after which a part looks again whether its owner is open.
const OWNER_CHECK_MS: u64 = 600_000;
/// A repeat may have to see the end of one earlier attempt before it begins.
const START_TRIES: usize = 2;

/// The members of a part's goal that name its owner.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
pub(crate) struct Part {
    owner: u128,
    /// It tells the owner from a later attempt of the same request.
    nonce: u128,
}

/// The whole goal of a part.
#[derive(Deserialize, Serialize)]
struct StoredPart<Items> {
    owner: u128,
    nonce: u128,
    items: Items,
}

/// Returns the number of items at the start of a list that fit into `bytes_max` as JSON.
pub(crate) fn count_within<T: Serialize>(items: &[T], bytes_max: usize) -> usize {
    let mut bytes = 0;
    let fits = |item: &&T| {
        bytes += encode(item).len() + 1;
        bytes <= bytes_max
    };
    items.iter().take_while(fits).count()
}

/// Divides a list into the parts that [`start`] takes.
pub(crate) fn split<T: Serialize>(mut items: &[T]) -> Result<Vec<&[T]>, Problem> {
    let mut parts = Vec::new();
    while !items.is_empty() {
        let count = count_within(items, PART_BYTES_MAX);
        if count == 0 || parts.len() == OPEN_PARTS_MAX {
            let detail = "this list, or one of its items, is too large to be stored";
            return Err(Problem::new(ErrorCode::TooLarge, detail));
        }

        let part;
        (part, items) = items.split_at(count);
        parts.push(part);
    }
    Ok(parts)
}

/// Returns the key of a part. `owner` is the request that all runners of its owner share.
fn key_of(owner: &Request, number: usize) -> RequestKey {
    owner.for_part(format!("part {number}")).key()
}

/// True once all parts of an owner are stored. It then runs to its end.
pub(crate) const fn is_accepted(owner: &Operation) -> bool {
    owner.standing.total > 0
}

/// Stores an operation with a list that is not empty, and runs it in the background from the state `accepted`. Its steps
/// must report the list's length as their total from then on, and 0 if they give up.
pub(crate) async fn start<G: Goal, T: Serialize + Sync>(
    app: &App,
    origin: Origin,
    (goal, accepted): (G, G::State),
    parts: &[&[T]],
) -> Result<OperationId, Problem> {
    let (subject, accepted) = (goal.subject(), encode(&accepted));
    let id = subject.operation_of(origin.key);
    if !is_available(app, subject.slot).await? {
        return Err(not_finalised());
    }

    for _ in 0..START_TRIES {
        if let Some((mut lease, claim)) = begin(app, draft_of(origin, &goal)?).await? {
            let owner = Part { owner: id.0, nonce: lease.operation().nonce };
            lease.keep_during(Box::pin(store(app, subject, owner, parts))).await?;

            let length: usize = parts.iter().map(|part| part.len()).sum();
            let saved = lease.save(accepted, 0, u32::try_from(length).unwrap_or(u32::MAX)).await;
            saved.map_err(|error| if is_fenced(&error) { busy() } else { error.into() })?;

            app.spawn(move |app| async move {
                drive(&app, &mut lease, false).await;
                drop(claim);
            });
            return Ok(id);
        }

        if app.inventory.operation(id).await?.value.as_ref().is_some_and(is_accepted) {
            return Ok(id);
        }
        Box::pin(until_left(app, id)).await?;
    }
    Err(busy())
}

async fn store<T: Serialize + Sync>(
    app: &App,
    subject: Subject,
    Part { owner, nonce }: Part,
    parts: &[&[T]],
) -> Result<(), Problem> {
    let client = app.for_attempt(None).inventory;
    let open =
        client.operations(client.shard_of(subject.slot), &OperationFilter::default()).await?;
    let stored_count = open.iter().filter(|operation| operation.kind == Part::KIND).count();
    if stored_count + parts.len() > OPEN_PARTS_MAX {
        let detail = "other long lists are in progress; try again in a few minutes";
        return Err(Problem::new(ErrorCode::Overloaded, detail));
    }

    let request = Request::of_operation(nonce);
    for (number, &items) in parts.iter().enumerate() {
        let (key, goal) = (key_of(&request, number), encode(&StoredPart { owner, nonce, items }));
        let begun_ms = time::now_ms();
        let due_ms = begun_ms + OWNER_CHECK_MS;

        let part = Operation {
            is_exclusive: false,
            begun_ms,
            standing: Standing { due_ms, progressed_ms: due_ms, ..Standing::default() },
            ..draft((subject.slot, subject.id), key, CLUSTER, Part::KIND, goal)
        };
        client.begin_operation(&part).await?;
    }
    Ok(())
}

/// Returns the list of an accepted operation.
pub(crate) async fn read<T: DeserializeOwned + Send>(
    run: &Run,
    subject: Subject,
    part_count: usize,
) -> Result<Vec<T>, Problem> {
    let mut list = Vec::new();
    for number in 0..part_count {
        let id = subject.operation_of(key_of(&run.request, number));
        let part = run.app.inventory.operation(id).await?.value.filter(Operation::is_open);

        // Only a runner that has lost its lease can find that the owner has deleted its parts.
        let part = part.ok_or_else(busy)?;
        list.extend(decode::<StoredPart<Vec<T>>>(&part.goal)?.items);
    }
    Ok(list)
}

/// Deletes the list of an operation. Its stored state must show that no further step reads the list.
pub(crate) async fn delete(run: &Run, subject: Subject, part_count: usize) -> Result<(), Problem> {
    let app = &run.app;
    for number in 0..part_count {
        let id = subject.operation_of(key_of(&run.request, number));
        let Some(part) = app.inventory.operation(id).await?.value.filter(Operation::is_open) else {
            continue;
        };

        let ended = match Lease::take(&app.inventory, part, app.operation_runner.now()).await {
            Ok(mut lease) => lease.finish(Vec::new()).await,
            Err(error) => Err(error),
        };
        // A part that another runner has taken ends by itself.
        ended.or_else(|error| if is_fenced(&error) { Ok(()) } else { Err(error) })?;
    }
    Ok(())
}

impl Goal for Part {
    const KIND: &'static str = "operation-part";
    type State = ();
    type Outcome = ();

    fn subject(&self) -> Subject {
        Subject::new(OperationId(self.owner).slot(), self.owner)
    }

    fn answers_repeats(&self) -> bool {
        false
    }

    fn advance<'a>(
        &'a self,
        (): &'a mut (),
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<()>, Problem>> {
        let step = async move {
            let owner = run.app.inventory.operation(OperationId(self.owner)).await?.value;
            if owner.is_some_and(|owner| owner.is_open() && owner.nonce == self.nonce) {
                return Ok(Next::WaitUntil { due_ms: time::now_ms() + OWNER_CHECK_MS });
            }
            Ok(Next::Finished(()))
        };
        step.boxed()
    }
}
