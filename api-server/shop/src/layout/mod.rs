//! The page template, and the components that pages of several subjects share.

pub(crate) mod collage;
pub(crate) mod date_icon;
pub mod email_field;
pub(crate) mod feedback;
pub(crate) mod language;
pub mod links;
pub(crate) mod message;
pub(crate) mod order_summary;
pub(crate) mod organiser;
pub(crate) mod reader;
pub(crate) mod shown;
pub mod template;
pub mod theme;
