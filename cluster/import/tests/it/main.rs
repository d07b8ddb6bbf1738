//! Tests of the crate, in the same folders as its source.
#![cfg(test)]

mod currency;
mod draft;
mod hall;
mod sale;
mod sample;
mod schedule;
mod spreadsheet;
mod venue_rule;
