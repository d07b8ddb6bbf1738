//! The names of visitors, as door staff see them.

use rowlock_client::Error;
use rowlock_client::types::UserId;

use crate::app::App;

/// Returns an empty name if the user does not exist.
pub(super) async fn read_name(app: &App, id: UserId) -> Result<(UserId, String), Error> {
    let person = match app.inventory.person(id).await {
        Err(Error::Refused(_)) => return Ok((id, String::new())),
        found => found?.value,
    };
    let user = &person.entry.user;
    Ok((id, display_name([&user.first_name, &user.last_name], person.address())))
}

/// Returns the full name, or else the local part of the email address. The list is copied to many
/// phones, so it omits complete addresses.
pub fn display_name(names: [&str; 2], email: &str) -> String {
    let names = names.into_iter().map(str::trim).filter(|name| !name.is_empty());
    let names: Vec<&str> = names.collect();
    if !names.is_empty() {
        return names.join(" ");
    }
    let local_part = email.rsplit_once('@');
    local_part.map(|(local_part, _)| format!("{local_part}@…")).unwrap_or_default()
}
