//! The caller of a request, the scopes of API keys, and password hashes.

pub mod caller;
pub mod passwords;
pub mod scopes;
