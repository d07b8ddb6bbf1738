//! An event with a waiting room: a draw, and a line behind it.

use std::time::Duration;

use rand::RngExt as _;
use rowlock_client::Error;
use rowlock_client::queue::{Admission, QueueRules, QueueStanding};
use rowlock_jepsen_workload::crowd::hall;
use rowlock_proto::{EventId, UserId};
use sha2::{Digest as _, Sha256};

use super::people::{People, PeopleExt as _, Visitor, VisitorExt as _};
use crate::ledger::Rules;

const VISITORS: usize = 10;
/// Times from the opening until entries are taken, until new ones are no longer drawn, and until the draw is made.
const ENTER: Duration = Duration::from_millis(1_500);
const DRAW: Duration = Duration::from_secs(5);
const REVEAL: Duration = Duration::from_secs(10);
const ADMISSION: Admission =
    Admission { rate_per_minute: 60, shopping_max: 4, pass_ms: 10_000, paused: false };
const SALT: u64 = 0x726f_6f6d_0000;

/// Opens the event and its waiting room.
pub(super) async fn open(people: &mut People) -> Result<(EventId, Rules), Error> {
    let event = people.publish(&hall(3, 20, 0), SALT).await?;
    let mut organiser = people.visitor(event, VISITORS);
    let secret: [u8; 32] = organiser.random.random();
    while let Err(error) = guard(&mut organiser, secret).await {
        if organiser.is_over() {
            return Err(error);
        }
        organiser.rest(50..100).await;
    }
    people.callers.spawn(draw(organiser, secret));
    people.invite(event, VISITORS, 20..800, |visitor, _| Box::pin(visit(visitor)));
    Ok((event, Rules::default()))
}

/// Opens the waiting room, unless it is open: an earlier try may have had no answer.
async fn guard(organiser: &mut Visitor, secret: [u8; 32]) -> Result<(), Error> {
    let (event, key) = (organiser.event(), organiser.key());
    if organiser.client.queue(event).await.is_ok() {
        return Ok(());
    }
    let now_ms = organiser.client.event(event).await?.at.log_time_ms;
    let ms = |after: Duration| now_ms + u64::try_from(after.as_millis()).unwrap_or(0);
    let rules = QueueRules {
        draw_opens_ms: ms(ENTER),
        opens_ms: ms(DRAW),
        reveal_by_ms: ms(REVEAL),
        commitment: Sha256::digest(secret).into(),
        public_source: "the first number after the draw".to_owned(),
        token_ms: 60_000,
        admission: ADMISSION,
    };
    organiser.client.open_queue(event, rules, UserId(1), key).await?;
    Ok(())
}

/// Fixes the public value and reveals the secret, as soon as each is allowed.
async fn draw(mut organiser: Visitor, secret: [u8; 32]) {
    tokio::time::sleep(DRAW).await;
    let (event, fix, reveal) = (organiser.event(), organiser.key(), organiser.key());
    let value = organiser.random.random::<[u8; 8]>();
    while organiser.client.fix_public_value(event, &value, UserId(1), fix).await.is_err() {
        if organiser.is_over() {
            return;
        }
        organiser.rest(100..300).await;
    }
    while let Err(error) = organiser.client.reveal_secret(event, secret, UserId(1), reveal).await {
        // Too late: the draw was made without it.
        if matches!(error, Error::Refused(_)) || organiser.is_over() {
            return;
        }
        organiser.rest(100..300).await;
    }
}

async fn visit(visitor: &mut Visitor) {
    let user = UserId(visitor.random.random());
    let (event, key) = (visitor.event(), visitor.key());
    if visitor.random.random_bool(0.1) {
        // Tries to hold without a place in the line: the ledger knows who was admitted.
        return drop(visitor.hold(user, 1).await);
    }
    let Ok(entered) = visitor.ask("enter", user, visitor.client.join_queue(event, user, key)).await
    else {
        return;
    };
    let (entry, mut position) = (entered.entry, u32::MAX);
    while !visitor.is_over() {
        visitor.rest(100..600).await;
        if visitor.random.random_bool(0.03) {
            let key = visitor.key();
            return drop(
                visitor.ask("leave", user, visitor.client.leave_queue(event, user, key)).await,
            );
        }
        // Some enter again, and keep the same place.
        let again = visitor.random.random_bool(0.1);
        let key = visitor.key();
        let seen = match again {
            true => visitor.ask("enter", user, visitor.client.join_queue(event, user, key)).await,
            false => {
                visitor.ask("poll", user, visitor.client.queue_place(event, user, false)).await
            }
        };
        let Ok(seen) = seen else { continue };
        match seen.standing {
            QueueStanding::InDraw | QueueStanding::Waiting | QueueStanding::Admitted
                if seen.entry != entry =>
            {
                // A user who was admitted and came too late gets a new entry when entering again.
                if !again {
                    visitor.tell(format!("P8: entry {entry} of {user} is lost: {seen:?}"));
                }
                return;
            }
            QueueStanding::InDraw => {}
            QueueStanding::Waiting if seen.position > position => {
                return visitor.tell(format!("P8: entry {entry} moved back in line: {seen:?}"));
            }
            QueueStanding::Waiting => position = seen.position,
            QueueStanding::Admitted => return shop(visitor, user).await,
            QueueStanding::Over | QueueStanding::Left => return,
        }
    }
}

async fn shop(visitor: &mut Visitor, user: UserId) {
    if let Ok(held) = visitor.hold(user, 1).await {
        visitor.rest(100..1_000).await;
        if visitor.random.random_bool(0.5) && visitor.pay(&held).await {
            return;
        }
        visitor.keep(&held).await;
    }
    let (event, key) = (visitor.event(), visitor.key());
    drop(visitor.ask("leave", user, visitor.client.leave_queue(event, user, key)).await);
}
