//! The author of an invitation, an API key or a webhook.

use api_app::organisations::authors::Author;
use api_app::organisations::role_name;
use serde::Serialize;
use utoipa::ToSchema;

use crate::schema::values;

/// The user who created it. Only in an organisation's lists, and missing if no author was stored.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = Author)]
pub(crate) struct AuthorView {
    user_id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    email: Option<String>,
    /// Their present role. Missing if they are no member: review whether they should still have this access.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<values::MemberRole>)]
    role: Option<&'static str>,
}

impl AuthorView {
    pub(crate) fn of(Author { user, email, role }: Author) -> Self {
        Self { user_id: user.to_string(), email, role: role.map(role_name) }
    }
}
