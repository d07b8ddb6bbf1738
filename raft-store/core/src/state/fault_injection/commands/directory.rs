//! Bugs in accounts, organisations, user lists and the feed's consumers.

use std::mem::take;

use rowlock_types::accounts::Purpose;
use rowlock_types::{
    AccountCommand, Command, CommandKind, ConsumerCommand, Listing, OrganisationCommand, SYSTEM,
    UserListCommand,
};

use super::{Call, Entry};
use crate::directory::accounts::Account;
use crate::directory::accounts::keys::Keys;
use crate::fault_injection::RuleBug;
use crate::record_key::RecordKey;

pub(super) const BUGS: &[Entry] = &[
    (RuleBug::SecretReuseIgnored, keep_session_after_secret_reuse),
    (RuleBug::SessionsOutlivePassword, keep_sessions_after_password_change),
    (RuleBug::ResetKeepsApiKeys, keep_api_keys_after_reset),
    (RuleBug::LinkUsedAgain, accept_used_link),
    (RuleBug::RevokedApiKeyReissued, drop_api_key_tombstones),
    (RuleBug::OrganisationOwnerUnchecked, let_anybody_manage),
    (RuleBug::KeysOutliveMembers, keep_api_keys_without_members),
    (RuleBug::StaleMembershipAccepted, accept_stale_membership),
    (RuleBug::StaleListingAccepted, accept_stale_listings),
    (RuleBug::DroppedListedAgain, relist_dropped_bookings),
    (RuleBug::LeaseTakenEarly, take_lease_early),
    (RuleBug::PositionMovesBack, move_position_back),
];

/// Returns the account that the command is about.
fn account_of_command<'a>(call: &'a mut Call<'_>) -> Option<&'a mut Account> {
    let CommandKind::Account(command) = &call.command.kind else { return None };
    call.state.directory.accounts.get_mut(&command.user())
}

fn only_on_set_password(call: &Call<'_>) -> Option<()> {
    matches!(call.command.kind, CommandKind::Account(AccountCommand::SetPassword { .. }))
        .then_some(())
}

fn keep_session_after_secret_reuse(call: &mut Call<'_>) -> Option<()> {
    let CommandKind::Account(AccountCommand::RotateSession { session, from, .. }) =
        call.command.kind
    else {
        return None;
    };
    let (now_ms, before) = (call.state.clock_ms(), account_of_command(call)?.clone());
    before.sessions.get(&session).filter(|it| it.secret != from && it.until_ms > now_ms)?;
    call.run()?;
    *account_of_command(call)? = before;
    Some(())
}

fn keep_sessions_after_password_change(call: &mut Call<'_>) -> Option<()> {
    only_on_set_password(call)?;
    let sessions = account_of_command(call)?.sessions.clone();
    call.run()?;
    account_of_command(call)?.sessions = sessions;
    Some(())
}

fn keep_api_keys_after_reset(call: &mut Call<'_>) -> Option<()> {
    only_on_set_password(call)?;
    let api_keys = account_of_command(call)?.api_keys.clone();
    call.run()?;
    account_of_command(call)?.api_keys = api_keys;
    Some(())
}

fn accept_used_link(call: &mut Call<'_>) -> Option<()> {
    let CommandKind::Account(AccountCommand::SetPassword { user, password_hash, .. }) =
        &call.command.kind
    else {
        return None;
    };
    // A request with the current password is a retry, and is answered as one.
    call.state.user(*user).filter(|user| user.password_hash != *password_hash)?;
    let was_used = take(&mut account_of_command(call)?.links.get_mut(&Purpose::Reset)?.used);
    call.run();
    account_of_command(call)?.links.get_mut(&Purpose::Reset)?.used |= was_used;
    Some(())
}

