//! Documents that buyers take with them: [`tickets`] as signed codes, pictures, PDFs, wallet passes and calendar
//! entries, and the [`pdf`] writer with its fonts.
//!
//! Must not: call the cluster, or decide who may have a document.

mod cache;
pub mod pdf;
pub mod tickets;
