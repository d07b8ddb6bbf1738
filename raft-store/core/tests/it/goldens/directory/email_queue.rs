//! The queue of emails.

use rowlock_types::CommandKind;
use rowlock_types::email_queue::{EmailCommand, QueuedEmail};

use crate::fixture::World;
use crate::goldens::{Golden, check_read, check_written, numbered_changes, numbered_commands};

fn queue() -> CommandKind {
    let mut email = Box::<QueuedEmail>::default();
    (email.recipient, email.id, email.priority, email.token) = (1, 2, 3, 4);
    (email.queued_ms, email.due_ms, email.content) = (5, 6, vec![7, 8]);
    CommandKind::Email(EmailCommand::Queue { email, bytes_max: 1_000 })
}

fn world() -> World {
    let mut world = World::at_version(1);
    world.done(CommandKind::RaiseVersion { version: 3 });
    world.done(queue());
    world
}

#[test]
fn queued_emails_match_their_golden_bytes() {
    let (commands, changes) = (|| numbered_commands([queue()]), || numbered_changes([]));
    let golden =
        Golden { file: "v3-email-queue.txt", commands, changes, world, kinds: &[0, 35, 85] };
    check_written(&golden);
    check_read(&golden);
}