fn drop_api_key_tombstones(call: &mut Call<'_>) -> Option<()> {
    call.run()?;
    let drop_tombstones = |keys: &mut Keys| keys.retain(|_, key| !key.is_tombstone());
    if let Some(account) = account_of_command(call) {
        drop_tombstones(&mut account.api_keys);
    }
    let organisations = call.state.directory.organisations.values_mut();
    organisations.for_each(|it| drop_tombstones(&mut it.api_keys));
    Some(())
}

fn let_anybody_manage(call: &mut Call<'_>) -> Option<()> {
    let CommandKind::Organisation(
        OrganisationCommand::Rename { .. }
        | OrganisationCommand::SetLegal { .. }
        | OrganisationCommand::SetLanguage { .. }
        | OrganisationCommand::Invite { .. }
        | OrganisationCommand::Withdraw { .. }
        | OrganisationCommand::SetRole { .. }
        | OrganisationCommand::SetApiKey { .. }
        | OrganisationCommand::SetWebhook { .. },
    ) = call.command.kind
    else {
        return None;
    };
    call.run_instead(&Command { principal: SYSTEM, ..call.command.clone() })
}

fn keep_api_keys_without_members(call: &mut Call<'_>) -> Option<()> {
    let CommandKind::Organisation(OrganisationCommand::Remove { organisation, .. }) =
        call.command.kind
    else {
        return None;
    };
    let before = call.state.directory.organisations.get(&organisation)?.clone();
    call.run()?;
    let after = call.state.directory.organisations.get_mut(&organisation)?;
    (after.api_keys, after.webhooks) = (before.api_keys, before.webhooks);
    Some(())
}

fn accept_stale_membership(call: &mut Call<'_>) -> Option<()> {
    let CommandKind::Organisation(OrganisationCommand::Note(note)) = &call.command.kind else {
        return None;
    };
    if call.command.principal == SYSTEM && note.revision > 0 {
        *call.state.directory.memberships.get_mut(&note.user)?.get_mut(&note.organisation)? = 0;
    }
    Some(())
}

fn accept_stale_listings(call: &mut Call<'_>) -> Option<()> {
    let CommandKind::UserList(UserListCommand::Apply { source, listings }) = &call.command.kind
    else {
        return None;
    };
    for listing in listings.iter().filter(|it| it.revision > 0 && call.command.principal == SYSTEM)
    {
        let list = call.state.directory.user_lists.get_mut(&listing.user);
        let row = list.and_then(|list| list.rows.get_mut(&listing.booking));
        if let Some(row) = row.filter(|row| row.source == *source) {
            row.revision = 0;
        }
    }
    Some(())
}

fn relist_dropped_bookings(call: &mut Call<'_>) -> Option<()> {
    let CommandKind::UserList(UserListCommand::Apply { listings, .. }) = &call.command.kind else {
        return None;
    };
    let lists = &mut call.state.directory.user_lists;
    let hide = |it: &Listing| Some((it.user, lists.get_mut(&it.user)?.dropped.take()));
    let hidden: Vec<_> = listings.iter().filter_map(hide).collect();
    call.run();
    for (user, dropped) in hidden {
        let list = call.state.directory.user_lists.get_mut(&user)?;
        list.dropped = list.dropped.max(dropped);
    }
    Some(())
}

fn take_lease_early(call: &mut Call<'_>) -> Option<()> {
    let CommandKind::Consumer(ConsumerCommand::Lease { .. }) = call.command.kind else {
        return None;
    };
    let bound_ms = take(&mut call.state.outbox.clock.config.clock_bound_ms);
    call.run();
    call.state.outbox.clock.config.clock_bound_ms = bound_ms;
    Some(())
}

fn move_position_back(call: &mut Call<'_>) -> Option<()> {
    let CommandKind::Consumer(ConsumerCommand::Acknowledge { name, revision, .. }) =
        &call.command.kind
    else {
        return None;
    };
    call.run()?;
    call.state.consumers.by_name.get_mut(name)?.position = *revision;
    call.state.outbox.touch(RecordKey::Consumers);
    Some(())
}
