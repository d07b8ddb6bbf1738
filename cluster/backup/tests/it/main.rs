//! Tests of the crate, in the same folders as its source.
#![cfg(test)]

mod api_files;
mod catalog;
mod defaults;
mod differences;
mod keys;
mod lineage;
mod log_archive;
mod rehearsal_keys;
mod restore;
mod seal;
mod service;
mod source;
mod survivor;
mod switch;
mod take_over;
mod time;
