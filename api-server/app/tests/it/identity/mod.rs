//! Tests of `src/identity`.

mod passwords;
mod scopes;
