//! The HTTP API, with one folder per subject and one file per resource.
//!
//! Each file declares its routes with `endpoints!`. The router and the OpenAPI document are both built from those lists.

pub mod accounts;
pub mod edits;
mod endpoint;
pub mod events;
mod fuzz;
pub mod money;
pub mod openapi;
mod operations;
pub mod orders;
pub mod organisations;
mod paging;
pub mod places;
mod resources;
pub mod schema;
mod seasons;
mod shops;
pub mod terms;
pub mod tickets;
mod venues;
mod views;
pub mod waiting;

pub use self::events::search::response_body as search_response_body;
pub use self::fuzz::body_kinds;
pub use self::openapi::{openapi, routes};
