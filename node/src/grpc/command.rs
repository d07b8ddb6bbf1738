//! Decodes and checks commands from wire messages: only checked ones may enter the log.

use rowlock_proto::v1::command::Kind;
use rowlock_proto::{ErrorCode, UserId, v1};
use rowlock_types::{Command, CommandKind, Refusal, SYSTEM, field, malformed};

/// Decodes the command of a call, or refuses it if it can never be valid.
pub(crate) fn decode(wire: v1::Command) -> Result<Command, Refusal> {
    let principal = field("principal", wire.principal)?;
    let by: Option<UserId> = field("by", wire.by)?;
    if by.is_some() && principal != SYSTEM {
        return Err(malformed("`by` requires the cluster's own principal"));
    }

    let key = field("key", wire.key)?;
    let kind = kind(wire.kind)?;
    kind.check()?;

    Ok(Command { principal, by, key, kind })
}

/// Decodes the kind of a command, unless clients may not send it.
pub fn kind(kind: Option<Kind>) -> Result<CommandKind, Refusal> {
    // A request step wraps another command, which must not be an internal one either.
    let inner = match &kind {
        Some(Kind::RequestStep(step)) => {
            step.command.as_ref().and_then(|command| command.kind.as_ref())
        }
        kind => kind.as_ref(),
    };
    if let Some(Kind::ExpireDue(_) | Kind::Checksum(_) | Kind::TendEvents(_)) = inner {
        let detail = "this command is internal: only a shard's leader may propose it".to_owned();
        return Err(Refusal { detail, ..Refusal::of(ErrorCode::NotAllowed) });
    }

    field("kind", kind)
}
